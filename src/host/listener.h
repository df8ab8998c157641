#pragma once
// What a host reports to its owner, and the requests of other nodes that it passes on.

#include <string>
#include <string_view>

#include "base/call_payload.h"
#include "base/task.h"
#include "env/env.h"
#include "host/disk/disk_guard.h"
#include "multiraft/bytes.h"
#include "multiraft/status.h"
#include "multiraft/types.h"
#include "raft/raft.h"
#include "transport/transport.h"

namespace multiraft::host {

/// Must outlive the host, and may be called before NodeHost::start() returns. No method may block.
/// Methods may call the host, whose answers come later as always, but not its stop().
class HostListener {
 public:
  virtual ~HostListener() = default;

  // -- Groups. On the thread of the group's worker, while a replica is being processed.
  /// Role, term or leader of a replica changed.
  virtual void on_leadership(GroupId group, const raft::SoftState& state, Term term) = 0;
  /// A configuration change, or a snapshot that contains one, was applied here.
  virtual void on_conf_state(GroupId group, const raft::ConfState& state) = 0;
  /// A split has created a replica here, durably. Nobody has called create_replica() for it. Other
  /// calls about the group may come a moment earlier.
  virtual void on_born(GroupId, ReplicaId) {}
  /// Entries up to `applied` were applied here.
  virtual void on_applied(GroupId group, LogIndex applied) = 0;
  /// The replica has become weak; see ReadPermit::is_weak. No call says when that ends.
  virtual void on_weak(GroupId) {}
  /// A message for a replica that this node does not have, or from one that is not a member of its
  /// group.
  virtual void on_stray_message(GroupId group, NodeId from_node, ReplicaId from, ReplicaId to) = 0;

  // -- Other nodes. On any worker's thread.
  /// A request of any kind but kPropose from another node. Call `respond` once, on any thread.
  virtual void on_request(NodeId from, wire::Request request,
                          Callback<void(StatusCode, CallPayload)> respond) = 0;
  /// A node's process ended or was restarted (connection refused, or a new incarnation).
  virtual void on_node_down(NodeId node) = 0;

  // -- Facts that the transport learned. Any thread. See transport::TransportOptions.
  virtual void on_boots_changed() {}
  virtual void on_state_rollback(const transport::StateRollback&) {}
  virtual void on_address(NodeId, const env::Address&) {}
  virtual void on_unknown_caller(const transport::UnknownCaller&) {}

  // -- This node. Any thread.
  /// The free disk space changed its state; the text is for the log.
  virtual void on_disk_state(DiskState, const std::string&) {}
  /// A line for the log. The Raft cores report elections, changes of leadership and refusals,
  /// limited to a few lines per second and worker. The host sends warnings about problems that an
  /// operator should know of although the node continues.
  virtual void log(raft::LogLevel, std::string_view) {}
  /// The disk failed, so the node can promise nothing more. The process must end, with exit status
  /// 5, or 3 if the code is kCorruption.
  virtual void on_fatal(const Status& status) = 0;
};

}  // namespace multiraft::host
