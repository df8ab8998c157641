#pragma once
// A replica of a group: joins the Raft core, the log, the state machine and waiting clients.
//
// Owned by a Worker and used only on its thread. In each turn the worker calls, in this order,
// begin_turn(), process_ready(), apply(), and after the engine's commit finish_apply().

#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "host/replica/alarm.h"
#include "host/replica/append_tracker.h"
#include "host/replica/apply_pace.h"
#include "host/replica/apply_queue.h"
#include "host/replica/core_log.h"
#include "host/replica/lag_gauge.h"
#include "host/replica/leader_contact.h"
#include "host/replica/linger.h"
#include "host/replica/read_queue.h"
#include "host/replica/replica_context.h"
#include "host/replica/replica_lease.h"
#include "host/replica/replica_storage.h"
#include "host/replica/requests.h"
#include "host/replica/transfer_pauses.h"
#include "host/replica/write_pace.h"
#include "host/replica/write_queue.h"
#include "host/results.h"
#include "host/snapshot/outgoing_snapshots.h"
#include "host/snapshot/snapshot_install.h"
#include "host/worker/engine_lane.h"
#include "host/worker/log_cutter.h"
#include "multiraft/state_machine.h"
#include "raft/raft.h"

namespace multiraft::host {

class Replica {
 public:
  /// Starts a replica whose log and state machine are open. `saved`: the last saved position of a
  /// state in memory. kCorruption if log and state do not fit together; the message says what is
  /// missing and how to repair it.
  static Result<std::unique_ptr<Replica>> start(ReplicaContext& services, log::GroupLog& log,
                                                std::unique_ptr<StateMachine> state_machine,
                                                LogIndex saved);
  /// Replaces a replica that cannot install the snapshot its core has accepted by one that starts
  /// from what is on disk, as after a restart of the process. Requests that wait in `stuck` fail.
  static Result<std::unique_ptr<Replica>> restart_from_disk(std::unique_ptr<Replica> stuck);
  ~Replica();

  GroupId id() const { return log_.group(); }
  ReplicaId replica() const { return log_.replica(); }
  const raft::Raft& core() const { return *core_; }
  StateMachine& state_machine() { return *state_machine_; }
  ReplicaStatus status() const;
  ReplicaProgress progress() const;
  std::optional<ReplicaGlance> glance() const;
  Result<std::vector<raft::Entry>> unapplied_entries() const;
  /// True if this replica serves nobody any more: it received an impossible message, or reached a
  /// command that this program does not know.
  bool stopped() const { return !stop_.why.is_ok(); }

  // -- Input.
  void step(raft::Message message);
  void tick();
  void write(PendingWrite write);
  /// Takes back a forwarded write that was not applied. It waits for the next tick or leader.
  void write_again(PendingWrite write);
  /// See NodeHost::resume_writes().
  void resume_writes();
  /// The answer to a write that this replica has forwarded.
  void applied_at_leader(const WriteResult& result);
  void read(ReadMode mode, PendingRead read);
  /// The worker was paused for a while, so reads by lease need another round first.
  void drop_lease();
  void change_membership(Term term, raft::ConfChange change, Callback<void(Status)> done);
  /// See NodeHost::propose_admin().
  void propose_admin(Term term, PendingWrite write);
  void transfer_leadership(ReplicaId to);
  /// Campaigns after `delay_ns` unless it has learned of a leader by then, without waiting for the
  /// election timeout. Pre-vote keeps this from disturbing an existing leader.
  void campaign_later(int64_t delay_ns);
  /// The process of a node ended. A leader sends its member there again what was on the way.
  void member_down(NodeId node);
  /// Entries that the core asked for, and that had to be read from the disk, are now in memory.
  void retry_reads();
  /// The process of a node ended. Forgets the leader if it was there.
  void leader_down(NodeId node);
  /// The leader's node sends no pulses any more. True if the replica has given that leader up.
  bool leader_silent();
  /// The rank of this replica among those that may succeed a leader on node `gone`, if it may.
  std::optional<size_t> rank_as_heir(NodeId gone) const;
  /// True if its leader is on that node, or if it leads a member there.
  bool relies_on(NodeId node) const;
  void wake() { core_->wake(); }
  /// False while it hibernates with nothing left to do: until it is activated again.
  bool needs_ticks() const;
  /// False if its timers may run slowly, because neither a client nor the cluster waits for it.
  bool needs_every_tick() const { return busy() || !reads_.empty() || id() == GroupId{}; }
  /// Starts an election unless there is a leader or an election is under way. True if it did.
  bool campaign();
  /// Starts the first election of a group that a split has created, unless another member has.
  void campaign_first();
  /// True if clients are waiting for it.
  bool busy() const;
  /// The leader that was last reported to the worker.
  ReplicaId known_leader() const { return announced_.state.leader; }
  /// How often it has learned of a leader. A planned campaign is dropped when this changes, because
  /// pre-vote does not protect a later transfer of leadership from it.
  uint32_t leaders_seen() const { return announced_.leaders; }
  /// True for a new member that has no configuration yet and waits for its first snapshot.
  bool unfilled() const { return core_->conf_state().empty(); }
  LogTail log_tail() const { return log_cutter_.tail(); }
  LogTail log_backlog() const { return log_cutter_.backlog(); }
  uint64_t log_bytes_after_snapshots() const { return log_cutter_.bytes_after_snapshots(); }
  /// These call the LogCutter if the log may be cut now.
  void cut_log();
  void release_log_tail();
  bool drop_log_backlog();  ///< Returns false if the log may not be cut now.
  void cut_for_space();     ///< Releases the tail and drops the backlog.
  bool vacate_log_segments(uint64_t segments, Vacating what);
  void trim_if_idle();
  void age_log_entries() { log_cutter_.age_entries(); }
  bool trim_old_entries();
  // See BacklogLimit.
  bool wants_snapshot_measured() const { return log_cutter_.wants_measurement(); }
  /// Null if no measurement is wanted, or if no snapshot can be taken now.
  std::unique_ptr<SnapshotReader> snapshot_to_measure();
  void snapshot_measured(uint64_t log_bytes, uint64_t snapshot_bytes);
  /// True if the state is durable up to this index. Otherwise asks for that.
  bool persist(LogIndex through);
  /// A snapshot stream ended. Only the newest one to each member counts.
  void snapshot_sent(ReplicaId to, uint64_t stream, const Status& status);
  /// Saving the state ended. `ok` is false if there was no space: the last saved state stays, and
  /// so does the log after it. `bytes`: how much was written.
  void state_saved(LogIndex index, bool ok, uint64_t bytes = 0);
  /// Decides whether to accept a snapshot that a leader of `term` wants to send.
  Status judge_snapshot(Term term, const raft::Snapshot& snapshot) const;
  // See SnapshotInstall.
  void expect_snapshot(uint64_t stream) { install_.expect(stream); }
  bool expects_snapshot(uint64_t stream) const { return install_.expects(stream); }
  /// A snapshot of this group was received completely; `writer` has all of its chunks. Ok means
  /// that it is being installed.
  Status snapshot_received(raft::Message message, std::unique_ptr<SnapshotWriter> writer);

  // -- A turn.
  void begin_turn();
  void process_ready();
  bool has_apply() const { return !to_apply_.empty(); }
  /// True if apply() has something to do that does not wait for the disk. While data for the next
  /// entries is being read this returns false; the replica is activated afterwards.
  bool begin_apply();
  /// Applies the entries that begin_apply() found ready until `bytes_left` is used up, at least
  /// one. The rest waits for a later call.
  void apply(size_t& bytes_left);
  void finish_apply();

  /// Fails all waiting requests, because the replica is destroyed or the node stops.
  void fail_all(const Status& not_applied);
  /// Prepares for `successor`, which will replace this replica on this node and continue with its
  /// state. From now on the replica takes no part in the group, and applies everything in its log,
  /// committed or not. kUnsupported if the log contains a command that this program does not know.
  Status retire(ReplicaId successor);
  /// True once all of that is applied and durable in the log, and nothing is in progress.
  bool retired() const;
  /// Moves the state of a retired replica to this position, beyond everything in the log.
  void skip_to(LogIndex index, Term term);
  static std::unique_ptr<StateMachine> take_state(std::unique_ptr<Replica> retired);
  /// True if nothing is in progress.
  bool idle() const;
  /// True while a replica that was split off on this node does not take part in its group yet.
  bool dividing() const { return !births_.pending.empty(); }
  /// The replica that was split off has started.
  void birth_done(GroupId offspring);
  /// True if no callback of the log is pending, which might reach a successor of this replica.
  bool all_durable() const { return appends_.all_durable(); }
  /// For a node that stops: transfers leadership to the member that has caught up furthest. True
  /// once this replica is idle or blocked and not the leader, or if no member can take over.
  bool transfer_leadership_away();

  /// The index of the state that readers see, which lacks what the engine has only buffered.
  LogIndex readable_index() const {
    return scheduling.applying ? scheduling.applying_after : state_machine_->applied_index();
  }

  /// Its place in the lists of its worker and its lane, which maintain these fields.
  struct Scheduling {
    bool ticking = true;  ///< Is in a slice of ReplicaTable.
    bool active = false;  ///< To be visited in the next turn.
    /// It has had no message since the node started, and waits in the WakeQueue. Its election timer
    /// stands still unless a client waits for it.
    bool is_dormant = false;
    bool waiting_to_apply = false;  ///< Has entries to apply.
    bool applying = false;          ///< Has effects that the engine has not committed.
    LogIndex applying_after;        ///< The applied index before those effects.
  };
  Scheduling scheduling;
  EngineLane* lane = nullptr;  ///< The lane of its engine; null in some tests.

 private:
  /// Applies the worker's last pause to contact_, so that a pause need not visit every replica.
  LeaderContact& contact();

  struct PendingConfChange {
    LogIndex index;
    Term term;
    Callback<void(Status)> done;
  };

  /// A replica that a split of this one has created on this node.
  struct PendingBirth {
    StateMachineEngine::Birth birth;
    LogIndex index;  ///< Index of the entry that split the group.
    bool delivered = false;
  };

  Replica(ReplicaContext& services, log::GroupLog& log,
          std::unique_ptr<StateMachine> state_machine);
  Status recover();
  Status complete_announced_install(LogIndex applied);
  Status recover_configuration(LogIndex applied);
  Result<std::shared_ptr<const raft::Snapshot>> offer_snapshot();

  void stop_taking_part(ReplicaId from, raft::MessageType type, const Status& why);
  /// Stops before an entry whose command the state machine does not know.
  void stop_before(const raft::Entry& entry, const Status& why);
  void tick_stopped();
  /// True if it ignores all messages and sends none.
  bool silent() const { return stopped() && !stop_.handing_over; }
  bool refuse_if_stopped(PendingWrite& write);
  Status admit_backlog(const PendingWrite& write);
  bool is_vital(const PendingWrite& write) const;
  /// Fails all requests except writes that are applied but not committed to the engine.
  void fail_waiting(const Status& not_applied);
  /// True if each member of this group shares its node with a member of `offspring` in its role.
  bool is_beside(const Offspring& offspring) const;
  void propose_gathered();
  /// True if the waiting writes should wait for another one; see HostOptions::may_linger.
  bool lingers(env::MonotonicTime now);
  /// Removes the waiting writes that the WriteGate stops, and returns those that wait for it.
  std::vector<PendingWrite> take_gated();
  /// The writes to propose in this turn: as many as there is room for.
  std::vector<PendingWrite> take_proposals();
  raft::Payload payload_of(PendingWrite& write) const;
  void note_uncommitted();
  void announce_commit_soon();
  void refuse_stalled(std::vector<PendingWrite> writes);
  void start_read_rounds();
  /// Returns the writes that are not refused.
  std::vector<PendingWrite> refuse_overload(std::vector<PendingWrite> writes, const Status& why);
  void handle_soft_state(const raft::SoftState& state);
  void handle_read_state(const raft::ReadState& state);
  void handle_message(raft::Message message);
  void handle_append(raft::StorageAppend append);
  void stage(const raft::StorageAppend& append, std::vector<raft::Message> responses);
  void stage_record(const log::GroupAppend& record, std::vector<raft::Message> responses);
  void hold(raft::StorageAppend append);
  void release_held();
  void on_durable(uint64_t append, std::vector<raft::Message> responses);
  void release(std::vector<raft::Message> responses);
  void save_commit();
  void install(std::shared_ptr<raft::StorageAppend> append);
  void replace_state(std::shared_ptr<raft::StorageAppend> append);
  void finish_install(const std::shared_ptr<raft::StorageAppend>& append, const Status& status);
  void restart_from_disk_when_durable();
  void abort_install(const raft::Snapshot& snapshot, const Status& why);

  /// Ends the patience of a follower for a while; see ApplyPace.
  void hurry();
  void tick_pace();
  void postpone_apply();
  /// Returns the size of the results.
  size_t apply_entries(std::span<const raft::Entry> entries);
  /// True while its next command cannot be applied without an operator's help.
  bool is_blocked() const { return !to_apply_.obstacle().is_ok(); }
  /// True while its state does not follow the group's, although it may know a leader.
  bool is_stuck() const;
  bool stalled() const;
  bool stall_lasts() const;
  /// The error for clients while the replica is blocked, or its disk or engine is stalled.
  Status stall_status() const;
  void flush_commands(LogIndex last_index, Term last_term);
  void answer_applied(const raft::Entry& entry, ApplyResult result, uint64_t cost = 0);
  ApplyResult apply_split(const raft::Entry& entry, Offspring offspring);
  void deliver_births();
  void apply_conf_change(const raft::Entry& entry);
  void end_conf_change(Status outcome);
  void await_commit_news(PendingRead read);
  void end_commit_wait();
  void serve_reads();
  void serve(PendingRead read);
  void fail_read(PendingRead read, const Status& why);
  void fail_reads(std::vector<PendingRead> reads, const Status& why);
  void expire(env::MonotonicTime now);
  void expire_applied(env::MonotonicTime now);
  // -- Requests with a Patience (replica_patience.cc).
  bool is_leaderless() const;
  /// When the request ends if the leader stays as it is.
  env::MonotonicTime gives_up_at(const Patience& patience, bool is_proposed = false) const;
  env::MonotonicTime next_give_up() const;
  void expire_impatient_at(env::MonotonicTime time);
  void expire_impatient();

  // -- Leaving clients to other members (replica_weakness.cc).
  /// True if it knows a leader other than itself.
  bool follows() const;
  bool lags_by(int64_t ns) const;
  /// True if the leader would serve a read much sooner.
  bool is_behind() const;
  bool is_weak() const;
  Status behind_status() const;
  void tick_weakness();
  void announce_weakness(bool is_weak);
  bool has_low_disk(ReplicaId member) const;
  /// kNoSpace unless a majority of the voters has disk space.
  Status check_space_of_voters() const;
  void hand_over_for_space();
  bool is_paused_successor(ReplicaId member) const;
  /// Removes the waiting writes for which there is no space. Returns those that wait for another
  /// leader, and refuses the others.
  std::vector<PendingWrite> take_growing_without_space();

  void yield_leadership();
  void give_up_requests();
  bool only_voter() const;
  /// True if the log may be cut now.
  bool may_cut() const {
    return !install_.under_way() && !scheduling.applying && !dividing() && !retirement_;
  }
  std::string no_leader_text() const;

  ReplicaContext& services_;
  log::GroupLog& log_;
  std::unique_ptr<StateMachine> state_machine_;
  std::unique_ptr<ReplicaStorage> storage_;
  std::unique_ptr<ReplicaLease> lease_;  ///< Null unless HostOptions::leases is set.
  CoreLogger<ReplicaContext> core_logger_;
  std::unique_ptr<raft::Raft> core_;
  struct Stop {
    /// Why this replica serves nobody any more; ok if it does. kUnsupported: upgrade the node.
    Status why;
    bool handing_over = false;  ///< Stopped while leading: leads on until another takes over.
  };
  Stop stop_;
  struct Retirement {
    /// Where to move the state, with the term there; index 0: nowhere.
    LogIndex skip_to;
    Term term;
  };
  std::optional<Retirement> retirement_;

  /// What others have heard from this replica, or will hear soon.
  struct Announced {
    raft::SoftState state;  ///< To the listener, with the term.
    Term term;
    uint32_t leaders = 0;
    env::MonotonicTime at;     ///< When `state` or `term` last changed.
    bool commit_soon = false;  ///< The members will soon hear the new commit index.
    bool yielded = false;      ///< During a disk stall: leadership was offered to another member.
    bool is_weak = false;
  };
  Announced announced_;
  /// Since when it has known no leader. A replica that has just started is given time to learn of
  /// one, so this may be in the future.
  env::MonotonicTime leaderless_since_;
  Alarm alarm_;

  std::shared_ptr<Admission::Account> account_;
  WritePace write_pace_;  ///< For writes that were proposed here.
  WriteQueue writes_;
  Linger linger_;
  std::optional<PendingConfChange> conf_change_;

  ReadQueue reads_;
  /// Local reads that have just ended the patience of a follower, and wait a moment for `index`.
  struct CommitWait {
    LogIndex index;
    std::vector<PendingRead> reads;
  };
  CommitWait commit_wait_;
  LeaderContact contact_;
  LagGauge lag_;
  /// Set while it leads although its disk is nearly full.
  struct SpaceHandOver {
    Term term;
    env::MonotonicTime since;
  };
  std::optional<SpaceHandOver> space_hand_over_;
  TransferPauses transfer_pauses_;
  LogIndex leader_commit_;  ///< The highest commit index that a leader has sent.

  AppendTracker appends_;

  ApplyPace apply_pace_;
  ApplyQueue to_apply_;
  bool apply_postponed_ = false;  ///< The next command waits for the state of another group.
  struct Batch {
    std::vector<Command> commands;
    std::vector<ApplyResult> results;
  };
  Batch batch_;  ///< For apply_entries(); a member to reuse its memory.
  struct Births {
    std::vector<PendingBirth> pending;
    bool check_scheduled = false;
  };
  Births births_;

  SnapshotInstall install_;
  bool restarting_ = false;  ///< A successor will replace it: it must do nothing more.
  OutgoingSnapshots outgoing_;
  LogCutter log_cutter_;
};

}  // namespace multiraft::host
