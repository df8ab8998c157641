#include "upkeep/leader_balancer.h"

#include <algorithm>
#include <map>
#include <utility>

#include "base/assert.h"
#include "base/coverage.h"
#include "base/range_groups.h"
#include "cluster/members/leader_fitness.h"
#include "host/succession.h"

namespace multiraft::upkeep {
namespace {

using Groups = std::vector<const host::ReplicaStatus*>;
/// How many more groups each node leads than it should.
using Surplus = std::map<NodeId, int64_t>;

std::map<std::vector<NodeId>, Groups> by_candidates(std::span<const host::ReplicaStatus> replicas,
                                                    const MayLead& may_lead) {
  std::map<std::vector<NodeId>, Groups> sets;
  for (const host::ReplicaStatus& replica : replicas) {
    if (!replica.group || is_range_group(replica.group)) continue;
    std::vector<NodeId> nodes;
    for (const ReplicaId voter : replica.raft.conf_state.voters) {
      if (may_lead(replica.group, voter.node())) nodes.push_back(voter.node());
    }
    if (nodes.size() > 1) sets[std::move(nodes)].push_back(&replica);
  }
  return sets;
}

Surplus surplus_of(std::vector<NodeId> nodes, const Groups& groups) {
  MR_ASSERT(!nodes.empty());
  MR_ASSERT(!groups.empty());
  // The order decides who gets the remainder. It differs from one set of groups to the next.
  std::ranges::sort(nodes, std::greater(), [&](NodeId node) {
    return host::succession_score(groups.front()->group, node);
  });
  Surplus surplus;
  for (size_t i = 0; i < groups.size(); ++i) {
    --surplus[nodes[i % nodes.size()]];
    ++surplus[groups[i]->raft.soft_state.leader.node()];
  }
  return surplus;
}

/// The member that is furthest below its share and could take over at once, if there is one.
ReplicaId successor(const host::ReplicaStatus& replica, Surplus& surplus) {
  ReplicaId best;
  int64_t lowest = 0;
  for (const raft::MemberProgress& member : replica.raft.members) {
    if (member.learner || !cluster::keeps_up(replica, member)) continue;
    if (surplus[member.id.node()] >= lowest) continue;
    best = member.id;
    lowest = surplus[best.node()];
  }
  return best;
}

}  // namespace

std::vector<HandOver> plan_hand_overs(std::span<const host::ReplicaStatus> replicas,
                                      const MayLead& may_lead) {
  std::vector<HandOver> plan;
  for (const auto& [nodes, groups] : by_candidates(replicas, may_lead)) {
    Surplus surplus = surplus_of(nodes, groups);
    for (const host::ReplicaStatus* replica : groups) {
      const NodeId self = replica->raft.id.node();
      if (surplus[self] <= 0) break;
      if (replica->change_pending || replica->raft.transfer_target) continue;
      const ReplicaId to = successor(*replica, surplus);
      if (!to) continue;
      plan.push_back({replica->group, to});
      --surplus[self];
      ++surplus[to.node()];
    }
  }
  return plan;
}

LeaderBalancer::LeaderBalancer(host::NodeHost& host, const env::Clock& clock, int64_t interval_ns,
                               MayLead may_lead)
    : host_(host),
      clock_(clock),
      executor_(host.executor(0)),
      interval_ns_(interval_ns),
      may_lead_(std::move(may_lead)) {
  executor_.post(if_alive(*lifetime_, [this] { wait_for_round(); }));
}

LeaderBalancer::~LeaderBalancer() {
  executor_.run_and_wait([this] { lifetime_.reset(); });
}

void LeaderBalancer::wait_for_round() {
  executor_.run_at(clock_.now() + interval_ns_, if_alive(*lifetime_, [this] { run_round(); }));
}

void LeaderBalancer::run_round() {
  auto listed = [this](const std::vector<host::ReplicaStatus>& replicas) {
    std::map<NodeId, std::vector<HandOver>> by_node;
    for (const HandOver& move : plan_hand_overs(replicas, may_lead_)) {
      std::vector<HandOver>& moves = by_node[move.to.node()];
      if (moves.size() < kHandOversPerRound) moves.push_back(move);
    }
    for (auto& [node, moves] : by_node) hand_over_if_fit(node, std::move(moves));
    wait_for_round();
  };
  host_.list(executor_, if_alive(*lifetime_, listed));
}

/// A node that leads few groups may have given them away because it is unfit to lead, so it is
/// asked first.
void LeaderBalancer::hand_over_if_fit(NodeId node, std::vector<HandOver> moves) {
  auto answered = [this, moves = std::move(moves)](bool fit) {
    if (!fit) return;
    MR_COVERAGE("leaders of explicit groups balanced");
    for (const HandOver& move : moves) host_.transfer_leadership(move.group, move.to);
  };
  cluster::ask_whether_fit_to_lead(host_, node, executor_,
                                   if_alive(*lifetime_, std::move(answered)));
}

}  // namespace multiraft::upkeep
