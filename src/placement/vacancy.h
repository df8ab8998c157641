#pragma once
// A free place for one more replica of a range, and the nodes that could take it.

#include <cstdint>
#include <optional>
#include <vector>

#include "placement/fit.h"
#include "placement/round.h"

namespace multiraft::placement {

/// A replica in the form that fit() needs.
Seat seat_of(const Model& model, const RangeState& range, const Replica& replica);
/// How many replicas the range should have. Explicit groups keep the number that they were given.
Headcount wanted_by(const Model& model, const RangeState& range);
/// Counts the replicas that stay or arrive.
Fit fit_of(const Model& model, const RangeState& range);
/// True if more than half of the voters work. Otherwise nothing about the range can be changed.
bool has_majority(const Model& model, const RangeState& range);

class Vacancy {
 public:
  /// For a replica with this role, in addition to those of the range or instead of one of them.
  Vacancy(const Model& model, const RangeState& range, Role role, const Replica* instead = nullptr);

  /// How the range would fit its rule with a replica on this node. nullopt if it may have none: the
  /// node accepts no replicas, or the rule excludes it in any case.
  std::optional<Fit> fit_with(NodeIndex node);

  struct Choice {
    NodeIndex node = kNowhere;
    Fit fit;
    double score = 0;
    bool waits = false;  ///< The node must receive other replicas first.
  };
  /// The node with the best fit; among equal ones, one that can take it now, then the emptiest.
  std::optional<Choice> best(const Round& round);
  /// The same, but also considers nodes that have failed recently, if there is no other node or if
  /// only they keep the majority out of one zone.
  std::optional<Choice> best_in_need(const Round& round);

 private:
  bool shares_isolated_place(const Site& site) const;
  /// The seat of a replica on this node. It has no site if the node may not get one.
  Seat seat_on(NodeIndex node) const;

  const Model& model_;
  const RangeState& range_;
  Headcount wanted_;
  Role role_;
  std::vector<Seat> seats_;  ///< The last one is the free place.
  bool forgives_ = false;    ///< Recent failures do not exclude a node.
};

}  // namespace multiraft::placement
