// Commands for placement: its rules, its switch, and its changes of replicas.

#include <algorithm>
#include <utility>

#include "base/feature.h"
#include "registry/node_choice.h"
#include "registry/registry.h"
#include "registry/rules.h"

namespace multiraft::registry {
namespace {

auto rule_position(std::vector<placement::Rule>& rules, const std::string& id) {
  return std::partition_point(rules.begin(), rules.end(),
                              [&](const placement::Rule& rule) { return rule.id < id; });
}

/// True if the node's replica differs from the majority and has not made way for its successor. It
/// does not while a dead voter remains.
bool is_being_renewed(const GroupRecord& range, NodeId node) {
  return std::ranges::any_of(range.members, [&](const MemberRecord& member) {
    return member.differs && member.replica.node() == node;
  });
}

/// True if every node that stays has a replica of the range, and one of these votes. A replica that
/// is still being added does not count: it may never arrive, and placement then finds no other
/// node.
bool is_on_all_staying_nodes(const RegistryView& view, const GroupRecord& range) {
  bool votes = false;
  for (const NodeRecord& node : view.nodes()) {
    if (node.state == NodeState::kLeaving) continue;
    const MemberRecord* member = range.member_on(node.id);
    if (member && is_being_renewed(range, node.id)) continue;
    if (!member || !member->confirmed) return false;
    votes |= member->voter;
  }
  return votes;
}

/// The offspring of a range that was split during a move has a learner too many. That learner does
/// not make up for a voter that leaves, so placement has to put the range in order first.
bool has_surplus_learner(const RegistryView& view, const GroupRecord& range) {
  const placement::Rule& rule = view.rule_set().governing(range.range->start, range.range->end);
  const std::vector<MemberPlace> places = places_of(range);
  const auto learners =
      static_cast<size_t>(std::ranges::count(places, Place::kLearner, &MemberPlace::place));
  return learners > rule.learners && places.size() > rule.voters + rule.learners;
}

/// The node whose learner must vote before the range can do without its replica on `leaving`; 0:
/// none.
NodeId learner_to_promote(const RegistryView& view, const GroupRecord& range, NodeId leaving) {
  if (!has_feature(view.cluster_version(), Feature::kPromotionFirst) ||
      place_of(range, leaving) != Place::kVoter) {
    return {};
  }
  std::vector<NodeId> voters;
  std::vector<NodeId> learners;
  for (const MemberPlace& member : places_of(range)) {
    const NodeRecord* node = view.node(member.node);
    if (!node || node->state == NodeState::kLeaving) continue;
    (member.place == Place::kVoter ? voters : learners).push_back(member.node);
  }
  const placement::Rule& rule = view.rule_set().governing(range.range->start, range.range->end);
  if (voters.size() >= rule.voters || learners.empty()) return {};
  // A vote that was only planned must not become the second one of a range that has one.
  if (has_feature(view.cluster_version(), Feature::kGrowingGroups) && voters.size() == 1 &&
      rule.voters > 2 && !range.member_on(leaving)->confirmed) {
    return {};
  }
  return choose_range_voters(view, *range.range, voters, learners, 1).front();
}

/// True if the range has a voter that cannot vote yet, and needs it to satisfy its rule once it has
/// lost this many other voters.
bool depends_on_a_new_voter(const RegistryView& view, const GroupRecord& range, size_t lost) {
  if (!range.range || !has_feature(view.cluster_version(), Feature::kCheckedSurplus)) return false;
  size_t confirmed = 0;
  size_t coming = 0;
  for (const MemberRecord& member : range.members) {
    if (member.voter && !member.leaving) ++(member.confirmed ? confirmed : coming);
  }
  const placement::Rule& rule = view.rule_set().governing(range.range->start, range.range->end);
  return coming > 0 && confirmed < rule.voters + lost;
}

/// True if the changes take the vote of a confirmed member, and give it to no other node.
bool sheds_a_voter(const GroupRecord& group, const std::vector<MemberPlace>& changes) {
  if (changes.size() != 1 || changes.front().place == Place::kVoter) return false;
  const MemberRecord* member = group.member_on(changes.front().node);
  return member && member->voter && member->confirmed;
}

}  // namespace

std::vector<MemberPlace> places_of(const GroupRecord& group) {
  std::vector<MemberPlace> places;
  for (const MemberRecord& member : group.members) {
    if (member.leaving) continue;
    places.push_back({member.replica.node(), member.voter ? Place::kVoter : Place::kLearner});
  }
  return places;
}

RegistryOutcome Registry::run(const PutRule& c) {
  if (view_->empty()) return no_cluster();
  if (const Status status = placement::validate(c.rule); !status) return invalid(status.message());
  std::vector<placement::Rule> rules = view_->rules();
  const auto at = rule_position(rules, c.rule.id);
  if (at != rules.end() && at->id == c.rule.id) {
    if (*at == c.rule) return nothing_to_do();
    *at = c.rule;
  } else if (rules.size() < placement::RuleSet::kRulesMax) {
    rules.insert(at, c.rule);
  } else {
    return exhausted("the cluster has " + std::to_string(rules.size()) + " rules, its limit");
  }
  edit().set_rules(rules);
  return done();
}

RegistryOutcome Registry::run(const DeleteRule& c) {
  std::vector<placement::Rule> rules = view_->rules();
  const auto at = rule_position(rules, c.id);
  if (at == rules.end() || at->id != c.id) {
    return c.id == placement::kDefaultRule ? nothing_to_do()
                                           : not_found("there is no rule with this id");
  }
  rules.erase(at);
  edit().set_rules(rules);
  return done();
}

RegistryOutcome Registry::run(const PausePlacement& c) {
  if (view_->empty()) return no_cluster();
  if (view_->placement_paused() == c.paused) return nothing_to_do();
  edit().placement_paused_ = c.paused;
  return done();
}

RegistryOutcome Registry::run(const PlaceReplicas& c) {
  const GroupRecord* group = view_->group(c.group);
  if (!group || group->is_reserved()) {
    return not_found("there is no range or group " + to_string(c.group));
  }
  // `expected` does not show that a voter has been replaced by a new replica on the same node.
  if (group->takeover || places_of(*group) != c.expected ||
      (sheds_a_voter(*group, c.changes) && depends_on_a_new_voter(*view_, *group, 1))) {
    return stale("the members have changed meanwhile");
  }
  // A move could remove the only right copy.
  if (group->agreement == Agreement::kNoMajority) return replicas_differ(c.group);
  return change_members({c.group, false, true, c.changes, c.now_ms}, true);
}

// A leader reports a voter that is gone before it changes the others, so this is never too late.
void Registry::keep_needed_voters(GroupId range) {
  const OperationTable operations = view_->operations();  // Keeps the records alive.
  for (const auto& change : operations.all()) {
    if (!change->is_running() || change->kind != OperationKind::kChangeMembers ||
        change->group != range || change->steps_total != 1) {
      continue;
    }
    const GroupRecord& group = *view_->group(range);
    const OperationTarget& target = change->left.front();
    const bool can_vote_again =
        target.wanted == Place::kLearner ||
        (target.wanted == Place::kNone && member_to_call_back(group, target.node) != nullptr);
    if (target.before != Place::kVoter || !can_vote_again ||
        !depends_on_a_new_voter(*view_, group, 0)) {
      continue;
    }
    give_place(range, target.node, Place::kVoter, true);
    end(*change, OperationState::kFailed,
        "the range needs this voter, because another one has left it meanwhile: retry when its "
        "new replica has caught up");
  }
}

void Registry::shrink_ranges(std::optional<GroupId> changed) {
  const auto nodes = view_->nodes_;  // Keeps the records alive.
  for (const NodeRecord& node : *nodes) {
    if (node.state != NodeState::kLeaving || view_->range_count_of(node.id) == 0) continue;
    for (const GroupId id : changed ? std::vector{*changed} : view_->groups_of(node.id)) {
      const GroupRecord* group = live_range(*view_, id);
      if (!group) continue;
      if (!is_on_all_staying_nodes(*view_, *group) || has_surplus_learner(*view_, *group)) continue;
      if (const NodeId learner = learner_to_promote(*view_, *group, node.id)) {
        // An operation that has just made this learner must end well first. The confirmation of the
        // new voter leads here again.
        follow_operations(id);
        give_place(id, learner, Place::kVoter, true);
        continue;
      }
      give_place(id, node.id, Place::kNone, false);
    }
  }
}

}  // namespace multiraft::registry
