#pragma once
// What a controller reports to the program around it.

#include <string_view>

#include "multiraft/status.h"
#include "raft/raft.h"

namespace multiraft::cluster {

/// Receives the events of a node's life, on the controller's executor unless noted otherwise. The
/// methods must not call Controller::stop(). By default they do nothing.
class ControllerListener {
 public:
  virtual ~ControllerListener() = default;

  /// Called once: the registry contains this node, and the node's replicas exist.
  virtual void on_ready() {}
  /// Called once: the node has left the cluster, and this is saved. Exit status 0.
  virtual void on_removed() {}
  /// Like on_removed, but another state directory now has the node's id. Exit status 3.
  virtual void on_replaced(const Status&) {}
  /// The node is in the wrong cluster: its -join names members of another one, or it is alone and
  /// members of another one believe that it is one of them. Exit status 3.
  virtual void on_other_cluster(const Status&) {}
  /// The program does not support the version of the cluster. Exit status 3.
  virtual void on_unsupported(const Status&) {}
  /// ControllerOptions::force_new_registry would be unsafe or is not needed. Exit status 3.
  virtual void on_force_refused(const Status&) {}
  /// The cluster has refused the node, and asking again would not help. Exit status 4.
  virtual void on_refused(const Status&) {}
  /// Called once: the state directory is an older copy, or its disk has lost writes, and the node's
  /// groups work without it. Its replicas must be abandoned (repair.h). The text is for the
  /// operator.
  virtual void on_state_rollback(const Status&) {}
  /// The disk failed: exit status 5, or 3 for kCorruption. Any thread.
  virtual void on_fatal(const Status&) {}
  /// The process of another node has ended. Any thread.
  virtual void on_node_down(NodeId) {}
  /// A sentence for the log. Any thread.
  virtual void log(raft::LogLevel, std::string_view) {}
};

}  // namespace multiraft::cluster
