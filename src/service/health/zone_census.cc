#include "service/health/zone_census.h"

#include <algorithm>
#include <functional>
#include <set>
#include <utility>

#include "placement/choice.h"
#include "registry/targets.h"
#include "service/health/names.h"

namespace multiraft::service {
namespace {

using cluster::GroupReplication;
using nodes::Copy;
using nodes::CopyState;

constexpr size_t kZoneProblemsShownMax = 16;

/// A group survives the loss of any zone if no zone has more than this many of its voters.
size_t voters_per_zone_max(size_t voters) { return (voters - 1) / 2; }

const placement::Rule* rule_of(const registry::RegistryView& view,
                               const registry::GroupRecord& group) {
  return group.range ? &view.rule_set().governing(group.range->start, group.range->end) : nullptr;
}

}  // namespace

void ZoneCensus::visit(const registry::GroupRecord& group, const GroupReplication& now) {
  if (zones_.nodes().empty() || replication_.is_unused(group)) return;
  count_tolerance(now);
  if (zones_.staying() >= kZonesNeeded) check_layout(group, now);
}

// -- What may fail now.

// A voter without a known zone may be in the one that fails, so it never counts.
void ZoneCensus::count_tolerance(const GroupReplication& now) {
  int tolerance = now.has_leader() ? tolerance_of(now.copies, &Copy::voter) : -1;
  if (std::ranges::any_of(now.copies, &Copy::outgoing_voter)) {
    tolerance = std::min(tolerance, tolerance_of(now.copies, &Copy::outgoing_voter));
  }
  tolerance_ = std::min(tolerance_.value_or(tolerance), tolerance);
  if (tolerance < 0) ++critical_everywhere_;
  if (tolerance != 0) return;
  std::set<std::string_view> occupied;
  for (const Copy& copy : now.copies) occupied.insert(zones_.of(copy.node));
  for (const std::string_view zone : occupied) {
    const auto remains = [&](const Copy& copy) {
      const std::string_view own = zones_.of(copy.node);
      return copy.state == CopyState::kCurrent && !own.empty() && own != zone;
    };
    if (cluster::spare_voters(now.copies, remains) < 0) ++critical_[zone];
  }
}

/// Negative if the current voters with a known zone are no majority even now.
int ZoneCensus::tolerance_of(const std::vector<Copy>& copies, bool Copy::*half) const {
  std::map<std::string_view, int> current;
  int spare = -static_cast<int>(std::ranges::count_if(copies, half) / 2 + 1);
  for (const Copy& copy : copies) {
    const std::string_view zone = zones_.of(copy.node);
    if (!(copy.*half) || copy.state != CopyState::kCurrent || zone.empty()) continue;
    ++current[zone];
    ++spare;
  }
  std::vector<int> sizes;
  sizes.reserve(current.size());
  for (const auto& [zone, size] : current) sizes.push_back(size);
  std::ranges::sort(sizes, std::greater());
  int tolerance = -1;
  for (const int size : sizes) {
    if (spare < 0) break;
    ++tolerance;
    spare -= size;
  }
  return tolerance;
}

// -- Where the voters are.

void ZoneCensus::check_layout(const registry::GroupRecord& group, const GroupReplication& now) {
  // Members that are down or behind are a problem of their own. The exception is a member that is
  // about to leave: the group is in order without it, but it still raises the quorum.
  const bool is_in_order = now.state == GroupReplication::State::kOk;
  const std::string_view today = critical_zone(now.copies, [&](const Copy& copy) {
    return !is_in_order || copy.state == CopyState::kCurrent || copy.state == CopyState::kUnknown;
  });
  std::vector<Copy> intended;
  for (const registry::MemberRecord& member : group.members) {
    if (member.voter && !member.leaving) intended.push_back({member.replica.node(), true});
  }
  const std::string_view later = critical_zone(intended, [](const Copy&) { return true; });
  if (today.empty() && later.empty()) return;

  const placement::Rule* const rule = rule_of(replication_.registry(), group);
  const Reach reach = rule ? reach_of(*rule) : Reach::kSpreads;
  if (now.wanted_voters < kZonesNeeded || reach == Reach::kConfines) {
    return add_group(confined_, group);
  }
  Remedy remedy = Remedy::kAutomatic;
  if (!later.empty() && reach == Reach::kDoesNotSpread) remedy = Remedy::kChangeRule;
  // Placement keeps the number of a group's voters, and the zones may not fit more than three.
  const bool is_spread = group.is_managed && intended.size() == kZonesNeeded;
  const bool is_chosen_by_operator =
      !rule && !group.is_automatic && !is_spread && group.id != registry::kRegistryGroup;
  if (!later.empty() && is_chosen_by_operator) remedy = Remedy::kSetMembers;
  Exposed& exposed = exposed_[{later.empty() ? today : later, remedy}];
  add_group(exposed.groups, group);
  if (!exposed.first) exposed.first = &group;
  if (rule) exposed.has_range = true;
}

/// The zone with the most voters among those without which the rest is no majority, or nothing.
std::string_view ZoneCensus::critical_zone(const std::vector<Copy>& copies,
                                           cluster::CopyFilter counts) const {
  std::string_view worst;
  int worst_spare = 0;
  for (const Copy& member : copies) {
    const std::string_view zone = zones_.of(member.node);
    if (zone.empty() || !member.votes()) continue;
    const int spare = cluster::spare_voters(
        copies, [&](const Copy& copy) { return zones_.of(copy.node) != zone && counts(copy); });
    if (spare >= worst_spare) continue;
    worst = zone;
    worst_spare = spare;
  }
  return worst;
}

ZoneCensus::Reach ZoneCensus::reach_of(const placement::Rule& rule) {
  const auto [found, is_new] = reaches_.try_emplace(&rule, Reach::kSpreads);
  if (!is_new) return found->second;
  const auto is_admitted = [&](NodeId node) {
    return replication_.registry().node(node)->state == registry::NodeState::kMember &&
           std::ranges::all_of(rule.constraints, [&](const placement::Constraint& constraint) {
             return constraint.admits(*zones_.labels(node));
           });
  };
  size_t admitted_zones = 0;
  size_t places = 0;
  for (const auto& [zone, members] : zones_.nodes()) {
    const auto admitted = static_cast<size_t>(std::ranges::count_if(members, is_admitted));
    admitted_zones += admitted > 0 ? 1 : 0;
    places += std::min(admitted, voters_per_zone_max(rule.voters));
  }
  if (admitted_zones < kZonesNeeded) {
    found->second = Reach::kConfines;
  } else if (places < rule.voters) {
    found->second = Reach::kDoesNotSpread;
  }
  return found->second;
}

// -- The report.

void ZoneCensus::report(Health& health) const {
  health.zone_failure_tolerance = static_cast<uint64_t>(std::max(tolerance_.value_or(0), 0));
  for (const auto& [zone, members] : zones_.nodes()) {
    const auto found = critical_.find(zone);
    const uint64_t critical = found == critical_.end() ? 0 : found->second;
    health.zones.push_back({zone, members, critical_everywhere_ + critical});
  }
  size_t shown = 0;
  for (const auto& [cause, exposed] : exposed_) {
    if (++shown > kZoneProblemsShownMax) break;
    add_problem(health.problems, exposed.groups,
                describe(std::get<0>(cause), std::get<1>(cause), exposed));
  }
  add_problem(health.problems, confined_,
              {"zone_confined",
               "groups that cannot survive the loss of every zone, because they have fewer than "
               "three voters or their rule allows fewer than three zones",
               "If that is not intended, add voters or change the rule. To see the members",
               "multiraftctl group show " + confined_.first(), /*is_outage=*/false,
               /*is_notice=*/true});
  report_drained_zones(health);
  report_unknown_zones(health.problems);
}

/// Drained nodes still vote, but they are not ready, so a load balancer cannot use them.
void ZoneCensus::report_drained_zones(Health& health) const {
  NameList drained;
  std::set<std::string> serving;
  for (const auto& [zone, members] : zones_.nodes()) {
    for (const NodeId node : members) {
      if (replication_.registry().node(node)->draining) {
        drained.add(node);
      } else {
        serving.insert(zone);
      }
    }
  }
  if (zones_.staying() < kZonesNeeded || serving.size() != 1) return;
  health.zone_failure_tolerance = 0;
  add_problem(
      health.problems, drained,
      {"zones_drained",
       "only zone " + *serving.begin() + " has ready nodes, because these nodes are drained",
       "If that zone fails, a load balancer has no node left, so end a drain",
       "multiraftctl node undrain " + drained.first()});
}

Problem ZoneCensus::describe(std::string_view zone, Remedy remedy, const Exposed& exposed) const {
  const registry::RegistryView& view = replication_.registry();
  Problem problem{"zone_majority",
                  "groups that would lose their majority with zone " + std::string(zone),
                  "The cluster is moving their voters to other zones, so wait. If this persists, "
                  "see what it is waiting for",
                  exposed.has_range ? "multiraftctl placement status" : "multiraftctl node list"};
  const std::string members = remedy == Remedy::kSetMembers ? better_members(*exposed.first) : "";
  if (!members.empty()) {
    problem.advice =
        "The cluster keeps the number of a group's voters, and moves named members only with "
        "-repair_groups. Change one group at a time, starting with";
    problem.command = "multiraftctl -g " + exposed.groups.first() + " member set " + members;
  } else if (remedy == Remedy::kChangeRule) {
    problem.advice = "Rule " + rule_of(view, *exposed.first)->id +
                     " has a number of voters that these zones cannot share safely. Set it again "
                     "with three voters. To see its other settings";
    problem.command = "multiraftctl rule list";
  } else if (!advise_on_missing_zone(problem) && exposed.has_range && view.placement_paused()) {
    problem.advice = "Placement is paused, so resume it";
    problem.command = "multiraftctl placement resume";
  }
  return problem;
}

/// Returns false if enough zones have a node that can receive replicas.
bool ZoneCensus::advise_on_missing_zone(Problem& problem) const {
  size_t usable = 0;
  NodeId drained;
  std::string missing;
  for (const auto& [zone, members] : zones_.nodes()) {
    bool is_usable = false;
    NodeId drained_here;
    for (const NodeId node : members) {
      const registry::NodeRecord& record = *replication_.registry().node(node);
      if (record.state != registry::NodeState::kMember) continue;
      if (replication_.condition(node).state == CopyState::kDown) continue;
      if (record.draining) drained_here = node;
      is_usable = is_usable || !record.draining;
    }
    usable += is_usable ? 1 : 0;
    if (is_usable || drained) continue;
    missing = zone;
    drained = drained_here;
  }
  if (usable >= kZonesNeeded) return false;
  problem.advice = "Zone " + missing + " has no node that can receive replicas, so " +
                   (drained ? "end the drain" : "start its nodes or add one. To see their state");
  problem.command =
      drained ? "multiraftctl node undrain " + to_string(drained) : "multiraftctl node list";
  return true;
}

/// The argument of `member set` that spreads the group with the fewest new copies, or nothing. It
/// has fewer voters than today only if the zones leave no other choice, as with four voters.
std::string ZoneCensus::better_members(const registry::GroupRecord& group) const {
  const registry::RegistryView& view = replication_.registry();
  placement::Topology topology;
  std::vector<placement::Holder> candidates;
  for (const registry::NodeRecord& node : view.nodes()) {
    if (node.state != registry::NodeState::kMember || zones_.of(node.id).empty()) continue;
    if (replication_.condition(node.id).state == CopyState::kDown) continue;
    if (node.draining && !group.member_on(node.id)) continue;
    topology.add(node.id, *zones_.labels(node.id));
    candidates.push_back({node.id});
  }
  std::ranges::stable_sort(candidates, {}, [&](const placement::Holder& candidate) {
    const registry::MemberRecord* const member = group.member_on(candidate.node);
    const bool lacks_port = group.store && view.node(candidate.node)->etcd_host.empty();
    return std::tuple(!member, !(member && member->voter), lacks_port,
                      view.group_count_of(candidate.node));
  });
  std::vector<placement::Holder> voters;
  for (const NodeId node : topology.choose({}, candidates, registry::target_voters(view, group))) {
    voters.push_back({node});
  }
  while (voters.size() >= kZonesNeeded && !topology.survives_any_zone(voters)) voters.pop_back();
  if (voters.size() < kZonesNeeded) return {};

  std::map<NodeId, std::string_view> suffixes;
  for (const registry::MemberRecord& member : group.members) {
    if (!member.voter && !member.leaving) suffixes[member.replica.node()] = ":learner";
  }
  for (const placement::Holder& voter : voters) suffixes[voter.node] = "";
  std::string text;
  for (const auto& [node, suffix] : suffixes) {
    text.append(text.empty() ? "" : ",").append(to_string(node)).append(suffix);
  }
  return text;
}

void ZoneCensus::report_unknown_zones(std::vector<Problem>& problems) const {
  if (zones_.staying() < kZonesNeeded) return;
  NameList unlabelled;
  for (const registry::NodeRecord& node : replication_.registry().nodes()) {
    if (node.state == registry::NodeState::kMember && zones_.of(node.id).empty()) {
      unlabelled.add(node.id);
    }
  }
  // This is a notice, because the rolling restart that adds the labels waits for the status "ok".
  add_problem(problems, unlabelled,
              {"zone_unknown", "nodes without a zone, which count as failing with every zone",
               "Add -labels zone=NAME to their flags, and restart them one at a time",
               "systemctl restart multiraft", /*is_outage=*/false, /*is_notice=*/true});
}

}  // namespace multiraft::service
