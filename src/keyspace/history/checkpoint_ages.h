#pragma once
// When the consumers of feeds got their last checkpoints from one router, for health. Thread-safe.

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "base/mutex.h"
#include "env/clock.h"
#include "nodes/cut_report.h"

namespace multiraft::keyspace {

class CheckpointAges {
 public:
  /// The number of a feed, and its part.
  using Subject = std::pair<uint64_t, std::optional<uint32_t>>;

  /// A consumer counts as reading while the result exists.
  std::shared_ptr<const void> open(const Subject& subject, env::MonotonicTime now);
  /// From now on the consumer waits for a checkpoint, unless it already does.
  void note_changes(const Subject& subject, env::MonotonicTime now);
  void note_checkpoint(const Subject& subject, env::MonotonicTime now);
  /// Adds to the ages of other routers.
  void report(env::MonotonicTime now, nodes::CutReport& report) const;

 private:
  struct Consumer {
    std::optional<env::MonotonicTime> checkpoint_at;
    std::optional<env::MonotonicTime> waits_since;
    env::MonotonicTime opened_at;
    std::weak_ptr<const void> reader;
  };

  mutable Mutex mutex_;
  std::map<Subject, Consumer> consumers_ MR_GUARDED_BY(mutex_);
};

}  // namespace multiraft::keyspace
