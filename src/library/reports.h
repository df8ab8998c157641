#pragma once
// Passes the events of a node to the program's listener, and remembers whether the node is ready.

#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "base/task.h"
#include "env/event_log.h"
#include "multiraft/listener.h"
#include "node/node.h"

namespace multiraft::library {

/// Sorted by node.
std::vector<GroupMember> members_of(const raft::ConfState& state);

/// Takes the place of a listener that the program has not passed, so that no node stops silently.
class StandardErrorListener final : public Listener {
 public:
  void on_stopped(StopReason reason, const Status& status) override;
};

class Reports final : public node::NodeListener, public env::EventLog {
 public:
  /// `listener` must outlive this object.
  explicit Reports(Listener& listener) : listener_(listener) {}

  /// Calls `done` with ok when the node is ready, or with an error when it stops before that. Any
  /// thread, possibly before this method returns.
  void when_ready(Callback<void(Status)> done);
  /// Answers everybody who still waits.
  void close() { stopped(Status(StatusCode::kCancelled, "the node was stopped")); }

  // -- node::NodeListener
  void on_ready() override;
  void on_removed() override;
  void on_replaced(const Status& status) override { stop(StopReason::kReplaced, status); }
  void on_other_cluster(const Status& status) override { stop(StopReason::kWrongCluster, status); }
  void on_unsupported(const Status& status) override { stop(StopReason::kUnsupported, status); }
  void on_refused(const Status& status) override { stop(StopReason::kJoinRefused, status); }
  void on_force_refused(const Status& status) override { stop(StopReason::kForceRefused, status); }
  void on_state_rollback(const Status& status) override {
    stop(StopReason::kStateRollback, status);
  }
  void on_fatal(const Status& status) override;
  void on_leadership(GroupId group, const raft::SoftState& state, Term term) override;
  void on_conf_state(GroupId group, const raft::ConfState& state) override;
  void on_node_down(NodeId node) override { listener_.on_node_down(node); }
  void on_disk_state(host::DiskState state, const std::string& text) override;
  void log(raft::LogLevel level, std::string_view text) override;

  // -- env::EventLog
  bool enabled(env::Severity) const override { return true; }
  void write(env::Severity severity, std::string_view text,
             std::span<const env::EventField> fields) override;

 private:
  void stop(StopReason reason, const Status& status);
  void stopped(const Status& why);

  Listener& listener_;
  Mutex mutex_;
  bool ready_ MR_GUARDED_BY(mutex_) = false;
  Status stopped_ MR_GUARDED_BY(mutex_);
  std::vector<Callback<void(Status)>> waiting_ MR_GUARDED_BY(mutex_);
};

}  // namespace multiraft::library
