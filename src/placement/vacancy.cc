#include "placement/vacancy.h"

#include <algorithm>
#include <utility>

#include "base/range_groups.h"
#include "placement/choice.h"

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
  // The learners of a managed group only wait for their votes.
  if (range.is_managed) given.learners = 0;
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
    : model_(model), range_(range), wanted_(wanted_by(model, range)), role_(role) {
  seats_.reserve(range.replicas.size() + 1);
  for (const Replica& replica : range.replicas) {
    if (&replica != instead) seats_.push_back(seat_of(model, range, replica));
  }
  seats_.emplace_back();
}

bool Vacancy::shares_isolated_place(const Site& site) const {
  if (site.isolated == 0) return false;
  const uint32_t level = site.isolated - 1;
  return std::any_of(seats_.begin(), seats_.end() - 1, [&](const Seat& seat) {
    return seat.presence != Presence::kDead && seat.site->places[level] == site.places[level];
  });
}

Seat Vacancy::seat_on(NodeIndex index) const {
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
  return {&site, role_, Presence::kLive};
}

std::optional<Fit> Vacancy::fit_with(NodeIndex index) {
  seats_.back() = seat_on(index);
  if (seats_.back().site == nullptr) return {};
  return fit(wanted_, seats_);
}

std::optional<Vacancy::Choice> Vacancy::best(const Round& round) {
  const auto bytes = static_cast<double>(model_.weight(range_));
  const auto rank_of = [&](size_t index) {
    const bool waits = !round.may_receive(static_cast<NodeIndex>(index));
    return std::pair(waits, model_.nodes()[index].score(bytes));
  };
  const std::optional<BestCandidate> found = best_candidate(
      wanted_, seats_, model_.nodes().size(),
      [this](size_t index) { return seat_on(static_cast<NodeIndex>(index)); }, rank_of);
  if (!found) return {};
  const auto [waits, score] = rank_of(found->index);
  return Choice{static_cast<NodeIndex>(found->index), found->fit, score, waits};
}

std::optional<Vacancy::Choice> Vacancy::best_in_need(const Round& round) {
  const std::optional<Choice> usual = best(round);
  if (usual && (usual->fit.zone_excess == 0 || !round.overview().can_survive_a_zone()))
    return usual;
  forgives_ = true;
  const std::optional<Choice> forgiven = best(round);
  const bool is_needed = !usual || (forgiven && forgiven->fit.zone_excess < usual->fit.zone_excess);
  return is_needed ? forgiven : usual;
}

}  // namespace multiraft::placement
