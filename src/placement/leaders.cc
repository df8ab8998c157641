#include "placement/leaders.h"

#include <algorithm>
#include <tuple>

#include "base/range_groups.h"
#include "placement/vacancy.h"

namespace multiraft::placement {
namespace {

/// Number of a node's replicas that one round looks at. It leads about a third of them.
constexpr size_t kLeaderSampleCount = 60;

bool may_transfer(const Round& round, RangeIndex index) {
  const RangeState& range = round.model().ranges()[index];
  return round.may_transfer() && !round.model().is_busy(index) &&
         (is_range_group(range.id) || round.options().explicit_groups) &&
         range.replica_on(range.leader) != nullptr;
}

bool has_rested(const Round& round, const RangeState& range) {
  return range.led_ms == 0 || round.now_ms() - range.led_ms >= round.options().leader_pause_ms;
}

bool is_preferred(const Model& model, const RangeState& range, const Replica& replica) {
  return model.nodes()[replica.node].sites[range.rule].may_lead;
}

bool has_preferred_voter(const Model& model, const RangeState& range) {
  return std::ranges::any_of(range.replicas, [&](const Replica& replica) {
    return replica.member.role == Role::kVoter && is_preferred(model, range, replica);
  });
}

/// The voter on the least loaded node, if possible a preferred one, and then one that is not
/// saturated. Null: nobody else can lead.
const Replica* next_leader(const Model& model, const RangeState& range) {
  const Replica* best = nullptr;
  std::tuple<bool, bool, uint64_t> best_rank;
  for (const Replica& replica : range.replicas) {
    const NodeState& node = model.nodes()[replica.node];
    if (replica.member.node == range.leader || replica.member.role != Role::kVoter ||
        replica.member.phase != Phase::kSettled || node.standing.leaders != Refusal::kNone ||
        std::count(range.lagging.begin(), range.lagging.end(), replica.member.node) > 0) {
      continue;
    }
    const std::tuple rank(!is_preferred(model, range, replica), node.standing.is_saturated,
                          node.load);
    if (best != nullptr && best_rank <= rank) continue;
    best = &replica;
    best_rank = rank;
  }
  return best;
}

Action transfer(const RangeState& range, const Replica& to, Reason reason) {
  return {.kind = ActionKind::kTransferLeader,
          .range = range.id,
          .from = range.leader,
          .to = to.member.node,
          .reason = reason};
}

}  // namespace

bool lacks_preferred_voter(const Model& model, const RangeState& range) {
  return !model.rules().all()[range.rule].leaders.empty() && !has_preferred_voter(model, range);
}

bool is_led_badly(const Round& round, RangeIndex index) {
  const Model& model = round.model();
  const RangeState& range = model.ranges()[index];
  const Replica* leader = range.replica_on(range.leader);
  return is_range_group(range.id) && leader != nullptr && !is_preferred(model, range, *leader) &&
         has_preferred_voter(model, range);
}

void relieve_leaders(Round& round) {
  const Model& model = round.model();
  for (const NodeState& node : model.nodes()) {
    if (!node.facts.id || !node.standing.gives_up_leaders || node.leaders == 0) continue;
    const bool is_slow = node.standing.leaders == Refusal::kSlow;
    for (const RangeIndex index : round.sample(node, 3 * kLeaderSampleCount)) {
      const RangeState& range = model.ranges()[index];
      if (range.leader != node.facts.id || !may_transfer(round, index)) continue;
      const Replica* to = next_leader(model, range);
      if (to == nullptr) continue;
      round.begin(transfer(range, *to, is_slow ? Reason::kSlowNode : Reason::kDrainingNode));
    }
  }
}

void prefer_leader(Round& round, RangeIndex index) {
  const Model& model = round.model();
  const RangeState& range = model.ranges()[index];
  if (!may_transfer(round, index) || !has_rested(round, range)) return;
  const Replica* to = next_leader(model, range);
  if (to == nullptr || !is_preferred(model, range, *to)) return;
  round.begin(transfer(range, *to, Reason::kLeaderPreference));
}

void balance_leaders(Round& round) {
  const Model& model = round.model();
  const double mean = round.overview().load_mean;
  std::vector<std::pair<uint64_t, NodeIndex>> givers;
  uint64_t least_load = UINT64_MAX;
  for (NodeIndex i = 0; i < model.nodes().size(); ++i) {
    const NodeState& node = model.nodes()[i];
    if (!node.facts.id) continue;
    if (static_cast<double>(node.load) > mean) givers.emplace_back(node.load, i);
    if (node.standing.leaders == Refusal::kNone) least_load = std::min(least_load, node.load);
  }
  std::sort(givers.rbegin(), givers.rend());
  for (const auto& [load, giver] : givers) {
    // Most of the time no node leads so much more than another.
    if (static_cast<double>(least_load) + kLoadMargin * mean > static_cast<double>(load)) return;
    if (!round.may_transfer()) return;
    const RangeState* chosen = nullptr;
    const Replica* to = nullptr;
    uint64_t most = 0;
    for (const RangeIndex index : round.sample(model.nodes()[giver], kLeaderSampleCount)) {
      const RangeState& range = model.ranges()[index];
      if (range.leader != model.nodes()[giver].facts.id || !may_transfer(round, index)) continue;
      if (!has_rested(round, range)) continue;
      if (round.now_ms() - range.changed_ms < round.options().split_pause_ms) continue;
      const Replica* next = next_leader(model, range);
      if (next == nullptr || model.nodes()[next->node].standing.is_saturated) continue;
      if (is_preferred(model, range, *range.replica_on(range.leader)) &&
          !is_preferred(model, range, *next)) {
        continue;
      }
      const uint64_t there = model.nodes()[next->node].load + range.load;
      if (static_cast<double>(there) + kLoadMargin * mean > static_cast<double>(load)) continue;
      const uint64_t narrowed = std::min(range.load, load - there);
      if (narrowed <= most) continue;
      most = narrowed;
      chosen = &range;
      to = next;
    }
    if (chosen != nullptr) round.begin(transfer(*chosen, *to, Reason::kLeaderBalance));
  }
}

}  // namespace multiraft::placement
