#pragma once
// Counts the merges that this node takes part in as a leader, and how long their keys pause.

#include <cstdint>
#include <map>

#include "base/counter.h"
#include "base/latency_buckets.h"
#include "env/clock.h"
#include "registry/view.h"

namespace multiraft::cluster {

struct MergeStats {
  uint64_t merged = 0;     ///< Completed while this node led the left range.
  uint64_t cancelled = 0;  ///< Cancelled while this node led the left range.
  uint64_t frozen = 0;     ///< Ranges whose keys pause now, and that this node led while frozen.
  /// From the freeze, or from becoming leader after it, until this node's registry says who serves
  /// the keys again.
  LatencyBuckets pauses;
};

/// On the controller's executor, except read().
class MergeMeter {
 public:
  void count_decision(bool absorbed) { (absorbed ? merged_ : cancelled_).add(); }
  /// The range is frozen; `version` is the one it had before. May be repeated.
  void begin_pause(const registry::RegistryView& view, GroupId range, uint64_t version,
                   env::MonotonicTime since);
  /// Ends the pauses of the ranges that were absorbed or thawed.
  void end_pauses(const registry::RegistryView& view, env::MonotonicTime now);
  /// Any thread.
  MergeStats read() const {
    return {merged_.value(), cancelled_.value(), frozen_.value(), pauses_};
  }

 private:
  struct Pause {
    uint64_t version = 0;
    env::MonotonicTime since;
  };

  std::map<GroupId, Pause> open_;
  Counter merged_;
  Counter cancelled_;
  Counter frozen_;
  LatencyBuckets pauses_;
};

}  // namespace multiraft::cluster
