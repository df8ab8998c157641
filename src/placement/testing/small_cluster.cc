#include "placement/testing/small_cluster.h"

#include <algorithm>

namespace multiraft::placement {

SmallCluster::SmallCluster(const Options& options, uint64_t seed) : planner_(options, seed) {}

void SmallCluster::add_node(uint64_t id, std::string_view labels, uint64_t disk_mib) {
  Node node;
  node.id = NodeId(id);
  node.labels = Labels::parse(labels).value();
  node.disk_total_bytes = disk_mib * kMiB;
  node.disk_free_bytes = node.disk_total_bytes;
  node.sync_us_p99 = 500;
  nodes_[node.id] = node;
  tell_node(node.id);
}

void SmallCluster::add_range(GroupId id, std::initializer_list<uint64_t> nodes, uint64_t size_mib,
                             uint64_t ops_per_s) {
  Range range;
  range.id = id;
  for (const uint64_t node : nodes) range.members.push_back({NodeId(node)});
  ranges_[id] = range;
  Load load;
  load.leader = NodeId(*nodes.begin());
  load.size_bytes = size_mib * kMiB;
  load.ops_per_s = ops_per_s;
  loads_[id] = load;
  tell_range(id);
}

size_t SmallCluster::replicas_on(uint64_t node) const {
  size_t count = 0;
  for (const auto& [id, range] : ranges_) {
    for (const Member& member : range.members) count += member.node == NodeId(node) ? 1 : 0;
  }
  return count;
}

size_t SmallCluster::leaders_on(uint64_t node) const {
  return static_cast<size_t>(std::count_if(loads_.begin(), loads_.end(), [&](const auto& load) {
    return load.second.leader == NodeId(node);
  }));
}

void SmallCluster::tell_node(NodeId id) { planner_.put_node(nodes_.at(id)); }

void SmallCluster::tell_range(GroupId id) {
  planner_.put_range(ranges_.at(id));
  planner_.put_load(id, loads_.at(id));
}

void SmallCluster::measure_disks() {
  std::map<NodeId, uint64_t> held;
  for (const auto& [id, range] : ranges_) {
    for (const Member& member : range.members) held[member.node] += loads_.at(id).size_bytes;
  }
  for (auto& [id, node] : nodes_) {
    node.store_bytes = held[id];
    node.disk_free_bytes = node.disk_total_bytes - std::min(node.disk_total_bytes, held[id]);
    tell_node(id);
  }
}

std::vector<Action> SmallCluster::plan() {
  measure_disks();
  now_ms_ += 1000;
  return planner_.plan(now_ms_);
}

std::vector<std::string> SmallCluster::plan_texts() {
  std::vector<std::string> texts;
  for (const Action& action : plan()) texts.push_back(action.to_string());
  return texts;
}

void SmallCluster::finish(const Action& action) {
  Range& range = ranges_.at(action.range);
  Load& load = loads_.at(action.range);
  const auto remove = [&](NodeId node) {
    std::erase_if(range.members, [&](const Member& member) { return member.node == node; });
    if (load.leader == node) load.leader = range.members.front().node;
  };
  switch (action.kind) {
    case ActionKind::kMoveReplica:
      range.members.push_back({action.to, action.role});
      remove(action.from);
      break;
    case ActionKind::kAddReplica:
      range.members.push_back({action.to, action.role});
      break;
    case ActionKind::kRemoveReplica:
      remove(action.from);
      break;
    case ActionKind::kChangeRole:
      for (Member& member : range.members) {
        if (member.node == action.to || member.node == action.also) member.role = action.role;
        if (member.node == action.from) member.role = Role::kLearner;
      }
      break;
    case ActionKind::kCancelMove:
      for (Member& member : range.members) member.phase = Phase::kSettled;
      remove(action.to);
      break;
    case ActionKind::kTransferLeader:
      load.leader = action.to;
      break;
    case ActionKind::kMerge:
      range.end = ranges_.at(action.right).end;
      range.merging = false;
      load.size_bytes += loads_.at(action.right).size_bytes;
      ranges_.erase(action.right);
      loads_.erase(action.right);
      planner_.erase_range(action.right);
      break;
    case ActionKind::kDivide: {
      Range upper = range;
      upper.id = range_id(ranges_.size());
      upper.start = range.end = action.key;
      load.size_bytes /= 2;
      loads_[upper.id] = load;
      ranges_[upper.id] = upper;
      tell_range(upper.id);
      break;
    }
  }
  tell_range(action.range);
}

std::vector<Action> SmallCluster::settle() {
  constexpr size_t kRoundsMax = 20'000;
  std::vector<Action> all;
  size_t quiet = 0;
  // Some limits apply per minute.
  for (size_t round = 0; round < kRoundsMax && quiet < 65; ++round) {
    const std::vector<Action> actions = plan();
    quiet = actions.empty() ? quiet + 1 : 0;
    for (const Action& action : actions) finish(action);
    all.insert(all.end(), actions.begin(), actions.end());
  }
  return all;
}

}  // namespace multiraft::placement
