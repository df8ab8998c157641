#include "zone_drill.h"

#include <algorithm>
#include <memory>
#include <sstream>
#include <vector>

#include "base/coverage.h"
#include "placement_rules.h"
#include "random_time.h"
#include "service/leader_gauge.h"
#include "write_probe.h"

namespace multiraft::sim {
namespace {

/// The time in which the survivors must serve again, in election timeouts. Votes can split often.
constexpr int64_t kFailoverElections = 20;

/// A clock that has run at the wrong rate stays wrong, which says nothing about zones.
bool is_ok(const service::Health& health) {
  return std::ranges::all_of(health.problems, [](const service::Problem& problem) {
    return problem.is_notice || problem.code.name() == "clock_offset";
  });
}

std::string describe(const service::Health& health) {
  std::string text = "the tolerance is " + std::to_string(health.zone_failure_tolerance);
  for (const service::Problem& problem : health.problems) text += "; " + problem.text();
  return text;
}

/// Reads `multiraftctl -g GROUP member set NODE,NODE:learner,...`.
std::optional<service::ChangeMembers> parse_member_set(std::string command) {
  if (command.find(" member set ") == std::string::npos) return std::nullopt;
  std::ranges::replace(command, ',', ' ');
  std::istringstream words(command);
  service::ChangeMembers request;
  request.whole = true;
  std::string word;
  if (!(words >> word >> word >> request.group.value >> word >> word)) return std::nullopt;
  while (words >> word) {
    const auto place =
        word.ends_with(":learner") ? service::Place::kLearner : service::Place::kVoter;
    request.members.push_back({NodeId(std::stoull(word)), place});
  }
  return request;
}

size_t count_voters(const registry::GroupRecord& group) {
  return static_cast<size_t>(std::ranges::count(registry::places_of(group), service::Place::kVoter,
                                                &registry::MemberPlace::place));
}

}  // namespace

ZoneDrill::ZoneDrill(Machines& machines, Operators& operators, ZoneJudge& judge,
                     const Settings& settings)
    : machines_(machines),
      operators_(operators),
      judge_(judge),
      settings_(settings),
      limit_ns_(300 * settings.election_ns() + 30 * env::kSecond),
      random_(settings.seed ^ 0x20e5) {}

void ZoneDrill::play_round() {
  if (!await_ok()) return;
  // Placement replaces a node after 5 election timeouts, and the registry a voter after 30.
  const bool is_long = random_.chance(0.5);
  const int64_t ns = is_long ? 35 * settings_.election_ns() + draw_elections(random_, settings_, 5)
                             : draw_elections(random_, settings_, 12);
  const env::MonotonicTime end = machines_.now() + ns;
  if (!survives_outage(ns) || !machines_.pass(std::max<int64_t>(end - machines_.now(), 0))) return;
  if (is_long) MR_COVERAGE("sim: zone returns after its voters were replaced");
  const uint64_t procedure = random_.below(5);
  if (procedure == 0) change_default_rule();
  if (procedure == 1 && await_ok()) replace_dead_node();
  if (procedure == 2 && await_ok()) replace_disk();
}

bool ZoneDrill::ends_the_run() const {
  return settings_.schedule == Schedule::kZones ||
         (settings_.labels && Prng(settings_.seed ^ 0x20e6).chance(0.5));
}

void ZoneDrill::end_the_run() {
  std::string missing = "a request of an operator does not end";
  operators_.end_rules();
  if (!machines_.wait([this] { return operators_.are_idle(); }, limit_ns_) ||
      !operators_.await_settled(limit_ns_, missing)) {
    return machines_.violate("STUCK: the cluster does not come to rest: " + missing);
  }
  operators_.allow_changes();
  // New nodes may not find a single node, because it can have moved to another port.
  if (operators_.view()->nodes().size() == 1 || !restore_missing_zones()) return;
  if (await_ok()) survives_outage(limit_ns_);
}

// -- Outages.

void ZoneDrill::fail_zone(uint64_t zone, int64_t ns) {
  machines_.say(0, "zone " + zone_name(zone) + " fails");
  const uint64_t how = random_.below(3);
  for (const uint64_t id : machines_.ids()) {
    if (zone_of(id) != zone || machines_.left(id)) continue;
    if (how == 0) machines_.crash(id, env::kAllCrashModes[random_.below(6)], ns);
    if (how == 1) machines_.freeze(id, ns);
    for (const uint64_t other : machines_.ids()) {
      if (how != 2 || zone_of(other) == zone) continue;
      machines_.cut(id, other, ns);
      machines_.cut(other, id, ns);
    }
  }
}

/// An outage that is shorter than a failover proves nothing, but it disturbs the cluster too.
bool ZoneDrill::survives_outage(int64_t ns) {
  const uint64_t zone = judge_.weak_zone().value_or(random_.below(kZones));
  std::vector<uint64_t> survivors = machines_.serving();
  std::erase_if(survivors, [&](uint64_t id) { return zone_of(id) == zone; });
  const std::set<GroupId> groups = judge_.groups_in_use();
  note_disturbance();
  fail_zone(zone, ns);
  const int64_t failover_ns = kFailoverElections * settings_.election_ns();
  if (ns < failover_ns) return true;
  const env::MonotonicTime end = machines_.now() + failover_ns;
  std::string missing;
  bool serves = commit_in(machines_, operators_, groups, survivors, failover_ns, missing);
  for (const uint64_t id : survivors) {
    while (serves && !is_ready(id, missing)) {
      serves = machines_.now() < end && machines_.pass(settings_.election_ns());
    }
  }
  if (serves) MR_COVERAGE("sim: healthy cluster survives the loss of a zone");
  if (!serves) machines_.violate("ZONE LOST: without zone " + zone_name(zone) + ", " + missing);
  return serves;
}

/// The server feeds its LeaderGauge from a thread that simulated nodes lack, so this does it.
bool ZoneDrill::is_ready(uint64_t id, std::string& missing) {
  const auto failed = std::make_shared<std::optional<std::string>>();
  SimNode& node = machines_.node(id);
  const auto check = [&node, failed](service::Service& api) {
    node.host().stats(node.host().executor(0), [&api, failed](const host::HostStats& stats) {
      service::LeaderGauge gauge;
      for (int look = 0; look < 2; ++look) {
        gauge.update(/*registry_has_leader=*/true,
                     {stats.groups - 1, stats.groups_without_leader, stats.groups_unfilled});
      }
      *failed = gauge.groups().ok ? "" : gauge.groups().detail;
      for (const service::ReadinessCheck& line : api.readiness()) {
        if (!line.ok) **failed += line.name + ": " + line.detail;
      }
    });
  };
  if (node.serves()) node.post(check);
  machines_.wait([&] { return failed->has_value(); }, settings_.election_ns());
  missing = "node " + std::to_string(id) + " is not ready: " + failed->value_or("no response");
  return *failed == "";
}

// -- Health.

std::optional<service::Health> ZoneDrill::health_of(uint64_t id) {
  const auto response = std::make_shared<std::optional<service::Health>>();
  machines_.node(id).post([response](service::Service& api) {
    api.administration().health([response](const service::Health& health) { *response = health; });
  });
  machines_.wait([&] { return response->has_value(); }, settings_.election_ns());
  return *response;
}

/// It returns at the first ok of any node, so that the next outage meets the repairs that go on.
bool ZoneDrill::await_ok() {
  std::string last = "no node responds";
  env::MonotonicTime advised_at = machines_.now();
  // The operator repairs one group at a time, and some runs have hundreds.
  const auto groups = static_cast<int64_t>(operators_.view()->group_count());
  const env::MonotonicTime end = machines_.now() + limit_ns_ + groups * 3 * env::kSecond;
  while (machines_.now() < end && machines_.pass(settings_.election_ns() / 2)) {
    if (operators_.has_open_requests() || machines_.now() < trusted_from_) continue;
    const uint64_t witness = judge_.next_witness();
    const std::optional<service::Health> health = witness ? health_of(witness) : std::nullopt;
    if (!health) continue;
    if (const std::string now = describe(*health); now != last) machines_.say(witness, last = now);
    if (is_ok(*health) && health->zone_failure_tolerance == 1) return true;
    if (machines_.now() - advised_at < 2 * env::kSecond) continue;
    advised_at = machines_.now();
    follow_advice(*health);
    enlarge_small_groups();
  }
  machines_.violate("STUCK: health does not tolerate the loss of a zone again: " + last);
  return false;
}

/// The operator leaves alone what the cluster has promised to repair.
void ZoneDrill::follow_advice(const service::Health& health) {
  const auto view = operators_.view();
  for (const service::Problem& problem : health.problems) {
    if (problem.code.name() != "zone_majority") continue;
    const std::optional<service::ChangeMembers> request = parse_member_set(problem.command);
    const registry::GroupRecord* const group = request ? view->group(request->group) : nullptr;
    if (!group || group->is_automatic) continue;
    // Four voters cannot be spread over three zones, and a repair keeps their number.
    if (settings_.repairs_groups && count_voters(*group) != 4) continue;
    MR_COVERAGE("sim: operator runs the command of zone_majority");
    operators_.set_members(*request);
  }
}

void ZoneDrill::enlarge_small_groups() {
  const auto view = operators_.view();
  for (const registry::GroupRecord* group : view->groups()) {
    if (group->range || group->id == registry::kRegistryGroup || group->is_automatic) continue;
    if (count_voters(*group) >= kZones || !registry::is_at_rest(*group)) continue;
    service::ChangeMembers request;
    request.group = group->id;
    request.whole = true;
    std::set<uint64_t> zones;
    for (const registry::NodeRecord& node : view->nodes()) {
      if (!zones.insert(zone_of(node.id.value)).second) continue;
      request.members.push_back({node.id, service::Place::kVoter});
    }
    operators_.set_members(request);
  }
}

// -- Procedures of operators.

bool ZoneDrill::restore_missing_zones() {
  for (const uint64_t id : machines_.ids()) {
    const std::set<uint64_t> zones = zones_for(*operators_.view(), placement::Rule(), settings_);
    if (!machines_.left(id) || zones.contains(zone_of(id))) continue;
    // The end of an earlier fault may have started it again.
    if (machines_.node(id).running()) machines_.restart(id, /*down_ns=*/-1);
    machines_.wipe(id);
    machines_.start(id);
    note_disturbance();
    std::string missing;
    if (operators_.await_settled(limit_ns_, missing)) continue;
    machines_.violate("STUCK: node " + std::to_string(id) + " does not join again: " + missing);
    return false;
  }
  return true;
}

void ZoneDrill::change_default_rule() {
  MR_COVERAGE("sim: default rule changes between outages of zones");
  placement::Rule rule = placement::default_rule();
  if (settings_.nodes >= 6 && random_.chance(0.25)) rule.voters = 5;
  rule.learners = static_cast<uint32_t>(
      random_.between(1, std::min<uint64_t>(2, settings_.nodes - rule.voters)));
  operators_.put_rule(rule);
  note_disturbance();
}

/// The new node has the id and therefore the zone of the old one.
void ZoneDrill::replace_dead_node() {
  const uint64_t id = any_node();
  // Its replicas need another node, or the removal would wait for the new node.
  if (operators_.view()->rule_set().governing("", "").members() >= settings_.nodes) return;
  machines_.scrap(id);
  const env::MonotonicTime end = machines_.now() + limit_ns_;
  while (operators_.view()->node(NodeId(id)) || operators_.has_open_requests()) {
    if (machines_.now() >= end) {
      return machines_.violate("STUCK: dead node " + std::to_string(id) + " is not removed");
    }
    if (!operators_.has_open_requests()) operators_.remove_node(id);
    if (!machines_.pass(2 * settings_.election_ns())) return;
  }
  MR_COVERAGE("sim: dead node is replaced between outages of zones");
  machines_.wipe(id);
  machines_.start(id);
  note_disturbance();
}

void ZoneDrill::replace_disk() {
  const uint64_t id = any_node();
  if (!machines_.damage(id)) return;
  MR_COVERAGE("sim: disk is replaced between outages of zones");
  machines_.crash(id, env::CrashMode::kKeepAll, draw_elections(random_, settings_, 2));
  machines_.wipe(id);
  note_disturbance();
}

}  // namespace multiraft::sim
