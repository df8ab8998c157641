#include "cluster/members/quorum_check.h"

#include <algorithm>

#include "base/sorted_ids.h"

namespace multiraft::cluster {
namespace {

/// New voters are not among them, because a member is promoted only after it has caught up.
std::vector<NodeId> lagging_voters(GroupId id, ReplicationView* replication) {
  const registry::GroupRecord* record = replication ? replication->registry().group(id) : nullptr;
  if (!record) return {};
  const GroupReplication group = replication->of(*record);
  if (!group.has_leader()) return {};
  std::vector<NodeId> lagging;
  for (const nodes::Copy& copy : group.copies) {
    const bool lags =
        copy.state != nodes::CopyState::kCurrent && copy.state != nodes::CopyState::kUnknown;
    if (copy.votes() && lags) insert_id(lagging, copy.node);
  }
  return lagging;
}

}  // namespace

std::vector<NodeId> voters_after(const registry::GroupRecord& group,
                                 const registry::ChangeMembers& change) {
  std::vector<NodeId> voters;
  std::vector<NodeId> named;
  for (const registry::MemberPlace& member : change.members) {
    insert_id(named, member.node);
    if (member.place == registry::Place::kVoter) insert_id(voters, member.node);
  }
  if (change.whole) return voters;
  for (const registry::MemberRecord& member : group.members) {
    const NodeId node = member.replica.node();
    if (member.voter && !member.leaving && !contains(named, node)) insert_id(voters, node);
  }
  return voters;
}

std::string lost_quorum(GroupId group, const std::vector<NodeId>& voters,
                        const std::vector<NodeId>& answered, ReplicationView* replication) {
  const std::vector<NodeId> lagging = lagging_voters(group, replication);
  std::string silent;
  std::string behind;
  size_t live = 0;
  for (const NodeId voter : voters) {
    if (!contains(answered, voter)) {
      silent += (silent.empty() ? "" : ", ") + to_string(voter);
    } else if (contains(lagging, voter)) {
      behind += (behind.empty() ? "" : ", ") + to_string(voter);
    } else {
      ++live;
    }
  }
  if (live > voters.size() / 2) return {};
  if (!behind.empty()) {
    return "group " + to_string(group) + " would accept no writes until node " + behind +
           " has caught up; multiraftctl health shows what it is waiting for";
  }
  return "group " + to_string(group) + " would have " + std::to_string(voters.size()) +
         (voters.size() == 1 ? " voter" : " voters") +
         " and no majority of live ones: no response from " +
         (silent.empty() ? "anybody" : "node " + silent);
}

std::string lost_quorum_without(const registry::RegistryView& view, NodeId node,
                                const std::vector<NodeId>& answered, ReplicationView* replication,
                                GroupId except) {
  for (const GroupId id : view.groups_of(node)) {
    const registry::GroupRecord& group = *view.group(id);
    const registry::MemberRecord* member = group.member_on(node);
    if (id == except || !member || !member->voter) continue;
    registry::ChangeMembers change;
    change.members = {{node, registry::Place::kNone}};
    const auto successor = std::find_if(answered.begin(), answered.end(), [&](NodeId other) {
      const registry::NodeRecord* record = view.node(other);
      return record && record->state == registry::NodeState::kMember && !record->draining &&
             std::none_of(group.members.begin(), group.members.end(),
                          [&](const auto& m) { return m.replica.node() == other; });
    });
    if (successor != answered.end()) {
      change.members.push_back({*successor, registry::Place::kVoter});
    }
    const std::vector<NodeId> voters = voters_after(group, change);
    // The registry refuses this with a better explanation.
    if (voters.empty()) continue;
    if (std::string why = lost_quorum(id, voters, answered, replication); !why.empty()) {
      return why;
    }
  }
  return {};
}

std::string stuck_without(const registry::RegistryView& view, NodeId node,
                          const std::vector<NodeId>& answered, GroupId except) {
  if (contains(answered, node)) return {};
  for (const GroupId id : view.groups_of(node)) {
    const registry::GroupRecord& group = *view.group(id);
    if (id == except || group.takeover || group.is_reserved()) continue;
    size_t live = 0;
    std::vector<NodeId> dead;
    for (const registry::MemberRecord& member : group.members) {
      if (!member.voter || !member.confirmed) continue;
      if (contains(answered, member.replica.node())) {
        ++live;
      } else {
        insert_id(dead, member.replica.node());
      }
    }
    if (live > dead.size() || !contains(dead, node)) continue;
    std::string lost;
    for (const NodeId each : dead) lost += (lost.empty() ? "" : ",") + to_string(each);
    const bool is_only = group.members.size() == 1;
    return "node " + to_string(node) + " does not respond, and " +
           (is_only ? "has the only copy of group " + to_string(id)
                    : "group " + to_string(id) + " has no majority without it") +
           ". Start it again. If it is permanently lost: multiraftctl unsafe recover --lost " +
           lost +
           (group.is_automatic ? ". If you do not use group 1, you can delete it instead" : "");
  }
  return {};
}

}  // namespace multiraft::cluster
