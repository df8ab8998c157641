// Writes of clients on their way into the log: admitted, collected, then proposed or forwarded.

#include <algorithm>
#include <cstring>
#include <iterator>
#include <utility>
#include <vector>

#include "admission/divided_limit.h"
#include "base/coverage.h"
#include "host/replica/replica.h"
#include "host/write_gate.h"
#include "raft/entry_checksum.h"

namespace multiraft::host {
namespace {

constexpr size_t kModestBacklogBytesMax =
    WritePace::kBacklogBytesMin / admission::DividedLimit::kModestDivisor;

}  // namespace

void Replica::write(PendingWrite write) {
  if (refuse_if_stopped(write)) return;
  if (const Status admitted = admit_backlog(write); !admitted && !is_vital(write)) {
    return write.done(WriteResult::failure(admitted));
  }
  auto ticket =
      services_.admission().admit_write(account_, write.command.size(), write.patience.tenant);
  if (!ticket) return write.done(WriteResult::failure(ticket.status()));
  write.ticket = std::move(*ticket);
  expire_impatient_at(gives_up_at(write.patience));
  writes_.add(std::move(write));
  services_.activate(*this);
}

/// A client gives up after the request timeout. A write that would wait for half of it is refused
/// at once, so that those accepted before it are finished in time. The other half is a reserve for
/// tenants that have little waiting.
Status Replica::admit_backlog(const PendingWrite& write) {
  const Load& load = account_->load();
  if (load.writes == 0) write_pace_.begin(services_.now());
  const int64_t timeout_ns = services_.options().request_timeout_ns;
  if (load.writes == 0 || core_->role() != raft::Role::kLeader ||
      !write_pace_.is_behind(load.write_bytes, timeout_ns / 2)) {
    return Status::ok();
  }
  const size_t of_tenant = services_.admission().load_of(write.patience.tenant).write_bytes;
  if (of_tenant + write.command.size() <= kModestBacklogBytesMax &&
      !write_pace_.is_behind(load.write_bytes, timeout_ns)) {
    return Status::ok();
  }
  MR_COVERAGE("write refused: those before it take too long");
  return {StatusCode::kOverloaded,
          "the writes that are already waiting in this group will take seconds: the write was not "
          "accepted; try again after a moment"};
}

bool Replica::is_vital(const PendingWrite& write) const {
  const auto& is_vital = services_.options().is_vital;
  return is_vital && id() != GroupId() && is_vital(write.command.view());
}

void Replica::write_again(PendingWrite write) {
  if (refuse_if_stopped(write)) return;
  expire_impatient_at(gives_up_at(write.patience));
  // Not activated: the next tick or leader change tries again. Otherwise two nodes that each
  // believe the other leads would send a write back and forth at full speed.
  writes_.add(std::move(write));
  if (!scheduling.ticking) services_.activate(*this);
}

void Replica::resume_writes() {
  if (writes_.waiting()) services_.activate(*this);
}

/// The leader would announce the commit only some ms later, and a client may wait for the state
/// here. Its answer says what that to a read does: this entry is committed.
void Replica::applied_at_leader(const WriteResult& result) {
  if (apply_pace_.patient() || result.index <= core_->commit_index()) return;
  raft::Message news;
  news.type = raft::MessageType::kReadIndexResp;
  // The core ignores anybody but its leader, such as that of a later group with the same number.
  news.from = result.leader;
  news.to = replica();
  news.term = core_->term();
  news.index = result.index;
  news.log_term = result.term;
  step(std::move(news));
}

bool Replica::refuse_if_stopped(PendingWrite& write) {
  if (!stopped()) return false;
  // The node that forwarded the write may find another one that can serve it.
  write.done(WriteResult::failure(write.forwarded
                                      ? Status(StatusCode::kNotLeader, stop_.why.message())
                                      : only_here(stop_.why)));
  return true;
}

bool Replica::is_beside(const Offspring& offspring) const {
  const auto nodes_of = [](const std::vector<ReplicaId>& members) {
    std::vector<NodeId> nodes;
    for (const ReplicaId member : members) nodes.push_back(member.node());
    std::sort(nodes.begin(), nodes.end());
    return nodes;
  };
  const raft::ConfState& conf = core_->conf_state();
  return nodes_of(offspring.voters) == nodes_of(conf.voters) &&
         nodes_of(offspring.learners) == nodes_of(conf.learners);
}

void Replica::propose_admin(Term term, PendingWrite write) {
  if (refuse_if_stopped(write)) return;
  const auto refuse = [&](Status why) {
    write.done(WriteResult::failure(std::move(why), core_->leader()));
  };
  if (core_->role() != raft::Role::kLeader || core_->term() != term) {
    return refuse({StatusCode::kNotLeader, "this replica does not lead in that term"});
  }
  if (stalled()) return refuse(stall_status());
  const std::optional<Offspring> offspring = state_machine_->offspring_of(write.command.view());
  const std::vector<ReplicaId> voters = state_machine_->voters_assumed(write.command.view());
  const raft::ConfState& conf = core_->conf_state();
  std::vector<ReplicaId> members;
  std::ranges::merge(conf.voters, conf.learners, std::back_inserter(members));
  const bool as_assumed = voters.empty() || (members == voters && conf.voters_outgoing.empty());
  if (!as_assumed || (offspring && !is_beside(*offspring))) {
    return refuse({StatusCode::kConflict, "the members of the group have changed"});
  }
  const auto position = core_->propose_between_changes(payload_of(write));
  if (!position) return refuse(position.status());
  write.proposed_at = services_.now();
  std::vector<PendingWrite> writes;
  writes.push_back(std::move(write));
  writes_.proposed(std::move(writes), position->index, position->term);
  note_uncommitted();
  services_.activate(*this);
}

void Replica::propose_gathered() {
  // A write must not be proposed after its deadline just because the timer is late.
  if (alarm_.at() != Patience::kNever && alarm_.at() <= services_.now()) expire_impatient();
  const ReplicaId leader = core_->leader();
  if (leader == raft::kNoReplica) return;
  if (core_->role() != raft::Role::kLeader) {
    core_->wake();  // If the leader's replica is gone from a live node, only a timeout shows it.
    std::vector<PendingWrite> writes = writes_.take_waiting();
    for (PendingWrite& write : writes) {
      if (write.forwarded) {
        write.done(
            WriteResult::failure(Status(StatusCode::kNotLeader, "this replica does not lead")));
      } else if (is_blocked()) {
        // The leader would apply it, but a caller that awaits the local result would time out.
        write.done(WriteResult::failure(only_here(stall_status()), leader));
      } else {
        services_.forward(id(), leader.node(), std::move(write));
      }
    }
    writes_.recycle(std::move(writes));
    return;
  }
  if (stalled()) {
    refuse_stalled(writes_.take_waiting());
    return;
  }
  if (lane != nullptr) {
    if (const Status behind = lane->engine().keeps_up(); !behind) {
      for (PendingWrite& write : refuse_overload(writes_.take_waiting(), behind)) {
        writes_.add(std::move(write));
      }
      if (lane->take_probe(services_.now())) {
        const uint32_t checksum = raft::payload_checksum(raft::group_checksum_seed(id()), {});
        (void)core_->propose(std::vector<raft::Payload>{{SharedBytes(), checksum}});
      }
    }
  }
  const env::MonotonicTime now = services_.now();
  if (writes_.should_gather()) {
    MR_COVERAGE("writes gather under load");
    return;  // finish_apply() and tick() come back here.
  }
  if (lingers(now)) return;
  const HostOptions& options = services_.options();
  const auto takes_time = [this](const PendingWrite& write) {
    return !write.command.empty() && state_machine_->takes_time(write.command.view());
  };
  // All of them wait, to keep their order. tick() comes back here.
  if (!options.knows_time() && std::ranges::any_of(writes_.all_waiting(), takes_time)) return;
  std::vector<PendingWrite> growing = take_growing_without_space();
  std::vector<PendingWrite> gated = take_gated();
  std::vector<PendingWrite> writes = take_proposals();
  for (PendingWrite& write : growing) writes_.add(std::move(write));
  for (PendingWrite& write : gated) writes_.add(std::move(write));
  if (writes.empty()) return;
  std::vector<raft::Payload> payloads;
  payloads.reserve(writes.size());
  for (PendingWrite& write : writes) {
    write.proposed_at = now;
    payloads.push_back(payload_of(write));
    if (options.on_propose) options.on_propose(id(), payloads.back().data.view());
  }
  auto position = core_->propose(std::move(payloads));
  if (position) {
    writes_.proposed(std::move(writes), position->index, position->term);
    note_uncommitted();
    return;
  }
  for (PendingWrite& write : writes) {
    if (position.status().code() != StatusCode::kUnavailable) {
      write.done(WriteResult::failure(position.status(), leader));
    } else if (write.forwarded) {
      write.done(WriteResult::failure(
          {StatusCode::kNotLeader, "the leadership is being transferred"}, leader));
    } else {
      writes_.add(std::move(write));  // Leadership is being transferred.
    }
  }
}

bool Replica::lingers(env::MonotonicTime now) {
  const auto& may_linger = services_.options().may_linger;
  if (!may_linger || !writes_.waiting()) return false;
  const auto is_unawaited = [&](const PendingWrite& write) {
    return may_linger(id(), write.command.view());
  };
  const bool is_worthwhile = services_.admission().load().writes >= Linger::kFromWrites &&
                             std::ranges::all_of(writes_.all_waiting(), is_unawaited);
  const Linger::Verdict verdict = linger_.judge(is_worthwhile, now);
  if (verdict == Linger::Verdict::kStartTimer) {
    MR_COVERAGE("writes linger for the next one");
    services_.run_later(id(), replica(), linger_.until() - now, &Replica::resume_writes);
  }
  return verdict != Linger::Verdict::kPropose;
}

/// The payload of the log entry: the command, plus this leader's time if the command takes one.
raft::Payload Replica::payload_of(PendingWrite& write) const {
  if (write.command.empty() || !state_machine_->takes_time(write.command.view())) {
    return {write.command, write.checksum};
  }
  const uint64_t now_ms = services_.wall_ms();
  const size_t size = write.command.size();
  SharedBytes timed = SharedBytes::make(size + sizeof now_ms, [&](char* out) {
    std::memcpy(out, write.command.data(), size);
    std::memcpy(out + size, &now_ms, sizeof now_ms);
  });
  // One buffer for both: without the time, for another leader that may have to propose it.
  write.command = timed.slice(0, size);
  // The command is not read again, so a bit that flipped in memory is detected (trap 38).
  const uint32_t checksum = raft::payload_checksum(write.checksum, timed.view().substr(size));
  return {std::move(timed), checksum};
}

std::vector<PendingWrite> Replica::take_gated() {
  std::vector<PendingWrite> gated;
  WriteGate* const gate = services_.options().write_gate;
  if (gate == nullptr || !gate->is_guarding(id())) return gated;
  for (PendingWrite& write : writes_.take_waiting()) {
    const WriteGate::Verdict verdict = gate->judge(id(), write.command.view());
    if (verdict.refusal != 0) {
      write.done({Status::ok(), {verdict.refusal, {}}, readable_index(), core_->term(), replica()});
    } else if (verdict.waits) {
      gated.push_back(std::move(write));
    } else {
      writes_.add(std::move(write));
    }
  }
  return gated;
}

std::vector<PendingWrite> Replica::take_proposals() {
  note_uncommitted();
  TurnBudget& turn = services_.turn_budget();
  const size_t room = services_.admission().proposal_room(*account_);
  const size_t bytes_max = std::min(room, turn.proposals());
  const bool one_at_least = turn.proposals() > 0 && core_->uncommitted_bytes() == 0;
  std::vector<PendingWrite> writes = writes_.take_waiting(bytes_max, one_at_least);
  for (const PendingWrite& write : writes) turn.proposed(write.command.size());
  if (!writes_.waiting()) return writes;
  if (room > bytes_max) {
    MR_COVERAGE("writes wait for the next turn");
    services_.activate(*this);
  } else {
    // The rest is proposed by finish_apply() or tick().
    MR_COVERAGE("writes wait until others are committed");
  }
  return writes;
}

void Replica::note_uncommitted() {
  services_.admission().note_uncommitted(*account_, core_->uncommitted_bytes());
}

void Replica::refuse_stalled(std::vector<PendingWrite> writes) {
  const bool nobody_else = only_voter();
  const Status why = stall_status();
  for (PendingWrite& write : writes) {
    if (!write.forwarded && !(nobody_else && stall_lasts())) {
      writes_.add(std::move(write));  // The next leader takes it, or this one later.
      continue;
    }
    write.done(WriteResult::failure(write.forwarded ? Status(StatusCode::kNotLeader, why.message())
                                                    : why));
  }
}

std::vector<PendingWrite> Replica::refuse_overload(std::vector<PendingWrite> writes,
                                                   const Status& why) {
  MR_COVERAGE("writes refused over an engine that falls behind");
  std::vector<PendingWrite> kept;
  for (PendingWrite& write : writes) {
    // An empty entry stores nothing.
    if (write.command.empty() || is_vital(write)) {
      kept.push_back(std::move(write));
      continue;
    }
    write.done(WriteResult::failure(why, core_->leader()));
  }
  return kept;
}

}  // namespace multiraft::host
