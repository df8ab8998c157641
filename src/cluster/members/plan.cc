#include "cluster/members/plan.h"

#include <algorithm>
#include <iterator>

#include "base/sorted_ids.h"
#include "host/succession.h"

namespace multiraft::cluster {
namespace {

class Planner {
 public:
  Planner(std::span<const registry::MemberRecord> wanted, const GroupFacts& facts)
      : wanted_(wanted), facts_(facts), conf_(facts.conf) {}

  Step next() {
    // A joint configuration ends by itself; before that nothing else may change.
    if (!conf_.voters_outgoing.empty()) return {StepKind::kWait, {}, {}};
    // A leader whose state is wrong would copy it to every new member.
    if (const registry::MemberRecord* leader = record_of(facts_.leader);
        leader && leader->differs) {
      for (const bool drained : {false, true}) {
        for (const ReplicaId id : conf_.voters) {
          if (is_drained(id) != drained) continue;
          if (could_lead(id)) return {StepKind::kTransfer, id, {}};
        }
      }
      return {StepKind::kWait, {}, {}};
    }
    for (auto choose : {&Planner::confirm, &Planner::add, &Planner::change_voters,
                        &Planner::remove_learner, &Planner::settle}) {
      if (Step step = (this->*choose)(); step.kind != StepKind::kNothing) return step;
    }
    return {as_wanted() ? StepKind::kNothing : StepKind::kWait, {}, {}};
  }

 private:
  static Step nothing() { return {}; }

  bool in_conf(ReplicaId id) const {
    return contains(conf_.voters, id) || contains(conf_.learners, id);
  }
  const registry::MemberRecord* record_of(ReplicaId id) const {
    const auto at = std::find_if(wanted_.begin(), wanted_.end(),
                                 [&](const registry::MemberRecord& m) { return m.replica == id; });
    return at == wanted_.end() ? nullptr : &*at;
  }
  bool wanted_in(ReplicaId id) const {
    const registry::MemberRecord* record = record_of(id);
    return record && !record->leaving;
  }
  bool wanted_voter(ReplicaId id) const {
    const registry::MemberRecord* record = record_of(id);
    return record && !record->leaving && record->voter;
  }
  bool is_drained(ReplicaId id) const { return contains(facts_.drained, id); }
  const raft::MemberProgress* progress_of(ReplicaId id) const {
    for (const raft::MemberProgress& p : facts_.members) {
      if (p.id == id) return &p;
    }
    return nullptr;
  }
  bool live(ReplicaId id) const {
    if (id == facts_.leader) return true;
    const raft::MemberProgress* progress = progress_of(id);
    if (!progress || !progress->recent_active) return false;
    return !facts_.answered || contains(*facts_.answered, id.node());
  }
  bool caught_up(ReplicaId id) const {
    const raft::MemberProgress* progress = progress_of(id);
    return progress && live(id) && progress->state == raft::ProgressState::kReplicate &&
           progress->match_index + kCaughtUpEntries >= facts_.last_index;
  }
  bool could_lead(ReplicaId id) const {
    return wanted_voter(id) && caught_up(id) && !contains(facts_.paused_successors, id);
  }
  size_t live_among(const std::vector<ReplicaId>& ids) const {
    return static_cast<size_t>(
        std::count_if(ids.begin(), ids.end(), [&](ReplicaId id) { return live(id); }));
  }

  bool share_a_zone(ReplicaId a, ReplicaId b) const {
    const auto of_a = facts_.zones.find(a.node());
    const auto of_b = facts_.zones.find(b.node());
    return of_a != facts_.zones.end() && of_b != facts_.zones.end() && of_a->second == of_b->second;
  }
  /// True if the loss of one zone would leave no majority of these voters alive.
  bool depend_on_a_zone(const std::vector<ReplicaId>& voters) const {
    return std::ranges::any_of(voters, [&](ReplicaId lost) {
      const auto remains = [&](ReplicaId id) { return live(id) && !share_a_zone(id, lost); };
      return static_cast<size_t>(std::ranges::count_if(voters, remains)) <= voters.size() / 2;
    });
  }

  /// A node has one replica of a group at a time, so this one cannot start before a voter has left.
  bool waits_for_predecessor(ReplicaId replica) const {
    return std::any_of(conf_.voters.begin(), conf_.voters.end(), [&](ReplicaId id) {
      return !wanted_voter(id) && id.node() == replica.node();
    });
  }

  /// True if this voter does not wait for a successor: it can never vote again, or its successor
  /// cannot start before it has left.
  bool makes_way(ReplicaId voter) const {
    const auto follows_it = [&](const registry::MemberRecord& m) {
      return m.replica != voter && m.replica.node() == voter.node() && wanted_voter(m.replica);
    };
    return contains(facts_.lost, voter) || std::ranges::any_of(wanted_, follows_it);
  }

  size_t wanted_voters() const {
    return static_cast<size_t>(std::ranges::count_if(
        wanted_, [](const registry::MemberRecord& m) { return m.voter && !m.leaving; }));
  }

  /// Adds those of the `departing` voters to `next` that cannot leave yet, live ones first.
  void retain(std::vector<ReplicaId> departing, std::vector<ReplicaId>& next) const {
    std::stable_partition(departing.begin(), departing.end(),
                          [&](ReplicaId id) { return live(id); });
    const auto vacated = static_cast<size_t>(
        std::ranges::count_if(departing, [&](ReplicaId id) { return makes_way(id); }));
    const size_t needed = std::min(wanted_voters(), conf_.voters.size());
    std::vector<ReplicaId> spare;
    for (const ReplicaId id : departing) {
      const bool lacks_successor = next.size() + vacated < needed && !makes_way(id);
      (lacks_successor ? next : spare).push_back(id);
    }
    for (const ReplicaId id : spare) {
      if (live(id) && live_among(next) <= next.size() / 2) next.push_back(id);
    }
  }

  /// The new set of voters that `leader` may propose, sorted. Equals the current one if no change
  /// is allowed. The learner `postponed` is not promoted.
  std::vector<ReplicaId> target(ReplicaId leader, ReplicaId postponed = raft::kNoReplica) const {
    std::vector<ReplicaId> next;
    std::vector<ReplicaId> to_demote;
    std::vector<ReplicaId> leavers;
    for (ReplicaId id : conf_.voters) {
      if (wanted_voter(id) || id == leader) {
        next.push_back(id);
      } else if (wanted_in(id)) {
        to_demote.push_back(id);
      } else {
        leavers.push_back(id);
      }
    }
    for (ReplicaId id : conf_.learners) {
      if (!wanted_voter(id) || !caught_up(id) || id == postponed) continue;
      next.push_back(id);
      // It takes the place of a dead voter, which would otherwise raise the quorum.
      const auto dead = std::ranges::find_if(to_demote, [&](ReplicaId old) { return !live(old); });
      if (dead != to_demote.end()) to_demote.erase(dead);
    }
    // Those to demote come first, because their data stays anyway.
    std::vector<ReplicaId>& demoted_to = live_among(next) < next.size() ? next : leavers;
    demoted_to.insert(demoted_to.begin(), to_demote.begin(), to_demote.end());
    retain(std::move(leavers), next);
    std::sort(next.begin(), next.end());
    if (live_among(next) <= next.size() / 2) return conf_.voters;
    const bool more_to_come =
        std::any_of(wanted_.begin(), wanted_.end(), [&](const registry::MemberRecord& m) {
          return wanted_voter(m.replica) && !contains(next, m.replica);
        });
    const bool worse = next.size() == conf_.voters.size() + 1 && next.size() % 2 == 0;
    if (worse && more_to_come && wanted_voter(leader)) return conf_.voters;
    return next;
  }

  /// True if `id` could lead once it votes, and could then take the vote from this leader.
  bool could_take_over(ReplicaId id) const {
    return id != facts_.leader && could_lead(id) && !contains(target(id), facts_.leader);
  }

  /// The learner that must not vote beside this leader, which has to leave: their zone would have
  /// one vote too many until the next leader acts. None if no other member could take over.
  ReplicaId postponed_learner() const {
    if (wanted_voter(facts_.leader)) return raft::kNoReplica;
    for (const ReplicaId id : conf_.learners) {
      if (!share_a_zone(id, facts_.leader) || !could_take_over(id)) continue;
      const auto is_alternative = [&](const registry::MemberRecord& m) {
        return m.replica != id && could_take_over(m.replica);
      };
      if (std::ranges::any_of(wanted_, is_alternative)) return id;
    }
    return raft::kNoReplica;
  }

  /// The member whose place this voter has taken, as far as the registry does not know that yet.
  ReplicaId predecessor_of(const registry::MemberRecord& voter) const {
    // The change was cancelled too late. The voter stays, because its predecessor is out of the
    // configuration and may never take the vote back.
    const bool is_cancelled = contains(facts_.may_stay, voter.replica);
    if (!is_cancelled && !wanted_voter(voter.replica)) return raft::kNoReplica;
    for (const registry::MemberRecord& m : wanted_) {
      // The change was requested again, and a second copy on the same node would be wasted.
      if (is_cancelled && !m.leaving && m.replica.node() == voter.replica.node()) return m.replica;
    }
    for (const registry::MemberRecord& m : wanted_) {
      const bool is_removed = m.voter && m.confirmed && !in_conf(m.replica);
      const bool is_demoted =
          !m.voter && !m.confirmed && !m.leaving && contains(conf_.learners, m.replica);
      if (is_cancelled ? is_removed : (is_removed && m.leaving) || is_demoted) return m.replica;
    }
    return raft::kNoReplica;
  }

  Step confirm() {
    // A cancellation between two separate reports would leave a voter too many or too few.
    for (const registry::MemberRecord& m : wanted_) {
      if (m.confirmed || !contains(conf_.voters, m.replica)) continue;
      const ReplicaId from = predecessor_of(m);
      if (from == raft::kNoReplica) continue;
      return {StepKind::kConfirmMoved, m.replica, {}, from, !record_of(from)->voter};
    }
    for (const registry::MemberRecord& m : wanted_) {
      if ((m.leaving || m.confirmed) && !in_conf(m.replica))
        return {StepKind::kConfirmRemoved, m.replica, {}};
    }
    return nothing();
  }
  Step add() {
    for (const registry::MemberRecord& m : wanted_) {
      if (!m.leaving && !in_conf(m.replica)) return {StepKind::kAddLearner, m.replica, {}};
    }
    return nothing();
  }
  /// True if a future voter cannot vote yet, for another reason than a predecessor on its node.
  bool awaits_voters() const {
    return std::any_of(wanted_.begin(), wanted_.end(), [&](const registry::MemberRecord& m) {
      return wanted_voter(m.replica) && !contains(conf_.voters, m.replica) &&
             !caught_up(m.replica) && !waits_for_predecessor(m.replica);
    });
  }

  /// True if `next` would make the group depend on one zone, while a learner is catching up that
  /// may avoid it.
  bool is_premature(const std::vector<ReplicaId>& next) const {
    return awaits_voters() && depend_on_a_zone(next) && !depend_on_a_zone(conf_.voters);
  }

  Step change_voters() {
    if (facts_.together && awaits_voters()) return nothing();
    if (const ReplicaId next = successor(); next != raft::kNoReplica) {
      return {StepKind::kTransfer, next, {}};
    }
    const std::vector<ReplicaId> next = target(facts_.leader, postponed_learner());
    if (is_premature(next)) return nothing();
    Step step;
    for (ReplicaId id : next) {
      if (!contains(conf_.voters, id)) {
        step = {StepKind::kPromote, id, std::move(step.changes)};
        step.changes.push_back({raft::ConfChangeOp::kAddVoter, id});
      }
    }
    for (ReplicaId id : conf_.voters) {
      if (contains(next, id)) continue;
      const bool demoted = wanted_in(id);
      step = {demoted ? StepKind::kDemote : StepKind::kRemove, id, std::move(step.changes)};
      step.changes.push_back(
          {demoted ? raft::ConfChangeOp::kAddLearner : raft::ConfChangeOp::kRemove, id});
    }
    if (step.changes.size() > 1) return {StepKind::kChangeVoters, {}, std::move(step.changes)};
    step.changes.clear();
    return step;
  }
  /// The voter that should take over because this leader must leave. None if the leader stays, or
  /// if the next leader could not remove it.
  ReplicaId successor() const {
    if (wanted_voter(facts_.leader)) return raft::kNoReplica;
    const raft::MemberProgress* best = nullptr;
    for (ReplicaId id : conf_.voters) {
      if (!could_take_over(id)) continue;
      const raft::MemberProgress* progress = progress_of(id);
      if (best && is_drained(id) != is_drained(best->id)) {
        if (!is_drained(id)) best = progress;
        continue;
      }
      if (host::is_better_successor(facts_.group, *progress, best)) best = progress;
    }
    return best ? best->id : raft::kNoReplica;
  }
  Step remove_learner() {
    for (ReplicaId id : conf_.learners) {
      if (!wanted_in(id)) return {StepKind::kRemove, id, {}};
    }
    return nothing();
  }
  Step settle() {
    // A successor can vote before its predecessor leaves. A cancellation must still remove it then.
    const bool has_surplus = conf_.voters.size() > wanted_voters();
    for (const registry::MemberRecord& m : wanted_) {
      if (m.leaving || m.confirmed || (m.voter && has_surplus)) continue;
      if (contains(m.voter ? conf_.voters : conf_.learners, m.replica)) {
        return {StepKind::kSettle, m.replica, {}};
      }
    }
    return nothing();
  }
  bool as_wanted() const {
    return std::all_of(conf_.voters.begin(), conf_.voters.end(),
                       [&](ReplicaId id) { return wanted_voter(id); }) &&
           std::none_of(conf_.learners.begin(), conf_.learners.end(),
                        [&](ReplicaId id) { return wanted_voter(id); });
  }

  std::span<const registry::MemberRecord> wanted_;
  const GroupFacts& facts_;
  const raft::ConfState& conf_;
};

}  // namespace

std::string_view step_name(StepKind kind) {
  static constexpr std::string_view kNames[] = {
      "nothing", "wait",   "confirm removal", "settle",        "confirm move",       "add learner",
      "promote", "remove", "demote",          "change voters", "transfer leadership"};
  static_assert(std::size(kNames) == static_cast<size_t>(StepKind::kTransfer) + 1);
  return kNames[static_cast<size_t>(kind)];
}

Step next_step(std::span<const registry::MemberRecord> wanted, const GroupFacts& facts) {
  return Planner(wanted, facts).next();
}

bool changes_voters(const Step& step) {
  // This includes the removal of a learner, for which the same treatment does no harm.
  return step.kind == StepKind::kPromote || step.kind == StepKind::kDemote ||
         step.kind == StepKind::kRemove || step.kind == StepKind::kChangeVoters;
}

raft::ConfChange change_for(const Step& step) {
  raft::ConfChange change;
  switch (step.kind) {
    case StepKind::kAddLearner:
    case StepKind::kDemote:
      change.changes.push_back({raft::ConfChangeOp::kAddLearner, step.replica});
      break;
    case StepKind::kPromote:
      change.changes.push_back({raft::ConfChangeOp::kAddVoter, step.replica});
      break;
    case StepKind::kRemove:
      change.changes.push_back({raft::ConfChangeOp::kRemove, step.replica});
      break;
    case StepKind::kChangeVoters:
      change.changes = step.changes;
      break;
    case StepKind::kNothing:
    case StepKind::kWait:
    case StepKind::kConfirmRemoved:
    case StepKind::kSettle:
    case StepKind::kConfirmMoved:
    case StepKind::kTransfer:
      break;
  }
  return change;
}

}  // namespace multiraft::cluster
