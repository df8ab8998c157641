#pragma once
// The last report of each node, this one included.

#include <cstdint>
#include <map>
#include <memory>
#include <utility>

#include "base/mutex.h"
#include "multiraft/types.h"
#include "nodes/self_report.h"

namespace multiraft::nodes {

/// One per process. Any thread.
class ReportTable {
 public:
  struct Entry {
    SelfReport report;
    /// How far the node's clock is ahead of the cluster's time; 0 unless ClusterClock::is_wrong().
    int64_t clock_error_ns = 0;
  };

  void put(NodeId node, Entry entry) {
    auto shared = std::make_shared<const Entry>(std::move(entry));
    const MutexLock lock(mutex_);
    entries_[node] = std::move(shared);
  }
  void erase(NodeId node) {
    const MutexLock lock(mutex_);
    entries_.erase(node);
  }
  /// Null if the node has not answered the last question, or was never asked.
  std::shared_ptr<const Entry> find(NodeId node) const {
    const MutexLock lock(mutex_);
    const auto found = entries_.find(node);
    return found == entries_.end() ? nullptr : found->second;
  }

 private:
  mutable Mutex mutex_;
  std::map<NodeId, std::shared_ptr<const Entry>> entries_ MR_GUARDED_BY(mutex_);
};

}  // namespace multiraft::nodes
