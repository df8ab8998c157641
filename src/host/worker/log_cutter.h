#pragma once
// Deletes the old part of one replica's log, and makes the state durable so that it may be deleted.

#include "host/log_retention.h"
#include "host/replica/conf_history.h"
#include "host/replica/replica_context.h"
#include "host/snapshot/outgoing_snapshots.h"
#include "host/snapshot/state_saver.h"
#include "log/log.h"
#include "multiraft/state_machine.h"
#include "raft/raft.h"

namespace multiraft::host {

/// On the worker's thread. Must not be called while the state machine has uncommitted effects or a
/// snapshot is being installed. `core` is the replica's core.
class LogCutter {
 public:
  LogCutter(ReplicaContext& services, log::GroupLog& log, StateMachine& state_machine,
            OutgoingSnapshots& outgoing)
      : services_(services), log_(log), state_machine_(state_machine), outgoing_(outgoing) {}

  /// Deletes what need not be kept (compaction.h). Call it after each applied batch.
  void cut(const raft::Raft& core);
  /// The worker's groups keep too much log: deletes everything that this replica does not need for
  /// its own restart. Members that lag get snapshots.
  void cut_for_space(const raft::Raft& core);
  /// Call this now and then. If nothing was appended since the last call, deletes entries that no
  /// member needs any more.
  void trim_if_idle(const raft::Raft& core);

  /// The state up to here survives a crash without the log.
  LogIndex durable_index() const;
  void make_state_durable(LogIndex applied);

  LogTail tail() const;
  /// The configurations from the start of the log on.
  ConfHistory& configurations() { return configurations_; }
  StateSaver& saver() { return saver_; }
  const StateSaver& saver() const { return saver_; }

 private:
  /// Entries after this index are needed by members that receive, or just received, a snapshot.
  LogIndex snapshot_floor(const raft::Raft& core);
  /// The last entry that all other members have, as far as this replica knows.
  LogIndex had_by_others(const raft::Raft& core) const;
  void cut_through(LogIndex index);

  ReplicaContext& services_;
  log::GroupLog& log_;
  StateMachine& state_machine_;
  OutgoingSnapshots& outgoing_;
  ConfHistory configurations_;
  StateSaver saver_;
  LogIndex last_when_trimmed_;  ///< The end of the log at the last trim_if_idle().
};

}  // namespace multiraft::host
