#include "placement/balance.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/range_groups.h"
#include "placement/repair.h"
#include "placement/vacancy.h"

namespace multiraft::placement {
namespace {

/// Number of a node's replicas that one round looks at.
constexpr size_t kSampleCount = 20;
/// If less than this many thousandths of a disk are free, it gives up replicas.
constexpr uint64_t kFullPerMille = 50;
/// If a node leads too much for this long and no transfer helps, it gives up replicas.
constexpr uint64_t kBusyAfterMs = 180'000;

/// Why a replica is not moved to balance the nodes.
Obstacle obstacle_of(const Round& round, RangeIndex index, NodeIndex node) {
  const Model& model = round.model();
  const RangeState& range = model.ranges()[index];
  if (!is_range_group(range.id)) return Obstacle::kNotAsked;
  if (model.is_busy(index)) return Obstacle::kUnderWay;
  if (!range.has_load) return Obstacle::kNoLoad;
  for (const Replica& replica : range.replicas) {
    if (model.nodes()[replica.node].standing.is_silent) return Obstacle::kMemberSilent;
  }
  const uint64_t came_ms = range.replica_on(model.nodes()[node].facts.id)->came_ms;
  if (came_ms != 0 && round.now_ms() - came_ms < round.options().move_pause_ms) {
    return Obstacle::kCameRecently;
  }
  // Moving small ranges needs many moves for little effect, and would be undone first.
  if (model.weight(range) * model.range_count() * 4 < model.data_bytes()) return Obstacle::kSmall;
  return Obstacle::kNone;
}

struct Ranked {
  double score = 0;
  NodeIndex node = kNowhere;
  friend auto operator<=>(const Ranked&, const Ranked&) = default;
};

/// Nodes that can accept a replica now, the emptiest first. The order is updated when a node gets
/// one.
class Receivers {
 public:
  explicit Receivers(const Round& round) : round_(round) {
    const auto& nodes = round.model().nodes();
    for (NodeIndex i = 0; i < nodes.size(); ++i) {
      if (nodes[i].facts.id && nodes[i].standing.replicas == Refusal::kNone) add(i);
    }
  }

  const std::vector<Ranked>& all() const { return ranked_; }

  /// Call this after the node was given a replica.
  void update(NodeIndex node) {
    std::erase_if(ranked_, [&](const Ranked& ranked) { return ranked.node == node; });
    add(node);
  }

 private:
  void add(NodeIndex node) {
    if (!round_.may_receive(node)) return;
    const Ranked ranked{round_.model().nodes()[node].score(), node};
    ranked_.insert(std::upper_bound(ranked_.begin(), ranked_.end(), ranked), ranked);
  }

  const Round& round_;
  std::vector<Ranked> ranked_;
};

/// Moves stop when nodes differ by less than twice this amount.
double tolerance_bytes(const Round& round) {
  const Model& model = round.model();
  const double mean = static_cast<double>(model.data_bytes()) /
                      static_cast<double>(std::max<size_t>(1, model.range_count()));
  const double fullest = static_cast<double>(round.overview().replicas_max) * mean;
  // Two full ranges, so that growth and splits cause no moves. A small cluster may not have that
  // much in all: there a few of its own ranges count, or a part of a node's data.
  const double typical = std::max(mean, static_cast<double>(model.smallest_weight()));
  const double for_growth = std::min(2.0 * static_cast<double>(round.options().range_bytes_max),
                                     std::max(1.5 * typical, 0.04 * fullest));
  return std::max(for_growth, 0.005 * fullest);
}

std::string difference_text(double tolerance) {
  const auto kib = static_cast<uint64_t>(2 * tolerance) >> 10;
  return kib < 1'024 ? std::to_string(kib) + " KiB" : std::to_string(kib >> 10) + " MiB";
}

/// The emptiest node to which the replica can usefully move: the score must improve even for
/// `least_bytes`, and the range must fit its rule as well as before.
NodeIndex find_receiver(const Round& round, const Receivers& receivers, const RangeState& range,
                        NodeIndex from, double least_bytes) {
  const Model& model = round.model();
  const auto& nodes = model.nodes();
  const double bytes = std::max(static_cast<double>(model.weight(range)), least_bytes);
  const double score_here = nodes[from].score(-bytes);
  const Replica* replica = range.replica_on(nodes[from].facts.id);
  Vacancy vacancy(model, range, replica->member.role, replica);
  std::optional<Fit> fit_now;
  for (const Ranked& receiver : receivers.all()) {
    if (receiver.score >= score_here) break;
    const std::optional<Fit> fit = vacancy.fit_with(receiver.node);
    if (!fit || nodes[receiver.node].score(bytes) >= score_here) continue;
    if (!fit_now) fit_now = fit_of(model, range);
    if (*fit <= *fit_now) return receiver.node;
  }
  return kNowhere;
}

/// A range, and the node that should get its replica.
struct Choice {
  RangeIndex range = kNowhere;
  NodeIndex to = kNowhere;
  explicit operator bool() const { return range != kNowhere; }
};

void begin_move(Round& round, const Choice& choice, NodeIndex from, Reason reason) {
  const Model& model = round.model();
  const RangeState& range = model.ranges()[choice.range];
  const NodeId giver = model.nodes()[from].facts.id;
  round.begin({.kind = ActionKind::kMoveReplica,
               .range = range.id,
               .from = giver,
               .to = model.nodes()[choice.to].facts.id,
               .role = range.replica_on(giver)->member.role,
               .reason = reason});
}

/// A replica whose move makes this node and an emptier one more equal.
Choice choose_for_balance(Round& round, const Receivers& receivers, NodeIndex from,
                          double tolerance) {
  const Model& model = round.model();
  const NodeState& node = model.nodes()[from];
  Choice chosen;
  for (const RangeIndex index : round.sample(node, kSampleCount)) {
    const RangeState& range = model.ranges()[index];
    const bool is_led_here = range.leader == node.facts.id;
    if (chosen && is_led_here) continue;
    if (obstacle_of(round, index, from) != Obstacle::kNone || !round.may_send(range)) continue;
    const NodeIndex to = find_receiver(round, receivers, range, from, tolerance);
    if (to == kNowhere) continue;
    chosen = {index, to};
    // Only followers: moving them does not change the leader.
    if (!is_led_here) break;
  }
  return chosen;
}

/// The largest replica that fits on another node. One that came recently is the last resort.
Choice choose_for_space(Round& round, const Receivers& receivers, NodeIndex from) {
  const Model& model = round.model();
  Choice best;
  std::pair<bool, uint64_t> best_rank;
  for (const RangeIndex index : round.sample(model.nodes()[from], kSampleCount)) {
    const RangeState& range = model.ranges()[index];
    const Obstacle obstacle = obstacle_of(round, index, from);
    const bool is_recent = obstacle == Obstacle::kCameRecently;
    const bool may_go = obstacle == Obstacle::kNone || obstacle == Obstacle::kSmall || is_recent;
    const std::pair rank(!is_recent, model.weight(range));
    if (!may_go || !round.may_send(range) || (best && rank <= best_rank)) continue;
    const NodeIndex to = find_receiver(round, receivers, range, from, 0);
    if (to == kNowhere) continue;
    best = {index, to};
    best_rank = rank;
  }
  return best;
}

/// The least loaded node that would lead less than `from` does now, even with this range.
NodeIndex find_idler_node(const Round& round, const RangeState& range, NodeIndex from,
                          double tolerance) {
  const Model& model = round.model();
  const auto& nodes = model.nodes();
  const double margin = kLoadMargin * round.overview().load_mean;
  const auto bytes = static_cast<double>(model.weight(range));
  const Replica* replica = range.replica_on(nodes[from].facts.id);
  Vacancy vacancy(model, range, replica->member.role, replica);
  const Fit fit_now = fit_of(model, range);
  NodeIndex best = kNowhere;
  for (NodeIndex i = 0; i < nodes.size(); ++i) {
    if (nodes[i].standing.is_saturated) continue;
    const auto load_there = static_cast<double>(nodes[i].load + range.load);
    if (load_there + margin > static_cast<double>(nodes[from].load)) continue;
    if (best != kNowhere && nodes[i].load >= nodes[best].load) continue;
    const std::optional<Fit> fit = vacancy.fit_with(i);
    if (!fit || *fit > fit_now || !round.may_receive(i)) continue;
    // Otherwise balancing would move the replica away again, because that node is too full.
    if (nodes[i].score(bytes - tolerance) > nodes[from].score(tolerance - bytes)) continue;
    best = i;
  }
  return best;
}

/// The busiest range that this node leads and that another node could lead.
Choice choose_for_load(Round& round, NodeIndex from, double tolerance) {
  const Model& model = round.model();
  const NodeState& node = model.nodes()[from];
  Choice busiest;
  for (const RangeIndex index : round.sample(node, kSampleCount)) {
    const RangeState& range = model.ranges()[index];
    if (range.leader != node.facts.id || obstacle_of(round, index, from) != Obstacle::kNone) {
      continue;
    }
    // A range with little load is not worth a copy.
    const auto load = static_cast<double>(range.load);
    if (load < kLoadMargin * round.overview().load_mean || !round.may_send(range)) continue;
    if (busiest && range.load <= model.ranges()[busiest.range].load) continue;
    const NodeIndex to = find_idler_node(round, range, from, tolerance);
    if (to != kNowhere) busiest = {index, to};
  }
  return busiest;
}

}  // namespace

void relieve_full_disks(Round& round) {
  const auto& nodes = round.model().nodes();
  Receivers receivers(round);
  for (NodeIndex i = 0; i < nodes.size(); ++i) {
    const uint64_t needed = nodes[i].facts.disk_total_bytes / 1000 * kFullPerMille;
    if (!nodes[i].facts.id || nodes[i].standing.is_silent) continue;
    if (nodes[i].expected_free_bytes() >= needed) continue;
    if (receivers.all().empty() || !round.may_move()) return;
    const Choice choice = choose_for_space(round, receivers, i);
    if (!choice) continue;
    begin_move(round, choice, i, Reason::kFullDisk);
    receivers.update(choice.to);
  }
}

void balance_replicas(Round& round) {
  const auto& nodes = round.model().nodes();
  Receivers receivers(round);
  std::vector<Ranked> givers;
  for (NodeIndex i = 0; i < nodes.size(); ++i) {
    if (nodes[i].facts.id && !nodes[i].held.empty()) givers.push_back({nodes[i].score(), i});
  }
  std::sort(givers.rbegin(), givers.rend());
  const double tolerance = tolerance_bytes(round);
  for (const Ranked& giver : givers) {
    if (receivers.all().empty() || !round.may_move()) return;
    // All following nodes are even emptier.
    const double emptiest = nodes[receivers.all().front().node].score(tolerance);
    if (nodes[giver.node].score(-tolerance) <= emptiest) return;
    const Choice choice = choose_for_balance(round, receivers, giver.node, tolerance);
    if (!choice) continue;
    begin_move(round, choice, giver.node, Reason::kBalance);
    receivers.update(choice.to);
  }
}

void relieve_busy_nodes(Round& round) {
  const auto& nodes = round.model().nodes();
  const double tolerance = tolerance_bytes(round);
  for (NodeIndex i = 0; i < nodes.size() && round.may_move(); ++i) {
    const uint64_t since_ms = nodes[i].history.busy_since_ms;
    if (since_ms == 0 || round.now_ms() - since_ms < kBusyAfterMs) continue;
    const Choice choice = choose_for_load(round, i, tolerance);
    if (choice) begin_move(round, choice, i, Reason::kHotNode);
  }
}

std::string explain_balance(const Round& round, RangeIndex index) {
  const Model& model = round.model();
  const RangeState& range = model.ranges()[index];
  const Receivers receivers(round);
  const double tolerance = tolerance_bytes(round);
  Obstacle obstacle = Obstacle::kNone;
  for (const Replica& replica : range.replicas) {
    obstacle = obstacle_of(round, index, replica.node);
    if (obstacle != Obstacle::kNone) continue;
    const NodeIndex to = find_receiver(round, receivers, range, replica.node, tolerance);
    if (to == kNowhere) continue;
    return "its replica on node " + to_string(replica.member.node) + " can move to node " +
           to_string(model.nodes()[to].facts.id) + ", which is emptier, when its turn comes";
  }
  if (obstacle != Obstacle::kNone) return std::string(obstacle_text(obstacle));
  return "no suitable node is emptier by more than " + difference_text(tolerance);
}

std::string explain_emptiness(const Round& round, NodeIndex index) {
  const Model& model = round.model();
  const NodeState& node = model.nodes()[index];
  uint64_t most_bytes = 0;
  for (const NodeState& other : model.nodes()) most_bytes = std::max(most_bytes, other.data_bytes);
  if (2 * node.data_bytes >= most_bytes) return {};
  const double tolerance = tolerance_bytes(round);
  const bool has_a_giver = std::ranges::any_of(model.nodes(), [&](const NodeState& other) {
    return other.facts.id && other.score(-tolerance) > node.score(tolerance);
  });
  if (has_a_giver) return {};
  return "gets no replicas for balance: no node is fuller by more than " +
         difference_text(tolerance);
}

}  // namespace multiraft::placement
