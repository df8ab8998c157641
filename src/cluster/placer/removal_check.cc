#include "cluster/placer/removal_check.h"

#include <map>
#include <utility>
#include <vector>

#include "placement/fit.h"

namespace multiraft::cluster {
namespace {

/// Only of the nodes that answer: the others may have changed theirs.
using KnownLabels = std::map<NodeId, placement::Labels>;

KnownLabels labels_of(const PlacementStatus& status) {
  KnownLabels known;
  for (const PlacedNode& node : status.nodes) {
    auto labels = placement::Labels::parse(node.labels);
    if (node.answers && labels) known.emplace(node.report.id, std::move(*labels));
  }
  return known;
}

/// True if there are nodes without the range, and the rule certainly admits none of them.
bool has_no_place(const registry::RegistryView& view, const registry::GroupRecord& range,
                  const placement::Rule& rule, const KnownLabels& labels, NodeId leaving) {
  std::vector<placement::Resident> residents;
  for (const registry::MemberRecord& member : range.members) {
    const NodeId node = member.replica.node();
    if (member.leaving || node == leaving) continue;
    if (!labels.contains(node)) return false;
    residents.push_back({labels.at(node)});
  }
  if (residents.size() >= rule.members()) return false;
  const placement::Fit before = placement::fit(rule, residents);
  residents.emplace_back();
  bool any_refused = false;
  for (const registry::NodeRecord& node : view.nodes()) {
    if (node.state == registry::NodeState::kLeaving || range.member_on(node.id)) continue;
    if (!labels.contains(node.id)) return false;
    residents.back().labels = labels.at(node.id);
    const placement::Fit after = placement::fit(rule, residents);
    if (after.broken_constraints == before.broken_constraints &&
        after.not_isolated == before.not_isolated) {
      return false;
    }
    any_refused = true;
  }
  return any_refused;
}

}  // namespace

std::string why_rules_keep(const registry::RegistryView& view, const PlacementStatus& status,
                           NodeId node) {
  const KnownLabels labels = labels_of(status);
  std::string why;
  view.ranges().for_each([&](const registry::RangeEntry& entry) {
    const registry::GroupRecord* range = view.group(entry.group);
    if (!why.empty() || !range || !range->member_on(node)) return;
    const placement::Rule& rule = view.rule_set().governing(entry.start, entry.end);
    if (!has_no_place(view, *range, rule, labels, node)) return;
    why = "rule " + rule.id + " allows no other node to take the replica of range " +
          to_string(entry.group) + " from node " + to_string(node) +
          ": add a node that it allows, or change the rule";
  });
  return why;
}

}  // namespace multiraft::cluster
