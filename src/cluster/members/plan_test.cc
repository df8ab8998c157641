#include "cluster/members/plan.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <rapidcheck.h>
#include <rapidcheck/gtest.h>

#include <algorithm>
#include <map>
#include <set>

#include "base/prng.h"
#include "raft/conf_change.h"

namespace multiraft::cluster {
namespace {

constexpr LogIndex kLast{10'000};

ReplicaId r(uint32_t n) { return ReplicaId::make(NodeId(n), n); }
std::vector<ReplicaId> rs(std::initializer_list<uint32_t> ns) {
  std::vector<ReplicaId> out;
  for (uint32_t n : ns) out.push_back(r(n));
  return out;
}
registry::MemberRecord voter(uint32_t n) { return {r(n), true, false, true}; }
registry::MemberRecord newcomer(uint32_t n) { return {r(n), true, false, false}; }
registry::MemberRecord learner(uint32_t n) { return {r(n), false, false, true}; }
registry::MemberRecord leaving(uint32_t n) { return {r(n), true, true, true}; }

/// The nodes 1 to 12. Nodes 1, 4 and 7 share a zone, and so on.
std::map<NodeId, std::string_view> three_zones() {
  std::map<NodeId, std::string_view> zones;
  for (uint32_t n = 1; n <= 12; ++n) zones[NodeId(n)] = std::string_view("abc").substr(n % 3, 1);
  return zones;
}

/// A group as its leader sees it. All members are live and up to date, unless a test changes that.
class View {
 public:
  View(uint32_t leader, std::initializer_list<uint32_t> voters,
       std::initializer_list<uint32_t> learners = {}) {
    facts_.leader = r(leader);
    facts_.conf.voters = rs(voters);
    facts_.conf.learners = rs(learners);
    facts_.last_index = kLast;
    for (ReplicaId id : facts_.conf.voters) add(id);
    for (ReplicaId id : facts_.conf.learners) add(id);
  }
  View& lost(uint32_t n) {
    facts_.lost.push_back(r(n));
    return dead(n);
  }
  View& may_stay(uint32_t n) {
    facts_.may_stay.push_back(r(n));
    return *this;
  }
  View& failed_to_take_over(uint32_t n) {
    facts_.paused_successors.push_back(r(n));
    return *this;
  }
  View& zones() {
    facts_.zones = three_zones();
    return *this;
  }
  View& dead(uint32_t n) {
    of(n).recent_active = false;
    return *this;
  }
  View& behind(uint32_t n) {
    of(n).match_index = LogIndex(1);
    return *this;
  }
  View& probing(uint32_t n) {
    of(n).state = raft::ProgressState::kProbe;
    return *this;
  }
  View& member(ReplicaId id, bool live) {
    facts_.conf.learners.push_back(id);
    add(id);
    progress_.back().recent_active = live;
    return *this;
  }
  View& together() {
    facts_.together = true;
    return *this;
  }
  View& joint() {
    facts_.conf.voters_outgoing = facts_.conf.voters;
    return *this;
  }
  /// Only these nodes answered the leader's request.
  View& answered(std::initializer_list<uint32_t> nodes) {
    facts_.answered.emplace();
    for (uint32_t n : nodes) facts_.answered->push_back(NodeId(n));
    return *this;
  }
  Step next(const std::vector<registry::MemberRecord>& wanted) {
    facts_.members = progress_;
    return next_step(wanted, facts_);
  }

 private:
  void add(ReplicaId id) {
    raft::MemberProgress p;
    p.id = id;
    p.match_index = kLast;
    p.state = raft::ProgressState::kReplicate;
    p.recent_active = true;
    progress_.push_back(p);
  }
  raft::MemberProgress& of(uint32_t n) {
    return *std::find_if(progress_.begin(), progress_.end(),
                         [&](const auto& p) { return p.id == r(n); });
  }
  GroupFacts facts_;
  std::vector<raft::MemberProgress> progress_;
};

raft::ConfChangeSingle promoted(uint32_t n) { return {raft::ConfChangeOp::kAddVoter, r(n)}; }
raft::ConfChangeSingle demoted(uint32_t n) { return {raft::ConfChangeOp::kAddLearner, r(n)}; }
raft::ConfChangeSingle removed(uint32_t n) { return {raft::ConfChangeOp::kRemove, r(n)}; }
Step change(std::vector<raft::ConfChangeSingle> changes) {
  return {StepKind::kChangeVoters, {}, std::move(changes)};
}

Step moved(uint32_t from, uint32_t to) { return {StepKind::kConfirmMoved, r(to), {}, r(from)}; }

TEST(Plan, LeaderWhoseStateDiffers_AddsNobody_UntilItHasHandedOver) {
  std::vector<registry::MemberRecord> wanted{leaving(1), voter(2), voter(3), newcomer(4)};
  EXPECT_EQ(View(1, {1, 2, 3}).next(wanted).kind, StepKind::kAddLearner);
  wanted[0].differs = true;
  EXPECT_EQ(View(1, {1, 2, 3}).behind(2).behind(3).next(wanted).kind, StepKind::kWait);
  EXPECT_EQ(View(1, {1, 2, 3}).dead(2).next(wanted), (Step{StepKind::kTransfer, r(3), {}}));
}

TEST(Plan, AsWanted_IsNothing) {
  EXPECT_EQ(View(1, {1, 2}, {3}).next({voter(1), voter(2), learner(3)}), Step{});
}

// A move was cancelled too late, and the next one goes to the node that the first had reached.
TEST(Plan, VotersThatComeTogether_DoNotWaitForOneWhosePredecessorStillVotes) {
  const ReplicaId second_on_4 = ReplicaId::make(NodeId(4), 9);
  View view(1, {1, 2, 4}, {3});
  view.member(second_on_4, false).together();
  const Step step =
      view.next({voter(1), leaving(2), newcomer(3), leaving(4), {second_on_4, true, false, false}});
  EXPECT_THAT(step.changes,
              ::testing::Contains(raft::ConfChangeSingle{raft::ConfChangeOp::kRemove, r(4)}));
}

TEST(Plan, AfterTheJointChangeOfAMove_BothMembersAreReportedTogether) {
  EXPECT_EQ(View(1, {1, 2, 4}).next({voter(1), voter(2), leaving(3), newcomer(4)}), moved(3, 4));
  EXPECT_EQ(View(1, {1, 2, 4}).next({voter(1), voter(2), leaving(3), voter(4)}),
            (Step{StepKind::kConfirmRemoved, r(3), {}}));
  EXPECT_EQ(View(1, {1, 2, 4}, {3}).next({voter(1), voter(2), {r(3), false}, newcomer(4)}),
            (Step{StepKind::kConfirmMoved, r(4), {}, r(3), true}));
}

TEST(Plan, SuccessorThatVotesBeforeItsPredecessorLeaves_IsNotReportedYet) {
  EXPECT_EQ(View(1, {1, 4}).behind(4).next({leaving(1), newcomer(4)}).kind, StepKind::kWait);
}

// Seeds 4137 and 5487 of multiraft_sim.
TEST(Plan, Move_CancelledAfterItsJointChange_KeepsTheNewVoter) {
  const registry::MemberRecord cancelled{r(4), true, true, false};
  EXPECT_EQ(View(1, {1, 2, 4}).may_stay(4).next({voter(1), voter(2), voter(3), cancelled}),
            moved(3, 4));
  EXPECT_EQ(View(1, {1, 2, 3}, {4}).may_stay(4).next({voter(1), voter(2), voter(3), cancelled}),
            (Step{StepKind::kRemove, r(4), {}}));
  const registry::MemberRecord again{ReplicaId::make(NodeId(4), 9)};
  EXPECT_EQ(View(1, {1, 2, 4}).may_stay(4).next({voter(1), voter(2), leaving(3), cancelled, again}),
            (Step{StepKind::kConfirmMoved, r(4), {}, again.replica}));
}

// Seed 94439 of multiraft_sim.
TEST(Plan, NewVoterOfACancelledMove_ThatTheRegistryWouldNotKeep_IsNotReported) {
  const registry::MemberRecord cancelled{r(4), true, true, false};
  EXPECT_EQ(View(1, {1, 2, 4}).next({voter(1), voter(2), voter(3), cancelled}),
            (Step{StepKind::kConfirmRemoved, r(3), {}}));
}

TEST(Plan, NewMember_IsALearnerFirst) {  // trap 25
  EXPECT_EQ(View(1, {1}).next({voter(1), newcomer(2)}), (Step{StepKind::kAddLearner, r(2), {}}));
}

TEST(Plan, Learner_IsPromotedOnlyOnceCaughtUpAndLive) {
  const std::vector<registry::MemberRecord> wanted{voter(1), voter(2)};
  EXPECT_EQ(View(1, {1}, {2}).next(wanted), (Step{StepKind::kPromote, r(2), {}}));
  EXPECT_EQ(View(1, {1}, {2}).behind(2).next(wanted).kind, StepKind::kWait);
  EXPECT_EQ(View(1, {1}, {2}).dead(2).next(wanted).kind, StepKind::kWait);
  EXPECT_EQ(View(1, {1}, {2}).probing(2).next(wanted).kind, StepKind::kWait);
}

TEST(Plan, WantedLearner_IsNotPromoted) {
  EXPECT_EQ(View(1, {1}, {2}).next({voter(1), learner(2)}), Step{});
}

TEST(Plan, LeavingReplica_IsRemovedAndThenConfirmed) {
  const std::vector<registry::MemberRecord> wanted{voter(1), voter(2), leaving(3)};
  EXPECT_EQ(View(1, {1, 2, 3}).next(wanted), (Step{StepKind::kRemove, r(3), {}}));
  EXPECT_EQ(View(1, {1, 2}).next(wanted), (Step{StepKind::kConfirmRemoved, r(3), {}}));
}

TEST(Plan, MemberInItsRole_IsReportedOnce) {
  const registry::MemberRecord unconfirmed{r(2), true, false, false};
  EXPECT_EQ(View(1, {1, 2}).next({voter(1), unconfirmed}), (Step{StepKind::kSettle, r(2), {}}));
  EXPECT_EQ(View(1, {1}, {2}).behind(2).next({voter(1), unconfirmed}).kind, StepKind::kWait);
}

TEST(Plan, RemovalCalledOffTooLate_IsConfirmedAndNotUndone) {  // trap 27
  EXPECT_EQ(View(1, {1}).next({voter(1), voter(2)}), (Step{StepKind::kConfirmRemoved, r(2), {}}));
}

TEST(Plan, LeavingReplica_IsNeverAdded) {  // trap 27
  EXPECT_EQ(View(1, {1}).next({voter(1), leaving(2)}).kind, StepKind::kConfirmRemoved);
}

TEST(Plan, ReplicaNobodyWants_IsRemoved) {
  EXPECT_EQ(View(1, {1, 2, 3}).next({voter(1), voter(2)}), (Step{StepKind::kRemove, r(3), {}}));
  EXPECT_EQ(View(1, {1, 2}, {3}).next({voter(1), voter(2)}), (Step{StepKind::kRemove, r(3), {}}));
}

TEST(Plan, Replacement_VotesFromTheMomentWhenTheOldOneGoes) {
  const std::vector<registry::MemberRecord> wanted{voter(1), voter(2), leaving(3), voter(4)};
  EXPECT_EQ(View(1, {1, 2, 3}, {4}).next(wanted), change({promoted(4), removed(3)}));
  EXPECT_EQ(View(1, {1, 2, 3}, {4}).behind(4).next(wanted).kind, StepKind::kWait);
}

TEST(Plan, SilentVoter_WaitsForItsSuccessor_UnlessItIsLost) {
  const std::vector<registry::MemberRecord> wanted{voter(1), voter(2), leaving(3), voter(4)};
  EXPECT_EQ(View(1, {1, 2, 3}, {4}).dead(3).behind(4).next(wanted).kind, StepKind::kWait);
  EXPECT_EQ(View(1, {1, 2, 3}, {4}).lost(3).behind(4).next(wanted),
            (Step{StepKind::kRemove, r(3), {}}));
}

TEST(Plan, SilentSuccessor_CostsNoVoter) {
  const std::vector<registry::MemberRecord> wanted{voter(1), voter(2), leaving(3), newcomer(4)};
  EXPECT_EQ(View(1, {1, 2, 3}, {4}).dead(4).next(wanted).kind, StepKind::kWait);
  EXPECT_EQ(View(1, {1, 2, 3}, {4}).answered({1, 2, 3}).next(wanted).kind, StepKind::kWait);
}

TEST(Plan, AllSuccessorsDead_AsManyOldOnesStayAsAreWanted) {
  const std::vector<registry::MemberRecord> wanted{leaving(1), leaving(2), leaving(3), voter(4),
                                                   voter(5)};
  EXPECT_EQ(View(1, {1, 2, 3}, {4, 5}).dead(4).dead(5).next(wanted).kind, StepKind::kRemove);
  EXPECT_EQ(View(1, {1, 2}, {4, 5})
                .dead(4)
                .dead(5)
                .next({leaving(1), leaving(2), voter(4), voter(5)})
                .kind,
            StepKind::kWait);
}

TEST(Plan, Voter_NeedsOneSuccessor_AndDoesNotWaitForFurtherLearners) {
  EXPECT_EQ(View(1, {1, 2, 3}, {4, 5})
                .behind(5)
                .next({voter(1), voter(2), leaving(3), newcomer(4), newcomer(5)}),
            change({promoted(4), removed(3)}));
}

TEST(Plan, SuccessorOnTheSameNode_ComesOnlyOnceTheOldOneHasGone) {
  const ReplicaId again = ReplicaId::make(NodeId(2), 9);
  const std::vector<registry::MemberRecord> wanted{voter(1), leaving(2), {again, true, false}};
  EXPECT_EQ(View(1, {1, 2}).next(wanted), (Step{StepKind::kAddLearner, again, {}}));
  View view(1, {1, 2});
  view.member(again, false);
  EXPECT_EQ(view.next(wanted), (Step{StepKind::kRemove, r(2), {}}));
}

TEST(Plan, LiveVoterWhoseLossStopsTheGroup_Stays) {
  const std::vector<registry::MemberRecord> wanted{voter(1), leaving(2), voter(3)};
  EXPECT_EQ(View(1, {1, 2, 3}).dead(3).next(wanted).kind, StepKind::kWait);
  EXPECT_EQ(View(1, {1, 2, 3}).next(wanted), (Step{StepKind::kRemove, r(2), {}}));
  // Enough members are left, but most of them are dead.
  EXPECT_EQ(View(1, {1, 2, 3, 4, 5})
                .dead(2)
                .dead(3)
                .next({voter(1), voter(2), voter(3), leaving(4), leaving(5)})
                .kind,
            StepKind::kWait);
}

TEST(Plan, DeadVoters_GoFirst) {
  EXPECT_EQ(View(1, {1, 2, 3, 4}).dead(4).next({voter(1), voter(2), leaving(3), newcomer(5)}).kind,
            StepKind::kAddLearner);
  EXPECT_EQ(View(1, {1, 2, 3, 4}, {5})
                .dead(4)
                .behind(5)
                .next({voter(1), voter(2), leaving(3), leaving(4), voter(5)}),
            (Step{StepKind::kRemove, r(4), {}}));
}

TEST(Plan, VoterWantedAsLearner_IsDemoted) {
  EXPECT_EQ(View(1, {1, 2, 3}).next({voter(1), voter(2), learner(3)}),
            (Step{StepKind::kDemote, r(3), {}}));
}

TEST(Plan, RemovalWithDemotion_IsOneJointChange) {
  // With {1,3} or {1,2} in between, the loss of one node would stop the group.
  EXPECT_EQ(View(1, {1, 2, 3}).next({voter(1), learner(2), leaving(3)}),
            change({demoted(2), removed(3)}));
  EXPECT_EQ(View(1, {1, 2, 3}).dead(3).next({voter(1), learner(2), leaving(3)}),
            change({demoted(2), removed(3)}));
}

TEST(Plan, LeaderThatIsToLearn_HandsOverBeforeAnybodyGoes) {
  EXPECT_EQ(View(2, {1, 2, 3}).next({voter(1), learner(2), leaving(3)}),
            (Step{StepKind::kTransfer, r(1), {}}));
}

TEST(Plan, Demotion_WaitsWhileAnyOfThoseThatStayIsSilent) {
  const std::vector<registry::MemberRecord> wanted{voter(1), voter(2), voter(3), learner(4),
                                                   leaving(5)};
  EXPECT_EQ(View(1, {1, 2, 3, 4, 5}).dead(2).next(wanted), (Step{StepKind::kRemove, r(5), {}}));
  EXPECT_EQ(View(1, {1, 2, 3, 4}).dead(2).next({voter(1), voter(2), voter(3), learner(4)}).kind,
            StepKind::kWait);
}

TEST(Plan, TwoDeadVoters_TheOnlyLearnerTakesThePlaceOfOne) {
  const Step step = View(1, {1, 2, 3, 4, 5}, {6})
                        .dead(4)
                        .dead(5)
                        .next({voter(1), voter(2), voter(3), voter(4), learner(5), voter(6)});
  const std::vector<raft::ConfChangeSingle> swap{{raft::ConfChangeOp::kAddVoter, r(6)},
                                                 {raft::ConfChangeOp::kAddLearner, r(5)}};
  EXPECT_EQ(step, (Step{StepKind::kChangeVoters, {}, swap}));
}

TEST(Plan, WhoDidNotAnswer_IsNotLive) {
  const std::vector<registry::MemberRecord> wanted{voter(1), leaving(2), voter(3)};
  EXPECT_EQ(View(1, {1, 2, 3}).answered({2}).next(wanted).kind, StepKind::kWait);
  EXPECT_EQ(View(1, {1, 2, 3}).answered({3}).next(wanted), (Step{StepKind::kRemove, r(2), {}}));
  EXPECT_EQ(View(1, {1}, {2}).answered({}).next({voter(1), voter(2)}).kind, StepKind::kWait);
}

TEST(Plan, OneVoter_DoesNotBecomeTwoOnTheWayToThree) {
  const std::vector<registry::MemberRecord> wanted{voter(1), voter(2), voter(3)};
  EXPECT_EQ(View(1, {1}, {2, 3}).dead(3).next(wanted).kind, StepKind::kWait);
  EXPECT_EQ(View(1, {1}, {2, 3}).next(wanted), change({promoted(2), promoted(3)}));
}

TEST(Plan, LeaderThatIsToGo_HandsOverToACaughtUpVoter) {  // trap 26
  const std::vector<registry::MemberRecord> wanted{leaving(1), voter(2), voter(3)};
  EXPECT_EQ(View(1, {1, 2, 3}).behind(2).next(wanted), (Step{StepKind::kTransfer, r(3), {}}));
  EXPECT_EQ(View(2, {1, 2, 3}).next(wanted), (Step{StepKind::kRemove, r(1), {}}));
  EXPECT_EQ(View(1, {1, 2, 3}).dead(2).dead(3).next(wanted).kind, StepKind::kWait);
}

TEST(Plan, LeaderThatIsToGo_LeavesOutVotersThatHaveFailedToTakeOver) {
  const std::vector<registry::MemberRecord> wanted{leaving(1), voter(2), voter(3)};
  EXPECT_EQ(View(1, {1, 2, 3}).failed_to_take_over(2).next(wanted).replica, r(3));
  EXPECT_EQ(View(1, {1, 2, 3}).failed_to_take_over(3).next(wanted).replica, r(2));
  EXPECT_EQ(View(1, {1, 2, 3}).failed_to_take_over(2).failed_to_take_over(3).next(wanted).kind,
            StepKind::kWait);
}

TEST(Plan, LeaderThatIsToGo_StaysWhileNoOtherLeaderCouldLetItGo) {
  const std::vector<registry::MemberRecord> wanted{leaving(1), voter(2), voter(3)};
  EXPECT_EQ(View(1, {1, 2, 3}).dead(3).next(wanted).kind, StepKind::kWait)
      << "2 would lead a group of which 1 is still needed";
}

TEST(Plan, OneOfTwoVotersLeaves_TheOtherTakesOver) {  // trap 26
  const std::vector<registry::MemberRecord> wanted{leaving(1), voter(2)};
  EXPECT_EQ(View(1, {1, 2}).next(wanted), (Step{StepKind::kTransfer, r(2), {}}));
  EXPECT_EQ(View(2, {1, 2}).next(wanted), (Step{StepKind::kRemove, r(1), {}}));
}

// Seed 194 of multiraft_sim --schedule zones. Of the voters {3,4,5,6}, one zone would have half.
TEST(Plan, NoVoterStays_TheSuccessorInTheZoneOfTheLeaderVotesLast) {
  EXPECT_EQ(View(3, {1, 2, 3}, {4, 5, 6})
                .together()
                .zones()
                .next({leaving(1), leaving(2), leaving(3), newcomer(4), newcomer(5), newcomer(6)}),
            change({promoted(4), promoted(5), removed(1), removed(2)}));
  const std::vector<registry::MemberRecord> rest{leaving(3), voter(4), voter(5), newcomer(6)};
  EXPECT_EQ(View(3, {3, 4, 5}, {6}).together().zones().next(rest).kind, StepKind::kTransfer);
  EXPECT_EQ(View(4, {3, 4, 5}, {6}).together().zones().next(rest),
            change({promoted(6), removed(3)}));
}

TEST(Plan, SuccessorInTheZoneOfTheLeader_VotesAtOnce_IfNoOtherOneCanTakeOver) {
  EXPECT_EQ(View(1, {1}, {4}).zones().next({leaving(1), newcomer(4)}),
            (Step{StepKind::kPromote, r(4), {}}));
  EXPECT_EQ(View(1, {1, 2, 3}, {4})
                .behind(2)
                .behind(3)
                .zones()
                .next({leaving(1), voter(2), voter(3), newcomer(4)}),
            (Step{StepKind::kPromote, r(4), {}}));
}

TEST(Plan, MoveOfAllVoters_CancelledBetweenItsTwoChanges_KeepsOneVoterInEachZone) {
  const auto cancelled = [](uint32_t n) { return registry::MemberRecord{r(n), true, true, false}; };
  View view(3, {3, 4, 5}, {6});
  view.zones().may_stay(5).may_stay(6);
  EXPECT_EQ(view.next({voter(1), voter(2), voter(3), voter(4), cancelled(5), cancelled(6)}),
            moved(1, 5));
  EXPECT_EQ(view.next({voter(3), voter(4), voter(5), cancelled(6)}),
            (Step{StepKind::kRemove, r(6), {}}));
}

// A move from {1,2,3} was cancelled after its first change, so no operation is running.
TEST(Plan, Rollback_WaitsForTheFormerVoters_EvenIfTheirNodesAreDead) {
  const std::vector<registry::MemberRecord> wanted{newcomer(1), voter(2), newcomer(3), leaving(4),
                                                   leaving(6)};
  View view(2, {2, 4, 6}, {1, 3});
  view.dead(1).dead(3);
  EXPECT_EQ(view.answered({1, 2, 3, 4, 6}).next(wanted).kind, StepKind::kWait);
  EXPECT_EQ(view.answered({2, 4, 6}).next(wanted).kind, StepKind::kWait);
}

TEST(Plan, Rollback_DoesNotGiveAZoneTwoVotes_WhileAReplicaCatchesUp) {
  const std::vector<registry::MemberRecord> wanted{newcomer(1), voter(2), newcomer(3), leaving(4),
                                                   leaving(6)};
  EXPECT_EQ(View(2, {2, 4, 6}, {1, 3}).zones().behind(3).next(wanted).kind, StepKind::kWait);
  EXPECT_EQ(View(2, {2, 4, 6}, {1, 3}).zones().dead(3).next(wanted).kind, StepKind::kWait);
  EXPECT_EQ(View(2, {2, 4, 6}, {1, 3}).zones().behind(3).dead(6).next(wanted),
            change({promoted(1), removed(6)}))
      << "a dead voter is still replaced at once";
}

TEST(Plan, OnlyVoterThatIsToGo_WaitsForASuccessor) {
  EXPECT_EQ(View(1, {1}, {2}).behind(2).next({leaving(1), voter(2)}).kind, StepKind::kWait);
}

TEST(Plan, JointConfiguration_IsLeftAlone) {  // trap 23
  EXPECT_EQ(View(1, {1, 2}).joint().next({voter(1), voter(2), voter(3)}).kind, StepKind::kWait);
}

TEST(Plan, Change_IsOneOperation) {
  EXPECT_EQ(change_for({StepKind::kAddLearner, r(2), {}}).changes[0].op,
            raft::ConfChangeOp::kAddLearner);
  EXPECT_EQ(change_for({StepKind::kPromote, r(2), {}}).changes[0].op,
            raft::ConfChangeOp::kAddVoter);
  EXPECT_EQ(change_for({StepKind::kDemote, r(2), {}}).changes[0].op,
            raft::ConfChangeOp::kAddLearner);
  EXPECT_EQ(change_for({StepKind::kRemove, r(2), {}}).changes[0].op, raft::ConfChangeOp::kRemove);
  EXPECT_TRUE(change_for({StepKind::kTransfer, r(2), {}}).changes.empty());
}

// -- Random starts, goals and dead nodes: repeats steps until there is none left.

struct World {
  raft::ConfState conf;
  ReplicaId leader;
  std::vector<registry::MemberRecord> wanted;
  std::set<ReplicaId> dead;
  std::set<ReplicaId> behind;
  std::set<ReplicaId> starting;  ///< The node responds, but the replica does not yet.
  bool together = false;
  bool has_zones = false;
};

size_t live_voters(const World& w, const raft::ConfState& conf) {
  return static_cast<size_t>(std::count_if(conf.voters.begin(), conf.voters.end(),
                                           [&](ReplicaId id) { return !w.dead.contains(id); }));
}
bool has_quorum(const World& w, const raft::ConfState& conf) {
  return live_voters(w, conf) > conf.voters.size() / 2;
}

Step step_of(const World& w) {
  std::vector<raft::MemberProgress> progress;
  for (const auto* ids : {&w.conf.voters, &w.conf.learners}) {
    for (ReplicaId id : *ids) {
      raft::MemberProgress p;
      p.id = id;
      p.recent_active = !w.dead.contains(id) && !w.starting.contains(id);
      p.state = raft::ProgressState::kReplicate;
      p.match_index = w.behind.contains(id) ? LogIndex(1) : kLast;
      progress.push_back(p);
    }
  }
  GroupFacts facts{GroupId(1), w.leader, w.conf, kLast, progress, {}, w.together, {}};
  if (w.has_zones) facts.zones = three_zones();
  facts.answered.emplace();
  for (const raft::MemberProgress& p : progress) {
    if (!w.dead.contains(p.id)) facts.answered->push_back(p.id.node());
  }
  std::ranges::sort(*facts.answered);
  return next_step(w.wanted, facts);
}

World random_world(Prng& random) {
  World w;
  for (uint32_t n = 1; n <= 7; ++n) {
    switch (random.below(3)) {
      case 0:
        w.conf.voters.push_back(r(n));
        break;
      case 1:
        if (random.chance(0.5)) w.conf.learners.push_back(r(n));
        break;
      default:
        break;
    }
    if (random.chance(0.7)) w.wanted.push_back({r(n), random.chance(0.8), random.chance(0.4)});
    if (random.chance(0.2)) w.dead.insert(r(n));
    if (random.chance(0.3)) w.behind.insert(r(n));
  }
  if (w.conf.voters.empty()) {
    w.conf.voters.push_back(r(8));
    w.wanted.push_back(voter(8));
  }
  w.leader = w.conf.voters[random.below(w.conf.voters.size())];
  w.dead.erase(w.leader);
  w.behind.erase(w.leader);
  w.has_zones = random.chance(0.5);
  return w;
}

/// Takes one step and checks that it was allowed. False if there is none.
bool take_step(World& w) {
  const Step step = step_of(w);
  switch (step.kind) {
    case StepKind::kNothing:
    case StepKind::kWait:
      return false;
    case StepKind::kSettle:
      for (registry::MemberRecord& m : w.wanted) {
        if (m.replica != step.replica) continue;
        RC_ASSERT(!m.confirmed && !m.leaving);
        m.confirmed = true;
      }
      return true;
    case StepKind::kConfirmMoved:
      RC_ASSERT(std::ranges::count(w.conf.voters, step.replica) == 1);
      RC_ASSERT(std::ranges::count(w.conf.voters, step.predecessor) == 0);
      RC_ASSERT((std::ranges::count(w.conf.learners, step.predecessor) == 1) == step.is_demotion);
      for (registry::MemberRecord& m : w.wanted) {
        m.confirmed |= m.replica == step.replica || m.replica == step.predecessor;
      }
      std::erase_if(w.wanted, [&](const registry::MemberRecord& m) {
        return m.replica == step.predecessor && !step.is_demotion;
      });
      return true;
    case StepKind::kConfirmRemoved:
      RC_ASSERT(std::erase_if(w.wanted, [&](const registry::MemberRecord& m) {
                  return m.replica == step.replica && m.leaving;
                }) == 1);
      return true;
    case StepKind::kTransfer:
      RC_ASSERT(!w.dead.contains(step.replica) && !w.behind.contains(step.replica));
      RC_ASSERT(std::count(w.conf.voters.begin(), w.conf.voters.end(), step.replica) == 1);
      w.leader = step.replica;
      return true;
    default:
      break;
  }
  bool demotes = false;
  int promoted = 0;  // Promotions come first in a change.
  for (const raft::ConfChangeSingle& single : change_for(step).changes) {
    const auto record =
        std::find_if(w.wanted.begin(), w.wanted.end(),
                     [&](const registry::MemberRecord& m) { return m.replica == single.replica; });
    const bool stays = record != w.wanted.end() && !record->leaving;
    RC_ASSERT(stays == (single.op != raft::ConfChangeOp::kRemove));
    if (single.op == raft::ConfChangeOp::kAddVoter) {
      RC_ASSERT(record->voter && !w.dead.contains(single.replica) &&
                !w.behind.contains(single.replica));
      ++promoted;
    }
    if (step.kind != StepKind::kAddLearner && single.op == raft::ConfChangeOp::kAddLearner) {
      const bool is_replaced = w.dead.contains(single.replica) && promoted-- > 0;
      demotes |= !is_replaced;
    }
  }
  auto next = raft::next_conf_state(w.conf, change_for(step));
  RC_ASSERT(next.is_ok());
  if (!next->voters_outgoing.empty()) {
    // The joint configuration ends by itself once both majorities have committed it.
    RC_ASSERT(next->auto_leave);
    next = raft::next_conf_state(*next, {});
    RC_ASSERT(next.is_ok());
  }
  if (demotes) RC_ASSERT(live_voters(w, *next) == next->voters.size());
  RC_ASSERT(!next->voters.empty());
  const auto wanted_voters = static_cast<size_t>(std::ranges::count_if(
      w.wanted, [](const registry::MemberRecord& m) { return m.voter && !m.leaving; }));
  RC_ASSERT(next->voters.size() >= std::min(w.conf.voters.size(), wanted_voters));
  if (has_quorum(w, w.conf)) RC_ASSERT(has_quorum(w, *next));
  RC_ASSERT(std::count(next->voters.begin(), next->voters.end(), w.leader) == 1);
  w.conf = *next;
  return true;
}

bool reached(const World& w) {
  std::vector<ReplicaId> voters;
  std::vector<ReplicaId> learners;
  for (const registry::MemberRecord& m : w.wanted) {
    if (m.leaving) return false;
    (m.voter ? voters : learners).push_back(m.replica);
  }
  return w.conf.voters == voters && w.conf.learners == learners;
}

TEST(Plan, DeadAndLiveVotersToDemote_TheDeadOneIsNotKeptInstead) {
  Prng random(1122601683);
  World w = random_world(random);
  int steps = 0;
  while (take_step(w)) ASSERT_LT(++steps, 100);
}

RC_GTEST_PROP(Plan, AnyWorld_StepsAreSafeAndEnd, (uint64_t seed)) {
  Prng random(seed);
  World w = random_world(random);
  int steps = 0;
  while (take_step(w)) RC_ASSERT(++steps < 100);
  // All members recover and catch up. Then the goal must be reached, if it has a voter at all.
  w.dead.clear();
  w.behind.clear();
  while (take_step(w)) RC_ASSERT(++steps < 100);
  const bool has_goal =
      std::any_of(w.wanted.begin(), w.wanted.end(),
                  [](const registry::MemberRecord& m) { return m.voter && !m.leaving; });
  if (has_goal) {
    RC_ASSERT(reached(w));
    RC_ASSERT(step_of(w) == Step{});
  } else {
    RC_ASSERT(!w.conf.voters.empty());
  }
}

RC_GTEST_PROP(Plan, AnyWorld_WhoseNodesPauseAtAnyStep_KeepsItsVoters, (uint64_t seed)) {
  Prng random(seed);
  World w = random_world(random);
  w.together = random.chance(0.3);
  for (int round = 0; round < 40; ++round) {
    const ReplicaId id = r(1 + static_cast<uint32_t>(random.below(7)));
    if (w.dead.erase(id) == 0 && id != w.leader && random.chance(0.5)) w.dead.insert(id);
    if (random.chance(0.3)) w.behind.erase(id);
    take_step(w);
  }
}

bool tolerates_loss_of_a_zone(const std::vector<ReplicaId>& voters) {
  static const std::map<NodeId, std::string_view> kZones = three_zones();
  std::map<std::string_view, size_t> in_zone;
  for (const ReplicaId id : voters) ++in_zone[kZones.at(id.node())];
  return std::ranges::all_of(
      in_zone, [&](const auto& zone) { return voters.size() - zone.second > voters.size() / 2; });
}

/// Three or five voters on the nodes 1 to 12, sorted.
std::vector<ReplicaId> random_tolerant_voters(Prng& random) {
  const size_t count = random.chance(0.5) ? 3 : 5;
  for (;;) {
    std::set<ReplicaId> chosen;
    while (chosen.size() < count) chosen.insert(r(1 + static_cast<uint32_t>(random.below(12))));
    std::vector<ReplicaId> voters(chosen.begin(), chosen.end());
    if (tolerates_loss_of_a_zone(voters)) return voters;
  }
}

RC_GTEST_PROP(Plan, MoveBetweenSetsThatTolerateTheLossOfAZone_SoDoesEachStep, (uint64_t seed)) {
  Prng random(seed);
  World w;
  w.together = random.chance(0.5);
  w.has_zones = true;
  w.conf.voters = random_tolerant_voters(random);
  w.leader = w.conf.voters[random.below(w.conf.voters.size())];
  const std::vector<ReplicaId> goal = random_tolerant_voters(random);
  for (uint32_t n = 1; n <= 12; ++n) {
    const bool votes = std::ranges::count(w.conf.voters, r(n)) > 0;
    if (std::ranges::count(goal, r(n)) > 0) {
      w.wanted.push_back(votes ? voter(n) : newcomer(n));
      if (!votes) w.starting.insert(r(n));
      if (!votes && random.chance(0.3)) w.dead.insert(r(n));
    } else if (votes) {
      w.wanted.push_back(random.chance(0.8) ? leaving(n) : learner(n));
    }
  }
  w.behind = w.starting;
  // The new replicas start and catch up in a random order.
  for (int steps = 0;;) {
    while (take_step(w)) {
      RC_ASSERT(++steps < 100);
      RC_ASSERT(tolerates_loss_of_a_zone(w.conf.voters));
    }
    if (w.behind.empty()) break;
    const auto at = static_cast<std::ptrdiff_t>(random.below(w.behind.size()));
    const ReplicaId id = *std::next(w.behind.begin(), at);
    if (w.dead.erase(id) == 0 && w.starting.erase(id) == 0) w.behind.erase(id);
  }
  RC_ASSERT(reached(w));
}

}  // namespace
}  // namespace multiraft::cluster
