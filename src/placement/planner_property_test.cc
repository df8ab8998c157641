// Properties of every action in any cluster. Also checks that planning comes to an end.

#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include <algorithm>
#include <set>

#include "placement/testing/small_cluster.h"

namespace multiraft::placement {
namespace {

constexpr uint64_t kMinuteMs = 60'000;

struct AnyCluster {
  SmallCluster cluster;
  Rule rule;
  bool skips_two_voters = false;
};

/// Healthy, dead, leaving, drained and slow nodes with disks of any size, and ranges that were
/// placed without any rule.
AnyCluster any_cluster() {
  const auto number = [](uint64_t least, uint64_t most) {
    return *rc::gen::inRange<uint64_t>(least, most + 1);
  };
  const bool skips_two_voters = number(0, 3) != 0;
  AnyCluster any{SmallCluster({.skips_two_voters = skips_two_voters}, number(1, 1000)),
                 default_rule(), skips_two_voters};
  SmallCluster& cluster = any.cluster;
  any.rule.voters = static_cast<uint32_t>(number(1, 3));
  any.rule.learners = static_cast<uint32_t>(number(0, 1));
  if (number(0, 2) == 0) any.rule.isolation = "zone";
  if (number(0, 2) == 0) any.rule.constraints = {Constraint::parse("disk!=hdd").value()};
  if (number(0, 2) == 0) any.rule.leaders = {Constraint::parse("zone=1").value()};
  cluster.planner().set_rules({any.rule});

  const uint64_t nodes = number(2, 9);
  for (uint64_t node = 1; node <= nodes; ++node) {
    const std::string zone = "zone=" + std::to_string(number(1, 4));
    cluster.add_node(node, zone + (number(0, 4) == 0 ? ",disk=hdd" : ",disk=ssd"),
                     number(1, 5) * 4000);
  }
  for (uint64_t range = number(1, 40); range > 0; --range) {
    std::set<uint64_t> members;
    for (uint64_t i = number(1, 4); i > 0; --i) members.insert(number(1, nodes));
    const uint64_t leader = *members.begin();
    cluster.add_range(range, {leader}, number(0, 128), number(0, 1) * number(0, 5000));
    cluster.change_range(range_id(range), [&](Range& changed, Load&) {
      changed.members.clear();
      for (const uint64_t node : members) {
        const bool learns = node != leader && number(0, 4) == 0;
        changed.members.push_back({NodeId(node), learns ? Role::kLearner : Role::kVoter});
      }
    });
  }
  for (uint64_t node = 1; node <= nodes; ++node) {
    const uint64_t kind = number(0, 12);
    cluster.change_node(node, [&](Node& changed) {
      if (kind == 0) changed.silent_since_ms = cluster.now_ms();
      if (kind == 1) changed.leaving = true;
      if (kind == 2) changed.draining = true;
      if (kind == 3) changed.stalled = true;
      if (kind == 4) changed.disk_low = true;
    });
  }
  cluster.pass(number(0, 10) * kMinuteMs);
  return any;
}

Presence presence(const SmallCluster& cluster, const Node& node) {
  const uint64_t since_ms = node.silent_since_ms;
  if (since_ms != 0 && cluster.now_ms() - since_ms >= 5 * kMinuteMs) return Presence::kDead;
  return node.leaving ? Presence::kDeparting : Presence::kLive;
}

Fit fit_of(const SmallCluster& cluster, const Rule& rule, const Range& range) {
  std::vector<Resident> residents;
  for (const Member& member : range.members) {
    const Node& node = cluster.nodes().at(member.node);
    residents.push_back({node.labels, member.role, presence(cluster, node)});
  }
  return fit(rule, residents);
}

struct Voters {
  size_t all = 0;
  size_t working = 0;
  size_t staying = 0;  ///< On nodes that are not leaving the cluster.
};
Voters voters_of(const SmallCluster& cluster, const Range& range) {
  Voters voters;
  for (const Member& member : range.members) {
    if (member.role != Role::kVoter) continue;
    ++voters.all;
    if (cluster.nodes().at(member.node).silent_since_ms == 0) ++voters.working;
    if (!cluster.nodes().at(member.node).leaving) ++voters.staying;
  }
  return voters;
}

void check_target(const SmallCluster& cluster, const Action& action) {
  const Node& to = cluster.nodes().at(action.to);
  RC_ASSERT(to.silent_since_ms == 0);
  RC_ASSERT(!to.leaving && !to.draining && !to.stalled);
  if (action.kind != ActionKind::kTransferLeader) RC_ASSERT(!to.disk_low);
}

/// Executes the action, and compares the situation before and after it.
void check_and_finish(SmallCluster& cluster, const Rule& rule, const Action& action) {
  const Range before = cluster.ranges().at(action.range);
  const Fit fit_before = fit_of(cluster, rule, before);
  const Voters voters_before = voters_of(cluster, before);
  if (action.kind == ActionKind::kMoveReplica || action.kind == ActionKind::kAddReplica ||
      action.kind == ActionKind::kTransferLeader) {
    check_target(cluster, action);
  }
  cluster.finish(action);

  const Range& after = cluster.ranges().at(action.range);
  std::set<NodeId> nodes;
  for (const Member& member : after.members) nodes.insert(member.node);
  RC_ASSERT(nodes.size() == after.members.size());
  const Fit fit_after = fit_of(cluster, rule, after);
  const bool is_for_balance =
      action.kind == ActionKind::kTransferLeader || action.reason == Reason::kBalance ||
      action.reason == Reason::kHotNode || action.reason == Reason::kFullDisk;
  const Voters voters_after = voters_of(cluster, after);
  if (action.kind == ActionKind::kChangeRole && voters_before.staying == 0 &&
      !cluster.nodes().at(action.to).leaving) {
    // The range has a voter too many until the registry has removed those that leave.
    RC_ASSERT(voters_after.staying == 1U);
  } else {
    RC_ASSERT((is_for_balance ? fit_after <= fit_before : fit_after < fit_before));
  }
  RC_ASSERT(fit_after.not_isolated <= fit_before.not_isolated);
  RC_ASSERT(fit_after.broken_constraints <= fit_before.broken_constraints);
  RC_ASSERT(voters_after.working >= std::min<size_t>(voters_before.working, rule.voters));
  if (2 * voters_before.working > voters_before.all) {
    RC_ASSERT(2 * voters_after.working > voters_after.all);
  } else {
    RC_ASSERT(action.kind == ActionKind::kTransferLeader);
  }
}

RC_GTEST_PROP(Planner, EveryAction_ImprovesAndEndangersNothing, ()) {
  AnyCluster any = any_cluster();
  SmallCluster& cluster = any.cluster;
  size_t quiet = 0;
  size_t actions_total = 0;
  while (quiet < 40) {
    const std::vector<Action> actions = cluster.plan();
    quiet = actions.empty() ? quiet + 1 : 0;
    std::set<GroupId> ranges;
    for (const Action& action : actions) {
      RC_ASSERT(ranges.insert(action.range).second);
      const Voters before = voters_of(cluster, cluster.ranges().at(action.range));
      check_and_finish(cluster, any.rule, action);
      if (any.skips_two_voters && any.rule.voters == 3 && before.all == 1 && before.staying == 1) {
        RC_ASSERT(voters_of(cluster, cluster.ranges().at(action.range)).all != 2U);
      }
    }
    actions_total += actions.size();
    // Each replica moves only a few times: for its rule, and for balance.
    RC_ASSERT(actions_total <= 15 * cluster.ranges().size());
  }
}

RC_GTEST_PROP(Planner, SameFacts_GiveTheSamePlan, ()) {
  const auto seed = *rc::gen::inRange<uint64_t>(1, 100);
  const auto moves = [&] {
    SmallCluster cluster({}, seed);
    for (uint64_t node = 1; node <= 6; ++node) cluster.add_node(node);
    for (uint64_t range = 0; range < 60; ++range) {
      cluster.add_range(range, {1 + range % 3, 1 + (range + 1) % 3, 1 + (range + 2) % 3});
    }
    return cluster.settle();
  };
  RC_ASSERT(moves() == moves());
}

}  // namespace
}  // namespace multiraft::placement
