#pragma once
// What a replica needs from the worker that owns it.

#include <memory>
#include <string>

#include "env/clock.h"
#include "host/listener.h"
#include "host/options.h"
#include "host/replica/admission.h"
#include "host/replica/requests.h"
#include "host/worker/nursery.h"
#include "host/worker/turn_budget.h"
#include "log/log.h"
#include "raft/types.h"

namespace multiraft::host {

class EngineLane;
class Replica;

class ReplicaContext {
 public:
  virtual ~ReplicaContext() = default;
  /// The disk is nearly full: logs are compacted as far as possible.
  virtual bool disk_low() const = 0;
  /// The error for clients while disk_low() holds.
  virtual Status no_space_status() const = 0;
  /// A log write has been running for an election timeout, so nothing becomes durable at
  /// present.
  virtual bool disk_stalled() const = 0;
  /// True if the stall is so long that waiting clients get an error.
  virtual bool disk_stall_is_long() const = 0;
  /// True for a short time after another worker has been found to hang. The other nodes then
  /// consider this one silent, and some of their messages are not read.
  virtual bool is_falling_silent() const { return false; }
  /// Messages that are processed until this time may have waited through a pause of the worker.
  virtual env::MonotonicTime paused_until() const { return env::MonotonicTime{INT64_MIN}; }
  /// Explains the stall to clients that wait.
  virtual std::string disk_stall_message() const = 0;
  /// The same for an engine that accepts no batches.
  virtual std::string engine_stall_text(const EngineLane& lane) const = 0;

  virtual const HostOptions& options() const = 0;
  virtual HostListener& listener() = 0;
  virtual log::Log& log() = 0;
  /// Limits for waiting requests, and for the work of this turn.
  virtual Admission& admission() = 0;
  virtual TurnBudget& turn_budget() = 0;
  virtual env::MonotonicTime now() const = 0;
  /// Milliseconds since 1970, for commands that need the time (StateMachine::takes_time()).
  virtual uint64_t wall_ms() const { return 1; }
  /// See Clock::now_since_boot().
  virtual env::MonotonicTime now_since_boot() const { return now(); }
  virtual uint64_t random_u64() = 0;
  /// True if this node is connected to that one, and has heard from it lately.
  virtual bool is_connected(NodeId) const { return true; }
  /// Null: no replica hibernates.
  virtual const raft::NodeLiveness* liveness() const { return nullptr; }
  /// If this is null, no member gets a grace period.
  virtual const raft::NodeDelays* delays() const { return nullptr; }

  /// Decides who may create replicas on this node.
  virtual Nursery& nursery() = 0;
  /// A split of `parent`, now durable, has created a replica on this node: starts it. `leads`: the
  /// parent leads its group. Calls Replica::birth_done() at the end.
  virtual void make_offspring(Replica& parent, const StateMachineEngine::Birth& birth,
                              bool leads) = 0;
  /// Null if the replica is gone.
  virtual Replica* find(GroupId group, ReplicaId replica) = 0;
  /// Makes the next turn visit this replica.
  virtual void activate(Replica& group) = 0;
  /// Queues a Raft message; it is sent at the end of the turn.
  virtual void send(GroupId group, raft::Message message) = 0;
  /// Sends a write to the leader's node. If it was certainly not applied there it comes back
  /// through Replica::write_again(); otherwise the client is answered.
  virtual void forward(GroupId group, NodeId leader, PendingWrite write) = 0;
  /// Runs `task` with the replica after `delay_ns`, if the replica still exists.
  virtual void run_later(GroupId group, ReplicaId replica, int64_t delay_ns,
                         Callback<void(Replica&)> task) = 0;

  /// Calls Replica::campaign() when it is its turn: only a few groups campaign at a time.
  virtual void campaign(Replica& group) = 0;
  /// The role or the leader of this replica changed.
  virtual void leadership_changed(Replica& group, ReplicaId leader_before) = 0;

  /// Runs `work`, which may wait for the disk, on the pool. Then calls `done` here, on the worker's
  /// thread, if the replica still exists.
  virtual void run_blocking(Replica& group, Task work, Callback<void(Replica&)> done) = 0;

  /// Streams a snapshot to a member that is too far behind, then calls Replica::snapshot_sent().
  virtual void send_snapshot(Replica& group, const raft::Message& message, uint64_t stream,
                             std::unique_ptr<SnapshotReader> reader) = 0;
  virtual bool may_send_snapshot() const = 0;
  /// A log can only be compacted further after a flush of the engine. One flush serves all groups
  /// of the node, so these requests are limited (FlushPacer).
  virtual void request_flush(StateMachineEngine& engine) = 0;
  /// Saves the state of an in-memory state machine to disk, then calls Replica::state_saved().
  virtual void save_state(GroupId group, ReplicaId replica, const raft::Snapshot& position,
                          std::unique_ptr<SnapshotReader> reader) = 0;
  /// Replaces the state by a received snapshot, on another thread because it waits for the disk.
  /// Then calls `done`. After an error the previous state is intact.
  virtual void install_received(Replica& group, std::unique_ptr<SnapshotWriter> writer,
                                Callback<void(Replica&, const Status&)> done) = 0;
  /// Soon replaces this replica by the result of Replica::restart_from_disk().
  virtual void restart_from_disk(Replica& group) = 0;

  /// This replica has stopped; see Replica::stopped().
  virtual void note_stopped(const Replica& group) = 0;
  /// This replica keeps entries for a member that lacks them; see LogCutter.
  virtual void note_log_backlog() {}
  /// Writes a warning to the log.
  virtual void warn(const std::string& text) = 0;
  /// For log lines of the core: takes_line() returns true, and counts it, if one more is allowed.
  virtual bool takes_line(raft::LogLevel level) = 0;
  virtual void log_line(raft::LogLevel level, const std::string& line) = 0;
  virtual void count_applied(uint64_t entries) = 0;
  virtual void count_committed(env::MonotonicTime proposed_at) = 0;
  virtual void count_install() = 0;
  /// The number of replicas that stopped at an unknown command changed: +1, or -1 if one went away.
  virtual void count_to_upgrade(int change) = 0;
  /// The disk failed, or an invariant of the state is broken: the process ends.
  virtual void fatal(const Status& status) = 0;
};

}  // namespace multiraft::host
