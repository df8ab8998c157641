#pragma once
// Finds out whether this node's replica of group 1 is in use, for nodes::SelfReport.

#include <atomic>

#include "base/lifetime.h"
#include "env/clock.h"
#include "host/node_host.h"
#include "nodes/self_report.h"
#include "service/watch/watch_dispatcher.h"

namespace multiraft::node {

/// The group is in use if it holds a key, or if this process has applied any change to its keys.
/// The probe checks once per second until that is so. It does not wake the group.
class UsageProbe {
 public:
  /// Any thread.
  nodes::GroupUsage usage() const { return usage_.load(); }

  /// All must exist until the host has stopped.
  void start(host::NodeHost& host, const env::Clock& clock, const service::WatchDispatcher& feed);
  /// Call it before the host stops, and not on one of the host's threads. Idempotent.
  void stop();

 private:
  // -- On the first worker.
  void check();
  void read_log(LogIndex applied);
  void read_state(LogIndex applied);
  void finish(nodes::GroupUsage usage, LogIndex applied);

  host::NodeHost* host_ = nullptr;
  const env::Clock* clock_ = nullptr;
  const service::WatchDispatcher* feed_ = nullptr;
  std::atomic<nodes::GroupUsage> usage_{nodes::GroupUsage::kUnknown};
  LogIndex checked_;  ///< The applied index to which usage_ refers.
  bool is_running_ = false;
  Lifetime lifetime_;  ///< It ends on the first worker.
};

}  // namespace multiraft::node
