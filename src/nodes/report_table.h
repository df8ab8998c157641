#pragma once
// The last report of each node, this one included.

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <utility>

#include "base/mutex.h"
#include "base/task.h"
#include "multiraft/types.h"
#include "nodes/replication_report.h"
#include "nodes/self_report.h"

namespace multiraft::nodes {

/// Any thread.
class ReportTable {
 public:
  struct Entry {
    SelfReport report;
    /// How far the node's clock is ahead of the cluster's time; 0 unless ClusterClock::is_wrong().
    int64_t clock_error_ns = 0;
    /// Null if the node is too old to have one, or has not sent it.
    std::shared_ptr<const ReplicationReport> replication = {};
  };

  void put(NodeId node, Entry entry) {
    auto shared = std::make_shared<const Entry>(std::move(entry));
    const MutexLock lock(mutex_);
    entries_[node] = std::move(shared);
    note_low_disks();
  }
  void erase(NodeId node) {
    const MutexLock lock(mutex_);
    entries_.erase(node);
    note_low_disks();
  }
  /// Null if the node has not answered the last question, or was never asked.
  std::shared_ptr<const Entry> find(NodeId node) const {
    const MutexLock lock(mutex_);
    const auto found = entries_.find(node);
    return found == entries_.end() ? nullptr : found->second;
  }
  /// Takes no lock while all nodes have space.
  bool has_low_disk(NodeId node) const {
    if (!is_any_disk_low_.load(std::memory_order_relaxed)) return false;
    const std::shared_ptr<const Entry> entry = find(node);
    return entry && entry->report.disk_low;
  }

 private:
  void note_low_disks() MR_REQUIRES(mutex_) {
    const auto is_low = [](const auto& each) { return each.second->report.disk_low; };
    is_any_disk_low_.store(std::ranges::any_of(entries_, is_low), std::memory_order_relaxed);
  }

  std::atomic<bool> is_any_disk_low_{false};
  mutable Mutex mutex_;
  std::map<NodeId, std::shared_ptr<const Entry>> entries_ MR_GUARDED_BY(mutex_);
};

/// Reports that the nodes made after they were asked for. Null: too many callers are waiting.
using FreshReports = std::shared_ptr<const ReportTable>;
/// Asks all nodes now. Any thread may call it, and the callback runs on the first worker within a
/// few seconds. Nodes that have not responded by then are missing from the table.
using ReportCollector = std::function<void(Callback<void(FreshReports)>)>;

}  // namespace multiraft::nodes
