#include "cluster/members/leadership_drain.h"

#include "base/coverage.h"
#include "base/sorted_ids.h"
#include "cluster/common/roll_call.h"
#include "cluster/members/leader_fitness.h"
#include "host/succession.h"

namespace multiraft::cluster {
namespace {

/// Entries that the next leader may lack: they are sent during the transfer.
constexpr uint64_t kBehindMax = 10'000;
/// A node that gave no answer so often, an election timeout apart, leads nothing any more.
constexpr int kSilentLooks = 3;

std::vector<NodeId> others_to_drain(const registry::RegistryView& view, NodeId self) {
  std::vector<NodeId> nodes;
  for (const auto& operation : view.operations().all()) {
    const bool drains = operation->kind == registry::OperationKind::kDrainNode;
    if (drains && operation->is_running() && operation->node != self) {
      insert_id(nodes, operation->node);
    }
  }
  return nodes;
}

struct Successor {
  bool exists = false;  ///< Some voter can lead, now or later.
  ReplicaId best;       ///< Can lead now.
};

Successor successor_of(const host::ReplicaStatus& status, const registry::RegistryView& view) {
  const raft::RaftStatus& raft = status.raft;
  Successor successor;
  const raft::MemberProgress* best = nullptr;
  for (const raft::MemberProgress& member : raft.members) {
    if (member.id == raft.id || !contains(raft.conf_state.voters, member.id)) continue;
    if (!may_lead(view, member.id.node())) continue;
    successor.exists = true;
    if (!member.recent_active || member.match_index + kBehindMax < status.last_index) continue;
    if (contains(status.paused_successors, member.id)) continue;
    if (host::is_better_successor(status.group, member, best)) best = &member;
  }
  if (best != nullptr) successor.best = best->id;
  return successor;
}

}  // namespace

void LeadershipDrain::on_registry(const registry::RegistryView& view) {
  const registry::NodeRecord* self = view.node(context_.self);
  draining_ = self && self->draining;
  if (draining_ && !std::exchange(looking_, true)) look();
  if (!watching_ && !others_to_drain(view, context_.self).empty()) {
    watching_ = true;
    watch_others();
  }
}

void LeadershipDrain::look() {
  if (!draining_) {
    looking_ = false;
    return;
  }
  const auto left = std::make_shared<size_t>(0);
  context_.visit_replicas(
      [this, left](const host::ReplicaStatus& status) { *left += hand_over(status) ? 1 : 0; },
      [this, left] {
        if (*left == 0) report(context_.self);
        context_.after(*left > 0 ? context_.timing.heartbeat_ns : context_.timing.election_ns,
                       [this] { look(); });
      });
}

bool LeadershipDrain::hand_over(const host::ReplicaStatus& status) {
  if (status.raft.soft_state.role != raft::Role::kLeader) return false;
  const Successor successor = successor_of(status, *context_.view());
  if (draining_ && successor.best && status.raft.transfer_target == raft::kNoReplica) {
    context_.host.transfer_leadership(status.group, successor.best);
  }
  return successor.exists;
}

void LeadershipDrain::watch_others() {
  const std::vector<NodeId> nodes = others_to_drain(*context_.view(), context_.self);
  watching_ = !nodes.empty();
  if (!watching_) return silent_looks_.clear();
  if (!context_.leads_registry()) {
    silent_looks_.clear();
    return context_.after(context_.timing.election_ns, [this] { watch_others(); });
  }
  call_roll(context_, nodes, Patience::kHeartbeats,
            [this, nodes](const std::vector<NodeId>& answered) {
              for (const NodeId node : nodes) {
                int& looks = silent_looks_[node];
                looks = contains(answered, node) ? 0 : looks + 1;
                if (looks >= kSilentLooks && context_.leads_registry()) report(node);
              }
              context_.after(context_.timing.election_ns, [this] { watch_others(); });
            });
}

void LeadershipDrain::report(NodeId node) {
  if (!context_.view()->operations().of_node(registry::OperationKind::kDrainNode, node)) return;
  MR_COVERAGE("meta: drained node leads nothing any more");
  context_.propose(registry::NodeDrained{node}, [](const Outcome&) {});  // The next look retries.
}

}  // namespace multiraft::cluster
