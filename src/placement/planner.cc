#include "placement/planner.h"

#include <algorithm>

#include "base/range_groups.h"
#include "placement/balance.h"
#include "placement/leaders.h"
#include "placement/merge.h"
#include "placement/planner_state.h"
#include "placement/repair.h"
#include "placement/vacancy.h"

namespace multiraft::placement {
namespace {

// Limit of ranges checked per round, so that a round always takes about the same time.
constexpr size_t kChecksMax = 2'000;
constexpr size_t kFitsMax = 40'000;
constexpr size_t kPreferencesMax = 200;
constexpr size_t kDivisionsMax = 4;

/// A new planner waits at most this long for information about nine tenths of the nodes.
constexpr uint64_t kFactsMs = 20'000;
/// If a replica did not become ready on a node, that node is avoided for this long.
constexpr uint64_t kAvoidMs = 1'800'000;
/// The move of a very large range is not stuck unless it is slower than this.
constexpr uint64_t kSlowestBytesPerMs = 1'000;

/// True if a repair has a reason to move this replica of an explicit group.
bool is_due_to_move(const Model& model, const RangeState& range, const Replica& leaving) {
  const Seat seat = seat_of(model, range, leaving);
  if (seat.presence == Presence::kDead) return true;
  if (seat.role != Role::kVoter || seat.site->zone == 0) return false;
  return std::ranges::any_of(range.replicas, [&](const Replica& other) {
    return other.member.phase == Phase::kSettled && other.member.role == Role::kVoter &&
           seat_of(model, range, other).site->zone == seat.site->zone;
  });
}

}  // namespace

Planner::State::State(const Options& options, uint64_t seed) : random_(seed) { adopt(options); }

void Planner::State::set_options(const Options& options) {
  if (options != options_) adopt(options);
}

void Planner::State::adopt(const Options& options) {
  options_ = options;
  // If ranges are split at 128 MiB, an empty range counts as 4 MiB.
  model_.set_smallest_weight(std::max<uint64_t>(1, options.range_bytes_max / 32));
  check_all_later();
}

void Planner::State::set_rules(std::vector<Rule> rules) {
  model_.set_rules(RuleSet(std::move(rules)));
  check_all_later();
}

void Planner::State::put_node(const Node& node) {
  const NodeIndex index = model_.put_node(node);
  if (index != kNowhere) check_node_later(index);
}

void Planner::State::put_load(GroupId id, const Load& load) {
  const RangeIndex index = model_.find_range(id);
  if (index == kNowhere) return;
  RangeState& range = model_.range(index);
  const bool was_cold = is_cold(options_, range.load);
  const bool was_tiny = is_tiny(options_, range);
  check_later(model_.put_load(id, load));
  if (!was_cold || !is_cold(options_, range.load) || moves_many_bytes(options_, load)) {
    range.hot_ms = model_.now_ms();
  }
  if (!was_tiny || !is_tiny(options_, range)) range.large_ms = model_.now_ms();
}

void Planner::State::refused(GroupId id) {
  if (const GroupId right = model_.planned_right(id)) check_later(model_.revert(right));
  check_later(model_.revert(id));
}

void Planner::State::check_all_later() {
  for (RangeIndex i = 0; i < model_.ranges().size(); ++i) check_later(i);
}

void Planner::State::check_node_later(NodeIndex index) {
  for (const HeldReplica& replica : model_.nodes()[index].held) check_later(replica.range);
}

void Planner::State::check(RangeIndex index) {
  const RangeState& range = model_.ranges()[index];
  if (!range.id) return;
  const Fit fit = fit_of(model_, range);
  const auto is_dead = [&](const Replica& replica) {
    return model_.nodes()[replica.node].standing.presence == Presence::kDead;
  };
  if (fit.missing > 0 && std::ranges::any_of(range.replicas, is_dead)) damaged_.add(model_, index);
  if (fit.departing > 0) departing_.add(model_, index);
  // A range that breaks its rule is repaired from `unmet_`, which spreads its voters too.
  const uint32_t wrong_roles = range.is_managed ? fit.wrong_roles : 0;
  const bool needs_repair =
      is_range_group(range.id) ? !fit.is_met() : fit.missing + fit.departing + wrong_roles > 0;
  const bool may_spread = is_range_group(range.id) || overview_.can_survive_a_zone();
  if (fit.zone_excess > 0 && !needs_repair && may_spread) exposed_.add(model_, index);
  if (needs_repair) unmet_.add(model_, index);
  // An explicit group has no rule that it could break.
  if (!is_range_group(range.id)) return;
  if (!needs_repair && fit.zone_excess == 0 && !fit.is_perfect()) spreadable_.add(model_, index);
  if (is_led_badly(round(), index)) misled_.add(model_, index);
  if (!model_.rules().border_within(range.start, range.end).empty()) {
    divided_.add(model_, index);
  }
}

std::string Planner::State::why_waiting() const {
  if (options_.paused) return "placement is paused";
  if (overview_.has_many_silent() && overview_.given_up < overview_.silent) {
    return std::to_string(overview_.silent) + " of " + std::to_string(overview_.nodes) +
           " nodes are unreachable, so nothing is repaired: the cause may be a network partition. "
           "If the nodes are lost, run `multiraftctl placement force`";
  }
  if (10 * overview_.without_facts > overview_.nodes && model_.now_ms() - started_ms_ < kFactsMs) {
    return "nodes that have not reported their disks yet: " +
           std::to_string(overview_.without_facts);
  }
  return {};
}

void Planner::State::force() {
  if (!overview_.has_many_silent()) return;
  for (NodeIndex i = 0; i < model_.nodes().size(); ++i) {
    NodeState& node = model_.node(i);
    node.history.is_given_up = node.standing.is_silent;
  }
  overview_.given_up = overview_.silent;
  waiting_ = why_waiting();
}

std::vector<Action> Planner::State::plan(uint64_t now_ms) {
  if (started_ms_ == 0) started_ms_ = now_ms;
  for (const RangeIndex index : model_.advance(now_ms)) check_later(index);
  std::vector<NodeIndex> changed;
  const bool had_three_zones = overview_.can_survive_a_zone();
  overview_ = assess(model_, options_, changed);
  // Explicit groups are not listed as exposed while there is no third zone.
  if (!had_three_zones && overview_.can_survive_a_zone()) check_all_later();
  overview_.started_ms = started_ms_;
  for (const NodeIndex index : changed) check_node_later(index);
  for (size_t i = 0; i < kChecksMax && unchecked_.size() > 0; ++i) check(unchecked_.take(model_));
  waiting_ = why_waiting();
  if (!waiting_.empty()) {
    // Keeps the summary true: operators may repair ranges themselves.
    for (size_t left = std::min(unmet_.size(), kChecksMax); left > 0; --left) {
      check(unmet_.take(model_));
    }
    return {};
  }

  Round round = this->round();
  give_up_stuck_moves(round);
  bool repairs_wait = false;
  for (WorkList* list : {&damaged_, &departing_}) repairs_wait |= repair(round, *list);
  // With fewer than three zones these moves protect nothing, so the rules come first.
  const bool is_urgent = overview_.can_survive_a_zone();
  repairs_wait |= repair(round, is_urgent ? exposed_ : unmet_);
  repairs_wait |= repair(round, is_urgent ? unmet_ : exposed_);
  if (options_.essentials_only) return round.take_actions();
  const bool spreads_wait = repair(round, spreadable_);
  divide(round);
  relieve_full_disks(round);
  relieve_leaders(round);
  prefer_leaders(round);
  balance_leaders(round);
  // Balancing would use up limits that more important steps need.
  if (!repairs_wait && !spreads_wait) {
    relieve_busy_nodes(round);
    balance_replicas(round);
    merge_ranges(round, merge_cursor_);
  }
  return round.take_actions();
}

void Planner::State::give_up_stuck_moves(Round& round) {
  const std::vector<RangeIndex> moving(model_.moving().begin(), model_.moving().end());
  for (const RangeIndex index : moving) {
    RangeState& range = model_.range(index);
    if (model_.is_planned(index)) continue;
    const Replica* coming = nullptr;
    const Replica* leaving = nullptr;
    for (const Replica& replica : range.replicas) {
      // A merge brings several replicas at once, and waits for all of them.
      const bool is_lost = model_.nodes()[replica.node].standing.presence != Presence::kLive;
      if (replica.member.phase == Phase::kComing && (coming == nullptr || is_lost))
        coming = &replica;
      if (replica.member.phase == Phase::kLeaving) leaving = &replica;
    }
    const bool is_dead = model_.nodes()[coming->node].standing.presence == Presence::kDead;
    // Changes of explicit groups belong to their users, except for a repair or a refill whose new
    // node is dead.
    if (!is_range_group(range.id)) {
      const bool replaces = (options_.explicit_groups || range.is_managed) && leaving != nullptr &&
                            is_due_to_move(model_, range, *leaving);
      const bool is_repair = replaces || (range.target_voters != 0 && leaving == nullptr);
      if (!is_repair || !is_dead) continue;
    }
    const uint64_t since_ms = std::max(range.busy_ms, started_ms_);
    const uint64_t limit_ms =
        std::max(options_.stuck_after_ms, range.footprint_bytes() / kSlowestBytesPerMs);
    const bool leaves = model_.nodes()[coming->node].facts.leaving;
    if (!is_dead && !leaves && round.now_ms() - since_ms < limit_ms) continue;
    Action cancel;
    cancel.kind = ActionKind::kCancelMove;
    cancel.range = range.id;
    cancel.from = leaving == nullptr ? NodeId{} : leaving->member.node;
    cancel.to = coming->member.node;
    cancel.role = coming->member.role;
    cancel.reason = is_dead  ? Reason::kDeadNode
                    : leaves ? Reason::kLeavingNode
                             : Reason::kNoProgress;
    range.avoided = cancel.to;
    range.avoided_until_ms = round.now_ms() + kAvoidMs;
    round.begin(cancel);
  }
}

bool Planner::State::repair(Round& round, WorkList& list) {
  const size_t fits_each = 3 * model_.nodes().size() + 1;
  bool waits = false;
  for (size_t left = std::min(list.size(), kFitsMax / fits_each + 1); left > 0; --left) {
    const RangeIndex index = list.take(model_);
    if (!model_.ranges()[index].id) continue;
    const Step step = next_repair(round, index);
    waits |= step.obstacle == Obstacle::kNodesReceive;
    if (step.action) round.begin(*step.action);
    // If an operation has begun, the range is checked again after it has finished.
    if (step.obstacle != Obstacle::kNone && step.obstacle != Obstacle::kNotAsked) check(index);
  }
  return waits;
}

void Planner::State::prefer_leaders(Round& round) {
  for (size_t left = std::min(misled_.size(), kPreferencesMax); left > 0; --left) {
    const RangeIndex index = misled_.take(model_);
    if (!model_.ranges()[index].id || !is_led_badly(round, index)) continue;
    prefer_leader(round, index);
    misled_.add(model_, index);
  }
}

void Planner::State::divide(Round& round) {
  for (size_t left = std::min(divided_.size(), kDivisionsMax); left > 0; --left) {
    const RangeIndex index = divided_.take(model_);
    const RangeState& range = model_.ranges()[index];
    if (!range.id) continue;
    const std::string_view border = model_.rules().border_within(range.start, range.end);
    if (border.empty()) continue;
    divided_.add(model_, index);
    if (model_.is_busy(index)) continue;
    round.begin({.kind = ActionKind::kDivide,
                 .range = range.id,
                 .key = std::string(border),
                 .reason = Reason::kRuleBorder});
  }
}

Planner::Planner(const Options& options, uint64_t seed)
    : state_(std::make_unique<State>(options, seed)) {}
Planner::~Planner() = default;
Planner::Planner(Planner&&) noexcept = default;
Planner& Planner::operator=(Planner&&) noexcept = default;

void Planner::set_options(const Options& options) { state_->set_options(options); }
void Planner::set_rules(std::vector<Rule> rules) { state_->set_rules(std::move(rules)); }
void Planner::put_node(const Node& node) { state_->put_node(node); }
void Planner::erase_node(NodeId id) { state_->erase_node(id); }
void Planner::put_range(const Range& range) { state_->put_range(range); }
void Planner::erase_range(GroupId id) { state_->erase_range(id); }
void Planner::put_load(GroupId id, const Load& load) { state_->put_load(id, load); }
std::vector<Action> Planner::plan(uint64_t now_ms) { return state_->plan(now_ms); }
void Planner::refused(GroupId id) { state_->refused(id); }
void Planner::force() { state_->force(); }
Summary Planner::summary() const { return state_->summary(); }

std::map<NodeId, double> Planner::scores() const {
  std::map<NodeId, double> scores;
  for (const NodeState& node : state_->model().nodes()) {
    if (node.facts.id) scores[node.facts.id] = node.score();
  }
  return scores;
}

std::optional<NodeReport> Planner::explain(NodeId id) const {
  const NodeIndex index = state_->model().find_node(id);
  if (index == kNowhere) return {};
  return state_->explain_node(index);
}

std::optional<RangeReport> Planner::explain(GroupId id) const {
  const RangeIndex index = state_->model().find_range(id);
  if (index == kNowhere) return {};
  return state_->explain_range(index);
}

}  // namespace multiraft::placement
