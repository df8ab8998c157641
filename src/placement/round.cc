#include "placement/round.h"

namespace multiraft::placement {

constexpr uint64_t kSecondMs = 1'000;

bool Round::may_receive(NodeIndex index) const {
  const NodeState& node = model_.nodes()[index];
  return node.incoming < options_.incoming_per_node && !exceeds_rate(node);
}

bool Round::exceeds_rate(const NodeState& node) const {
  return node.history.received_by_ms >= now_ms() + kSecondMs;
}

bool Round::may_send(const RangeState& range) const {
  const Replica* leader = range.replica_on(range.leader);
  return leader == nullptr || model_.nodes()[leader->node].sending < options_.outgoing_per_node;
}

void Round::count_arrival(NodeId node, GroupId range) {
  NodeHistory& history = model_.node(model_.find_node(node)).history;
  if (options_.incoming_bytes_per_s != 0) {
    const uint64_t bytes = model_.ranges()[model_.find_range(range)].footprint_bytes();
    history.received_by_ms = std::max(history.received_by_ms, now_ms()) +
                             bytes * kSecondMs / options_.incoming_bytes_per_s;
  }
}

void Round::begin(Action action) {
  model_.begin(action);
  if (action.kind == ActionKind::kMoveReplica || action.kind == ActionKind::kAddReplica) {
    count_arrival(action.to, action.range);
  }
  if (action.kind == ActionKind::kMerge) {
    for (const Replica& replica : model_.ranges()[model_.find_range(action.right)].replicas) {
      if (replica.member.phase == Phase::kComing) count_arrival(replica.member.node, action.right);
    }
  }
  if (action.kind == ActionKind::kTransferLeader) {
    // While transferring leaderships helps, its replicas can stay.
    NodeHistory& history = model_.node(model_.find_node(action.from)).history;
    if (history.busy_since_ms != 0) history.busy_since_ms = now_ms();
  }
  actions_.push_back(std::move(action));
}

std::vector<RangeIndex> Round::sample(const NodeState& node, size_t count) {
  std::vector<RangeIndex> ranges;
  const size_t held = node.held.size();
  if (held <= count) {
    for (const HeldReplica& replica : node.held) ranges.push_back(replica.range);
  } else {
    for (size_t i = 0; i < count; ++i) ranges.push_back(node.held[random_.below(held)].range);
  }
  return ranges;
}

}  // namespace multiraft::placement
