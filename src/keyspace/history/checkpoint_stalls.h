#pragma once
// The spans for which the checkpoints of one router keep failing, for health. Thread-safe.

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <tuple>

#include "base/mutex.h"
#include "env/clock.h"
#include "nodes/cut_report.h"

namespace multiraft::keyspace {

class CheckpointStalls {
 public:
  /// Longer than the usual pause for the share of holds, even between distant nodes.
  static constexpr int64_t kStallNs = 45 * env::kSecond;
  /// Without a further attempt for this long, the consumer has gone.
  static constexpr int64_t kForgetNs = 15 * env::kSecond;
  /// For backups, and as many for others.
  static constexpr size_t kSpansMax = 64;

  /// Whether it is for a backup, the tenant, and the start and end of the span.
  using Subject = std::tuple<bool, std::string, std::string, std::string>;

  /// `lacks_time`: the share of holds is used up. That is often the effect of earlier failures, so
  /// it does not replace their cause.
  void note_failure(const Subject& subject, std::string_view cause, bool lacks_time,
                    env::MonotonicTime now);
  void note_success(const Subject& subject);
  /// Replaces the stalls in the report by longer ones.
  void report(env::MonotonicTime now, nodes::CutReport& report) const;

 private:
  struct Failing {
    env::MonotonicTime since;
    env::MonotonicTime last;
    std::string cause;
  };

  mutable Mutex mutex_;
  std::map<Subject, Failing> failing_ MR_GUARDED_BY(mutex_);
};

}  // namespace multiraft::keyspace
