// Decides when a replica leaves its clients to other members (docs/adr/0074-weak-replicas.md).

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "base/coverage.h"
#include "host/replica/replica.h"
#include "host/succession.h"

namespace multiraft::host {
namespace {

/// Moving a watch or a connection costs more than forwarding a read, so it takes a longer lag.
constexpr int64_t kLastingLagFactor = 2;
/// How long writes wait for a leader with space. It allows for one transfer that fails.
constexpr int64_t kHandOverElections = 3;

}  // namespace

// -- Replicas that are behind.

bool Replica::follows() const {
  return core_->leader() != raft::kNoReplica && core_->leader() != replica();
}

// Without a leader, no other member is known to do better, so requests stay here. But a stalled
// replica may never hear of a leader again, for example because it cannot apply its own removal.
bool Replica::lags_by(int64_t ns) const {
  if (core_->role() == raft::Role::kLeader) return false;
  // A removed replica stays if its node cannot record the removal, for example on a full disk.
  if (stalled() || core_->conf_state().excludes(replica())) return true;
  return follows() && lag_.lag_ns(services_.now(), services_.options().lag_ns_max()) >= ns;
}

bool Replica::is_behind() const { return lags_by(services_.options().lag_ns_max()); }

bool Replica::is_weak() const {
  return stopped() || lags_by(kLastingLagFactor * services_.options().lag_ns_max());
}

Status Replica::behind_status() const {
  MR_COVERAGE("replica that is behind leaves a request to other members");
  if (stalled()) return only_here({StatusCode::kUnavailable, stall_status().message()});
  return only_here({StatusCode::kUnavailable, "node " + to_string(replica().node()) +
                                                  " is catching up with group " + to_string(id())});
}

void Replica::tick_weakness() {
  const bool is_now_behind = is_behind();
  const auto may_forward = [](const auto& request) { return request.patience.may_forward; };
  if (is_now_behind && !reads_.empty()) {
    fail_reads(reads_.take_matching(may_forward), behind_status());
  }
  if (is_now_behind && !follows()) {
    for (PendingWrite& write : writes_.take_waiting_if(may_forward)) {
      write.done(WriteResult::failure(behind_status()));
    }
  }
  announce_weakness((is_now_behind || stopped()) && is_weak());
}

void Replica::announce_weakness(bool is_weak) {
  if (!std::exchange(announced_.is_weak, is_weak) && is_weak) services_.listener().on_weak(id());
}

// -- Disk space.

bool Replica::has_low_disk(ReplicaId member) const {
  return member == replica() ? services_.disk_low()
                             : services_.options().has_low_disk(member.node());
}

// If a majority went on growing, it would stop acknowledging entries, and then the group could not
// even delete keys.
Status Replica::check_space_of_voters() const {
  const raft::ConfState& conf = core_->conf_state();
  const auto is_low = [this](ReplicaId voter) { return has_low_disk(voter); };
  for (const std::vector<ReplicaId>* voters : {&conf.voters, &conf.voters_outgoing}) {
    const auto low = static_cast<size_t>(std::ranges::count_if(*voters, is_low));
    if (low == 0 || 2 * low < voters->size()) continue;
    if (services_.disk_low()) return services_.no_space_status();
    return {StatusCode::kNoSpace,
            "node " + to_string(std::ranges::find_if(*voters, is_low)->node()) +
                " has too little free disk space, and so group " + to_string(id()) +
                " lacks a majority that can store more" + std::string(kNoSpaceAdvice)};
  }
  return Status::ok();
}

void Replica::hand_over_for_space() {
  if (!services_.disk_low() || core_->role() != raft::Role::kLeader)
    return space_hand_over_.reset();
  const env::MonotonicTime now = services_.now();
  if (!space_hand_over_ || space_hand_over_->term != core_->term()) {
    space_hand_over_ = {core_->term(), now};
  }
  if (only_voter()) return;
  const raft::RaftStatus status = core_->status();
  const auto& is_drained = services_.options().is_drained;
  const raft::MemberProgress* best = nullptr;
  for (const raft::MemberProgress& member : status.members) {
    if (member.learner || has_low_disk(member.id) || !services_.is_connected(member.id.node()) ||
        member.state != raft::ProgressState::kReplicate || is_paused_successor(member.id)) {
      continue;
    }
    const bool is_tie = !best || is_drained(best->id.node()) == is_drained(member.id.node());
    if (is_tie ? is_better_successor(id(), member, best) : is_drained(best->id.node())) {
      best = &member;
    }
  }
  if (best == nullptr || status.transfer_target != raft::kNoReplica) return;
  MR_COVERAGE("leadership offered over a full disk");
  transfer_leadership(best->id);
}

std::vector<PendingWrite> Replica::take_growing_without_space() {
  const HostOptions& options = services_.options();
  if (!options.increases_state_size) return {};
  Status refusal = check_space_of_voters();
  if (refusal && !services_.disk_low()) return {};
  std::vector<PendingWrite> growing = writes_.take_waiting_if([&](const PendingWrite& write) {
    return !write.command.empty() && options.increases_state_size(id(), write.command.view());
  });
  if (refusal && !growing.empty()) {
    hand_over_for_space();
    if (space_hand_over_ &&
        services_.now() - space_hand_over_->since < kHandOverElections * options.election_ns) {
      MR_COVERAGE("writes wait for a leader with space");
      return growing;
    }
    refusal = services_.no_space_status();
  }
  for (PendingWrite& write : growing) {
    MR_COVERAGE("write refused over a full disk");
    write.done(WriteResult::failure(refusal, replica()));
  }
  return {};
}

}  // namespace multiraft::host
