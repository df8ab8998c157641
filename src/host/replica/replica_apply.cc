// Applies committed entries to the state machine, and serves the reads that wait for them.

#include <algorithm>
#include <utility>

#include "admission/command_costs.h"
#include "base/assert.h"
#include "base/coverage.h"
#include "host/replica/replica.h"
#include "raft/conf_change.h"
#include "raft/entry_checksum.h"

namespace multiraft::host {

void Replica::hurry() {
  const bool was_patient = apply_pace_.patient();
  apply_pace_.hurry();
  if (!was_patient) return;
  MR_COVERAGE("patient follower hurries");
  core_->set_patient(false);
  services_.activate(*this);
}

void Replica::tick_pace() {
  const bool deferred = apply_pace_.defers(core_->applied_index());
  apply_pace_.tick(core_->commit_index(), [this] {
    const auto& is_awaited = services_.options().is_awaited;
    return !is_awaited || id() == GroupId{} || is_awaited(id(), *state_machine_);
  });
  core_->set_patient(apply_pace_.patient());
  if (deferred && !apply_pace_.defers(core_->applied_index())) services_.activate(*this);
}

bool Replica::begin_apply() {
  if (to_apply_.empty() || to_apply_.reading()) return false;
  // What is prepared stays in memory until the engine accepts it. All replicas of the lane are
  // activated when it resumes.
  if (lane != nullptr && lane->refusing()) return false;
  const bool was_blocked = is_blocked();
  Task reads = to_apply_.prepare(*state_machine_);
  if (is_blocked() && !was_blocked) services_.warn(stall_status().message());
  if (!reads) {
    if (to_apply_.ready() == 0) postpone_apply();
    return to_apply_.ready() > 0;
  }
  MR_COVERAGE("application waits for keys that are read in");
  services_.run_blocking(*this, std::move(reads), [](Replica& self) {
    if (!self.to_apply_.reading()) return;  // It started over.
    self.to_apply_.read_done();
    self.services_.activate(self);
  });
  return false;
}

void Replica::postpone_apply() {
  MR_COVERAGE("application waits for the state of another group");
  if (std::exchange(apply_postponed_, true)) return;
  services_.run_later(id(), replica(), services_.options().heartbeat_ns / 4, [](Replica& self) {
    self.apply_postponed_ = false;
    self.services_.activate(self);
  });
}

bool Replica::persist(LogIndex through) {
  if (log_cutter_.durable_index() >= through) return true;
  if (!state_machine_->in_memory()) {
    services_.options().engine(id()).request_flush();
  } else if (may_cut()) {
    log_cutter_.make_state_durable(state_machine_->applied_index());
  }
  return false;
}

void Replica::apply(size_t& bytes_left) {
  if (retirement_ && retirement_->skip_to) {
    return flush_commands(std::exchange(retirement_->skip_to, LogIndex()), retirement_->term);
  }
  while (to_apply_.ready() > 0 && bytes_left > 0) {
    const ApplyQueue::Piece piece = to_apply_.next(bytes_left);
    bytes_left -= std::min(bytes_left, piece.bytes);
    log_cutter_.saver().applied(piece.bytes);
    // Results are held until the commit, and a command of a few bytes can return megabytes.
    bytes_left -= std::min(bytes_left, apply_entries(piece.entries));
    if (to_apply_.empty()) return;  // Stopped at an entry.
    services_.count_applied(piece.entries.size());
    to_apply_.applied(piece.entries.size());
  }
}

size_t Replica::apply_entries(std::span<const raft::Entry> entries) {
  const uint32_t seed = raft::group_checksum_seed(id());
  for (const raft::Entry& entry : entries) {
    if (raft::is_intact(seed, entry)) continue;
    MR_COVERAGE("entry failed its checksum before it was applied");
    services_.fatal(Status(StatusCode::kCorruption,
                           "entry " + to_string(entry.index) + " of group " + to_string(id()) +
                               " was changed in memory before it was applied: the memory of this "
                               "machine is faulty, or a software bug overwrote it. Nothing of it "
                               "was stored: test the memory, then start the node again"));
    return 0;
  }
  size_t result_bytes = 0;
  size_t first_in_batch = 0;
  auto flush = [&](size_t end) {
    if (first_in_batch == end) return;
    admission::CommandCosts costs;
    flush_commands(entries[end - 1].index, entries[end - 1].term);
    for (const ApplyResult& each : batch_.results) result_bytes += each.data.size();
    size_t result = 0;
    for (size_t i = first_in_batch; i < end; ++i) {
      const raft::Entry& entry = entries[i];
      const bool command = entry.type == raft::EntryType::kNormal && !entry.data.empty();
      answer_applied(entry, command ? std::move(batch_.results[result++]) : ApplyResult{},
                     costs.of(entry.index));
    }
    first_in_batch = end;
  };
  for (size_t i = 0; i < entries.size(); ++i) {
    const raft::Entry& entry = entries[i];
    if (entry.type == raft::EntryType::kNormal) {
      if (entry.data.empty()) continue;
      if (const Status known = state_machine_->check(entry.data.view()); !known) {
        flush(i);
        stop_before(entry, known);
        return result_bytes;
      }
      if (auto offspring = state_machine_->offspring_of(entry.data.view())) {
        flush(i);
        answer_applied(entry, apply_split(entry, std::move(*offspring)));
        first_in_batch = i + 1;
        continue;
      }
      batch_.commands.push_back({entry.index, entry.term, entry.data.view()});
      continue;
    }
    flush(i);
    apply_conf_change(entry);
    flush(i + 1);
  }
  flush(entries.size());
  return result_bytes;
}

void Replica::answer_applied(const raft::Entry& entry, ApplyResult result, uint64_t cost) {
  PendingWrite write;
  if (!writes_.applied(entry.index, entry.term, write)) return;
  MR_ASSERT_MSG(write.command.empty() == entry.data.empty(),
                "the write of a client became an entry without a command");
  writes_.note_latency(services_.now() - write.proposed_at);
  services_.count_committed(write.proposed_at);
  write.cost = cost;
  writes_.answer_at_commit(std::move(write), std::move(result));
}

void Replica::flush_commands(LogIndex last_index, Term last_term) {
  batch_.results.assign(batch_.commands.size(), ApplyResult{});
  const Status status =
      state_machine_->apply(batch_.commands, last_index, last_term, batch_.results);
  batch_.commands.clear();
  if (!status) services_.fatal(status);
}

void Replica::apply_conf_change(const raft::Entry& entry) {
  auto change = raft::decode_conf_change(entry.type, entry.data);
  if (!change) {
    services_.fatal(change.status());
    return;
  }
  // The core may know a newer configuration, from a snapshot that is being installed. A change that
  // is not allowed has no effect, here as on all members.
  (void)log_cutter_.configurations().apply(entry.index, *change);
  services_.listener().on_conf_state(id(), core_->apply_conf_change(*change));
  if (!conf_change_ || conf_change_->index > entry.index) return;
  if (conf_change_->index == entry.index && conf_change_->term == entry.term) {
    end_conf_change(Status::ok());
  } else {
    end_conf_change({StatusCode::kNotLeader, "an entry of another leader replaced the change"});
  }
}

void Replica::end_conf_change(Status outcome) {
  std::exchange(conf_change_, std::nullopt)->done(std::move(outcome));
}

void Replica::finish_apply() {
  std::vector<raft::Message> responses = to_apply_.take_responses();
  for (raft::Message& response : responses) (void)core_->step(std::move(response));
  core_->recycle(std::move(responses));
  const size_t bytes_done = writes_.committed(core_->leader());
  if (bytes_done > 0) write_pace_.finished(bytes_done, services_.now());
  serve_reads();
  services_.listener().on_applied(id(), state_machine_->applied_index());
  if (dividing()) deliver_births();
  cut_log();
  note_uncommitted();
  announce_commit_soon();
  if (core_->has_ready() || writes_.waiting()) services_.activate(*this);
}

// -- Reads.

void Replica::read(ReadMode mode, PendingRead read) {
  if (stopped()) return fail_read(std::move(read), only_here(stop_.why));
  // The core has a snapshot's configuration before the state machine has its data. A local read
  // would not wait for the data.
  const bool would_see_no_state = mode == ReadMode::kLocal && install_.under_way() &&
                                  state_machine_->applied_index() == LogIndex{};
  // This replica waits for its first snapshot: only other nodes can serve the read. Group 0 has
  // members on all nodes, so there the read waits.
  if (id() != GroupId{} && (unfilled() || would_see_no_state)) {
    MR_COVERAGE("read at a replica without its state");
    return fail_read(
        std::move(read),
        {StatusCode::kNotFound, "this node's replica of the group has not received its state yet"});
  }
  // Periodic housekeeping would keep every follower from being patient.
  if (read.is_inspection || (mode == ReadMode::kLocal && !read.patience.needs_state)) {
    return serve(std::move(read));
  }
  const bool lacks_news = apply_pace_.patient() && core_->commit_index() < core_->last_index();
  if (read.patience.needs_state) {
    // Even a local read sees the sweep, because clients are answered at the end of the next turn.
    hurry();
    linger_.note_read();
  }
  if (mode == ReadMode::kLocal) {
    if (lacks_news || !commit_wait_.reads.empty()) return await_commit_news(std::move(read));
    serve(std::move(read));
    return;
  }
  if (read.patience.may_forward && is_behind()) return fail_read(std::move(read), behind_status());
  auto ticket = services_.admission().admit_read(account_, read.patience.tenant);
  if (!ticket) return fail_read(std::move(read), ticket.status());
  read.ticket = std::move(*ticket);
  // Without a lease, as in group 0, the core confirms by a round of messages.
  read.mode = mode == ReadMode::kLease ? raft::ReadMode::kLease : raft::ReadMode::kConfirmed;
  expire_impatient_at(gives_up_at(read.patience));
  reads_.add(std::move(read));
  services_.activate(*this);
}

void Replica::start_read_rounds() {
  if (core_->leader() == raft::kNoReplica) return;
  for (const ReadQueue::Round& round : reads_.start_rounds(services_.now())) {
    core_->read_index(round.id, round.mode);
  }
}

void Replica::handle_read_state(const raft::ReadState& state) {
  // A failed round is repeated at the next tick, or when there is a leader.
  if (state.failed) return reads_.failed(state.id);
  if (const auto asked_at = reads_.started(state.id)) {
    contact().heard(*asked_at, state.index, readable_index());
  }
  lag_.announced(services_.now(), state.index, readable_index());
  std::vector<PendingRead> reads = reads_.confirmed(state.id);
  if (reads.empty()) return;
  if (reads_.gathering()) services_.activate(*this);
  const auto is_complete = [](const PendingRead& read) { return !read.patience.needs_state; };
  if (std::ranges::any_of(reads, is_complete)) {
    for (PendingRead& read : take_if(reads, is_complete)) serve(std::move(read));
    if (reads.empty()) return;
  }
  // Another thread installs a snapshot, so its applied index shows here before the worker has
  // learned that entries were skipped. A reader would assume that it has seen all of them applied.
  const bool is_settled = !scheduling.applying && !install_.under_way();
  if (is_settled && state.index <= state_machine_->applied_index()) {
    for (PendingRead& read : reads) serve(std::move(read));
  } else if (stall_lasts()) {
    fail_reads(std::move(reads), only_here({StatusCode::kUnavailable, stall_status().message()}));
  } else {
    reads_.wait_for(state.index, std::move(reads));
  }
}

/// Without this, the first local read or watch after a burst of writes would miss the last of them
/// for up to a heartbeat interval. It must not depend on the leader, so the wait is short.
void Replica::await_commit_news(PendingRead read) {
  if (commit_wait_.reads.empty()) {
    commit_wait_.index = core_->last_index();
    services_.run_later(id(), replica(), services_.options().heartbeat_ns / 10,
                        [](Replica& self) { self.end_commit_wait(); });
  }
  commit_wait_.reads.push_back(std::move(read));
}

void Replica::end_commit_wait() {
  for (PendingRead& read : std::exchange(commit_wait_.reads, {})) serve(std::move(read));
}

void Replica::serve_reads() {
  if (install_.under_way()) return;  // finish_install() serves them.
  if (lag_.is_reached_at(state_machine_->applied_index())) lag_.reached(services_.now());
  if (state_machine_->applied_index() >= commit_wait_.index) end_commit_wait();
  for (PendingRead& read : reads_.take_ready(state_machine_->applied_index())) {
    serve(std::move(read));
  }
}

void Replica::serve(PendingRead read) {
  ReadPermit permit;
  permit.state_machine = state_machine_.get();
  permit.applied_index = readable_index();
  permit.current_at = contact().current_at(permit.applied_index);
  permit.term = core_->term();
  permit.leader = core_->leader();
  permit.is_stuck = is_stuck();
  permit.is_weak = announced_.is_weak && is_weak();
  permit.lacks_entries = leader_commit_ > core_->last_index() || install_.under_way();
  read.done(permit);
}

void Replica::fail_read(PendingRead read, const Status& why) {
  ReadPermit permit;
  permit.status = why;
  permit.leader = core_->leader();
  permit.term = core_->term();
  read.done(permit);
}

void Replica::fail_reads(std::vector<PendingRead> reads, const Status& why) {
  for (PendingRead& read : reads) fail_read(std::move(read), why);
}

}  // namespace multiraft::host
