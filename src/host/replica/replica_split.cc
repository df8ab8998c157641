// How a replica divides: its state machine gives up a part of its state. That part becomes a
// replica of its own on this node as soon as the split is durable.

#include <algorithm>
#include <utility>

#include "base/coverage.h"
#include "host/replica/replica.h"

namespace multiraft::host {
namespace {

/// How often to check whether the split is durable: a flush takes some ms.
constexpr int64_t kLookNs = 2 * env::kMillisecond;

/// The member of the offspring on this node; 0 if there is none.
ReplicaId member_on(const Offspring& offspring, NodeId node) {
  for (const auto* members : {&offspring.voters, &offspring.learners}) {
    for (const ReplicaId member : *members) {
      if (member.node() == node) return member;
    }
  }
  return raft::kNoReplica;
}

}  // namespace

ApplyResult Replica::apply_split(const raft::Entry& entry, Offspring offspring) {
  const GroupId group = offspring.group;
  ReplicaId newborn = member_on(offspring, replica().node());
  if (newborn != raft::kNoReplica && !services_.nursery().conceive(group, newborn)) {
    // The replica was here before, or it already has a state from a snapshot.
    MR_COVERAGE("split without a replica of the offspring");
    newborn = raft::kNoReplica;
  }
  ApplyResult result;
  const Status status =
      state_machine_->apply_split({entry.index, entry.term, entry.data.view()}, newborn, result);
  if (!status) services_.fatal(status);
  if (newborn == raft::kNoReplica) return result;
  if (result.code != 0) {
    services_.nursery().abandon(group);
    return result;
  }
  births_.pending.push_back({{newborn, std::move(offspring)}, entry.index, false});
  // The offspring has no leader until other members have applied the split too.
  core_->announce_commit();
  return result;
}

/// The log of an offspring starts only once the split is durable. Otherwise the offspring could
/// vote or acknowledge an entry, and a crash could then undo the split. Splitting again would
/// create an offspring that has forgotten its promise.
void Replica::deliver_births() {
  const bool in_memory = state_machine_->in_memory();
  const LogIndex durable = in_memory ? LogIndex{} : state_machine_->durable_index();
  bool waiting = false;
  for (PendingBirth& pending : births_.pending) {
    if (pending.delivered) continue;
    // An in-memory state saves that of the offspring first; until then the parent is not saved.
    if (!in_memory && pending.index > durable) {
      waiting = true;
      continue;
    }
    pending.delivered = true;
    services_.make_offspring(*this, pending.birth, core_->role() == raft::Role::kLeader);
  }
  if (!waiting || std::exchange(births_.check_scheduled, true)) return;
  // At every check, because the engine ignores the request while an earlier flush is running.
  services_.options().engine(id()).request_flush();
  services_.run_later(id(), replica(), kLookNs, [](Replica& self) {
    self.births_.check_scheduled = false;
    self.deliver_births();
  });
}

void Replica::birth_done(GroupId group) {
  std::erase_if(births_.pending,
                [&](const PendingBirth& pending) { return pending.birth.group.group == group; });
}

}  // namespace multiraft::host
