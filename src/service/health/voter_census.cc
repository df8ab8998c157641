#include "service/health/voter_census.h"

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

#include "registry/command.h"
#include "registry/node_choice.h"
#include "registry/single_voter.h"
#include "registry/targets.h"
#include "service/health/names.h"

namespace multiraft::service {

VoterCensus::VoterCensus(cluster::ReplicationView& replication)
    : replication_(replication),
      nodes_(registry::staying_nodes(replication.registry(), registry::kTolerantVoters)) {}

void VoterCensus::visit(const registry::GroupRecord& group, const cluster::GroupReplication& now) {
  const uint32_t voters = registry::listed_voters(group);
  if (voters >= registry::kTolerantVoters || group.id == registry::kRegistryGroup) return;
  if (nodes_ == 2 && voters == 2) return add_group(paired_, group);
  // The copies of a range follow its rule.
  if (group.range || nodes_ < 2 || (nodes_ == 2 && group.members.size() >= 2)) return;
  // Otherwise the group has a more urgent problem, or a change is under way.
  if (now.state != cluster::GroupReplication::State::kOk || !registry::is_at_rest(group)) return;
  if (small_.count() == 0) members_ = more_members(group);
  add_group(small_, group);
}

std::string VoterCensus::more_members(const registry::GroupRecord& group) const {
  const registry::RegistryView& view = replication_.registry();
  std::vector<placement::Holder> kept;
  std::vector<placement::Holder> candidates;
  for (const registry::NodeRecord& node : view.nodes()) {
    if (node.state != registry::NodeState::kMember) continue;
    const registry::MemberRecord* member = group.member_on(node.id);
    const bool is_live = replication_.condition(node.id).state != nodes::CopyState::kDown;
    (member && member->voter ? kept : candidates)
        .push_back({node.id, placement::Role::kVoter,
                    is_live ? placement::Presence::kLive : placement::Presence::kDead});
  }
  std::ranges::stable_sort(candidates, {}, [&](const placement::Holder& candidate) {
    const bool lacks_port = group.store && view.node(candidate.node)->etcd_host.empty();
    return std::tuple(!group.member_on(candidate.node), lacks_port,
                      view.group_count_of(candidate.node));
  });
  std::map<NodeId, bool> votes;
  // `member set` would remove the learners that it does not name.
  for (const registry::MemberRecord& member : group.members) {
    if (!member.leaving) votes[member.replica.node()] = member.voter;
  }
  for (const NodeId node :
       registry::topology_of(view).choose(kept, candidates, nodes_ - kept.size())) {
    votes[node] = nodes_ > 2;
  }
  std::string text;
  for (const auto& [node, is_voter] : votes) {
    text += (text.empty() ? "" : ",") + to_string(node) + (is_voter ? "" : ":learner");
  }
  return text;
}

void VoterCensus::report(std::vector<Problem>& problems) const {
  const auto notice = [](std::string summary, std::string advice, std::string command) {
    return Problem{"few_voters", std::move(summary), std::move(advice), std::move(command), false,
                   true};
  };
  add_problem(problems, small_,
              notice("groups with fewer copies or voters than the cluster could give them",
                     "They stop when one node fails, and the cluster does not change their size. "
                     "Extend one group at a time, starting with",
                     "multiraftctl -g " + small_.first() + " member set " + members_));
  const std::string advice = "Add a third node, and check that it has joined";
  add_problem(problems, paired_,
              notice("groups with two voters, which stop when either node fails", advice,
                     "multiraftctl node list"));
  const NodeId only = registry::voting_node(replication_.registry());
  if (!only || paired_.count() > 0) return;
  problems.push_back(notice("the cluster has two nodes, and only node " + to_string(only) +
                                " votes, so the cluster stops when that node fails, and the copies "
                                "on the other node may lack the latest writes",
                            advice, "multiraftctl node list"));
}

}  // namespace multiraft::service
