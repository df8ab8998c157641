// Commands that start long-running operations, and how these operations end.

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

#include "base/coverage.h"
#include "base/feature.h"
#include "base/limits.h"
#include "registry/node_choice.h"
#include "registry/registry.h"
#include "registry/rules.h"
#include "registry/single_voter.h"
#include "registry/successors.h"

namespace multiraft::registry {
namespace {

/// The sort order of OperationRecord::left.
bool by_place(const OperationTarget& a, const OperationTarget& b) {
  return std::pair(a.group, a.node) < std::pair(b.group, b.node);
}

bool names(const std::vector<MemberPlace>& places, NodeId node) {
  return std::ranges::count(places, node, &MemberPlace::node) > 0;
}

RegistryOutcome last_voter(GroupId group) {
  return conflict("that would take the last voter from " + group_text(group));
}

/// True if undoing the operation would take the last voter from this group: a newcomer whose
/// predecessor is gone already.
bool undoing_leaves_no_voter(const OperationRecord& operation, const GroupRecord& group) {
  bool takes_a_voter = false;
  for (const MemberRecord& member : group.members) {
    const OperationTarget key{group.id, member.replica.node(), Place::kNone, Place::kNone};
    const auto [target, end] =
        std::equal_range(operation.left.begin(), operation.left.end(), key, by_place);
    const bool votes = member.voter && !member.leaving;
    const bool is_undone = target != end && target->before != target->wanted;
    if (is_undone ? target->before == Place::kVoter : votes) return false;
    takes_a_voter |= votes;
  }
  return takes_a_voter;
}

/// The live node whose vote an explicit group would lose if the removed node had no successor
/// there: that node itself, or one whose own removal waits for it. 0: none.
NodeId live_voter_at_stake(const RegistryView& view, const GroupRecord& group,
                           const RemoveNode& c) {
  if (!has_feature(view.cluster_version(), Feature::kKeptVoters) || group.range) return {};
  const MemberRecord& member = *group.member_on(c.node);
  if (!member.voter) return {};
  const auto is_alive = [&](NodeId node) { return std::ranges::count(c.successors, node) > 0; };
  const std::vector<NodeId> waiting = waiting_voters(view, group);
  if (member.confirmed || waiting.empty()) return is_alive(c.node) ? c.node : NodeId();
  for (const NodeId node : waiting) {
    if (is_alive(node) && view.operations().of_node(OperationKind::kRemoveNode, node)) return node;
  }
  return {};
}

}  // namespace

// -- Members.

ReplicaId Registry::give_place(GroupId id, NodeId node, Place place, bool node_stays) {
  GroupRecord group = *view_->group(id);
  const MemberRecord* known = group.member_on(node);
  if (!known && place != Place::kNone) known = member_to_call_back(group, node);
  ReplicaId replica;
  if (known) {
    replica = known->replica;
    MemberRecord& member = *find_member(group, replica);
    const bool voter = place == Place::kNone ? member.voter : place == Place::kVoter;
    member.leaving = place == Place::kNone;
    member.node_stays = member.leaving && node_stays;
    member.confirmed = member.confirmed && member.voter == voter;
    member.voter = voter;
  } else if (place != Place::kNone) {
    replica = take_serial(node);
    add_member(group, replica, place == Place::kVoter);
  } else {
    return {};
  }
  edit().put_group(std::move(group));
  return replica;
}

RegistryOutcome Registry::judge_places(const GroupRecord& group,
                                       const std::vector<MemberPlace>& places, bool whole) const {
  size_t newcomers = 0;
  size_t voters = 0;            // That should exist.
  size_t confirmed_voters = 0;  // Voters that are able to vote already.
  size_t waiting_voters = 0;    // Voters that wait for a predecessor on their node.
  bool takes_a_vote = false;
  for (const MemberPlace& wanted : places) {
    const MemberRecord* member = group.member_on(wanted.node);
    if (wanted.place == Place::kNone) {
      if (!whole && !has_replica_on(group, wanted.node)) {
        return not_found(node_text(wanted.node) + " is not a member of " + group_text(group.id));
      }
    } else {
      const NodeRecord* node = view_->node(wanted.node);
      if (!node) return not_found(node_text(wanted.node) + " is not a member of the cluster");
      if (node->state == NodeState::kLeaving) {
        return conflict(node_text(wanted.node) + " is leaving the cluster");
      }
      if (!member) {
        MR_RETURN_IF_ERROR(judge_newcomer(group, wanted.node));
        ++newcomers;
      }
    }
    const bool votes = member && member->voter && member->confirmed;
    if (wanted.place == Place::kVoter) {
      ++voters;
      confirmed_voters += votes ? 1 : 0;
      waiting_voters += waits_for_predecessor(group, wanted.node) ? 1 : 0;
    } else {
      takes_a_vote |= votes;
    }
  }
  for (const MemberRecord& member : group.members) {
    if (names(places, member.replica.node()) || member.leaving || !member.voter) continue;
    ++voters;
    confirmed_voters += member.confirmed ? 1 : 0;
    waiting_voters += waits_for_predecessor(group, member.replica.node()) ? 1 : 0;
  }
  if (voters == 0) return last_voter(group.id);
  // When all members are replaced, the new voters take over. Otherwise members that have never
  // voted must not be the only ones left.
  if (!whole && takes_a_vote && confirmed_voters == 0) return last_voter(group.id);
  // A predecessor could become the last voter, which never leaves.
  if (whole && waiting_voters == voters) {
    return conflict("every new voter of " + group_text(group.id) +
                    " would wait for an earlier replica to leave its node; try again later");
  }
  if (newcomers > 0 && group.members.size() + newcomers > limits::kGroupMembersMax) {
    return exhausted(group_text(group.id) + " would have more than " +
                     std::to_string(limits::kGroupMembersMax) + " members, the limit");
  }
  return serials_left(newcomers) ? nothing_to_do() : serials_used_up();
}

RegistryOutcome Registry::run(const ChangeMembers& c) {
  const NodeId learner = learner_to_take_over(*view_, c);
  if (!learner) return change_members(c, c.whole);
  ChangeMembers handover = c;
  handover.members.push_back({learner, Place::kVoter});
  return change_members(handover, true);
}

RegistryOutcome Registry::change_members(const ChangeMembers& c, bool hands_over) {
  if (c.group == kRegistryGroup) {
    return conflict("the cluster chooses the members of group 0 automatically");
  }
  const GroupRecord* found = view_->group(c.group);
  if (!found) return no_such_group(c.group);
  if (found->range && found->range->is_locked()) return merging(c.group);
  if (c.members.empty()) return invalid("the request names no member");
  std::vector<MemberPlace> places = c.members;
  if (c.whole) {
    for (const MemberRecord& member : found->members) {
      const NodeId node = member.replica.node();
      if (!names(c.members, node) && !member.leaving) places.push_back({node, Place::kNone});
    }
  }
  std::sort(places.begin(), places.end(), before_in_node_order);
  if (std::adjacent_find(places.begin(), places.end(), same_node) != places.end()) {
    return invalid("a node is named twice");
  }
  MR_RETURN_IF_ERROR(judge_places(*found, places, hands_over));
  OperationRecord operation{
      .kind = OperationKind::kChangeMembers, .group = c.group, .started_ms = c.now_ms};
  const OperationRecord* same = nullptr;  // Already does all of it.
  bool is_new = false;
  for (const MemberPlace& wanted : places) {
    const OperationTarget target{c.group, wanted.node, wanted.place, place_of(*found, wanted.node)};
    const OperationRecord* other = view_->operations().about(c.group, wanted.node);
    if (other && other->target(c.group, wanted.node)->wanted != wanted.place) {
      return in_progress(*other);
    }
    if (!other && progress_of(*found, target) == Progress::kReached) continue;
    // The removal of a node waits for its ranges without changing them.
    is_new |= !other || (same && same != other) || target.before != target.wanted;
    same = other;
    operation.left.push_back(target);
  }
  if (operation.left.empty()) return nothing_to_do();
  if (!is_new) return as_operation(same->id, false);
  if (view_->operations().running(OperationKind::kChangeMembers) >= OperationTable::kChangesMax) {
    return too_many_changes();
  }
  // The loss of a range never makes a node leave the cluster.
  const bool may_leave_cluster = !c.node_stays && !found->range;
  for (const OperationTarget& target : std::vector<OperationTarget>(operation.left)) {
    give_place(c.group, target.node, target.wanted, c.node_stays);
    if (may_leave_cluster && target.wanted == Place::kNone && has_no_group_left(target.node))
      operation.left.push_back({kRegistryGroup, target.node, Place::kNone, Place::kNone});
  }
  return as_operation(begin(std::move(operation)), true);
}

/// True if the node is in no explicit group any more, so that it leaves the cluster.
bool Registry::has_no_group_left(NodeId node) const {
  const std::vector<GroupId> groups = view_->groups_of(node);
  return std::none_of(groups.begin(), groups.end(), [&](GroupId id) {
    const GroupRecord& group = *view_->group(id);
    return !group.range && group.member_on(node);
  });
}

// -- Nodes.

bool Registry::is_leaving(NodeId id) const {
  const NodeRecord* node = view_->node(id);
  return node && node->state == NodeState::kLeaving;
}

RegistryOutcome Registry::run(const RemoveNode& c) {
  const std::shared_ptr<RegistryView> before = view_;
  shared_ = true;
  fail_changes_towards(c.node);
  RegistryOutcome outcome = remove_node(c);
  if (outcome.changed) return outcome;
  view_ = before;
  shared_ = true;
  return outcome;
}

void Registry::put_operation(OperationRecord operation) {
  const bool spares_nodes = has_feature(view_->cluster_version(), Feature::kKeptResults);
  edit().operations_.put(std::move(operation), spares_nodes);
}

RegistryOutcome Registry::remove_node(const RemoveNode& c) {
  if (!view_->node(c.node)) return not_found(node_text(c.node) + " is not a member of the cluster");
  const OperationTable& operations = view_->operations();
  if (const auto* same = operations.of_node(OperationKind::kRemoveNode, c.node)) {
    return as_operation(same->id, false);
  }
  if (view_->nodes().size() == 1) return conflict("it is the last node of the cluster");
  OperationRecord operation{
      .kind = OperationKind::kRemoveNode, .node = c.node, .started_ms = c.now_ms};
  NodeChooser successors(*view_, c.successors);
  const bool has_other_nodes =
      std::any_of(view_->nodes().begin(), view_->nodes().end(), [&](const NodeRecord& other) {
        return other.id != c.node && other.state == NodeState::kMember;
      });
  // Successors that earlier removals wait for instead of this node, which may be dead.
  std::map<OperationId, std::vector<std::pair<OperationTarget, NodeId>>> passed_on;
  const std::vector<GroupId> groups = view_->groups_of(c.node);
  for (const GroupId id : groups) {
    const GroupRecord& group = *view_->group(id);
    const Place place = place_of(group, c.node);
    operation.left.push_back({id, c.node, Place::kNone, place});
    if (place == Place::kNone) continue;           // Being removed.
    if (group.range && has_other_nodes) continue;  // Placement finds the successor.
    const NodeId successor = successors.take_successor(group, c.node);
    if (successor) {
      operation.left.push_back({id, successor, place, Place::kNone});
    } else if (place == Place::kVoter &&
               voters_without(group, group.member_on(c.node)->replica) == 0) {
      const NodeId learner = learner_to_take_over(*view_, group, c.successors);
      if (!learner) return conflict(why_voter_must_stay(*view_, group, c.node));
      operation.left.push_back({id, learner, Place::kVoter, Place::kLearner});
    } else if (const NodeId other = lone_future_voter(*view_, group, c.node)) {
      if (operations.about(id, other)) continue;
      operation.left.push_back({id, other, Place::kLearner, Place::kVoter});
    } else if (const NodeId voter = live_voter_at_stake(*view_, group, c)) {
      const NodeId reserve = successors.take_reserve(group, c.node);
      if (!reserve) continue;
      if (voter == c.node) {
        operation.left.push_back({id, reserve, place, Place::kNone});
      } else {
        const OperationId earlier = operations.of_node(OperationKind::kRemoveNode, voter)->id;
        passed_on[earlier].emplace_back(operation.left.back(), reserve);
      }
    }
  }
  if (!serials_left(operation.left.size())) return serials_used_up();
  for (const auto& [earlier, reserves] : passed_on) {
    replace_targets(earlier, reserves);
    for (const auto& [target, node] : reserves) give_place(target.group, node, Place::kVoter, true);
  }
  take_over_targets(c.node);
  set_state(c.node, NodeState::kLeaving);
  for (const OperationTarget& target : operation.left) {
    if (view_->group(target.group)->range) continue;
    give_place(target.group, target.node, target.wanted, false);
  }
  operation.left.push_back({kRegistryGroup, c.node, Place::kNone, Place::kNone});
  const OperationId id = begin(std::move(operation));
  finish_departure(c.node);
  return as_operation(id, true);
}

/// Other removals may be waiting for this node to take somebody's place. Its own removal finds
/// another successor there, so that they need not wait for it any more: it may be dead.
void Registry::take_over_targets(NodeId node) {
  const OperationTable operations = view_->operations();  // Holds the records.
  for (const auto& other : operations.all()) {
    if (!other->is_running() || other->kind != OperationKind::kRemoveNode) continue;
    OperationRecord rest = *other;
    const size_t taken = std::erase_if(rest.left, [node](const OperationTarget& target) {
      return target.node == node && target.wanted != Place::kNone;
    });
    if (taken == 0) continue;
    MR_COVERAGE("registry: the successor of a removed node is removed itself");
    rest.steps_left = static_cast<uint32_t>(rest.left.size());
    if (rest.left.empty()) {
      end(std::move(rest), OperationState::kDone, {});
    } else {
      put_operation(std::move(rest));
    }
  }
}

RegistryOutcome Registry::run(const DrainNode& c) {
  const NodeRecord* node = view_->node(c.node);
  if (!node) return not_found(node_text(c.node) + " is not a member of the cluster");
  const OperationRecord* running = view_->operations().of_node(OperationKind::kDrainNode, c.node);
  if (node->draining == c.drain) return as_operation(running ? running->id : OperationId(), false);
  NodeRecord changed = *node;
  changed.draining = c.drain;
  edit().put_node(std::move(changed));
  if (!c.drain) {
    if (running) end(OperationRecord(*running), OperationState::kCancelled, {});
    return done();
  }
  OperationRecord operation{
      .kind = OperationKind::kDrainNode, .node = c.node, .started_ms = c.now_ms};
  operation.steps_total = operation.steps_left = 1;
  return as_operation(begin(std::move(operation)), true);
}

RegistryOutcome Registry::run(const NodeDrained& c) {
  const OperationRecord* running = view_->operations().of_node(OperationKind::kDrainNode, c.node);
  if (!running) return nothing_to_do();
  end(OperationRecord(*running), OperationState::kDone, {});
  return done();
}

// -- Operations.

RegistryOutcome Registry::run(const CancelOperation& c) {
  const OperationRecord* found = view_->operations().find(c.operation);
  if (!found) return not_found("there is no operation " + to_string(c.operation));
  if (found->state == OperationState::kCancelled) return as_operation(found->id, false);
  if (!found->is_running()) return conflict("the operation has already ended");
  return roll_back(*found, OperationState::kCancelled, {});
}

RegistryOutcome Registry::roll_back(OperationRecord operation, OperationState state,
                                    std::string detail) {
  if (operation.kind == OperationKind::kDeleteGroup) {
    return conflict(
        "the group is already deleted: only its data on the disks is still being removed");
  }
  if (operation.kind == OperationKind::kDrainNode) return run(DrainNode{operation.node, false, 0});
  std::optional<MergeRecord> merge;
  if (const GroupRecord* left = view_->group(operation.group);
      operation.kind == OperationKind::kMergeRanges && left && left->range && left->range->merge &&
      left->range->merge->left == left->id) {
    if (left->range->is_locked())
      return conflict("it is too late to cancel: the merge ends within seconds");
    merge = left->range->merge;
  }
  if (!serials_left(operation.left.size())) return serials_used_up();
  for (const OperationTarget& target : operation.left) {
    const GroupRecord* group = view_->group(target.group);
    if (group && undoing_leaves_no_voter(operation, *group)) {
      return conflict("it is too late to cancel: the former voters have left " +
                      group_text(group->id));
    }
  }
  if (operation.kind == OperationKind::kRemoveNode) {
    // Where it is gone already, somebody who was to take its place is still awaited.
    if (view_->node(operation.node)) {
      if (!view_->group(kRegistryGroup)->member_on(operation.node)) {
        return conflict("the node has already left its groups and is about to leave the cluster");
      }
      set_state(operation.node, NodeState::kMember);
    }
  }
  for (const OperationTarget& target : operation.left) {
    const GroupRecord* group = view_->group(target.group);
    if (target.group == kRegistryGroup || !group) continue;
    // It only waited for a change that another operation began, and perhaps has undone.
    if (target.before == target.wanted) continue;
    // Moves of ranges are operations of their own: they continue, or they stay cancelled.
    if (operation.kind == OperationKind::kRemoveNode && group->range &&
        (view_->operations().of_group(OperationKind::kChangeMembers, target.group) ||
         waits_for_predecessor(*group, target.node))) {
      continue;
    }
    // A node may have left the cluster meanwhile. One that is leaving keeps a range until another
    // move succeeds.
    const bool keeps_range = group->range && member_to_call_back(*group, target.node);
    const bool is_gone = !view_->node(target.node) || (is_leaving(target.node) && !keeps_range);
    if (target.before != Place::kNone && is_gone) continue;
    MR_COVERAGE("registry: a cancelled operation gives a place back");
    give_place(target.group, target.node, target.before, true);
  }
  if (merge) set_merge_phase(*merge, std::nullopt);
  const OperationId id = operation.id;
  end(std::move(operation), state, std::move(detail));
  return as_operation(id, true);
}

OperationId Registry::begin(OperationRecord operation) {
  operation.id = OperationId(new_version());
  if (!operation.left.empty()) {
    std::sort(operation.left.begin(), operation.left.end(), by_place);
    operation.steps_total = operation.steps_left = static_cast<uint32_t>(operation.left.size());
  }
  const OperationId id = operation.id;
  put_operation(std::move(operation));
  return id;
}

void Registry::end(OperationRecord operation, OperationState state, std::string detail) {
  operation.state = state;
  operation.detail = std::move(detail);
  if (state == OperationState::kDone) operation.steps_left = 0;
  operation.left.clear();
  put_operation(std::move(operation));
}

void Registry::follow_operations(std::optional<GroupId> changed) {
  if (view_->operations().running() == 0) return;
  const OperationTable operations = view_->operations();  // Keeps the records alive.
  for (const auto& operation : operations.all()) {
    if (operation->is_running()) follow(*operation, changed);
  }
}

void Registry::follow(const OperationRecord& operation, std::optional<GroupId> changed) {
  if (operation.kind == OperationKind::kDrainNode) {
    if (!view_->node(operation.node)) {
      end(operation, OperationState::kFailed, "the node has left the cluster");
    }
    return;
  }
  if (operation.kind == OperationKind::kMergeRanges) return follow_merge(operation);
  if (operation.kind == OperationKind::kDeleteGroup) {
    const size_t left = view_->remaining_count(operation.group);
    if (left == 0) return end(operation, OperationState::kDone, {});
    if (left == operation.steps_left) return;
    OperationRecord next = operation;
    next.steps_left = static_cast<uint32_t>(left);
    put_operation(std::move(next));
    return;
  }
  // A large operation may cover thousands of groups: look only at the targets of this
  // one.
  auto first = operation.left.begin();
  auto last = operation.left.end();
  if (changed) {
    std::tie(first, last) = std::equal_range(
        first, last, OperationTarget{*changed, {}},
        [](const OperationTarget& a, const OperationTarget& b) { return a.group < b.group; });
  }
  std::vector<OperationTarget> reached;
  for (; first != last; ++first) {
    const GroupRecord* group = view_->group(first->group);
    if (!group && operation.group == first->group) {
      return end(operation, OperationState::kFailed, "the group was deleted");
    }
    const Progress progress = group ? progress_of(*group, *first) : Progress::kReached;
    if (progress == Progress::kImpossible) {
      // The replica waits until placement moves it.
      if (operation.kind == OperationKind::kRemoveNode && group->range && is_leaving(first->node)) {
        continue;
      }
      return end(operation, OperationState::kFailed,
                 "a later change gave " + node_text(first->node) + " another place in " +
                     group_text(first->group));
    }
    if (progress == Progress::kReached) reached.push_back(*first);
  }
  if (reached.empty()) return;
  if (reached.size() == operation.left.size()) return end(operation, OperationState::kDone, {});
  OperationRecord next = operation;
  std::erase_if(next.left, [&](const OperationTarget& target) {
    return std::binary_search(reached.begin(), reached.end(), target, by_place);
  });
  next.steps_left = static_cast<uint32_t>(next.left.size());
  put_operation(std::move(next));
}

}  // namespace multiraft::registry
