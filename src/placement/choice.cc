#include "placement/choice.h"

#include <algorithm>
#include <utility>

namespace multiraft::placement {
namespace {

void add_to(Headcount& headcount, Role role, size_t count) {
  (role == Role::kVoter ? headcount.voters : headcount.learners) += static_cast<uint32_t>(count);
}

Headcount headcount_of(const std::vector<Holder>& holders) {
  Headcount headcount;
  for (const Holder& holder : holders) add_to(headcount, holder.role, 1);
  return headcount;
}

}  // namespace

Topology::Topology(Rule rule) : rule_(std::move(rule)), unlabelled_(site_of(rule_, {})) {}

void Topology::add(NodeId node, const Labels& labels) {
  if (!labels.all().empty()) sites_[node] = site_of(rule_, labels);
}

std::vector<Seat> Topology::seats_of(const std::vector<Holder>& holders) const {
  std::vector<Seat> seats;
  seats.reserve(holders.size());
  for (const Holder& holder : holders) {
    const auto found = sites_.find(holder.node);
    const Site* site = found == sites_.end() ? &unlabelled_ : &found->second;
    seats.push_back({site, holder.role, holder.presence});
  }
  return seats;
}

std::vector<NodeId> Topology::choose(const std::vector<Holder>& kept,
                                     const std::vector<Holder>& candidates, size_t count) const {
  count = std::min(count, candidates.size());
  if (count == 0) return {};
  Headcount wanted = headcount_of(kept);
  add_to(wanted, candidates.front().role, count);
  std::vector<Seat> seats = seats_of(kept);
  std::vector<Seat> offers = seats_of(candidates);
  std::vector<NodeId> chosen;
  while (chosen.size() < count) {
    seats.emplace_back();
    const std::optional<BestCandidate> best = best_candidate(
        wanted, seats, offers.size(), [&](size_t index) { return offers[index]; },
        [&](size_t index) { return offers[index].site->zone == 0; });
    if (!best) break;
    seats.back() = std::exchange(offers[best->index], Seat{});
    chosen.push_back(candidates[best->index].node);
  }
  return chosen;
}

Fit Topology::fit_of(const std::vector<Holder>& members) const {
  return fit(headcount_of(members), seats_of(members));
}

bool Topology::survives_any_zone(const std::vector<Holder>& members) const {
  size_t live = 0;
  std::map<uint64_t, size_t> live_by_zone;
  for (const Seat& seat : seats_of(members)) {
    if (seat.role != Role::kVoter || seat.presence != Presence::kLive) continue;
    ++live;
    if (seat.site->zone != 0) ++live_by_zone[seat.site->zone];
  }
  const size_t voters = headcount_of(members).voters;
  return std::ranges::all_of(live_by_zone,
                             [&](const auto& zone) { return 2 * (live - zone.second) > voters; });
}

}  // namespace multiraft::placement
