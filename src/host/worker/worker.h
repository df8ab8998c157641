#pragma once
// A worker is one executor with its groups and its connections to other nodes. Workers that share a
// thread take the steps of their turns together, and so share their log writes and frames.
//
// A turn takes everything that arrived and steps each replica that has work. It makes one log
// write and sends one batch per destination, applies what is committed, and answers clients.
// Idle replicas cost nothing. Everything here runs on the worker's thread unless noted
// otherwise.

#include <algorithm>
#include <atomic>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/call_payload.h"
#include "base/lifetime.h"
#include "base/prng.h"
#include "host/disk/log_disk.h"
#include "host/replica/answers.h"
#include "host/replica/core_log.h"
#include "host/replica/recent_max.h"
#include "host/replica/replica.h"
#include "host/replica/replica_context.h"
#include "host/replica/request_table.h"
#include "host/results.h"
#include "host/snapshot/snapshot_store.h"
#include "host/worker/arrival_check.h"
#include "host/worker/campaign_queue.h"
#include "host/worker/early_messages.h"
#include "host/worker/engine_lanes.h"
#include "host/worker/former_states.h"
#include "host/worker/links.h"
#include "host/worker/log_trimmer.h"
#include "host/worker/replica_table.h"
#include "host/worker/schedule.h"
#include "host/worker/shared_parts.h"
#include "host/worker/wake_queue.h"
#include "log/log.h"
#include "nodes/liveness/pulse_watch.h"
#include "transport/transport.h"

namespace multiraft::host {

class Worker final : public ReplicaContext, public transport::Receiver {
 public:
  Worker(uint32_t index, env::Executor& executor, SharedParts& node);
  ~Worker() override;

  /// Recovers the state machines of its groups, once the logs are open. Blocks.
  Status open();
  /// Starts to accept messages and to tick.
  void start();
  /// Fails waiting requests, and stops using the log.
  void close();

  env::Executor& executor() { return executor_; }
  Links& links() { return links_; }
  std::vector<std::pair<GroupId, ReplicaId>> replicas() const;

  // -- What the host is asked for (node_host.h). Answers to writes and reads come at the end of a
  // -- turn; the other ones may come in the middle of a replica, or within the call.
  /// `checksum` is raft::payload_checksum() of the command.
  void write(const Patience& patience, GroupId group, SharedBytes command, uint32_t checksum,
             Callback<void(WriteResult)> done);
  void read(const Patience& patience, GroupId group, ReadMode mode, Callback<void(ReadPermit)> done,
            bool is_inspection);
  void change_membership(GroupId group, Term term, raft::ConfChange change,
                         Callback<void(Status)> done);
  void propose_admin(GroupId group, Term term, SharedBytes command, uint32_t checksum,
                     Callback<void(WriteResult)> done);
  void barrier(GroupId group, Callback<void(Status)> done);
  void transfer_leadership(GroupId group, ReplicaId to);
  Result<ReplicaStatus> status(GroupId group) const;
  std::optional<ReplicaGlance> glance(GroupId group) const;
  void resume_writes(GroupId group);
  AwakeGroups awake_since(env::MonotonicTime since) const { return replicas_.awake_since(since); }
  Result<std::vector<raft::Entry>> unapplied_entries(GroupId group) const;
  /// `through`: 0 at the first call, then the index that was applied at that call.
  void compact(GroupId group, LogIndex through, env::MonotonicTime deadline,
               Callback<void(Result<LogIndex>)> done);
  void persist(GroupId group, LogIndex through, env::MonotonicTime deadline,
               Callback<void(Status)> done);
  void list(std::vector<ReplicaStatus>& out) const;
  /// Transfers leaderships away. Returns how many replicas still lead or have work in progress.
  size_t transfer_leadership_away();
  void ask(PeerPatience patience, NodeId node, wire::RequestKind kind, CallPayload payload,
           int64_t timeout_ns, Callback<void(Result<CallPayload>)> done);
  /// The counters of this worker, without those of the transport.
  HostStats stats();
  void take_progress(ProgressChanges& out) { replicas_.take_progress(out); }

  // -- Creating and destroying replicas.
  /// `done` comes when the replica is durable, or with the reason why there is none.
  void create_replica(GroupId group, ReplicaId replica, const raft::Snapshot& log_start,
                      Callback<void(Status)> done);
  /// `done` comes when log and state are deleted durably, or at once if there is neither a replica
  /// nor a state.
  void destroy_replica(GroupId group, ReplicaId replica, Callback<void(Status)> done);
  /// NodeHost::take_over().
  void take_over(GroupId group, ReplicaId from, ReplicaId to, Callback<void(Status)> done);
  /// NodeHost::retire().
  void retire(GroupId group, ReplicaId id, Callback<void(ReadPermit)> done);
  /// A split of `parent`, now durable, has created a replica, perhaps for another worker. `leads`:
  /// the parent leads, and so should the offspring. Calls Replica::birth_done() at the end.
  void make_offspring(Replica& parent, const StateMachineEngine::Birth& birth, bool leads) override;
  /// Deletes the states of those `groups` that have no replica here. They remain if a crash
  /// happened between the removal from the log and the removal from the engine.
  void drop_leftovers(const std::vector<GroupId>& groups);

  // -- Arriving snapshots (SnapshotStore::Hooks).
  /// Where to write a snapshot, or why it is not wanted. kAlreadyExists: nothing in it is new.
  Result<SnapshotStore::Destination> admit_snapshot(const wire::SnapshotHeader& header);
  /// `writer` has received the whole snapshot. Ok means that it is being installed.
  Status snapshot_arrived(const wire::SnapshotHeader& header,
                          std::unique_ptr<SnapshotWriter> writer);

  // -- Any thread.
  /// When the log write that hangs was submitted.
  std::optional<env::MonotonicTime> disk_stalled_since() const { return disk_.stalled_since(); }
  /// The same for the engine that has refused batches for the longest time.
  std::optional<env::MonotonicTime> engine_stalled_since() const { return lanes_.stalled_since(); }
  uint64_t write_bytes_waiting() const { return admission_.write_bytes(); }
  /// Number of replicas that stopped at a command this program does not know.
  uint64_t replicas_to_upgrade() const {
    return static_cast<uint64_t>(
        std::max<int64_t>(0, counts_.to_upgrade.load(std::memory_order_relaxed)));
  }

  // -- ReplicaContext
  bool disk_low() const override { return node_.disk->low(); }
  Status no_space_status() const override { return node_.disk->no_space_status(); }
  bool disk_stalled() const override { return disk_.stalled(); }
  bool is_falling_silent() const override { return is_falling_silent_; }
  env::MonotonicTime paused_until() const override { return paused_until_; }
  bool disk_stall_is_long() const override { return disk_.stall_is_long(); }
  std::string disk_stall_message() const override { return disk_.message(*log_, now()); }
  std::string engine_stall_text(const EngineLane& lane) const override {
    return lanes_.stall_message(lane);
  }
  const HostOptions& options() const override { return node_.options; }
  HostListener& listener() override { return node_.listener; }
  log::Log& log() override { return *log_; }
  Nursery& nursery() override { return node_.nursery; }
  Admission& admission() override { return admission_; }
  TurnBudget& turn_budget() override { return turn_budget_; }
  env::MonotonicTime now() const override { return node_.env.clock().now(); }
  uint64_t wall_ms() const override {
    const env::Clock* given = options().command_clock;
    const env::Clock& clock = given != nullptr ? *given : node_.env.clock();
    return static_cast<uint64_t>(clock.wall_ns() / env::kMillisecond);
  }
  env::MonotonicTime now_since_boot() const override { return node_.env.clock().now_since_boot(); }
  bool is_connected(NodeId node) const override;
  uint64_t random_u64() override { return random_.next(); }
  Replica* find(GroupId group, ReplicaId replica) override {
    return replicas_.find(group, replica);
  }
  void activate(Replica& replica) override {
    replicas_.resume_ticks(replica);
    schedule_.activate(replica);
  }
  const raft::NodeLiveness* liveness() const override { return &liveness_; }
  const raft::NodeDelays* delays() const override { return &liveness_; }
  /// True if the node has sent no pulse for an election timeout.
  bool is_silent(NodeId node) const;
  void send(GroupId group, raft::Message message) override;
  void forward(GroupId group, NodeId leader, PendingWrite write) override;
  void run_later(GroupId group, ReplicaId replica, int64_t delay_ns,
                 Callback<void(Replica&)> task) override;
  void campaign(Replica& replica) override;
  void leadership_changed(Replica& replica, ReplicaId leader_before) override;
  void run_blocking(Replica& replica, Task work, Callback<void(Replica&)> done) override;
  void send_snapshot(Replica& replica, const raft::Message& message, uint64_t stream,
                     std::unique_ptr<SnapshotReader> reader) override;
  bool may_send_snapshot() const override;
  void request_flush(StateMachineEngine& engine) override;
  void save_state(GroupId group, ReplicaId replica, const raft::Snapshot& position,
                  std::unique_ptr<SnapshotReader> reader) override;
  void install_received(Replica& replica, std::unique_ptr<SnapshotWriter> writer,
                        Callback<void(Replica&, const Status&)> done) override;
  void restart_from_disk(Replica& replica) override;
  void note_stopped(const Replica& replica) override;
  void note_log_backlog() override { log_trimmer_.note_backlog(); }
  void warn(const std::string& text) override { listener().log(raft::LogLevel::kWarn, text); }
  bool takes_line(raft::LogLevel level) override { return core_log_.takes_line(level, now()); }
  void log_line(raft::LogLevel level, const std::string& line) override {
    core_log_.write(level, line);
  }
  void count_applied(uint64_t entries) override { counts_.sums.entries_applied += entries; }
  void count_committed(env::MonotonicTime proposed_at) override {
    counts_.sums.commit_latency.record(counts_.apply_began - proposed_at);
  }
  void count_install() override { ++counts_.sums.snapshots_installed; }
  void count_to_upgrade(int change) override {
    counts_.to_upgrade.fetch_add(change, std::memory_order_relaxed);
  }
  void fatal(const Status& status) override;

  // -- transport::Receiver
  void on_message(NodeId from, wire::GroupMessage message) override;
  void on_request(const transport::Process& from, wire::Request request) override;
  void on_response(NodeId from, wire::Response response) override;
  void on_pulse(NodeId from, const wire::Pulse& pulse) override;
  void on_batch_end(NodeId from) override;
  void on_disconnected(NodeId node, bool ever_connected) override;
  uint64_t durable_sequence() override { return log_ ? log_->durable_sequence() : 0; }

 private:
  using Mail = EarlyMessages::Early;

  struct Counts {
    HostStats sums;
    RecentMax pauses;
    env::MonotonicTime apply_began;      ///< Read once per turn, not once per write.
    std::atomic<int64_t> to_upgrade{0};  ///< Any thread may read it.
  };

  /// A replica that a split has created, until it takes part in its group.
  struct Newborn {
    StateMachineEngine::Birth birth;
    bool leads = false;
    Task done;  ///< Runs on the worker of the parent.
    std::unique_ptr<StateMachine> state;
  };

  /// The replacement of a replica by one that continues with its state.
  struct Takeover {
    ReplicaId from, to;
    Callback<void(Status)> done;
    raft::Snapshot log_start;  ///< Where the log of `to` starts.
    int looks = 0;             ///< Checks whether the state is durable.
  };

  bool closed() const { return open_.ended(); }
  /// True between start() and close().
  bool running() const { return has_started_ && !closed(); }
  bool has_failed() const { return failed_ || node_.logs.has_failed(); }
  /// A callback for another thread: it runs `work` on this worker's, unless that is closed by then.
  template <class Work>
  auto posted_here(Work work) {
    return env::posted_to(executor_, if_alive(open_, std::move(work)));
  }
  Status open_group(GroupId group);

  // Turns and ticks.
  void turn();
  void begin_interval();
  void step_replicas();
  void flush();
  void finish_turn(int64_t stepping_ns);
  /// False if there was nothing to apply.
  bool apply_phase();
  void answer(Answers::Write write);
  void answer(Answers::Read read);
  void run_answers_soon();
  void run_answers();
  void note_pause(env::MonotonicTime since);
  void tick();
  /// Ends the requests to other nodes that are overdue, or that wait for a former leader.
  void end_hopeless_requests();
  /// Calls that function at this time, if no tick comes before.
  void end_requests_at(env::MonotonicTime deadline);

  // Messages.
  void deliver(NodeId from, wire::GroupMessage message);
  /// Delivers what arrived for the group before its replica existed.
  void deliver_early(GroupId group);
  void propose_for(const transport::Process& from, wire::Request request);
  void respond(const transport::Process& to, uint64_t request_id, StatusCode code,
               CallPayload payload);
  void route_ended(NodeId node, bool ever_connected, RequestTable::Route route);
  bool is_withheld(const raft::Message& message);

  // Elections.
  void start_campaigns();
  void exchange_pulses();
  void wake_groups_with(NodeId node);
  void wake_queued_groups();
  void leaders_down(NodeId node);
  void leaders_silent(NodeId node);
  void call_heirs(const std::vector<Replica*>& orphans, NodeId gone, int64_t delay_ns);

  // Creating and destroying replicas.
  EngineLane& lane_of(GroupId group) { return lanes_.of(options().engine(group)); }
  Status check_create(GroupId group);
  Status make_replica(GroupId group, ReplicaId replica, const raft::Snapshot& log_start);
  void remove_from_log(GroupId group, ReplicaId replica);
  /// Frees the group's entry in the nursery once its former state is deleted.
  void release_when_dropped(GroupId group);
  /// Calls destroy_replica() again after a short time.
  void destroy_later(GroupId group, ReplicaId replica, Callback<void(Status)> done);

  // Requests.
  void write_now(const Patience& patience, GroupId group, SharedBytes command, uint32_t checksum,
                 Callback<void(WriteResult)> done);
  void read_now(const Patience& patience, GroupId group, ReadMode mode,
                Callback<void(ReadPermit)> done, bool is_inspection);

  // Replicas created by splits.
  /// True if a split is creating the replica of the group, which does not exist yet.
  bool is_unborn(GroupId group);
  /// Runs a client's request when the replica has started, after one heartbeat interval at most.
  void hold_until_born(GroupId group, Task request);
  void release_held(GroupId group);
  Status recover_births();
  Status start_log(const StateMachineEngine::Birth& birth);
  void open_newborn(GroupId group);
  void save_newborn(GroupId group);
  void start_newborn(GroupId group);
  void lead_first(GroupId group, ReplicaId id);
  using Step = void (Worker::*)(GroupId);
  /// Runs the next step for the group later.
  void after(int64_t delay_ns, GroupId group, Step step);
  /// Saves a state in memory for a replica that is about to start, then goes on with `next`. If
  /// there is no space, with `again` after a pause.
  void save_first_state(GroupId group, ReplicaId id, const raft::Snapshot& position,
                        StateMachine& state, Step next, Step again);
  /// `durable` comes when everything that is staged for the group is durable.
  void when_durable(GroupId group, Task durable);
  void add(std::unique_ptr<Replica> replica);
  std::unique_ptr<Replica> remove(GroupId group);

  // Replicas that replace others and continue with their state.
  void await_retired(GroupId group);
  void await_skipped(GroupId group);
  void save_taken_over(GroupId group);
  void begin_successor(GroupId group);

  const uint32_t index_;
  env::Executor& executor_;
  SharedParts& node_;
  Prng random_;

  Admission admission_;  ///< Must outlive the replicas.
  TurnBudget turn_budget_;
  EngineLanes lanes_;
  log::Log* log_ = nullptr;  ///< Null before open().
  LogDisk disk_;
  LogTrimmer log_trimmer_;
  nodes::PulseWatch liveness_;  ///< Must outlive the replicas.
  Links links_;
  ReplicaTable replicas_;
  FormerStates former_states_;
  CampaignQueue campaigns_;
  WakeQueue wakes_{options().election_ns};
  Schedule schedule_;

  bool has_started_ = false;
  bool failed_ = false;
  bool is_falling_silent_ = false;
  env::MonotonicTime punctual_since_;  ///< The start, or the last tick that came late.
  env::MonotonicTime paused_until_{INT64_MIN};
  TickSlowdown slowdown_;

  /// Replicas that do not take part in their groups yet.
  struct Starting {
    explicit Starting(const HostOptions& options)
        : messages(options.election_ns, options.worker_buffer_bytes()) {}
    std::map<GroupId, Newborn> newborns;
    std::map<GroupId, Takeover> takeovers;
    EarlyMessages messages;
    std::map<GroupId, std::vector<Task>> requests;  ///< See hold_until_born().
  };
  Starting starting_;

  std::vector<std::vector<Mail>> mail_;  ///< For other workers; sent at the end of a batch.
  ArrivalCheck arrival_;
  RequestTable requests_;
  Alarm requests_alarm_;
  Answers answers_;
  CoreLog core_log_;
  Counts counts_;
  Lifetime lifetime_;
  Lifetime open_;  ///< Ends with close().
};

}  // namespace multiraft::host
