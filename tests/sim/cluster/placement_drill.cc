#include "placement_drill.h"

#include <vector>

#include "base/coverage.h"

namespace multiraft::sim {
namespace {

/// Three voters of a range, and one node to which a replica can go.
constexpr size_t kNodesNeeded = 4;

}  // namespace

PlacementDrill::PlacementDrill(Machines& machines, Operators& operators, VoterJudge& judge,
                               const Settings& settings)
    : machines_(machines),
      operators_(operators),
      judge_(judge),
      settings_(settings),
      random_(settings.seed ^ 0xd2111) {}

bool PlacementDrill::is_needed() const {
  return !judge_.has_seen(Cause::kMove) || !judge_.has_seen(Cause::kRepair) ||
         !judge_.has_seen(Cause::kDrain);
}

/// The drain comes last, because it takes the spare node away.
bool PlacementDrill::run(int64_t limit_ns, std::string& missing) {
  MR_COVERAGE("sim: seed that needs a drill");
  machines_.say(0, "the drill begins");
  operators_.end_rules();  // They may leave no node to which a replica can go.
  if (!await_rest(limit_ns, missing)) return false;
  operators_.allow_changes();
  if (!provide_spare_node(limit_ns, missing)) return false;
  missing = "a replica does not move";
  if (!judge_.has_seen(Cause::kMove) && !move(limit_ns)) return false;
  missing = "a dead node is not replaced";
  if (!judge_.has_seen(Cause::kRepair) && !repair(limit_ns)) return false;
  if (judge_.has_seen(Cause::kDrain)) return true;
  if (!operators_.await_settled(limit_ns, missing)) return false;
  missing = "a node does not leave";
  return drain(limit_ns);
}

/// A request from the time of the faults may take effect late. If it removes a node while the drill
/// kills another one, groups lose their majority.
bool PlacementDrill::await_rest(int64_t limit_ns, std::string& missing) {
  missing = "a request of an operator does not end";
  return machines_.wait([this] { return operators_.are_idle(); }, limit_ns) &&
         operators_.await_settled(limit_ns, missing);
}

/// Nodes that have left come back as new ones.
bool PlacementDrill::provide_spare_node(int64_t limit_ns, std::string& missing) {
  // They look for the cluster at the usual port, and its only node may have moved away from that.
  const auto view = operators_.view();
  const uint64_t first = view->nodes().front().id.value;
  if (view->nodes().size() == 1 && machines_.node(first).settings().port != kRaftPort) {
    machines_.node(first).set_port(kRaftPort);
    machines_.restart(first, /*down_ns=*/0);
  }
  for (const uint64_t id : machines_.ids()) {
    if (operators_.view()->nodes().size() >= kNodesNeeded) break;
    if (!machines_.left(id)) continue;
    // The end of an earlier fault may have started it again.
    if (machines_.node(id).running()) machines_.restart(id, /*down_ns=*/-1);
    machines_.wipe(id);
    machines_.start(id);
    if (!operators_.await_settled(limit_ns, missing)) return false;
  }
  return true;
}

bool PlacementDrill::move(int64_t limit_ns) {
  return await(Cause::kMove, limit_ns, [this] {
    const auto view = operators_.view();
    const GroupId range = view->ranges().find("")->group;
    for (const registry::NodeRecord& node : view->nodes()) {
      if (!view->group(range)->member_on(node.id)) {
        return operators_.move_replica(range, node.id.value);
      }
    }
  });
}

/// Another node has to die if the first had only replicas that were on their way.
bool PlacementDrill::repair(int64_t limit_ns) {
  uint64_t victim = 0;
  const auto kill_one = [&] {
    if (victim != 0) {
      if (operators_.view()->range_count_of(NodeId(victim)) > 0) return;
      machines_.start(victim);
      std::string missing;
      operators_.await_settled(limit_ns, missing);
    }
    victim = any_node_with_ranges();
    machines_.crash(victim, env::kAllCrashModes[random_.below(6)], /*down_ns=*/-1);
  };
  if (!await(Cause::kRepair, limit_ns, kill_one)) return false;
  machines_.start(victim);
  return true;
}

bool PlacementDrill::drain(int64_t limit_ns) {
  const uint64_t leaving = any_node_with_ranges();
  return await(Cause::kDrain, limit_ns, [this, leaving] { operators_.remove_node(leaving); });
}

bool PlacementDrill::await(Cause cause, int64_t limit_ns, const std::function<void()>& request) {
  const auto is_completed = [&] {
    judge_.look();
    return judge_.has_seen(cause);
  };
  const env::MonotonicTime end = machines_.now() + limit_ns;
  while (machines_.now() < end && machines_.violation().empty()) {
    request();
    if (machines_.wait(is_completed, 2 * settings_.election_ns())) return true;
  }
  return false;
}

uint64_t PlacementDrill::any_node_with_ranges() {
  const auto view = operators_.view();
  std::vector<uint64_t> ids;
  for (const registry::NodeRecord& node : view->nodes()) {
    if (view->range_count_of(node.id) > 0 && !machines_.has_old_disk(node.id.value)) {
      ids.push_back(node.id.value);
    }
  }
  return ids[random_.below(ids.size())];
}

}  // namespace multiraft::sim
