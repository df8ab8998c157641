#pragma once
// What a node knows about placement without asking anybody: for its metrics and its health report.

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "placement/planner.h"

namespace multiraft::cluster {

struct PlacementStats {
  std::vector<std::string> problems;  ///< As last heard from the leader of group 0.
  placement::Summary summary;         ///< Empty unless this node leads group 0.
  std::map<NodeId, double> scores;    ///< How full each node is. Empty like the summary.
  std::map<placement::Reason, uint64_t> actions;  ///< Those that this process has started.
};

/// One per node. Any thread.
class PlacementBoard {
 public:
  PlacementStats read() const {
    const MutexLock lock(mutex_);
    return stats_;
  }
  void set_problems(const std::vector<std::string>& problems) {
    const MutexLock lock(mutex_);
    stats_.problems = problems;
  }
  void set_summary(const placement::Summary& summary) {
    const MutexLock lock(mutex_);
    stats_.summary = summary;
  }
  void set_scores(std::map<NodeId, double> scores) {
    const MutexLock lock(mutex_);
    stats_.scores = std::move(scores);
  }
  void count_action(placement::Reason reason) {
    const MutexLock lock(mutex_);
    ++stats_.actions[reason];
  }

 private:
  mutable Mutex mutex_;
  PlacementStats stats_ MR_GUARDED_BY(mutex_);
};

}  // namespace multiraft::cluster
