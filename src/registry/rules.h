#pragma once
// Helpers for all sources of Registry: outcomes, and small changes of a group's record.

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "base/limits.h"
#include "registry/command.h"
#include "registry/replica_trust.h"
#include "registry/types.h"
#include "registry/view.h"

namespace multiraft::registry {

inline RegistryOutcome refuse(RegistryCode code, std::string text) {
  return {.code = code, .text = std::move(text)};
}
inline RegistryOutcome invalid(std::string text) {
  return refuse(RegistryCode::kInvalid, std::move(text));
}
inline RegistryOutcome not_found(std::string text) {
  return refuse(RegistryCode::kNotFound, std::move(text));
}
inline RegistryOutcome conflict(std::string text) {
  return refuse(RegistryCode::kConflict, std::move(text));
}
inline RegistryOutcome exhausted(std::string text) {
  return refuse(RegistryCode::kExhausted, std::move(text));
}
inline RegistryOutcome stale(std::string text) {
  return refuse(RegistryCode::kStaleDecision, std::move(text));
}
inline RegistryOutcome done(ReplicaId replica = {}) {
  return {.replica = replica, .changed = true};
}
/// The requested state exists already.
inline RegistryOutcome nothing_to_do(ReplicaId replica = {}) { return {.replica = replica}; }

inline std::string node_text(NodeId node) { return "node " + to_string(node); }
inline std::string group_text(GroupId group) { return "group " + to_string(group); }
inline std::string is_a_range(GroupId group) {
  return group_text(group) +
         " is reserved for the sharded keyspace: groups that you create have numbers below 2^62";
}
inline RegistryOutcome no_such_group(GroupId group) {
  return not_found(group_text(group) + " does not exist");
}
inline RegistryOutcome no_such_range(GroupId range) {
  return not_found("there is no range " + to_string(range));
}
inline RegistryOutcome no_cluster() { return stale("there is no cluster yet"); }
inline RegistryOutcome too_many_groups() {
  return exhausted("the cluster has " + std::to_string(limits::kGroupsMax) + " groups, its limit");
}
inline RegistryOutcome replicas_differ(GroupId group) {
  return conflict("the replicas of " + group_text(group) +
                  " differ: multiraftctl health says what to do");
}
inline RegistryOutcome serials_used_up() {
  return exhausted("all replica ids of this cluster are used up");
}

/// True for the commands of a recovery, after which groups may lack acknowledged writes.
inline bool may_lose_writes(const RegistryCommand& command) {
  return std::holds_alternative<RecoverGroups>(command) ||
         std::holds_alternative<FillGap>(command) ||
         std::holds_alternative<RestoreRegistry>(command);
}

inline void add_member(GroupRecord& group, ReplicaId replica, bool voter) {
  const auto at =
      std::lower_bound(group.members.begin(), group.members.end(), replica,
                       [](const MemberRecord& m, ReplicaId wanted) { return m.replica < wanted; });
  // It gets its state from whichever member leads.
  group.members.insert(
      at, {.replica = replica, .voter = voter, .is_suspect = has_suspect_source(group)});
}

inline MemberRecord* find_member(GroupRecord& group, ReplicaId replica) {
  return const_cast<MemberRecord*>(std::as_const(group).member(replica));
}

/// After a split or a merge: a replica is a copy if it has rows of one.
inline void inherit_copies(const GroupRecord& from, GroupRecord& to) {
  for (const MemberRecord& source : from.members) {
    for (MemberRecord& heir : to.members) {
      heir.is_copy |= source.is_copy && source.replica.node() == heir.replica.node();
    }
  }
}

/// Number of voters left without `without`. Only counts those that have become voters already.
inline size_t voters_without(const GroupRecord& group, ReplicaId without) {
  return static_cast<size_t>(
      std::count_if(group.members.begin(), group.members.end(), [&](const MemberRecord& m) {
        return m.voter && m.confirmed && !m.leaving && m.replica != without;
      }));
}

inline bool has_replica_on(const GroupRecord& group, NodeId node) {
  return std::any_of(group.members.begin(), group.members.end(),
                     [&](const MemberRecord& m) { return m.replica.node() == node; });
}

/// The node's replica that is being removed but can stay if the node becomes a member again. Only a
/// confirmed one: any other may have left before it ever joined.
inline const MemberRecord* member_to_call_back(const GroupRecord& group, NodeId node) {
  for (const MemberRecord& m : group.members) {
    if (m.replica.node() == node && m.leaving && m.confirmed && !m.differs) return &m;
  }
  return nullptr;
}

/// True if a replica on this node could only start when an earlier replica has left the node.
inline bool waits_for_predecessor(const GroupRecord& group, NodeId node) {
  const MemberRecord* member = group.member_on(node);
  if (member ? member->confirmed : member_to_call_back(group, node) != nullptr) return false;
  return std::any_of(group.members.begin(), group.members.end(),
                     [&](const MemberRecord& m) { return m.replica.node() == node && m.leaving; });
}

/// Refuses a new replica of a range on the target of a cancelled move. The replica there may be a
/// voter already. It would have to leave first, and the range would lack a voter meanwhile.
inline RegistryOutcome judge_newcomer(const GroupRecord& group, NodeId node) {
  if (!group.range || !waits_for_predecessor(group, node)) return nothing_to_do();
  return conflict(node_text(node) +
                  " still has the replica of a cancelled move: try again in a few seconds");
}

inline GroupRecord founded(GroupId id, std::vector<ReplicaId> founders) {
  GroupRecord group;
  group.id = id;
  std::sort(founders.begin(), founders.end());
  for (ReplicaId replica : founders) group.members.push_back({replica, true, false, true});
  group.founders = std::move(founders);
  return group;
}

/// True if the group consists of exactly these nodes (ascending), or was founded by them and none
/// has left since. Then repeating the request to create it is no contradiction.
inline bool is_made_of(const GroupRecord& group, const std::vector<NodeId>& nodes) {
  std::vector<NodeId> now;
  for (const MemberRecord& m : group.members) {
    if (!m.leaving) now.push_back(m.replica.node());
  }
  if (now == nodes) return true;
  std::vector<NodeId> then;
  for (ReplicaId founder : group.founders) {
    const MemberRecord* m = group.member(founder);
    if (!m || m->leaving) return false;
    then.push_back(founder.node());
  }
  return then == nodes;
}

/// The current or intended place of the node. A replica that is leaving does not count.
inline Place place_of(const GroupRecord& group, NodeId node) {
  const MemberRecord* member = group.member_on(node);
  if (!member) return Place::kNone;
  return member->voter ? Place::kVoter : Place::kLearner;
}

inline RegistryOutcome as_operation(OperationId id, bool changed) {
  return {.operation = id, .changed = changed};
}

inline RegistryOutcome too_many_changes() {
  return exhausted(
      std::to_string(OperationTable::kChangesMax) +
      " changes of members are in progress, which is the limit: try again when some have ended");
}
inline RegistryOutcome too_many_deletions() {
  return exhausted(std::to_string(OperationTable::kDeletionsMax) +
                   " deleted groups still have replicas on dead nodes, which is the limit: start "
                   "these nodes, or remove them from the cluster");
}

inline bool same_node(const MemberPlace& a, const MemberPlace& b) { return a.node == b.node; }
inline bool before_in_node_order(const MemberPlace& a, const MemberPlace& b) {
  return a.node < b.node;
}

enum class Progress : uint8_t { kOpen, kReached, kImpossible };

inline Progress progress_of(const GroupRecord& group, const OperationTarget& target) {
  const MemberRecord* member = group.member_on(target.node);
  if (target.wanted == Place::kNone) {
    if (!has_replica_on(group, target.node)) return Progress::kReached;
    // A node leaves group 0 automatically, after its other groups.
    return member && group.id != kRegistryGroup ? Progress::kImpossible : Progress::kOpen;
  }
  if (place_of(group, target.node) != target.wanted) return Progress::kImpossible;
  return member->confirmed ? Progress::kReached : Progress::kOpen;
}

inline RegistryOutcome in_progress(const OperationRecord& other) {
  return {.code = RegistryCode::kInProgress,
          .text = "operation " + to_string(other.id) +
                  " is changing the same thing: wait until it has ended, or cancel it",
          .operation = other.id};
}

/// False if its node has left the cluster, or has got a new disk since.
inline bool has_its_disk(const RegistryView& view, ReplicaId replica) {
  const NodeRecord* node = view.node(replica.node());
  return node && replica.serial() > node->serial_floor;
}

inline RegistryOutcome merging(GroupId range) {
  return refuse(RegistryCode::kMerging, "range " + to_string(range) +
                                            " is being merged with a neighbour: try again in a "
                                            "few seconds");
}

/// Null unless the group is a range that has keys.
inline const GroupRecord* live_range(const RegistryView& view, GroupId id) {
  const GroupRecord* group = view.group(id);
  return group && group->range && !group->is_reserved() ? group : nullptr;
}

/// True if the range's merge is that of two neighbours which both have it. Commands rely on that.
inline bool has_whole_merge(const RegistryView& view, const GroupRecord& range) {
  const MergeRecord& merge = *range.range->merge;
  const GroupRecord* left = live_range(view, merge.left);
  const GroupRecord* right = live_range(view, merge.right);
  const auto has_it = [&](const GroupRecord* group) {
    return group && group->range->merge == merge;
  };
  return (range.id == merge.left || range.id == merge.right) && has_it(left) && has_it(right) &&
         !left->range->end.empty() && left->range->end == right->range->start;
}

}  // namespace multiraft::registry
