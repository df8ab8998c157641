#pragma once
// Measures how well a set of replicas meets a rule. Planner, repair and reports to users all use
// this one measure.

#include <array>
#include <compare>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "multiraft/types.h"
#include "placement/rule.h"

namespace multiraft::placement {

enum class Role : uint8_t { kLearner, kVoter };
constexpr Role last_of(Role) { return Role::kVoter; }

enum class Presence : uint8_t {
  kLive,
  kDeparting,  ///< The replica works, but its node is leaving the cluster.
  kDead,
};

/// A node as seen by a rule. Computed in advance, so that comparing many sets of nodes is cheap.
struct Site {
  bool admitted = true;   ///< The node meets the constraints.
  bool may_lead = true;   ///< It also meets those for leaders.
  uint32_t levels = 0;    ///< Levels of the rule's `spread`.
  uint32_t isolated = 0;  ///< This many of the widest levels must not be shared. 0: none.
  /// For each level a number that identifies the place, including its wider places. Two nodes in
  /// the same place have equal numbers. 0: the node has no such label, which counts as a separate
  /// place. If the rule isolates, all nodes without the label count as one place instead.
  std::array<uint64_t, Rule::kSpreadMax> places{};
  uint64_t zone = 0;  ///< Identifies the value of kZoneLabel. 0: the node has none.
};
Site site_of(const Rule& rule, const Labels& labels);

/// A replica, as seen by fit().
struct Seat {
  const Site* site = nullptr;  ///< Computed for the rule in question.
  Role role = Role::kVoter;
  Presence presence = Presence::kLive;
};

/// The faults of a set of replicas. Fewer are better. The first field that differs decides: many
/// small faults never outweigh a larger one.
struct Fit {
  uint32_t missing = 0;             ///< Replicas that do not exist or are dead.
  uint32_t departing = 0;           ///< Replicas on nodes that leave the cluster.
  uint32_t wrong_roles = 0;         ///< Superfluous ones, or learners that should vote.
  uint32_t broken_constraints = 0;  ///< Replicas on nodes that do not meet the constraints.
  uint32_t not_isolated = 0;        ///< Pairs in the same place, although the rule forbids it.
  /// Voters that would have to leave their zones for the majority to survive the loss of any zone.
  /// Always 0 if fewer than three voters are wanted.
  uint32_t zone_excess = 0;
  /// Pairs of voters in the same place, for each level of `spread`, starting with the widest.
  std::array<uint32_t, Rule::kSpreadMax> voter_sharing{};
  /// The same for all replicas.
  std::array<uint32_t, Rule::kSpreadMax> sharing{};

  bool is_perfect() const { return *this == Fit{}; }
  /// True if all requirements of the rule are met. Only the distribution could be better.
  bool is_met() const {
    return missing + departing + wrong_roles + broken_constraints + not_isolated == 0;
  }
  /// "1 replica is missing, 2 pairs share a rack". Empty if there are no faults.
  std::string describe(const Rule& rule) const;

  friend auto operator<=>(const Fit&, const Fit&) = default;
};
/// How many replicas there should be.
struct Headcount {
  uint32_t voters = 0;
  uint32_t learners = 0;
  uint32_t all() const { return voters + learners; }
};
Fit fit(Headcount wanted, std::span<const Seat> seats);
inline Fit fit(const Rule& rule, std::span<const Seat> seats) {
  return fit(Headcount{rule.voters, rule.learners}, seats);
}

/// The same as a Seat with its own Site, for callers that ask about few replicas.
struct Resident {
  Labels labels;
  Role role = Role::kVoter;
  Presence presence = Presence::kLive;
};
Fit fit(const Rule& rule, const std::vector<Resident>& residents);

/// Why nodes with these labels cannot meet the rule ("needs 3 nodes with disk=ssd, there are 2").
/// Empty if they can.
std::string why_unmet(const Rule& rule, const std::vector<const Labels*>& nodes);
/// The same for the rule's preference of leaders. A range meets its rule without that.
std::string why_no_preferred_leader(const Rule& rule, const std::vector<const Labels*>& nodes);

}  // namespace multiraft::placement
