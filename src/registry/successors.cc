#include "registry/successors.h"

#include <algorithm>

#include "base/feature.h"
#include "registry/rules.h"

namespace multiraft::registry {

bool is_lost(const RegistryView& view, ReplicaId replica) { return !has_its_disk(view, replica); }

std::vector<NodeId> waiting_voters(const RegistryView& view, const GroupRecord& group) {
  std::vector<NodeId> nodes;
  if (std::ranges::none_of(group.members, is_future_voter)) return nodes;
  for (const MemberRecord& member : group.members) {
    const NodeId node = member.replica.node();
    const bool is_removed = member.leaving && member.voter && !group.member_on(node);
    const bool is_demoted = !member.leaving && !member.voter && !member.confirmed;
    if ((is_removed || is_demoted) && has_its_disk(view, member.replica)) nodes.push_back(node);
  }
  return nodes;
}

bool may_stay_after_cancellation(const RegistryView& view, const GroupRecord& group,
                                 const MemberRecord& member) {
  if (!member.leaving || !member.voter || member.confirmed || !has_its_disk(view, member.replica)) {
    return false;
  }
  const NodeId node = member.replica.node();
  const MemberRecord* later = group.member_on(node);
  if (!has_feature(view.cluster_version(), Feature::kKeptVoters)) return group.range && !later;
  if (group.id == kRegistryGroup || member.differs) return false;
  if (later && !is_future_voter(*later)) return false;
  // Only placement moves a replica off a node after that node's removal has begun.
  return group.range || view.node(node)->state == NodeState::kMember;
}

}  // namespace multiraft::registry
