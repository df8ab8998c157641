// Commands about votes that move to another node: one has arrived, or its new node stays away.

#include <algorithm>
#include <map>
#include <utility>

#include "base/coverage.h"
#include "base/feature.h"
#include "registry/node_choice.h"
#include "registry/registry.h"
#include "registry/rules.h"
#include "registry/single_voter.h"
#include "registry/successors.h"

namespace multiraft::registry {
namespace {

bool includes(const std::vector<NodeId>& nodes, NodeId node) {
  return std::ranges::count(nodes, node) > 0;
}

/// The running operations that change the place of one of these nodes in the group. Removals of
/// nodes come first, because a node that is still leaving would not get its places back.
std::vector<OperationId> operations_about(const RegistryView& view, GroupId group,
                                          const std::vector<NodeId>& nodes) {
  std::vector<OperationId> ids;
  for (const OperationKind kind : {OperationKind::kRemoveNode, OperationKind::kChangeMembers}) {
    for (const auto& operation : view.operations().all()) {
      const auto is_changed = [&](NodeId node) { return operation->target(group, node); };
      if (operation->kind == kind && std::ranges::any_of(nodes, is_changed)) {
        ids.push_back(operation->id);
      }
    }
  }
  return ids;
}

/// True if the other future voters cannot take over all the votes that wait.
bool is_indispensable(const GroupRecord& group, size_t waiting, const AbandonSuccessors& c) {
  const auto is_coming = [&](const MemberRecord& member) {
    const NodeId node = member.replica.node();
    return is_future_voter(member) && !includes(c.unreachable, node) && !includes(c.impaired, node);
  };
  return static_cast<size_t>(std::ranges::count_if(group.members, is_coming)) < waiting;
}

bool fits(const RegistryView& view, const GroupRecord& group, const VoteMoved& c) {
  const MemberRecord* to = group.member(c.to);
  const MemberRecord* from = group.member(c.from);
  if (!to || !from) return false;
  if (c.is_demotion) return is_future_voter(*to) && !from->voter && !from->leaving;
  const bool has_voted = from->voter && from->confirmed;
  if (is_future_voter(*to)) return has_voted && from->leaving;
  const MemberRecord* later = group.member_on(c.to.node());
  return may_stay_after_cancellation(view, group, *to) && (later ? later == from : has_voted);
}

std::string absence_text(GroupId group, NodeId node, const AbandonSuccessors& c) {
  const bool is_unreachable = includes(c.unreachable, node);
  return node_text(node) + " was to take over a vote in " + group_text(group) + ", but " +
         (is_unreachable ? "it has been unreachable" : "its disk has been full or stalled") +
         " for longer than -dead_after_s, so the present voters stay. " +
         (is_unreachable ? "Start " : "Repair ") + node_text(node) +
         " or remove it from the cluster, and then repeat the change";
}

}  // namespace

RegistryOutcome Registry::run(const VoteMoved& c) {
  const GroupRecord* found = view_->group(c.group);
  if (!found) return no_such_group(c.group);
  if (!fits(*view_, *found, c)) return stale("the members have changed meanwhile");
  const MemberRecord* to = found->member(c.to);
  if (to->leaving) MR_COVERAGE("registry: a cancellation comes too late for a successor");
  GroupRecord group = *found;
  *find_member(group, c.to) = {
      .replica = c.to, .confirmed = true, .is_copy = to->is_copy, .is_suspect = to->is_suspect};
  if (group.takeover && group.takeover->to == c.to) group.takeover.reset();
  MemberRecord& former = *find_member(group, c.from);
  if (c.is_demotion) {
    former.confirmed = true;
  } else if (!former.leaving) {
    former.leaving = former.node_stays = true;
  }
  // A later replica on the successor's node may still be a learner, which its leader removes.
  const bool has_left = !c.is_demotion && former.confirmed;
  edit().put_group(std::move(group));
  return has_left ? run(ReplicaRemoved{c.group, c.from}) : done();
}

RegistryOutcome Registry::run(const AbandonSuccessors& c) {
  std::vector<std::pair<GroupId, NodeId>> absent;
  view_->for_each_group([&](const GroupRecord& group) {
    // Placement cancels the moves of ranges, and the leader of group 0 chooses its own voters.
    if (group.range || group.id == kRegistryGroup || group.takeover) return;
    for (const MemberRecord& member : group.members) {
      const NodeId node = member.replica.node();
      const bool is_away = includes(c.unreachable, node) || includes(c.impaired, node);
      if (is_away && is_future_voter(member)) absent.emplace_back(group.id, node);
    }
  });
  if (absent.empty()) return nothing_to_do();
  if (!serials_left(absent.size())) return serials_used_up();
  const std::shared_ptr<const RegistryView> before = share();
  NodeChooser chooser(*before, c.alive);
  // The removal of a node can cover thousands of groups, so its record is written only once.
  std::map<OperationId, std::vector<std::pair<OperationTarget, NodeId>>> replaced;
  std::map<OperationId, std::string> failures;
  bool changed = false;
  for (const auto& [id, node] : absent) {
    const GroupRecord& group = *view_->group(id);
    std::vector<NodeId> waiting = waiting_voters(*before, *before->group(id));
    // An earlier successor that is dead and has never voted leaves without waiting for anybody.
    std::erase_if(waiting, [&](NodeId other) {
      return includes(c.unreachable, other) && !group.member_on(other) &&
             !member_to_call_back(group, other);
    });
    const OperationRecord* own = view_->operations().about(id, node);
    const bool is_chosen = own && own->kind == OperationKind::kRemoveNode;
    std::vector<OperationId> blocked = operations_about(*view_, id, waiting);
    const bool is_awaited = own && std::ranges::count(blocked, own->id) > 0;
    if (!is_chosen && !is_awaited && !is_indispensable(group, waiting.size(), c)) continue;
    // A node that an operator has named is never replaced by another one.
    const bool is_replaceable = is_chosen || (!own && blocked.empty());
    if (const NodeId other = is_replaceable ? chooser.take_successor(group, node) : NodeId()) {
      MR_COVERAGE("registry: an absent successor is replaced");
      if (own) replaced[own->id].emplace_back(*own->target(id, node), other);
      give_place(id, node, Place::kNone, true);
      give_place(id, other, Place::kVoter, true);
      changed = true;
      continue;
    }
    if (is_chosen) blocked.push_back(own->id);
    for (const OperationId each : blocked) failures.try_emplace(each, absence_text(id, node, c));
  }
  for (const auto& [id, successors] : replaced) replace_targets(id, successors);
  for (const OperationKind kind : {OperationKind::kRemoveNode, OperationKind::kChangeMembers}) {
    for (const auto& [id, why] : failures) {
      const OperationRecord* operation = view_->operations().find(id);
      if (!operation || operation->kind != kind) continue;
      MR_COVERAGE("registry: an operation fails because its successor is absent");
      changed |= roll_back(*operation, OperationState::kFailed, why).changed;
    }
  }
  return changed ? done() : nothing_to_do();
}

void Registry::replace_targets(OperationId id,
                               const std::vector<std::pair<OperationTarget, NodeId>>& successors) {
  const OperationRecord& operation = *view_->operations().find(id);
  std::map<std::pair<GroupId, NodeId>, OperationTarget> targets;
  for (const OperationTarget& target : operation.left) {
    targets[{target.group, target.node}] = target;
  }
  for (const auto& [absent, node] : successors) {
    targets.erase({absent.group, absent.node});
    targets[{absent.group, node}] = {absent.group, node, Place::kVoter, Place::kNone};
  }
  OperationRecord next = operation;
  next.left.clear();
  for (const auto& [place, target] : targets) next.left.push_back(target);
  next.steps_left = static_cast<uint32_t>(next.left.size());
  put_operation(std::move(next));
}

void Registry::fail_changes_towards(NodeId node) {
  if (!has_feature(view_->cluster_version(), Feature::kKeptVoters)) return;
  const OperationTable operations = view_->operations();  // Keeps the records alive.
  for (const auto& change : operations.all()) {
    if (change->kind != OperationKind::kChangeMembers) continue;
    const OperationTarget* target = change->target(change->group, node);
    const GroupRecord* group = view_->group(change->group);
    if (!target || target->wanted != Place::kVoter || !group) continue;
    if (lone_future_voter(*view_, *group, node)) {
      roll_back(*change, OperationState::kFailed,
                node_text(node) + " is being removed from the cluster, so " +
                    group_text(change->group) + " keeps one voter until it can have three");
      continue;
    }
    if (group->range) continue;
    const auto gives_up_a_vote = [](const OperationTarget& other) {
      return other.before == Place::kVoter && other.wanted != Place::kVoter;
    };
    if (std::ranges::none_of(change->left, gives_up_a_vote)) continue;
    roll_back(*change, OperationState::kFailed,
              node_text(node) + " was to take over a vote in " + group_text(change->group) +
                  ", but is being removed from the cluster, so the present voters stay. Repeat "
                  "the change with another node");
  }
}

}  // namespace multiraft::registry
