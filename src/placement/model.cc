#include "placement/model.h"

#include <utility>

#include "base/assert.h"
#include "base/range_groups.h"
#include "placement/score.h"

namespace multiraft::placement {
namespace {

/// A disk that receives replicas must keep this many thousandths free.
constexpr uint64_t kFreePerMille = 75;
/// Writing this many bytes counts as much as one operation.
constexpr uint64_t kBytesPerOperation = 4096;

uint64_t less(uint64_t a, uint64_t b) { return a - std::min(a, b); }

/// A range without requests costs a little too, because its leader sends heartbeats. This also
/// distributes the leaders evenly in an idle cluster.
uint64_t load_of(const Load& load) {
  return 1 + load.ops_per_s + load.bytes_per_s / kBytesPerOperation;
}

std::vector<Member> members_of(const RangeState& range) {
  std::vector<Member> members;
  members.reserve(range.replicas.size());
  for (const Replica& replica : range.replicas) members.push_back(replica.member);
  return members;
}

uint32_t coming_count(const RangeState& range) {
  return static_cast<uint32_t>(
      std::count_if(range.replicas.begin(), range.replicas.end(),
                    [](const Replica& replica) { return replica.member.phase == Phase::kComing; }));
}

Member& member_on(std::vector<Member>& members, NodeId node) {
  const auto at = std::find_if(members.begin(), members.end(),
                               [&](const Member& member) { return member.node == node; });
  MR_ASSERT_MSG(at != members.end(), "an action about a member that the range does not have");
  return *at;
}

/// The members after the action has begun.
std::vector<Member> after(std::vector<Member> members, const Action& action) {
  switch (action.kind) {
    case ActionKind::kMoveReplica:
      member_on(members, action.from).phase = Phase::kLeaving;
      members.push_back({action.to, action.role, Phase::kComing});
      break;
    case ActionKind::kAddReplica:
      members.push_back({action.to, action.role, Phase::kComing});
      break;
    case ActionKind::kRemoveReplica:
      member_on(members, action.from).phase = Phase::kLeaving;
      break;
    case ActionKind::kChangeRole:
      for (const NodeId node : {action.to, action.also}) {
        if (node) member_on(members, node) = {node, action.role, Phase::kChanging};
      }
      if (action.from) {
        member_on(members, action.from) = {action.from, Role::kLearner, Phase::kChanging};
      }
      break;
    case ActionKind::kCancelMove:
      member_on(members, action.to).phase = Phase::kLeaving;
      if (action.from) member_on(members, action.from).phase = Phase::kSettled;
      break;
    case ActionKind::kTransferLeader:
    case ActionKind::kDivide:
    case ActionKind::kMerge:
      break;
  }
  return members;
}

}  // namespace

const Replica* RangeState::replica_on(NodeId node) const {
  for (const Replica& replica : replicas) {
    if (replica.member.node == node) return &replica;
  }
  return nullptr;
}

bool RangeState::is_changing() const {
  return std::any_of(replicas.begin(), replicas.end(), [](const Replica& replica) {
    return replica.member.phase != Phase::kSettled;
  });
}

double NodeState::score(double more_bytes) const {
  return placement::score(
      {facts.disk_total_bytes, other_bytes(), static_cast<double>(data_bytes) + more_bytes});
}

uint64_t NodeState::other_bytes() const {
  const uint64_t used = less(facts.disk_total_bytes, facts.disk_free_bytes);
  return less(used, facts.store_bytes) + history.garbage.value();
}

uint64_t NodeState::expected_free_bytes() const {
  return less(facts.disk_total_bytes, other_bytes() + data_bytes);
}

bool NodeState::has_room(uint64_t bytes) const {
  // The reported free space is always late: it does not include replicas that have just arrived,
  // and still counts those that have just been removed as used.
  const uint64_t needed = facts.disk_total_bytes / 1000 * kFreePerMille + bytes;
  return facts.disk_free_bytes > needed + incoming_bytes && expected_free_bytes() > needed;
}

bool NodeState::is_full() const { return facts.disk_low || !has_room(0); }

void Model::set_smallest_weight(uint64_t bytes) {
  if (bytes == smallest_weight_) return;
  for (RangeIndex i = 0; i < ranges_.size(); ++i) detach(i);
  smallest_weight_ = bytes;
  for (RangeIndex i = 0; i < ranges_.size(); ++i) attach(i);
}

void Model::set_rules(RuleSet rules) {
  rules_ = std::move(rules);
  for (NodeState& node : nodes_) find_sites(node);
  for (RangeState& range : ranges_) find_rule(range);
}

void Model::find_rule(RangeState& range) const {
  // The rule for all keys also decides where replicas of explicit groups may be.
  const bool has_keys = is_range_group(range.id);
  range.rule = static_cast<uint32_t>(has_keys ? rules_.governing_index(range.start, range.end)
                                              : rules_.governing_index("", ""));
}

std::vector<RangeIndex> Model::advance(uint64_t now_ms) {
  now_ms_ = std::max(now_ms_, now_ms);
  std::vector<RangeIndex> late;
  for (const auto& [index, planned] : planned_) {
    if (planned.until_ms <= now_ms_) late.push_back(index);
  }
  for (const RangeIndex index : late) revert(ranges_[index].id);
  return late;
}

void Model::begin(const Action& action) {
  const RangeIndex index = find_range(action.range);
  MR_ASSERT(index != kNowhere && !planned_.contains(index));
  RangeState& range = ranges_[index];
  const std::vector<Member> members = members_of(range);
  planned_[index] = {now_ms_ + kPlannedMs, action.kind,  members,
                     range.leader,         range.led_ms, action.right};
  if (action.kind == ActionKind::kTransferLeader) {
    range.led_ms = now_ms_;
    set_leader(index, action.to);
  } else if (action.kind == ActionKind::kMerge) {
    set_merging(index, true);
    begin_absorbed(find_range(action.right), range);
  } else if (action.kind != ActionKind::kDivide) {
    set_members(index, after(members, action));
  }
}

void Model::begin_absorbed(RangeIndex index, const RangeState& left) {
  MR_ASSERT(index != kNowhere && !planned_.contains(index));
  const RangeState& right = ranges_[index];
  std::vector<Member> members = members_of(right);
  planned_[index] = {now_ms_ + kPlannedMs, ActionKind::kMerge, members, right.leader, right.led_ms};
  for (Member& member : members) {
    if (left.replica_on(member.node) == nullptr) member.phase = Phase::kLeaving;
  }
  for (const Replica& replica : left.replicas) {
    if (right.replica_on(replica.member.node) != nullptr) continue;
    members.push_back({replica.member.node, Role::kVoter, Phase::kComing});
  }
  set_members(index, members);
  set_merging(index, true);
}

GroupId Model::planned_right(GroupId left) const {
  const auto at = planned_.find(find_range(left));
  return at == planned_.end() ? GroupId{} : at->second.right;
}

RangeIndex Model::revert(GroupId id) {
  const RangeIndex index = find_range(id);
  const auto at = index == kNowhere ? planned_.end() : planned_.find(index);
  if (at == planned_.end()) return kNowhere;
  const Planned planned = std::move(at->second);
  planned_.erase(at);
  if (planned.kind == ActionKind::kTransferLeader) {
    set_leader(index, planned.leader);
  } else {
    set_members(index, planned.members);
  }
  if (planned.kind == ActionKind::kMerge) set_merging(index, false);
  ranges_[index].led_ms = planned.led_ms;
  return index;
}

void Model::set_leader(RangeIndex index, NodeId leader) {
  detach(index);
  ranges_[index].leader = leader;
  attach(index);
}

void Model::set_merging(RangeIndex index, bool merging) {
  RangeState& range = ranges_[index];
  if (range.merging == merging) return;
  detach(index);
  range.merging = merging;
  if (!merging) {
    range.merge_ended_ms = now_ms_;
    ++range.failed_merges;  // If it has succeeded, put_range() sees the new borders.
  }
  attach(index);
}

bool Model::is_busy(RangeIndex index) const {
  return ranges_[index].is_changing() || ranges_[index].merging || planned_.contains(index);
}

std::vector<const Labels*> Model::lasting_labels() const {
  std::vector<const Labels*> labels;
  for (const NodeState& node : nodes_) {
    const bool lasts = node.facts.id && node.standing.presence == Presence::kLive;
    if (lasts && node.is_known) labels.push_back(&node.facts.labels);
  }
  return labels;
}

uint32_t Model::transfers() const {
  return static_cast<uint32_t>(std::count_if(
      planned_.begin(), planned_.end(),
      [](const auto& planned) { return planned.second.kind == ActionKind::kTransferLeader; }));
}

NodeIndex Model::node_index(NodeId id) {
  const auto [at, is_new] = node_indexes_.try_emplace(id, static_cast<NodeIndex>(nodes_.size()));
  if (!is_new) return at->second;
  if (free_nodes_.empty()) {
    nodes_.emplace_back();
  } else {
    at->second = free_nodes_.back();
    free_nodes_.pop_back();
    nodes_[at->second] = NodeState{};
  }
  nodes_[at->second].facts.id = id;
  find_sites(nodes_[at->second]);
  return at->second;
}

void Model::find_sites(NodeState& node) {
  node.sites.clear();
  for (const Rule& rule : rules_.all()) node.sites.push_back(site_of(rule, node.facts.labels));
}

void Model::release_if_unused(NodeIndex index) {
  NodeState& node = nodes_[index];
  if (node.is_known || node.references > 0) return;
  node_indexes_.erase(node.facts.id);
  node.facts.id = {};
  free_nodes_.push_back(index);
}

NodeIndex Model::put_node(const Node& facts) {
  const NodeIndex index = node_index(facts.id);
  NodeState& node = nodes_[index];
  const bool has_news = !node.is_known || facts.labels != node.facts.labels;
  node.is_known = true;
  node.facts = facts;
  if (has_news) find_sites(node);
  return has_news ? index : kNowhere;
}

void Model::erase_node(NodeId id) {
  const NodeIndex index = find_node(id);
  if (index == kNowhere) return;
  nodes_[index].is_known = false;
  nodes_[index].facts = Node{};
  nodes_[index].facts.id = id;
  release_if_unused(index);
}

NodeIndex Model::find_node(NodeId id) const {
  const auto at = node_indexes_.find(id);
  return at == node_indexes_.end() ? kNowhere : at->second;
}

RangeIndex Model::find_range(GroupId id) const {
  const auto at = range_indexes_.find(id);
  return at == range_indexes_.end() ? kNowhere : at->second;
}

RangeIndex Model::find_start(const std::string& start) const {
  const auto at = starts_.find(start);
  return at == starts_.end() ? kNowhere : at->second;
}

void Model::attach(RangeIndex index) {
  RangeState& range = ranges_[index];
  if (!range.id) return;
  for (uint32_t i = 0; i < range.replicas.size(); ++i) {
    Replica& replica = range.replicas[i];
    replica.node = node_index(replica.member.node);
    replica.place_on_node = kNowhere;
    if (replica.member.phase == Phase::kLeaving) continue;
    std::vector<HeldReplica>& held = nodes_[replica.node].held;
    replica.place_on_node = static_cast<uint32_t>(held.size());
    held.push_back({index, i});
  }
  if (coming_count(range) > 0) moving_.insert(index);
  update_sums(range, /*adds=*/true);
}

void Model::detach(RangeIndex index) {
  const RangeState& range = ranges_[index];
  if (!range.id) return;
  for (const Replica& replica : range.replicas) {
    if (replica.member.phase == Phase::kLeaving) continue;
    std::vector<HeldReplica>& held = nodes_[replica.node].held;
    const HeldReplica last = held.back();
    held[replica.place_on_node] = last;
    ranges_[last.range].replicas[last.replica].place_on_node = replica.place_on_node;
    held.pop_back();
  }
  if (coming_count(range) > 0) moving_.erase(index);
  update_sums(range, /*adds=*/false);
}

void Model::update_sums(const RangeState& range, bool adds) {
  const auto update = [adds](auto& sum, auto part) { sum = adds ? sum + part : sum - part; };
  const uint64_t bytes = weight(range);
  const Replica* leading = nullptr;
  const Replica* coming = nullptr;
  for (const Replica& replica : range.replicas) {
    NodeState& node = nodes_[replica.node];
    update(node.references, 1u);
    if (range.merging) update(node.merging, 1u);
    if (replica.member.node == range.leader) leading = &replica;
    if (replica.member.phase == Phase::kLeaving) {
      update(node.outgoing, 1u);
      update(node.outgoing_bytes, bytes);
      continue;
    }
    update(node.data_bytes, bytes);
    if (replica.member.phase == Phase::kComing) {
      coming = &replica;
      update(node.incoming, 1u);
      update(node.incoming_bytes, bytes);
      update(moves_, 1u);
    }
  }
  update(data_bytes_, bytes);
  if (range.merging) update(merging_ranges_, 1u);
  if (leading == nullptr) return;
  update(nodes_[leading->node].sending, coming_count(range));
  // If the leader's replica is leaving, the new replica replaces it.
  if (leading->member.phase == Phase::kLeaving && coming != nullptr) leading = coming;
  update(nodes_[leading->node].leaders, 1u);
  update(nodes_[leading->node].load, range.load);
}

void Model::set_members(RangeIndex index, const std::vector<Member>& members) {
  detach(index);
  RangeState& range = ranges_[index];
  const bool was_changing = range.is_changing();
  const std::vector<Replica> before = std::exchange(range.replicas, {});
  for (const Member& member : members) {
    Replica& replica = range.replicas.emplace_back(Replica{member});
    const auto old = std::find_if(before.begin(), before.end(), [&](const Replica& other) {
      return other.member.node == member.node;
    });
    const bool was_there = old != before.end() && old->member.phase != Phase::kComing;
    replica.came_ms = was_there ? old->came_ms : before.empty() ? 0 : now_ms_;
  }
  if (!was_changing && range.is_changing()) range.busy_ms = now_ms_;
  attach(index);
  for (const Replica& replica : before) release_if_unused(replica.node);
}

RangeIndex Model::put_range(const Range& given) {
  const auto [at, is_new] =
      range_indexes_.try_emplace(given.id, static_cast<RangeIndex>(ranges_.size()));
  if (is_new) {
    if (free_ranges_.empty()) {
      ranges_.emplace_back();
    } else {
      at->second = free_ranges_.back();
      free_ranges_.pop_back();
      // Work lists may still refer to this index.
      const uint8_t queues = ranges_[at->second].queues;
      ranges_[at->second] = RangeState{};
      ranges_[at->second].queues = queues;
    }
    ranges_[at->second].id = given.id;
    attach(at->second);
  }
  const RangeIndex index = at->second;
  RangeState& range = ranges_[index];
  const bool moves_borders = is_new || range.start != given.start || range.end != given.end;
  if (moves_borders) {
    const auto old = starts_.find(range.start);
    if (old != starts_.end() && old->second == index) starts_.erase(old);
    range.start = given.start;
    range.end = given.end;
    range.changed_ms = now_ms_;
    find_rule(range);
    if (is_range_group(range.id)) starts_[range.start] = index;
  }
  range.sticky = given.sticky;
  range.has_automatic_start = given.has_automatic_start;
  const bool is_managed = given.is_managed || is_range_group(given.id);
  const bool has_new_target =
      range.target_voters != given.target_voters || range.is_managed != is_managed;
  range.target_voters = given.target_voters;
  range.is_managed = is_managed;
  const auto planned = planned_.find(index);
  if (planned != planned_.end()) {
    const ActionKind kind = planned->second.kind;
    const bool is_done =
        moves_borders && (kind == ActionKind::kDivide || kind == ActionKind::kMerge);
    const bool has_begun = given.merging && kind == ActionKind::kMerge;
    // This is old information from before the action was planned.
    if (!is_done && !has_begun && planned->second.members == given.members) {
      return moves_borders ? index : kNowhere;
    }
    planned_.erase(planned);
  }
  const bool has_news = moves_borders || has_new_target || range.merging != given.merging;
  set_merging(index, given.merging);
  if (moves_borders) range.failed_merges = 0;
  if (!is_new && members_of(range) == given.members) return has_news ? index : kNowhere;
  set_members(index, given.members);
  return index;
}

RangeIndex Model::put_load(GroupId id, const Load& load) {
  const RangeIndex index = find_range(id);
  if (index == kNowhere) return kNowhere;
  RangeState& range = ranges_[index];
  NodeId leader = load.leader;
  const auto planned = planned_.find(index);
  if (planned != planned_.end() && planned->second.kind == ActionKind::kTransferLeader) {
    if (leader == planned->second.leader) {
      leader = range.leader;  // Old information from before the transfer.
    } else {
      planned_.erase(planned);
    }
  }
  const bool has_news = !range.has_load || leader != range.leader;
  detach(index);
  range.has_load = true;
  range.is_measured = load.is_measured;
  range.leader = leader;
  range.size_bytes = load.size_bytes;
  range.retained_bytes = load.retained_bytes;
  range.pin_percent = load.pin_percent;
  range.load = load_of(load);
  range.lagging = load.lagging;
  attach(index);
  return has_news ? index : kNowhere;
}

void Model::erase_range(GroupId id) {
  const RangeIndex index = find_range(id);
  if (index == kNowhere) return;
  planned_.erase(index);
  set_members(index, {});
  detach(index);
  RangeState& range = ranges_[index];
  const auto start = starts_.find(range.start);
  if (start != starts_.end() && start->second == index) starts_.erase(start);
  range.id = {};
  range_indexes_.erase(id);
  free_ranges_.push_back(index);
}

}  // namespace multiraft::placement
