#pragma once
// NodeHost runs all Raft replicas of one node on its workers, over one transport. See README.md.
//
// A group always belongs to the same worker: worker_of(group). Calls that take a group may come
// from any thread and run on the group's worker. Nothing here blocks, except start() and stop().
//
// Each callback is called exactly once, on `reply_on` (for read(): on the group's worker), and
// never before the call has returned. No replica is being processed at that moment, so a callback
// may do anything with the host: create replicas, or destroy the one it is about. If `reply_on` is
// a worker's executor, the callback runs on that worker's thread; one that blocks or takes long
// delays all groups of that worker. HostListener differs: it is called while a replica is being
// processed.
//
// After a crash the host has what the log and the state machines made durable; see log.h and
// state_machine.h. A write whose callback got ok is durable on a quorum and was applied here or at
// the leader.

#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "base/call_payload.h"
#include "base/task.h"
#include "env/blocking_pool.h"
#include "env/env.h"
#include "host/disk/disk_guard.h"
#include "host/listener.h"
#include "host/options.h"
#include "host/patience.h"
#include "host/results.h"
#include "host/stats.h"
#include "multiraft/bytes.h"
#include "multiraft/status.h"
#include "multiraft/types.h"
#include "raft/raft.h"
#include "transport/transport.h"

namespace multiraft::host {

class NodeHost {
 public:
  virtual ~NodeHost() = default;

  /// Opens the logs, state machines and Raft port, and starts all recovered replicas. Blocks.
  static Result<std::unique_ptr<NodeHost>> start(HostOptions options, env::Environment& env,
                                                 HostListener& listener);

  virtual uint32_t workers() const = 0;
  virtual uint32_t worker_of(GroupId group) const = 0;
  virtual env::Executor& executor(uint32_t worker) = 0;
  virtual transport::Transport& transport() = 0;
  /// Threads for work that waits for the disk. stop() stops them.
  virtual env::BlockingPool& pool() = 0;
  /// The replicas that existed when the host started, including those that splits had created.
  virtual std::vector<std::pair<GroupId, ReplicaId>> recovered() const = 0;

  // -- Creating and destroying replicas; callbacks come when the change is durable.
  /// Creates a replica whose log starts at `log_start`: {1, 1, conf} for all founders of a group,
  /// {0, 0,
  /// {}} for a member that joins later and waits for a snapshot. kAlreadyExists.
  virtual void create_replica(GroupId group, ReplicaId replica, const raft::Snapshot& log_start,
                              env::Executor& reply_on, Callback<void(Status)> done) = 0;
  /// Destroys the replica and its data; pending requests fail. Ok also if it does not exist. `done`
  /// comes once everything is deleted, which may have to wait for free disk space.
  virtual void destroy_replica(GroupId group, ReplicaId replica, env::Executor& reply_on,
                               Callback<void(Status)> done) = 0;

  /// Recovers a group that has lost its majority for good: replaces `from` on this node by `to`,
  /// which continues with its state and everything in its log, committed or not, as the only voter.
  /// What only the others had is lost. Indexes continue far above those of `from`. `done` is called
  /// once it is durable, or if it was done before. kNotFound if there is no such replica here;
  /// kUnsupported if its log contains a command that this program does not know.
  virtual void take_over(GroupId group, ReplicaId from, ReplicaId to, env::Executor& reply_on,
                         Callback<void(Status)> done) = 0;
  /// Stops a replica that is about to be destroyed, and applies everything in its log, committed or
  /// not. Then calls `done` as read() does. It may be called again. kNotFound if the replica is not
  /// here or has no state; kUnsupported as for take_over().
  virtual void retire(GroupId group, ReplicaId replica, Callback<void(ReadPermit)> done) = 0;

  // -- Data.
  /// Proposes here or forwards to the leader; waits for one until the request timeout. kNoSpace:
  /// the command makes the state grow, and the group has no leader or no majority with disk space.
  virtual void write(GroupId group, SharedBytes command, env::Executor& reply_on,
                     Callback<void(WriteResult)> done) = 0;
  /// Finds the read index as `mode` says and waits until it is applied. Then calls `done` on the
  /// thread of the GROUP'S worker, where the state machine may be read.
  virtual void read(GroupId group, ReadMode mode, Callback<void(ReadPermit)> done) = 0;
  /// Like write() and read(), for a client that may be less patient.
  virtual void write_within(const Patience&, GroupId group, SharedBytes command,
                            env::Executor& reply_on, Callback<void(WriteResult)> done) {
    write(group, std::move(command), reply_on, std::move(done));
  }
  virtual void read_within(const Patience&, GroupId group, ReadMode mode,
                           Callback<void(ReadPermit)> done) {
    read(group, mode, std::move(done));
  }
  /// Like a read with ReadMode::kLocal, for the node's own housekeeping: see serve_until().
  /// It does not make a follower that applies in sweeps catch up.
  virtual void inspect(GroupId group, Callback<void(ReadPermit)> done) {
    read(group, ReadMode::kLocal, std::move(done));
  }
  /// Differs from that of every other process of this node. 0 while some replicas may not serve, so
  /// that their glance() can change although they hibernate.
  virtual uint64_t steady_incarnation() const { return 0; }
  // -- These three must be called in a task of their own on the worker, or by the WriteGate.
  virtual AwakeGroups awake_since(uint32_t /*worker*/, env::MonotonicTime /*since*/) { return {}; }
  /// Does not wake the replica. nullopt if there is none that may serve reads.
  virtual std::optional<ReplicaGlance> glance(GroupId) { return std::nullopt; }
  /// Asks the WriteGate and HostOptions::may_linger again about the writes that are waiting.
  virtual void resume_writes(GroupId) {}
  /// From `until` on, write() and read() of all groups but group 0 wait for the next call of this,
  /// at most for the request timeout. Those of the `barred` groups (ascending) get kUnavailable.
  /// Before the first call there is no limit.
  virtual void serve_until(env::MonotonicTime /*until*/, const std::vector<GroupId>& /*barred*/) {}

  // -- Membership and leadership.
  /// Proposes the change if this replica leads in `term`; ok once it is applied here. kNotLeader;
  /// kConflict: another change is under way; kUnknownOutcome: leadership was lost.
  virtual void change_membership(GroupId group, Term term, raft::ConfChange change,
                                 env::Executor& reply_on, Callback<void(Status)> done) = 0;
  /// Proposes a command that splits or merges the group, if this replica leads in `term`; no
  /// configuration change may overlap with it. `done` as for write(). kNotLeader; kConflict: a
  /// configuration change or another split is not applied yet, or the group has other members than
  /// the command assumes. After either error the command was certainly not applied.
  virtual void propose_admin(GroupId group, Term term, SharedBytes command, env::Executor& reply_on,
                             Callback<void(WriteResult)> done) = 0;
  /// Commits an entry without a command; ok once it is applied here. Afterwards a quorum of the
  /// configuration that was applied before the call has durably learned that this configuration
  /// is committed, so members that are not in it are no longer needed. kNotLeader,
  /// kUnknownOutcome.
  virtual void barrier(GroupId group, env::Executor& reply_on, Callback<void(Status)> done) = 0;
  virtual void transfer_leadership(GroupId group, ReplicaId to) = 0;
  /// kNotFound if there is no replica.
  virtual void status(GroupId group, env::Executor& reply_on,
                      Callback<void(Result<ReplicaStatus>)> done) = 0;
  /// Makes the state of the replica here durable and deletes its log up to the index that was
  /// applied at the time of the call. The answer has that index. kNotFound: there is no replica;
  /// kUnavailable: it took too long, or a member that receives a snapshot needs the log.
  virtual void compact(GroupId group, int64_t timeout_ns, env::Executor& reply_on,
                       Callback<void(Result<LogIndex>)> done) = 0;
  /// The same without deleting any log: `done` comes when everything that the replica here has
  /// applied by now is durable in its state.
  virtual void persist(GroupId group, int64_t timeout_ns, env::Executor& reply_on,
                       Callback<void(Status)> done) = 0;
  /// The log entries of this replica after its applied index, committed or not. kNotFound if there
  /// is no replica.
  virtual void unapplied_entries(GroupId group, env::Executor& reply_on,
                                 Callback<void(Result<std::vector<raft::Entry>>)> done) = 0;
  virtual void list(env::Executor& reply_on, Callback<void(std::vector<ReplicaStatus>)> done) = 0;
  /// Reports the replicas that were awake or were removed since the previous call, so there can be
  /// only one caller. Replicas that hibernate are neither visited nor woken.
  virtual void take_progress(env::Executor& reply_on, Callback<void(ProgressChanges)> done) = 0;

  /// The free disk space. Any thread.
  virtual const DiskGuard& disk() const = 0;
  /// How long a log write has been hanging; nullopt below an election timeout. Any thread.
  virtual std::optional<int64_t> disk_stalled_ns() const = 0;
  /// How long an engine has accepted nothing; nullopt below an election timeout. Any thread.
  virtual std::optional<int64_t> engine_stalled_ns() const = 0;
  /// Number of replicas that stopped at a command this program does not know. Any thread.
  virtual uint64_t replicas_to_upgrade() const = 0;
  /// The present value of HostStats::write_bytes_waiting. Any thread.
  virtual uint64_t write_bytes_waiting() const = 0;
  virtual void stats(env::Executor& reply_on, Callback<void(HostStats)> done) = 0;

  // -- Requests to other nodes.
  /// See nodes::ContactTable::time_limit_ns(). Any thread.
  virtual int64_t time_limit_ns(int64_t nearby_ns, int /*round_trips*/) const { return nearby_ns; }
  /// kUnavailable: certainly not delivered. kUnknownOutcome: no answer in time. A request of kind
  /// kKeys uses the connection of the worker whose executor is `reply_on`. `timeout_ns` is for
  /// nearby nodes, and grows by two round trips.
  virtual void ask(NodeId node, wire::RequestKind kind, CallPayload payload, int64_t timeout_ns,
                   env::Executor& reply_on, Callback<void(Result<CallPayload>)> done) = 0;
  /// The same with an exact timeout, and tells the node how long the request may wait there.
  virtual void ask_within(PeerPatience, NodeId node, wire::RequestKind kind, CallPayload payload,
                          int64_t timeout_ns, env::Executor& reply_on,
                          Callback<void(Result<CallPayload>)> done) {
    ask(node, kind, std::move(payload), timeout_ns, reply_on, std::move(done));
  }
  /// True if no pulse of the node has arrived for an election timeout. On the thread of `worker`.
  virtual bool is_silent(uint32_t /*worker*/, NodeId) const { return false; }

  /// Transfers leaderships to members that have caught up and refuses new writes with kUnavailable.
  /// Calls `done` when nothing is in flight, after `timeout_ns` at the latest.
  virtual void drain(int64_t timeout_ns, env::Executor& reply_on, Callback<void()> done) = 0;
  /// Closes connections, logs and threads. Blocks; not to be called from a worker's thread.
  virtual void stop() = 0;

  /// For how long a worker, or the disk of its log, has been hanging, if that is at least two
  /// election timeouts. The other nodes consider this one silent meanwhile.
  virtual std::optional<int64_t> worker_stalled_ns() const { return std::nullopt; }
};

}  // namespace multiraft::host
