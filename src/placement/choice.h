#pragma once
// Chooses the nodes for replicas. Every such choice in the cluster is made by best_candidate(): the
// planner calls it for ranges, and everything else reaches it through Topology.
//
// The registry's state machine uses Topology. A change of its results for labelled nodes therefore
// needs a new cluster version, as does a change of the order in Fit.

#include <cstddef>
#include <map>
#include <optional>
#include <span>
#include <vector>

#include "multiraft/types.h"
#include "placement/fit.h"

namespace multiraft::placement {

struct BestCandidate {
  size_t index = 0;
  Fit fit;
};

/// Finds the candidate that fits best into the last of `seats`, which it overwrites.
/// `seat_of(index)` returns a candidate's Seat, without a site if it is not eligible. Among equal
/// fits the lowest `rank_of(index)` wins, and then the lowest index. nullopt: none is eligible.
template <class SeatOf, class RankOf>
std::optional<BestCandidate> best_candidate(Headcount wanted, std::span<Seat> seats,
                                            size_t candidates, SeatOf seat_of, RankOf rank_of) {
  std::optional<BestCandidate> best;
  decltype(rank_of(size_t{0})) best_rank{};
  for (size_t index = 0; index < candidates; ++index) {
    seats.back() = seat_of(index);
    if (seats.back().site == nullptr) continue;
    const Fit found = fit(wanted, seats);
    if (best && best->fit < found) continue;
    const auto rank = rank_of(index);
    if (best && best->fit == found && best_rank <= rank) continue;
    best = BestCandidate{index, found};
    best_rank = rank;
  }
  return best;
}

/// A replica on a node, or a node that could get one.
struct Holder {
  NodeId node;
  Role role = Role::kVoter;
  Presence presence = Presence::kLive;
  friend bool operator==(const Holder&, const Holder&) = default;
};

/// Where the nodes are, as one rule sees them. A node that was not added has no labels.
class Topology {
 public:
  explicit Topology(Rule rule = default_rule());
  void add(NodeId node, const Labels& labels);

  /// Chooses up to `count` candidates to join `kept`, one at a time, so each prefix of the result
  /// is the best choice of its size. Among equal fits, a node with a zone wins over one whose zone
  /// is unknown, and then the earlier candidate. All candidates must have the same role.
  std::vector<NodeId> choose(const std::vector<Holder>& kept, const std::vector<Holder>& candidates,
                             size_t count) const;

  Fit fit_of(const std::vector<Holder>& members) const;
  /// True if, whichever zone fails, the live voters outside it are a majority.
  bool survives_any_zone(const std::vector<Holder>& members) const;

 private:
  std::vector<Seat> seats_of(const std::vector<Holder>& holders) const;

  Rule rule_;
  Site unlabelled_;
  std::map<NodeId, Site> sites_;
};

}  // namespace multiraft::placement
