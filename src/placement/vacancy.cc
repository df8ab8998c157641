#include "placement/vacancy.h"

#include <algorithm>
#include <tuple>

#include "base/range_groups.h"

namespace multiraft::placement {
namespace {

/// Well above the free space at which a node refuses writes.
constexpr uint64_t kLastReserveBytes = uint64_t{2} << 30;

}  // namespace

Seat seat_of(const Model& model, const RangeState& range, const Replica& replica) {
  const NodeState& node = model.nodes()[replica.node];
  return {&node.sites[range.rule], replica.member.role, node.standing.presence};
}

Headcount wanted_by(const Model& model, const RangeState& range) {
  if (is_range_group(range.id)) {
    const Rule& rule = model.rules().all()[range.rule];
    return {rule.voters, rule.learners};
  }
  Headcount given;
  for (const Replica& replica : range.replicas) {
    if (replica.member.phase == Phase::kLeaving) continue;
    ++(replica.member.role == Role::kVoter ? given.voters : given.learners);
  }
  given.voters = std::max(given.voters, range.target_voters);
  return given;
}

Fit fit_of(const Model& model, const RangeState& range) {
  std::vector<Seat> seats;
  seats.reserve(range.replicas.size());
  for (const Replica& replica : range.replicas) {
    if (replica.member.phase != Phase::kLeaving) seats.push_back(seat_of(model, range, replica));
  }
  return fit(wanted_by(model, range), seats);
}

bool has_majority(const Model& model, const RangeState& range) {
  size_t voters = 0;
  size_t working = 0;
  for (const Replica& replica : range.replicas) {
    if (replica.member.role != Role::kVoter) continue;
    ++voters;
    if (!model.nodes()[replica.node].standing.is_silent) ++working;
  }
  return 2 * working > voters;
}

Vacancy::Vacancy(const Model& model, const RangeState& range, Role role, const Replica* instead)
    : model_(model), range_(range), wanted_(wanted_by(model, range)) {
  seats_.reserve(range.replicas.size() + 1);
  for (const Replica& replica : range.replicas) {
    if (&replica != instead) seats_.push_back(seat_of(model, range, replica));
  }
  seats_.push_back({nullptr, role, Presence::kLive});
}

bool Vacancy::shares_isolated_place(const Site& site) const {
  if (site.isolated == 0) return false;
  const uint32_t level = site.isolated - 1;
  return std::any_of(seats_.begin(), seats_.end() - 1, [&](const Seat& seat) {
    return seat.presence != Presence::kDead && seat.site->places[level] == site.places[level];
  });
}

std::optional<Fit> Vacancy::fit_with(NodeIndex index) {
  const NodeState& node = model_.nodes()[index];
  // A missing replica is worse than a disk that is fuller than planned: the reserve of a large disk
  // is larger than hundreds of ranges.
  const bool uses_reserve =
      forgives_ && seats_.size() > range_.replicas.size() &&
      node.facts.disk_free_bytes > kLastReserveBytes + node.incoming_bytes + model_.weight(range_);
  const bool is_forgiven = forgives_ && !node.facts.draining && !node.facts.disk_low &&
                           (node.standing.replicas == Refusal::kReturned ||
                            node.standing.replicas == Refusal::kDiskFull);
  if (!node.facts.id || (node.standing.replicas != Refusal::kNone && !is_forgiven)) return {};
  const Site& site = node.sites[range_.rule];
  if (!site.admitted || range_.replica_on(node.facts.id) != nullptr) return {};
  const bool is_avoided =
      range_.avoided == node.facts.id && model_.now_ms() < range_.avoided_until_ms;
  if (is_avoided && !forgives_) return {};
  if (shares_isolated_place(site) || !(uses_reserve || node.has_room(model_.weight(range_))))
    return {};
  seats_.back().site = &site;
  return fit(wanted_, seats_);
}

std::optional<Vacancy::Choice> Vacancy::best(const Round& round) {
  std::optional<Choice> best;
  const auto bytes = static_cast<double>(model_.weight(range_));
  for (NodeIndex i = 0; i < model_.nodes().size(); ++i) {
    const std::optional<Fit> fit = fit_with(i);
    if (!fit || (best && best->fit < *fit)) continue;
    const Choice choice{i, *fit, model_.nodes()[i].score(bytes), !round.may_receive(i)};
    const auto rank = [](const Choice& c) { return std::tie(c.fit, c.waits, c.score); };
    if (!best || rank(choice) < rank(*best)) best = choice;
  }
  return best;
}

std::optional<Vacancy::Choice> Vacancy::best_in_need(const Round& round) {
  if (std::optional<Choice> choice = best(round)) return choice;
  forgives_ = true;
  return best(round);
}

}  // namespace multiraft::placement
