#include "placement_rules.h"

#include <algorithm>
#include <set>
#include <vector>

#include "base/coverage.h"

namespace multiraft::sim {
namespace {

constexpr uint64_t kNodeWithSlowDisk = 2;

/// draw_rule() knows one constraint only.
bool admits(const placement::Rule& rule, const Settings& settings, NodeId node) {
  return rule.constraints.empty() || !settings.labels || node.value != kNodeWithSlowDisk;
}

size_t count_zones(const std::vector<NodeId>& nodes) {
  std::set<uint64_t> zones;
  for (const NodeId node : nodes) zones.insert(zone_of(node.value));
  return zones.size();
}

}  // namespace

std::string labels_of(const Settings& settings, uint64_t node) {
  if (!settings.labels) return "";
  return std::string(node == kNodeWithSlowDisk ? "disk=hdd" : "disk=ssd") +
         ",zone=" + zone_name(zone_of(node));
}

std::set<uint64_t> zones_for(const registry::RegistryView& view, const placement::Rule& rule,
                             const Settings& settings) {
  std::set<uint64_t> zones;
  for (const registry::NodeRecord& node : view.nodes()) {
    if (node.state == registry::NodeState::kMember && admits(rule, settings, node.id)) {
      zones.insert(zone_of(node.id.value));
    }
  }
  return zones;
}

placement::Rule draw_rule(Prng& random, const Settings& settings) {
  placement::Rule rule;
  rule.id = "rule-" + std::to_string(random.below(2));
  rule.priority = 1;
  rule.start = "k" + std::to_string(random.below(settings.range_keys));
  if (random.chance(0.5)) rule.end = rule.start + "z";
  rule.spread = {"zone"};
  switch (random.below(5)) {
    case 0:
      rule.voters = 5;
      break;
    case 1:
      rule.learners = 1;
      break;
    case 2:
      rule.leaders = {{"zone", zone_name(random.below(kZones))}};
      break;
    case 3:
      rule.delimiter = "k";  // All keys of clients are one entity.
      rule.depth = 1;
      break;
    default:
      rule.constraints = {{"disk", "hdd", /*excludes=*/true}};
  }
  return rule;
}

std::string misplacement(const registry::RegistryView& view, const registry::GroupRecord& range,
                         const Settings& settings, const std::set<NodeId>& on_probation,
                         bool had_cancelled_move) {
  const placement::RuleSet& rules = view.rule_set();
  if (!rules.border_within(range.range->start, range.range->end).empty()) {
    return " is not split where a rule begins or ends";
  }
  const placement::Rule& rule = rules.governing(range.range->start, range.range->end);
  std::vector<NodeId> admitted;
  std::vector<NodeId> members;
  bool has_leaver = false;
  bool excludes_spare = false;
  for (const registry::NodeRecord& node : view.nodes()) {
    const bool is_leaving = node.state == registry::NodeState::kLeaving;
    if (!is_leaving && admits(rule, settings, node.id)) admitted.push_back(node.id);
    if (range.member_on(node.id)) {
      has_leaver |= is_leaving;
      members.push_back(node.id);
    } else if (!is_leaving && !admits(rule, settings, node.id)) {
      excludes_spare = true;
    }
  }
  if (has_leaver) {
    // A removal that began before the rule waits for as long as the rule admits no successor.
    const bool waits = excludes_spare && std::ranges::includes(members, admitted);
    return waits ? "" : " has a replica on a node that leaves";
  }
  if (!rule.constraints.empty() && admitted.size() < rule.members()) {
    // A replica on a wrong node is kept, but none is made there.
    return members.size() >= admitted.size() ? "" : " leaves out a node that its rule admits";
  }
  const auto voters =
      static_cast<size_t>(std::ranges::count_if(range.members, &registry::MemberRecord::voter));
  // A range that has grown to two nodes has one voter, and one that has shrunk to them has two.
  const bool awaits_third_node = voters == 1 && admitted.size() == 2 && rule.voters >= 3;
  if (range.members.size() != std::min<size_t>(rule.members(), admitted.size()) ||
      (voters != std::min<size_t>(rule.voters, admitted.size()) && !awaits_third_node)) {
    return " does not have as many voters and learners as its rule demands";
  }
  const bool is_admitted = std::ranges::includes(admitted, members);
  const size_t zones = count_zones(members);
  for (const NodeId spare : admitted) {
    if (range.member_on(spare) || on_probation.contains(spare)) continue;
    if (had_cancelled_move) break;
    if (!is_admitted) return " is on a node that its rule excludes";
    if (!settings.labels) break;
    std::vector<NodeId> more = members;
    more.push_back(spare);
    if (zones < members.size() && count_zones(more) > zones) return " is not spread over all zones";
    if (zones == kZones) MR_COVERAGE("sim: range is spread over zones");
  }
  if (rule.id == placement::kDefaultRule) return "";
  if (members.size() > 3) MR_COVERAGE("sim: range has the replicas that its own rule adds");
  if (is_admitted && admitted.size() < view.nodes().size())
    MR_COVERAGE("sim: range avoids a node by its rule");
  return "";
}

}  // namespace multiraft::sim
