#include "zone_judge.h"

#include <algorithm>
#include <memory>
#include <vector>

#include "base/coverage.h"
#include "placement_rules.h"

namespace multiraft::sim {
namespace {

constexpr int64_t kLookEveryNs = env::kSecond;
/// A round of inspections, a round of reports, and the timeout of a report.
constexpr int64_t kLagMaxNs = 5 * env::kSecond;

/// The cases in which docs/operate/health.md allows the status ok for an exposed group.
bool is_excused(const registry::RegistryView& view, const registry::GroupRecord& group,
                const Settings& settings) {
  if (!group.range) {
    const bool is_small = group.id != registry::kRegistryGroup &&
                          std::ranges::count(registry::places_of(group), registry::Place::kVoter,
                                             &registry::MemberPlace::place) < 3;
    return is_small || zones_for(view, placement::Rule(), settings).size() < kZones;
  }
  const placement::Rule& rule = view.rule_set().governing(group.range->start, group.range->end);
  return zones_for(view, rule, settings).size() < kZones;
}

}  // namespace

ZoneJudge::ZoneJudge(Machines& machines, Operators& operators, const Settings& settings)
    : machines_(machines),
      operators_(operators),
      settings_(settings),
      executor_(machines.scheduler(), "zone judge", false,
                std::make_shared<std::vector<env::SimExecutor*>>()) {}

ZoneJudge::~ZoneJudge() { executor_.halt(); }

void ZoneJudge::begin() {
  if (settings_.labels) look();
}

int64_t ZoneJudge::lag_max_ns() const {
  // Clocks may run at half speed.
  return settings_.has(Fault::kClockRate) ? 2 * kLagMaxNs : kLagMaxNs;
}

uint64_t ZoneJudge::next_witness() {
  std::vector<uint64_t> ids = machines_.serving();
  std::erase_if(ids, [this](uint64_t id) {
    return machines_.frozen(id) || machines_.now() - machines_.disturbed_at(id) < lag_max_ns();
  });
  return ids.empty() ? 0 : ids[witnesses_++ % ids.size()];
}

std::optional<uint64_t> ZoneJudge::weak_zone() const {
  if (exposures_.empty()) return std::nullopt;
  return exposures_.begin()->second.zone;
}

std::set<GroupId> ZoneJudge::groups_in_use() {
  std::set<GroupId> groups;
  operators_.view()->for_each_group([&](const registry::GroupRecord& group) {
    if (!group.is_reserved()) groups.insert(group.id);
  });
  const GroupModel* const first = machines_.agreement().model(registry::kDefaultGroup);
  if (!first || first->content_at(LogIndex(UINT64_MAX)).empty()) {
    groups.erase(registry::kDefaultGroup);
  }
  return groups;
}

void ZoneJudge::look() {
  machines_.later(kLookEveryNs, [this] { look(); });
  for (const uint64_t id : machines_.serving()) {
    machines_.node(id).host().list(executor_, [this](const std::vector<host::ReplicaStatus>& all) {
      for (const host::ReplicaStatus& status : all) {
        Configuration& known = configurations_[status.group];
        if (status.raft.applied_index < known.applied || status.raft.conf_state.empty()) continue;
        known = {status.raft.applied_index, status.raft.conf_state};
      }
    });
  }
  // By then the nodes that are able to respond have done so.
  machines_.later(env::kMillisecond, [this] {
    update_exposures();
    ask_witness();
  });
}

void ZoneJudge::ask_witness() {
  const uint64_t witness = next_witness();
  if (witness == 0) return;
  machines_.node(witness).post([this, witness, now = machines_.now()](service::Service& api) {
    api.administration().health(
        [this, witness, now](const service::Health& health) { judge(witness, now, health); });
  });
}

void ZoneJudge::update_exposures() {
  const auto view = operators_.view();
  const env::MonotonicTime now = machines_.now();
  std::map<GroupId, Exposure> exposures;
  for (const GroupId group : groups_in_use()) {
    const raft::ConfState& members = configurations_[group].members;
    const std::optional<uint64_t> zone = needed_zone(members);
    if (!zone) continue;
    // If its voters have changed or started, the group may have been safe between two looks.
    const auto known = exposures_.find(group);
    const bool continues =
        known != exposures_.end() && known->second.members == members &&
        std::ranges::all_of(members.voters, [&](ReplicaId voter) {
          return machines_.disturbed_at(voter.node().value) < known->second.since;
        });
    Exposure exposure = continues ? known->second : Exposure{*zone, members, now, now};
    if (is_excused(*view, *view->group(group), settings_)) exposure.excused_at = now;
    exposures.emplace(group, exposure);
  }
  exposures_ = std::move(exposures);
}

std::optional<uint64_t> ZoneJudge::needed_zone(const raft::ConfState& members) {
  for (const std::vector<ReplicaId>* voters : {&members.voters, &members.voters_outgoing}) {
    for (uint64_t zone = 0; zone < kZones && !voters->empty(); ++zone) {
      const auto survivors = std::ranges::count_if(*voters, [&](ReplicaId voter) {
        return zone_of(voter.node().value) != zone && machines_.node(voter.node().value).running();
      });
      if (2 * static_cast<size_t>(survivors) <= voters->size()) return zone;
    }
  }
  return std::nullopt;
}

void ZoneJudge::judge(uint64_t node, env::MonotonicTime asked_at, const service::Health& health) {
  const bool tolerates = health.zone_failure_tolerance > 0;
  if (tolerates) MR_COVERAGE("sim: health tolerates the loss of a zone");
  for (const auto& [group, exposure] : exposures_) {
    if (asked_at - exposure.since <= lag_max_ns()) continue;
    MR_COVERAGE("sim: health is asked while a group needs a zone");
    const bool is_excused_now = asked_at - exposure.excused_at <= lag_max_ns();
    if (!tolerates && (is_excused_now || health.status() != "ok")) continue;
    std::string voters;
    for (const ReplicaId id : exposure.members.voters) {
      voters += " " + to_string(id.node());
    }
    machines_.violate("FALSE HEALTH: node " + std::to_string(node) + " reports the status " +
                      std::string(health.status()) + " and a zone failure tolerance of " +
                      std::to_string(health.zone_failure_tolerance) + ", but group " +
                      to_string(group) + " needs zone " + zone_name(exposure.zone) +
                      "; its voters are on the nodes" + voters);
  }
}

}  // namespace multiraft::sim
