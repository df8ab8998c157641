#include "replica_moves.h"

#include <algorithm>
#include <vector>

#include "base/coverage.h"
#include "random_time.h"

namespace multiraft::sim {

ReplicaMoves::ReplicaMoves(Machines& machines, Operators& operators, RangeOrders& orders,
                           Wiretap& wiretap, const Settings& settings)
    : machines_(machines),
      operators_(operators),
      orders_(orders),
      wiretap_(wiretap),
      settings_(settings),
      random_(settings.seed ^ 0x30e5) {}

int64_t ReplicaMoves::elections(double most) { return draw_elections(random_, settings_, most); }

std::optional<ReplicaMoves::Move> ReplicaMoves::draw_move(GroupId group) {
  const auto view = operators_.view();
  const registry::GroupRecord* const record = view->group(group);
  if (!record || group == registry::kRegistryGroup) return std::nullopt;
  std::vector<uint64_t> targets = machines_.serving();
  std::erase_if(targets, [&](uint64_t id) { return record->member_on(NodeId(id)) != nullptr; });
  if (targets.empty()) return std::nullopt;
  return Move{group, targets[random_.below(targets.size())]};
}

// -- Beside random faults.

/// The removal comes last, because a cluster of four has no spare node afterwards.
void ReplicaMoves::begin() {
  const auto length = static_cast<double>(settings_.chaos_elections);
  soon(length / 10, &ReplicaMoves::move_a_replica);
  soon(length / 8, &ReplicaMoves::kill_a_node);
  machines_.later(static_cast<int64_t>(settings_.chaos_elections - 2) * settings_.election_ns(),
                  [this] { soon(1, &ReplicaMoves::remove_a_node); });
}

void ReplicaMoves::soon(double elections_max, void (ReplicaMoves::*what)()) {
  machines_.later(elections(elections_max), [this, what] {
    if (!over_) (this->*what)();
  });
}

void ReplicaMoves::move_a_replica() {
  const std::optional<Move> move = draw_move(orders_.any_range());
  if (!move) return soon(1, &ReplicaMoves::move_a_replica);
  operators_.move_replica(move->group, move->to);
}

/// The node stays down for longer than placement waits for it. The first range begins with one
/// voter, and cannot be repaired until it has three.
void ReplicaMoves::kill_a_node() {
  const auto view = operators_.view();
  const registry::GroupRecord* const range = view->group(orders_.any_range());
  std::vector<uint64_t> victims;
  for (const uint64_t id : machines_.serving()) {
    const registry::MemberRecord* const member = range ? range->member_on(NodeId(id)) : nullptr;
    if (member && member->voter && member->confirmed) victims.push_back(id);
  }
  if (victims.size() < 3) return soon(0.5, &ReplicaMoves::kill_a_node);
  const int64_t down_ns = 7 * settings_.election_ns() + elections(1);
  machines_.crash(victims[random_.below(victims.size())], env::kAllCrashModes[random_.below(6)],
                  down_ns);
}

/// Repeats the request until some node is leaving, since faults make the cluster refuse it.
void ReplicaMoves::remove_a_node() {
  const auto view = operators_.view();
  std::vector<uint64_t> candidates;
  for (const registry::NodeRecord& node : view->nodes()) {
    if (node.state == registry::NodeState::kLeaving) return;
    if (view->range_count_of(node.id) > 0) candidates.push_back(node.id.value);
  }
  if (view->nodes().size() <= 3 || candidates.empty()) return;
  operators_.remove_node(candidates[random_.below(candidates.size())]);
  machines_.later(settings_.election_ns(), [this] { soon(0.5, &ReplicaMoves::remove_a_node); });
}

// -- The schedule.

/// A step takes less than a millisecond, so the messages of the group trigger the fault.
void ReplicaMoves::disturb_a_move() {
  std::vector<GroupId> groups = operators_.groups();
  if (settings_.store) groups.push_back(kStoreGroup);
  const std::optional<Move> move =
      draw_move(random_.chance(0.5) ? orders_.any_range() : groups[random_.below(groups.size())]);
  if (!move) return;
  const auto step = static_cast<Step>(random_.below(kSteps));
  const auto strike = [this, move = *move, step] {
    const uint64_t delay_us = random_.chance(0.5) ? 0 : random_.below(1'000);
    machines_.later(static_cast<int64_t>(delay_us) * env::kMicrosecond, [this, move, step] {
      if (!over_) disturb(move, step);
    });
  };
  if (step == Step::kRequested) {
    strike();
  } else {
    wiretap_.at_next_message(
        [move = *move, step](const wire::GroupMessage& sent) { return shows(sent, move, step); },
        strike);
  }
  operators_.move_replica(move->group, move->to);
  machines_.pass(settings_.election_ns() + elections(2));
  wiretap_.at_next_message(nullptr, nullptr);
}

bool ReplicaMoves::shows(const wire::GroupMessage& sent, const Move& move, Step step) {
  if (sent.group != move.group) return false;
  if (step == Step::kCaughtUp) {
    return sent.message.type == raft::MessageType::kAppResp && !sent.message.reject &&
           sent.message.from.node() == NodeId(move.to);
  }
  const std::optional<ProposedChange> proposal = proposed_change(sent);
  if (!proposal) return false;
  const std::vector<raft::ConfChangeSingle>& changes = proposal->change.changes;
  if (step == Step::kJointLeft) return changes.empty();
  if (step == Step::kJointEntered) return changes.size() > 1;
  return changes.size() == 1 && changes[0].op == raft::ConfChangeOp::kAddLearner;
}

void ReplicaMoves::disturb(const Move& move, Step step) {
  const uint64_t fault = random_.below(6);
  if (fault == 0) {
    kill_target(move, step);
  } else if (fault == 1) {
    if (random_.chance(0.5)) return kill_target(move, step);
    MR_COVERAGE("sim: target of a move pauses");
    machines_.freeze(move.to, elections(3));
  } else if (fault == 2) {
    MR_COVERAGE("sim: target of a move has a full disk");
    machines_.fill_disk(move.to, 0, elections(5));
  } else if (fault == 3) {
    stop_registry(move);
  }
  if (fault <= 3 && random_.chance(0.7)) return;
  if (step >= Step::kCaughtUp && is_moving(move.group)) {
    MR_COVERAGE("sim: cancellation races the joint change");
  }
  operators_.cancel_change(move.group);
}

/// Some targets stay down until placement gives up on them.
void ReplicaMoves::kill_target(const Move& move, Step step) {
  if (step == Step::kRequested) MR_COVERAGE("sim: target dies when its move is requested");
  if (step == Step::kLearnerAdded) MR_COVERAGE("sim: target dies when it becomes a learner");
  if (step == Step::kCaughtUp) MR_COVERAGE("sim: target dies when it has caught up");
  if (step == Step::kJointEntered) MR_COVERAGE("sim: target dies when the joint change begins");
  if (step == Step::kJointLeft) MR_COVERAGE("sim: target dies when the joint change ends");
  machines_.crash(move.to, env::kAllCrashModes[random_.below(6)],
                  elections(random_.chance(0.5) ? 10 : 2));
}

/// Cuts off a majority of the voters of group 0. Prefers nodes that the group does not need, so
/// that it often keeps its own majority.
void ReplicaMoves::stop_registry(const Move& move) {
  const auto view = operators_.view();
  const registry::GroupRecord* const group = view->group(move.group);
  if (!group) return;
  std::vector<NodeId> voters;
  for (const registry::MemberRecord& member : view->group(registry::kRegistryGroup)->members) {
    if (member.voter) voters.push_back(member.replica.node());
  }
  std::stable_partition(voters.begin(), voters.end(),
                        [&](NodeId id) { return !group->member_on(id); });
  voters.resize(voters.size() / 2 + 1);
  const int64_t ns = 3 * settings_.election_ns() + elections(5);
  for (const NodeId id : voters) machines_.cut_off(id.value, ns);
  machines_.later(3 * settings_.election_ns(), [this, group = move.group] {
    if (is_moving(group)) MR_COVERAGE("sim: move waits while group 0 has no quorum");
  });
}

bool ReplicaMoves::is_moving(GroupId group) {
  const auto view = operators_.view();
  return view->operations().of_group(registry::OperationKind::kChangeMembers, group) != nullptr;
}

}  // namespace multiraft::sim
