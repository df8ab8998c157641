#include "service/health/health_monitor.h"

#include <algorithm>
#include <map>
#include <utility>

#include "service/health/backup_health.h"
#include "service/health/cut_health.h"
#include "service/health/feed_health.h"
#include "service/health/group_census.h"
#include "service/health/limit_health.h"
#include "service/health/names.h"
#include "service/health/node_problems.h"
#include "service/health/procedure_problems.h"

namespace multiraft::service {
namespace {

/// The placer names a rule only if the cluster lacks the nodes for it. Otherwise it counts the
/// ranges that it has yet to move, and more nodes would not help those.
Problem placement_problem(const registry::RegistryView& view, const std::string& summary) {
  const auto advise = [&summary](std::string advice, std::string command) {
    return Problem{"rules_unmet", summary, std::move(advice), std::move(command)};
  };
  if (view.placement_paused()) {
    return advise("Placement is paused, so resume it", "multiraftctl placement resume");
  }
  if (summary.starts_with("rule ")) {
    return advise("Add suitable nodes, or change the rule. For details",
                  "multiraftctl placement status");
  }
  for (const registry::NodeRecord& node : view.nodes()) {
    if (node.state != registry::NodeState::kLeaving) continue;
    const auto* removal = view.operations().of_node(registry::OperationKind::kRemoveNode, node.id);
    if (removal == nullptr) continue;
    return advise("This is normal while node " + to_string(node.id) +
                      " is being removed, until its replicas have moved. Follow the removal with",
                  "multiraftctl operation wait " + to_string(removal->id));
  }
  return advise("Placement moves their replicas as soon as it can. To see what it waits for",
                "multiraftctl placement status");
}

void add_local_problems(const HealthFacts& facts, std::vector<Problem>& problems) {
  if (const std::optional<cluster::VersionWait>& wait = facts.version_wait) {
    problems.push_back({"version_too_low", wait->summary, wait->advice, wait->command, true});
  }
  if (!facts.registry_has_leader || facts.view->empty()) {
    problems.push_back(
        {"registry_unavailable",
         "the registry (group 0) has no leader that this node knows of, so groups cannot be "
         "created, changed or deleted",
         "If most of its disks are lost permanently, see \"The registry is lost\" in "
         "docs/operate/disaster-recovery.md. Otherwise start or reconnect the nodes that are "
         "missing",
         "multiraftctl node list", true});
  }
  for (const std::string& summary : facts.placement_problems) {
    problems.push_back(placement_problem(*facts.view, summary));
  }
  for (const std::string& problem : facts.security_problems) {
    problems.push_back(
        {"security", problem,
         "The node reloads its security files automatically, so correct them and wait",
         "multiraftctl health --exit-when-healthy"});
  }
}

}  // namespace

/// A census, with everything that it depends on.
struct HealthMonitor::Snapshot {
  explicit Snapshot(const HealthFacts& facts) : view(facts.view), zones(*view, facts.known_nodes) {}

  std::shared_ptr<const registry::RegistryView> view;
  Zones zones;
  std::vector<cluster::NodeCondition> conditions;
  GroupCensus census;
  std::map<GroupId, env::MonotonicTime> unreported_since;
};

cluster::ReplicationView HealthFacts::replication() const {
  return {*view, reports, [this](NodeId node) {
            const auto found = std::ranges::lower_bound(known_nodes, node, {}, &NodeInfo::id);
            return found == known_nodes.end() || found->id != node || found->dead;
          }};
}

std::shared_ptr<const HealthMonitor::Snapshot> HealthMonitor::census(
    const HealthFacts& facts, cluster::ReplicationView& replication) {
  const auto next = std::make_shared<Snapshot>(facts);
  for (const registry::NodeRecord& node : facts.view->nodes()) {
    next->conditions.push_back(replication.condition(node.id));
  }
  std::shared_ptr<const Snapshot> last;
  {
    const MutexLock lock(mutex_);
    last = last_;
  }
  if (last && last->view->equals_except_for_backups(*next->view) &&
      last->conditions == next->conditions && last->zones == next->zones) {
    return last;
  }
  // The lock is not held here, so that a worker never waits for a thread of the pool.
  next->census = take_census(replication, next->zones, facts.self);
  for (const GroupId group : next->census.unreported) {
    const bool continues = last && last->unreported_since.contains(group);
    next->unreported_since[group] = continues ? last->unreported_since.at(group) : facts.now;
  }
  const MutexLock lock(mutex_);
  last_ = next;
  return next;
}

Health HealthMonitor::assess(const HealthFacts& facts) {
  cluster::ReplicationView replication = facts.replication();
  const auto snapshot = census(facts, replication);
  Health health = snapshot->census.health;
  NameList unreported;
  for (const auto& [group, since] : snapshot->unreported_since) {
    if (facts.now - since >= kUnreportedNs) add_group(unreported, *facts.view->group(group));
  }
  if (unreported.count() > 0 || !facts.registry_has_leader) {
    health.failure_tolerance = health.zone_failure_tolerance = 0;
  }
  add_problem(health.problems, unreported,
              {"replication_unknown", "groups on which no leader reports to this node",
               "Check that this node can reach their members",
               "multiraftctl group show " + unreported.first()});
  add_local_problems(facts, health.problems);
  assess_nodes(facts.known_nodes, replication, snapshot->census.has_lost_quorum, health);
  add_procedure_problems(*facts.view, facts.reports, health.problems);
  add_limit_problems(*facts.view, health.problems);
  add_cut_problems(*facts.view, facts.reports, health.problems);
  health.feeds = assess_feeds(*facts.view, facts.reports);
  add_feed_problems(health.feeds, health.problems);
  add_short_disks(*facts.view, facts.reports, health.feeds, health.problems);
  health.backups = assess_backups(*facts.view->backups(), facts.unix_ms);
  add_backup_problems(health.backups, health.problems);
  if (facts.expects_backup && health.backups.empty() && !facts.view->empty()) {
    health.problems.push_back(no_backup_problem());
  }
  std::ranges::stable_sort(health.problems, {}, [](const Problem& p) { return p.code.rank(); });
  return health;
}

ReadinessCheck HealthMonitor::caught_up(const HealthFacts& facts) {
  bool waits_for_leaders = false;
  {
    const MutexLock lock(mutex_);
    if (has_caught_up_) return {"caught_up", true, ""};
    if (!first_probe_) first_probe_ = facts.now;
    waits_for_leaders = facts.now - *first_probe_ < kLeaderWaitNs;
  }
  cluster::ReplicationView replication = facts.replication();
  const auto snapshot = census(facts, replication);
  const uint64_t behind =
      snapshot->census.own_behind + (waits_for_leaders ? snapshot->census.own_leaderless : 0);
  if (behind > 0) {
    return {"caught_up", false,
            "voters on this node that have not caught up yet: " + std::to_string(behind)};
  }
  const MutexLock lock(mutex_);
  has_caught_up_ = true;
  return {"caught_up", true, ""};
}

}  // namespace multiraft::service
