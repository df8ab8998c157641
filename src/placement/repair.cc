#include "placement/repair.h"

#include <algorithm>
#include <tuple>

#include "base/assert.h"
#include "base/range_groups.h"
#include "placement/vacancy.h"

namespace multiraft::placement {
namespace {

/// True if the present members stay whatever happens to their nodes. Missing voters are still
/// added.
bool is_left_to_users(const Round& round, const RangeState& range) {
  return !range.is_managed && !round.options().explicit_groups;
}

class Repair {
 public:
  Repair(const Round& round, const RangeState& range)
      : round_(round),
        model_(round.model()),
        range_(range),
        wanted_(wanted_by(model_, range)),
        fit_(fit_of(model_, range)) {}

  Step next() const {
    if (fit_.is_perfect()) return {};
    if (const Step step = promote_two(); step.action) return step;
    if (round_.options().essentials_only && !is_essential()) return {{}, Obstacle::kOff};
    if (!has_majority(model_, range_)) return {{}, Obstacle::kNoMajority};
    if (is_left_to_users(round_, range_)) {
      return range_.is_changing() ? Step{{}, Obstacle::kUnderWay} : add();
    }
    // Only a replica that is being renewed comes this far; see awaits_a_repair().
    if (range_.is_changing()) {
      return replace(has_dead_voter() ? Presence::kDead : Presence::kDeparting);
    }
    if (range_.replicas.size() > wanted_.all()) return shed_surplus();
    if (range_.replicas.size() < wanted_.all()) return or_spread_voters(grow());
    if (fit_.missing > 0) return or_spread_voters(replace(Presence::kDead));
    if (fit_.departing > 0) return or_spread_voters(make_do());
    if (range_.is_managed && fit_.wrong_roles > 0) return change_role(voters() < wanted_.voters);
    // The remaining checks are about rules, which explicit groups do not have.
    if (!is_range_group(range_.id)) return fit_.zone_excess > 0 ? spread_voters() : Step{};
    const Step step = spread_voters();
    return step.obstacle == Obstacle::kNoNode ? replace(Presence::kLive) : step;
  }

 private:
  const NodeState& node_of(const Replica& replica) const { return model_.nodes()[replica.node]; }
  bool is_silent(const Replica& replica) const { return node_of(replica).standing.is_silent; }
  bool is_voter(const Replica& replica) const { return replica.member.role == Role::kVoter; }

  bool is_well(const Replica& replica) const {
    const Node& node = node_of(replica).facts;
    return !node.leaving && !node.stalled && std::ranges::count(range_.lagging, node.id) == 0;
  }

  bool has_dead_voter() const {
    return std::ranges::any_of(range_.replicas, [&](const Replica& replica) {
      return is_voter(replica) && node_of(replica).standing.presence == Presence::kDead;
    });
  }

  /// True if only learners are on nodes that stay in the cluster.
  bool lacks_a_staying_voter() const {
    bool has_learner = false;
    for (const Replica& replica : range_.replicas) {
      if (node_of(replica).facts.leaving) continue;
      if (is_voter(replica)) return false;
      has_learner = true;
    }
    return has_learner;
  }

  bool is_essential() const {
    return range_.replicas.size() < wanted_.all() ||
           std::any_of(range_.replicas.begin(), range_.replicas.end(),
                       [&](const Replica& replica) { return node_of(replica).facts.leaving; });
  }

  uint32_t voters() const {
    return static_cast<uint32_t>(std::count_if(range_.replicas.begin(), range_.replicas.end(),
                                               [&](const Replica& r) { return is_voter(r); }));
  }
  /// True if the range can lose this voter: it keeps the number of voters that the rule wants, they
  /// have a working majority, and the rule does not need more working voters than that.
  bool can_spare_vote_of(const Replica& leaving) const {
    if (!is_voter(leaving)) return true;
    if (voters() <= wanted_.voters) return false;
    uint32_t working = 0;
    for (const Replica& replica : range_.replicas) {
      if (&replica != &leaving && is_voter(replica) && !is_silent(replica)) ++working;
    }
    return 2 * working > voters() - 1 && (is_silent(leaving) || working >= wanted_.voters);
  }

  Step act(ActionKind kind, NodeId from, NodeId to, Role role, Reason reason) const {
    return {Action{kind, range_.id, from, to, role, {}, reason}};
  }

  /// True if the range has one voter, and must not get a second one without a third. A voter whose
  /// node is leaving does get a second one, which is its successor.
  bool keeps_single_voter() const {
    if (!round_.options().skips_two_voters || !range_.is_managed) return false;
    return voters() == 1 && wanted_.voters >= 3 &&
           std::ranges::any_of(range_.replicas, [&](const Replica& replica) {
             return is_voter(replica) && !node_of(replica).facts.leaving;
           });
  }

  /// Goes from one voter to three in one change, if two learners can vote.
  Step promote_two() const {
    if (!keeps_single_voter()) return {};
    const bool can_change = has_majority(model_, range_) && !range_.is_changing();
    if (!can_change) return {};
    const auto can_vote = [&](const Replica& replica) {
      return !is_voter(replica) && !is_silent(replica) && !node_of(replica).facts.leaving;
    };
    Step best;
    std::pair<int, Fit> best_rank;
    for (const Replica& one : range_.replicas) {
      for (const Replica& other : range_.replicas) {
        if (&one >= &other || !can_vote(one) || !can_vote(other)) continue;
        const int unwell = (is_well(one) ? 0 : 1) + (is_well(other) ? 0 : 1);
        const std::pair rank(unwell, fit_with_other_role(one, &other));
        if (best.action && best_rank <= rank) continue;
        best = act(ActionKind::kChangeRole, {}, one.member.node, Role::kVoter, Reason::kRole);
        best.action->also = other.member.node;
        best_rank = rank;
      }
    }
    return best;
  }

  /// A learner has the data already, so it takes over from a dead voter before that one goes.
  Step shed_surplus() const {
    if (voters() <= wanted_.voters && has_dead_voter()) {
      const Step promotion = change_role(/*promotes=*/true);
      if (promotion.action) return promotion;
    }
    return remove();
  }

  /// The fit if these replicas, of which the second may be null, had the other role.
  Fit fit_with_other_role(const Replica& one, const Replica* another = nullptr) const {
    std::vector<Seat> seats;
    for (const Replica& replica : range_.replicas) {
      Seat& seat = seats.emplace_back(seat_of(model_, range_, replica));
      if (&replica != &one && &replica != another) continue;
      seat.role = is_voter(replica) ? Role::kLearner : Role::kVoter;
    }
    return fit(wanted_, seats);
  }

  /// A replica for which there is no node must not keep the voters in one zone.
  Step or_spread_voters(const Step& step) const {
    if (step.obstacle != Obstacle::kNoNode || round_.options().essentials_only) return step;
    const Step spread = spread_voters();
    return spread.action || spread.obstacle == Obstacle::kNodesReceive ? spread : step;
  }

  /// Improves the spread of the voters if that needs no copy, or if a zone has too many of them.
  Step spread_voters() const {
    const bool has_silent_voter = std::ranges::any_of(range_.replicas, [&](const Replica& replica) {
      return is_voter(replica) && is_silent(replica);
    });
    // The learners of an explicit group were chosen not to vote.
    if (is_range_group(range_.id) && !has_silent_voter) {
      if (const Step swap = swap_roles(); swap.action) return swap;
    }
    if (fit_.zone_excess == 0 || !round_.overview().can_survive_a_zone()) {
      return {{}, Obstacle::kNoNode};
    }
    if (has_silent_voter) return {{}, Obstacle::kMemberSilent};
    return move_best(Presence::kLive, Goal::kFreeZone);
  }

  /// Lets a learner take over the vote of a voter that is too close to the others.
  Step swap_roles() const {
    Step best;
    std::tuple<Fit, bool, bool> best_rank;
    for (const Replica& learner : range_.replicas) {
      if (is_voter(learner) || is_silent(learner) || !is_well(learner)) continue;
      if (!node_of(learner).sites[range_.rule].admitted) continue;
      for (const Replica& voter : range_.replicas) {
        // The registry gives a leaving node no other role.
        if (!is_voter(voter) || node_of(voter).facts.leaving) continue;
        const Fit swapped = fit_with_other_role(learner, &voter);
        const std::tuple rank(swapped, node_of(voter).sites[range_.rule].may_lead,
                              voter.member.node == range_.leader);
        if (swapped >= fit_ || (best.action && best_rank <= rank)) continue;
        best = act(ActionKind::kChangeRole, voter.member.node, learner.member.node, Role::kVoter,
                   Reason::kSpread);
        best_rank = rank;
      }
    }
    return best;
  }

  Step remove() const {
    const Replica* best = nullptr;
    std::tuple<bool, Fit, bool, double> best_rank;
    for (const Replica& replica : range_.replicas) {
      if (!can_spare_vote_of(replica)) continue;
      std::vector<Seat> rest;
      for (const Replica& other : range_.replicas) {
        if (&other != &replica) rest.push_back(seat_of(model_, range_, other));
      }
      const NodeState& node = node_of(replica);
      const std::tuple rank(node.standing.presence != Presence::kDead, fit(wanted_, rest),
                            replica.member.node == range_.leader, -node.score());
      if (best != nullptr && best_rank <= rank) continue;
      best = &replica;
      best_rank = rank;
    }
    if (best == nullptr) return {{}, Obstacle::kNoMajority};
    return act(ActionKind::kRemoveReplica, best->member.node, {}, best->member.role,
               Reason::kSurplusReplica);
  }

  /// A dead voter matters more than a replica that the range never had.
  Step grow() const {
    if (has_dead_voter() && !round_.options().essentials_only) {
      const Step replacement = replace(Presence::kDead);
      if (replacement.obstacle != Obstacle::kNoNode) return replacement;
    }
    const Step step = add();
    return step.obstacle == Obstacle::kNoNode ? make_do() : step;
  }

  Step add() const {
    const bool votes = voters() < wanted_.voters && !keeps_single_voter();
    const Role role = votes ? Role::kVoter : Role::kLearner;
    const auto choice = Vacancy(model_, range_, role).best_in_need(round_);
    if (!choice) return {{}, Obstacle::kNoNode};
    if (choice->waits || !may_copy()) return {{}, Obstacle::kNodesReceive};
    const NodeId to = model_.nodes()[choice->node].facts.id;
    return act(ActionKind::kAddReplica, {}, to, role, Reason::kMissingReplica);
  }

  /// Perhaps no node can take another replica. That must not hold up the other repairs.
  Step make_do() const {
    if (fit_.departing > 0) {
      const Step step = replace(Presence::kDeparting);
      if (step.obstacle != Obstacle::kNoNode) return step;
    }
    // The learners that an operator has named were chosen not to vote.
    if (!range_.is_managed || voters() == range_.replicas.size() || keeps_single_voter()) {
      return {{}, Obstacle::kNoNode};
    }
    // The registry removes the replicas of leaving nodes only once a node that stays has a voter.
    if (voters() < wanted_.voters || lacks_a_staying_voter()) return change_role(/*promotes=*/true);
    return {{}, Obstacle::kNoNode};
  }

  /// Moves one of the replicas on nodes in this state: the one whose move helps most.
  Step replace(Presence presence) const {
    const bool can_wait = presence == Presence::kLive;
    if (can_wait && std::any_of(range_.replicas.begin(), range_.replicas.end(),
                                [&](const Replica& replica) { return is_silent(replica); })) {
      return {{}, Obstacle::kMemberSilent};
    }
    return move_best(presence, can_wait ? Goal::kImprove : Goal::kReplace);
  }

  /// Only an improvement can wait for the probation of a node that has returned.
  enum class Goal : uint8_t { kImprove, kReplace, kFreeZone };

  Step move_best(Presence presence, Goal goal) const {
    const Replica* from = nullptr;
    Vacancy::Choice best;
    for (const Replica& replica : range_.replicas) {
      if (node_of(replica).standing.presence != presence) continue;
      Vacancy vacancy(model_, range_, replica.member.role, &replica);
      const auto choice =
          goal == Goal::kImprove ? vacancy.best(round_) : vacancy.best_in_need(round_);
      if (!choice || choice->fit >= fit_) continue;
      if (goal == Goal::kFreeZone && choice->fit.zone_excess >= fit_.zone_excess) continue;
      if (from != nullptr && std::tie(best.fit, best.waits, best.score) <=
                                 std::tie(choice->fit, choice->waits, choice->score)) {
        continue;
      }
      from = &replica;
      best = *choice;
    }
    if (from == nullptr) return {{}, Obstacle::kNoNode};
    if (best.waits || !may_copy()) return {{}, Obstacle::kNodesReceive};
    return act(ActionKind::kMoveReplica, from->member.node, model_.nodes()[best.node].facts.id,
               from->member.role, reason_for(presence, best.fit));
  }

  Reason reason_for(Presence presence, const Fit& better) const {
    if (presence == Presence::kDead) return Reason::kDeadNode;
    if (presence == Presence::kDeparting) return Reason::kLeavingNode;
    if (better.broken_constraints < fit_.broken_constraints) return Reason::kConstraint;
    if (better.not_isolated < fit_.not_isolated) return Reason::kIsolation;
    return Reason::kSpread;
  }

  Step change_role(bool promotes) const {
    if (promotes && keeps_single_voter()) return {{}, Obstacle::kMemberSilent};
    const Replica* best = nullptr;
    std::tuple<bool, Fit, bool, bool> best_rank;
    for (const Replica& replica : range_.replicas) {
      if (is_voter(replica) == promotes) continue;
      if (promotes ? is_silent(replica) : !can_spare_vote_of(replica)) continue;
      // A replica that should not lead does not have to vote.
      const bool may_lead = node_of(replica).sites[range_.rule].may_lead;
      const std::tuple rank(promotes && !is_well(replica), fit_with_other_role(replica),
                            replica.member.node == range_.leader, may_lead != promotes);
      if (best != nullptr && best_rank <= rank) continue;
      best = &replica;
      best_rank = rank;
    }
    if (best == nullptr) return {{}, Obstacle::kNoMajority};
    const Role role = promotes ? Role::kVoter : Role::kLearner;
    return act(ActionKind::kChangeRole, {}, best->member.node, role, Reason::kRole);
  }

  bool may_copy() const { return round_.may_move() && round_.may_send(range_); }

  const Round& round_;
  const Model& model_;
  const RangeState& range_;
  const Headcount wanted_;
  const Fit fit_;
};

/// A replica that is being renewed leaves only when the other voters have a working majority. If
/// one of them is lost, that takes a move.
bool awaits_a_repair(const Model& model, RangeIndex index) {
  const RangeState& range = model.ranges()[index];
  if (range.merging || model.is_planned(index)) return false;
  bool has_lost_a_voter = false;
  for (const Replica& replica : range.replicas) {
    const Phase phase = replica.member.phase;
    if (phase != Phase::kSettled && phase != Phase::kRenewing) return false;
    const Standing& standing = model.nodes()[replica.node].standing;
    has_lost_a_voter |= replica.member.role == Role::kVoter && standing.is_silent &&
                        standing.presence != Presence::kLive;
  }
  return has_lost_a_voter;
}

}  // namespace

std::string_view obstacle_text(Obstacle obstacle) {
  switch (obstacle) {
    case Obstacle::kNone:
      return "";
    case Obstacle::kUnderWay:
      return "a change of its replicas or its leader is in progress";
    case Obstacle::kNotAsked:
      return "explicit groups are not placed automatically";
    case Obstacle::kOff:
      return "placement is off";
    case Obstacle::kNoMajority:
      return "most of its voters are unreachable";
    case Obstacle::kNoNode:
      return "no other node would improve its placement";
    case Obstacle::kNodesReceive:
      return "it is waiting for other replica moves";
    case Obstacle::kMemberSilent:
      return "one of its nodes is unreachable";
    case Obstacle::kNoLoad:
      return "its leader has not reported its size yet";
    case Obstacle::kCameRecently:
      return "its replicas were placed recently";
    case Obstacle::kSmall:
      return "it is so small that others are moved first";
  }
  MR_UNREACHABLE("an obstacle without a text");
}

Step next_repair(const Round& round, RangeIndex index) {
  const RangeState& range = round.model().ranges()[index];
  if (is_left_to_users(round, range) &&
      range.replicas.size() >= wanted_by(round.model(), range).all()) {
    return {{}, Obstacle::kNotAsked};
  }
  if (round.model().is_busy(index) && !awaits_a_repair(round.model(), index)) {
    return {{}, Obstacle::kUnderWay};
  }
  return Repair(round, range).next();
}

}  // namespace multiraft::placement
