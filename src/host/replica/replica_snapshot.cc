// How a replica starts, and how it sends and installs snapshots: log and state must fit together.

#include <algorithm>

#include "base/assert.h"
#include "base/coverage.h"
#include "base/range_groups.h"
#include "base/revision_clock.h"
#include "base/small_limits.h"
#include "host/replica/replica.h"
#include "raft/conf_change.h"
#include "raft/entry_checksum.h"

namespace multiraft::host {
namespace {

/// True if this is where the log of a group's founders starts. Nothing precedes it, so an empty
/// state fits. Every entry has a later term, and only a range has a state before its first leader.
bool is_founding(GroupId group, const raft::Snapshot& log_start) {
  if (log_start.index == LogIndex(1)) return true;
  return log_start.term == Term(1) && log_start.index.value >= kFoundingFloorMin &&
         !is_range_group(group);
}

}  // namespace

Result<std::unique_ptr<Replica>> Replica::start(ReplicaContext& services, log::GroupLog& log,
                                                std::unique_ptr<StateMachine> state_machine,
                                                LogIndex saved) {
  std::unique_ptr<Replica> group(new Replica(services, log, std::move(state_machine)));
  group->log_cutter_.saver().restored(saved);
  MR_RETURN_IF_ERROR(group->recover());
  return group;
}

Result<std::unique_ptr<Replica>> Replica::restart_from_disk(std::unique_ptr<Replica> stuck) {
  // The announcement was the last append and everything is durable. So no callback of the log is
  // pending that could reach the new replica.
  MR_ASSERT(stuck->install_.under_way() && stuck->appends_.all_durable());
  stuck->fail_all(Status(StatusCode::kUnavailable, "the replica is being restarted"));
  auto restarted = start(stuck->services_, stuck->log_, std::move(stuck->state_machine_),
                         stuck->log_cutter_.saver().saved_index());
  if (!restarted) return restarted;
  // A split may bring the state that the snapshot did not.
  if (const Replica& fresh = **restarted; fresh.unfilled()) {
    (void)stuck->services_.nursery().occupy(fresh.id(), fresh.replica(), /*empty=*/true);
  }
  (*restarted)->install_.wait_as(stuck->install_);
  (*restarted)->log_cutter_.saver().continue_from(stuck->log_cutter_.saver());
  return restarted;
}

Status Replica::recover() {
  const LogIndex state_at = state_machine_->applied_index();
  MR_RETURN_IF_ERROR(complete_announced_install(state_at));
  const raft::Snapshot& log_start = log_.log_start();
  LogIndex applied = state_at;
  if (applied == LogIndex{} && is_founding(id(), log_start)) applied = log_start.index;
  if (applied < log_start.index || applied > log_.last_index()) {
    return Status(
        StatusCode::kCorruption,
        "group " + to_string(id()) + ": the state machine has applied index " +
            to_string(state_at) + ", but the log holds the entries " +
            to_string(log_.first_index()) + ".." + to_string(log_.last_index()) +
            ". Part of the state directory is missing or older than the rest. Remove this "
            "node from the cluster, wipe its state directory and join it again");
  }
  MR_RETURN_IF_ERROR(recover_configuration(applied));

  raft::InitialState initial = log_.initial_state();
  const raft::HardState in_log = initial.hard_state;
  // What was applied must have been committed, even if the commit index on disk is older.
  initial.hard_state.commit = std::max(initial.hard_state.commit, applied);
  initial.conf_state = log_cutter_.configurations().latest();
  appends_.recovered(in_log, initial.hard_state);
  storage_ = std::make_unique<ReplicaStorage>(log_, std::move(initial),
                                              [this] { return offer_snapshot(); });

  const HostOptions& options = services_.options();
  raft::Config config;
  config.id = replica();
  config.election_ticks = static_cast<uint32_t>(options.election_ns / options.heartbeat_ns);
  config.heartbeat_ticks = 1;
  config.announce_commits = false;
  config.quick_reads = true;
  config.repeat_probes_empty = true;
  // Group 0 controls all others: there an extra round is better than trusting clocks.
  const int64_t promise_ms =
      raft::promise_ns(config.election_ticks, options.heartbeat_ns) / env::kMillisecond;
  if (options.leases && id() != GroupId{} && promise_ms > 0) {
    config.promise_ms = static_cast<uint32_t>(promise_ms);
    lease_ =
        std::make_unique<ReplicaLease>(services_, raft::lease_ns(promise_ms * env::kMillisecond));
    config.lease = lease_.get();
  }
  // The leader of group 0 learns from its heartbeats which nodes take part in the cluster.
  if (options.hibernate && id() != GroupId{}) config.liveness = services_.liveness();
  config.delays = services_.delays();
  config.applied = applied;
  config.message_bytes_max = limits::kMessageBytesMax;
  config.committed_bytes_per_ready_max = limits::kCommittedBytesPerReadyMax;
  config.uncommitted_bytes_max = limits::kUncommittedBytesMax;
  config.inflight_messages_max = limit_of("appends in flight", limits::kInflightMessagesMax);
  config.inflight_bytes_max = limits::kInflightBytesMax;
  config.shared_window = &services_.admission().window();
  config.disable_proposal_forwarding = true;
  config.checksum_seed = raft::group_checksum_seed(id());
  config.random_seed = services_.random_u64();
  config.logger = &core_logger_;
  // Data from the disk may be wrong: check it here, since the constructor would abort.
  MR_RETURN_IF_ERROR(raft::Raft::check_start(config, *storage_));
  core_ = std::make_unique<raft::Raft>(config, *storage_);
  // A group with one voter needs no votes of others: elect at once.
  const raft::ConfState& conf = log_cutter_.configurations().latest();
  if (conf.voters_outgoing.empty() && conf.voters == std::vector<ReplicaId>{replica()}) {
    core_->campaign();
  }
  services_.activate(*this);
  return Status::ok();
}

Status Replica::complete_announced_install(LogIndex applied) {
  auto announced = log_.announced_install();
  if (!announced || announced->index != applied) return Status::ok();
  auto term = log_.term(applied);
  if (term && *term == announced->term) return Status::ok();  // The log already has that position.
  MR_COVERAGE("announced install completed at restart");
  log::GroupAppend record;
  record.group = id();
  record.snapshot = announced;
  services_.log().stage(record, nullptr);
  return Status::ok();
}

Status Replica::recover_configuration(LogIndex applied) {
  log_cutter_.configurations().reset(log_.log_start().index, log_.log_start().conf_state);
  for (LogIndex index : log_.conf_change_indexes(log_.log_start().index + 1, applied + 1)) {
    auto entries = log_.entries_now(index, index + 1, SIZE_MAX);
    if (!entries) return entries.status();
    auto change = raft::decode_conf_change(entries->front().type, entries->front().data);
    if (!change) return change.status();
    MR_RETURN_IF_ERROR(log_cutter_.configurations().apply(index, *change));
  }
  return Status::ok();
}

// -- Sending.

Result<std::shared_ptr<const raft::Snapshot>> Replica::offer_snapshot() {
  const LogIndex applied = state_machine_->applied_index();
  // Effects that the engine has not committed yet cannot be part of a consistent view.
  if (scheduling.applying || has_apply() || install_.under_way() ||
      applied < log_.log_start().index || applied == LogIndex{} || !services_.may_send_snapshot()) {
    return Status(StatusCode::kUnavailable, "no snapshot can be taken right now");
  }
  auto snapshot = std::make_shared<raft::Snapshot>();
  snapshot->index = applied;
  snapshot->term = state_machine_->applied_term();
  snapshot->conf_state = log_cutter_.configurations().at(applied);
  return std::shared_ptr<const raft::Snapshot>(std::move(snapshot));
}

void Replica::snapshot_sent(ReplicaId to, uint64_t stream, const Status& status) {
  if (status) {
    if (!outgoing_.arrived(stream, services_.now())) return;
    core_->report_snapshot(to, true);
    services_.activate(*this);
    return;
  }
  const auto pause_ns = outgoing_.failed(stream, status.code(), services_.options().heartbeat_ns,
                                         services_.random_u64());
  if (!pause_ns) return;
  // When the core hears of the failure it asks for another snapshot at once.
  services_.run_later(id(), replica(), *pause_ns, [to](Replica& group) {
    if (group.outgoing_.in_flight_to(to)) return;
    group.core_->report_snapshot(to, false);
    group.services_.activate(group);
  });
}

// -- Installing.

Status Replica::judge_snapshot(Term term, const raft::Snapshot& snapshot) const {
  if (stopped()) return stop_.why;
  // A snapshot is installed only after the earlier entries, and would take space meanwhile.
  if (is_blocked()) return stall_status();
  if (term < core_->term()) {
    MR_COVERAGE("snapshot of a leader whose term is over");
    return {StatusCode::kConflict, "the term of the snapshot's leader is over"};
  }
  if (snapshot.index <= core_->commit_index()) {
    MR_COVERAGE("snapshot of what is here already");
    return {StatusCode::kAlreadyExists, "the replica has all that the snapshot holds"};
  }
  if (dividing()) {
    MR_COVERAGE("snapshot refused during a split");
    return {StatusCode::kUnavailable, "a split is not complete here"};
  }
  return install_.admit(services_.now());
}

Status Replica::snapshot_received(raft::Message message, std::unique_ptr<SnapshotWriter> writer) {
  MR_RETURN_IF_ERROR(judge_snapshot(message.term, *message.snapshot));
  const bool was_empty = unfilled();
  if (was_empty && !services_.nursery().fill(id())) {
    return {StatusCode::kUnavailable, "a split brings the state of the replica"};
  }
  install_.arrived(std::move(writer), *message.snapshot);
  (void)core_->step(std::move(message));
  process_ready();
  services_.activate(*this);
  if (install_.under_way()) return Status::ok();
  install_.refused();
  if (was_empty) (void)services_.nursery().occupy(id(), replica(), /*empty=*/true);
  return {StatusCode::kConflict, "the replica does not want the snapshot"};
}

void Replica::install(std::shared_ptr<raft::StorageAppend> append) {
  install_.begin(*append->snapshot);
  // Three durable steps: announce it in the log, replace the state, replace the log. After a crash
  // in between, complete_announced_install() completes or undoes the installation.
  services_.log().announce_install(
      id(), *append->snapshot,
      [&services = services_, group = id(), replica = replica(), append]() mutable {
        if (Replica* self = services.find(group, replica)) self->replace_state(std::move(append));
      });
}

void Replica::replace_state(std::shared_ptr<raft::StorageAppend> append) {
  // Apply older entries first: a split among them creates a replica that must not get lost.
  if (scheduling.applying || has_apply() || dividing()) {
    services_.run_later(id(), replica(), services_.options().heartbeat_ns / 10,
                        [append](Replica& group) { group.replace_state(append); });
    return;
  }
  services_.install_received(
      *this, install_.take_writer(),
      [append](Replica& group, const Status& status) { group.finish_install(append, status); });
}

void Replica::finish_install(const std::shared_ptr<raft::StorageAppend>& append,
                             const Status& status) {
  if (status.code() == StatusCode::kNoSpace || status.code() == StatusCode::kOverloaded) {
    abort_install(*append->snapshot, status);
    return;
  }
  if (!status) {
    services_.fatal(status);
    return;
  }
  const raft::Snapshot& snapshot = *append->snapshot;
  MR_COVERAGE("snapshot installed");
  services_.count_install();
  if (state_machine_->in_memory()) log_cutter_.saver().restored(snapshot.index);
  log_cutter_.configurations().reset(snapshot.index, snapshot.conf_state);
  writes_.skipped_to(snapshot.index);
  std::vector<raft::Message> responses = std::move(append->responses);
  stage(*append, std::move(responses));
  install_.end();
  release_held();
  services_.listener().on_conf_state(id(), snapshot.conf_state);
  services_.listener().on_applied(id(), snapshot.index);
  serve_reads();
  services_.activate(*this);
}

void Replica::abort_install(const raft::Snapshot& snapshot, const Status& why) {
  // The core has accepted the snapshot and cannot undo that, but nothing was announced in
  // the log. So the replica is being restarted from the disk, as after a crash before the
  // announcement. It takes part with its old state and will be sent another, perhaps
  // smaller, snapshot.
  MR_COVERAGE("snapshot given up without room");
  const int64_t wait_ns = install_.no_space(services_.now());
  services_.warn(
      "group " + to_string(id()) + ": no " +
      (why.code() == StatusCode::kNoSpace ? "disk space" : "free descriptors or memory") +
      " to install the snapshot at index " + to_string(snapshot.index) +
      "; it was dropped, and another one is accepted in " + std::to_string(wait_ns / env::kSecond) +
      " s: " + why.message());
  restart_from_disk_when_durable();
}

void Replica::restart_from_disk_when_durable() {
  // A vote may still be on its way to the disk. Its callback would reach the new replica, which
  // numbers its appends from 1 again.
  if (appends_.all_durable()) {
    restarting_ = true;
    services_.restart_from_disk(*this);
    return;
  }
  MR_COVERAGE("starting over waits for a vote");
  services_.run_later(id(), replica(), services_.options().heartbeat_ns / 10,
                      [](Replica& group) { group.restart_from_disk_when_durable(); });
}

}  // namespace multiraft::host
