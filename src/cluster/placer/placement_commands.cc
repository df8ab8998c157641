#include "cluster/placer/placement_commands.h"

#include <algorithm>
#include <string>
#include <utility>

namespace multiraft::cluster {
namespace {

using placement::ActionKind;
using placement::Role;
using registry::GroupRecord;
using registry::MemberRecord;
using registry::OperationKind;
using registry::Place;

Role role_of(const MemberRecord& member) { return member.voter ? Role::kVoter : Role::kLearner; }
Place place_for(Role role) { return role == Role::kVoter ? Place::kVoter : Place::kLearner; }

bool has_voter_besides(const GroupRecord& range, NodeId node) {
  return std::any_of(range.members.begin(), range.members.end(), [&](const MemberRecord& member) {
    return member.voter && member.confirmed && member.replica.node() != node;
  });
}

/// The operation that brings a replica of the range to the node; 0 if there is none.
registry::OperationId operation_towards(const registry::RegistryView& view, GroupId range,
                                        NodeId node) {
  for (const auto& operation : view.operations().all()) {
    if (operation->kind != OperationKind::kChangeMembers &&
        operation->kind != OperationKind::kMergeRanges)
      continue;
    for (const registry::OperationTarget& target : operation->left) {
      if (target.group == range && target.node == node && target.wanted != Place::kNone) {
        return operation->id;
      }
    }
  }
  return {};
}

std::optional<registry::RegistryCommand> merge_command(const GroupRecord& left,
                                                       const GroupRecord* right, uint64_t unix_ms) {
  if (!left.range || !right || !right->range) return std::nullopt;
  return registry::MergeRanges{left.id,
                               right->id,
                               left.range->version,
                               right->range->version,
                               unix_ms,
                               right->range->has_automatic_start()};
}

const PlacedNode* find_node(const PlacementStatus& status, NodeId id) {
  for (const PlacedNode& node : status.nodes) {
    if (node.report.id == id) return &node;
  }
  return nullptr;
}

placement::Fit fit_after(const MoveReplica& move, const GroupRecord& range,
                         const placement::Rule& rule, const PlacementStatus& status) {
  std::vector<placement::Resident> residents;
  for (const MemberRecord& member : range.members) {
    if (member.leaving) continue;
    const NodeId id = member.replica.node();
    const PlacedNode* node = find_node(status, id == move.from ? move.to : id);
    const auto labels = placement::Labels::parse(node ? node->labels : std::string());
    residents.push_back({labels ? *labels : placement::Labels(), role_of(member)});
  }
  return placement::fit(rule, residents);
}

ChangeResult refusal(StatusCode code, std::string text, std::string_view reason = {}) {
  return {Status(code, std::move(text)), reason};
}

}  // namespace

placement::Range planned_range(const GroupRecord& range, uint64_t unix_ms) {
  placement::Range planned;
  planned.id = range.id;
  if (range.range) {
    planned.start = range.range->start;
    planned.end = range.range->end;
    planned.merging = range.range->merge.has_value();
    planned.has_automatic_start = range.range->has_automatic_start();
    planned.sticky = unix_ms < range.range->sticky_until_ms;
  }
  for (const MemberRecord& listed : range.members) {
    const NodeId node = listed.replica.node();
    // After the loss of a disk, a node has its former replicas beside their successor.
    if (!planned.members.empty() && planned.members.back().node == node) continue;
    const MemberRecord* staying = range.member_on(node);
    // A change of the role counts as coming too, so that it is cancelled if its node dies.
    const placement::Phase phase = !staying             ? placement::Phase::kLeaving
                                   : staying->confirmed ? placement::Phase::kSettled
                                   : listed.differs     ? placement::Phase::kRenewing
                                                        : placement::Phase::kComing;
    planned.members.push_back({node, role_of(staying ? *staying : listed), phase});
  }
  return planned;
}

std::optional<registry::RegistryCommand> command_for(const registry::RegistryView& view,
                                                     const placement::Action& action,
                                                     uint64_t unix_ms) {
  const GroupRecord* range = view.group(action.range);
  if (!range || range->takeover) return std::nullopt;
  registry::PlaceReplicas command{range->id, registry::places_of(*range), {}, unix_ms};
  switch (action.kind) {
    case ActionKind::kMoveReplica:
    case ActionKind::kAddReplica:
    case ActionKind::kRemoveReplica:
      if (action.from) command.changes.push_back({action.from, Place::kNone});
      if (action.to) command.changes.push_back({action.to, place_for(action.role)});
      return command;
    case ActionKind::kChangeRole:
      if (action.from) command.changes.push_back({action.from, Place::kLearner});
      command.changes.push_back({action.to, place_for(action.role)});
      if (action.also) command.changes.push_back({action.also, place_for(action.role)});
      return command;
    case ActionKind::kCancelMove:
      // The new replica may have taken over without reporting it.
      if (!has_voter_besides(*range, action.to)) return std::nullopt;
      if (const registry::OperationId operation = operation_towards(view, range->id, action.to)) {
        return registry::CancelOperation{operation};
      }
      command.changes.push_back({action.to, Place::kNone});
      return command;
    case ActionKind::kMerge:
      return merge_command(*range, view.group(action.right), unix_ms);
    case ActionKind::kTransferLeader:
    case ActionKind::kDivide:
      break;
  }
  return std::nullopt;
}

std::variant<registry::PlaceReplicas, ChangeResult> check_move(const registry::RegistryView& view,
                                                               const PlacementStatus& status,
                                                               const MoveReplica& move,
                                                               bool force) {
  const GroupRecord* range = view.group(move.group);
  if (!range || !range->range || range->is_reserved()) {
    return refusal(StatusCode::kNoSuchGroup, "there is no range " + to_string(move.group));
  }
  if (const auto* other = view.operations().of_group(OperationKind::kChangeMembers, move.group)) {
    const Status busy(StatusCode::kConflict, "operation " + to_string(other->id) +
                                                 " is changing the members of the range");
    return ChangeResult{busy, "change_in_progress", other->id};
  }
  const MemberRecord* member = range->member_on(move.from);
  if (!member) {
    return refusal(StatusCode::kNotFound,
                   "node " + to_string(move.from) + " has no replica of the range");
  }
  const std::string to = "node " + to_string(move.to);
  if (!view.node(move.to)) {
    return refusal(StatusCode::kNotFound, "there is no " + to, "no_such_node");
  }
  if (range->member_on(move.to)) {
    return refusal(StatusCode::kConflict, to + " already has a replica of the range");
  }
  const PlacedNode* target = find_node(status, move.to);
  if (!target || !target->answers) {
    return refusal(StatusCode::kUnavailable, to + " does not respond to the leader of group 0");
  }
  if (!force && target->report.is_full) {
    return refusal(StatusCode::kConflict,
                   "the disk of " + to + " is nearly full: choose another node, or force the move");
  }
  const placement::Rule& rule = view.rule_set().governing(range->range->start, range->range->end);
  const placement::Fit fit = fit_after(move, *range, rule, status);
  if (!force && fit > fit_after({}, *range, rule, status)) {
    return refusal(StatusCode::kConflict,
                   "rule " + rule.id + " forbids the move: " + fit.describe(rule),
                   "rule_unsatisfiable");
  }
  return registry::PlaceReplicas{
      range->id,
      registry::places_of(*range),
      {{move.from, Place::kNone}, {move.to, place_for(role_of(*member))}}};
}

}  // namespace multiraft::cluster
