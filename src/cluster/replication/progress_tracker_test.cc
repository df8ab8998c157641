#include "cluster/replication/progress_tracker.h"

#include <gtest/gtest.h>

namespace multiraft::cluster {
namespace {

using nodes::CopyState;

class ProgressTrackerTest : public ::testing::Test {
 protected:
  ProgressTrackerTest() {
    replica_.group = GroupId(7);
    replica_.has_leader = replica_.has_state = true;
    member_.id = ReplicaId(2);
    member_.state = raft::ProgressState::kReplicate;
    member_.recent_active = true;
  }
  /// Two seconds later the group has committed `commit`, and this replica has `own`.
  bool follow(uint64_t commit, uint64_t own) {
    replica_.group_commit = LogIndex(commit);
    replica_.commit = replica_.applied = LogIndex(own);
    now_ = now_ + 2 * env::kSecond;
    tracker_.update({{}, {replica_}}, now_);
    return tracker_.report().behind.empty();
  }
  /// The same at the leader, whose member has `match`.
  CopyState lead(uint64_t commit, uint64_t match) {
    member_.match_index = LogIndex(match);
    member_.next_index = LogIndex(match + 1);
    replica_.leading.emplace().members = {member_};
    follow(commit, commit);
    return tracker_.report().copies_of(GroupId(7))->front().state;
  }

  ProgressTracker tracker_;
  host::ReplicaProgress replica_;
  raft::MemberProgress member_;
  env::MonotonicTime now_;
};

TEST_F(ProgressTrackerTest, MemberUnderLoad_IsCurrentUntilItLagsForSeconds) {
  EXPECT_EQ(lead(10, 10), CopyState::kCurrent);
  EXPECT_EQ(lead(5'000, 4'000), CopyState::kCurrent);
  EXPECT_EQ(lead(9'000, 4'999), CopyState::kBehind);
  EXPECT_EQ(lead(9'500, 9'000), CopyState::kCurrent);
}

TEST_F(ProgressTrackerTest, ProbedMember_IsCurrentOnlyWhileItTakesPartInCommits) {
  member_.state = raft::ProgressState::kProbe;
  EXPECT_EQ(lead(10, 10), CopyState::kBehind);
  EXPECT_EQ(lead(20, 20), CopyState::kCurrent);
  EXPECT_EQ(lead(20, 20), CopyState::kBehind);
  EXPECT_EQ(lead(30, 29), CopyState::kBehind);
}

TEST_F(ProgressTrackerTest, Election_IsReportedOnlyOnceItLasts) {
  ASSERT_TRUE(follow(10, 10));
  replica_.has_leader = false;
  EXPECT_TRUE(follow(10, 10));
  EXPECT_TRUE(follow(10, 10));
  EXPECT_TRUE(tracker_.leaderless().empty());
  EXPECT_FALSE(follow(10, 10));
  EXPECT_EQ(tracker_.leaderless(), std::vector{GroupId(7)});
}

TEST_F(ProgressTrackerTest, ReplicaWithoutALeaderAtTheStart_IsReportedAtOnce) {
  replica_.has_leader = false;
  EXPECT_FALSE(follow(10, 10));
}

TEST_F(ProgressTrackerTest, TargetOfAMove_IsReportedOnlyIfItStaysBehindAfterItsSnapshot) {
  tracker_.update({}, {});
  replica_.has_state = replica_.has_leader = false;
  EXPECT_TRUE(follow(0, 0));
  EXPECT_TRUE(tracker_.leaderless().empty());
  for (int i = 0; i < 10; ++i) EXPECT_TRUE(follow(0, 0));
  EXPECT_EQ(tracker_.leaderless(), std::vector{GroupId(7)});
  replica_.has_state = true;
  for (int i = 0; i < 2; ++i) EXPECT_TRUE(follow(10, 5));
  EXPECT_FALSE(follow(10, 5));
}

TEST_F(ProgressTrackerTest, LeaderJustAfterTheStart_GivesItsMembersTimeToo) {
  replica_.has_leader = false;
  ASSERT_FALSE(follow(10, 10));
  replica_.has_leader = true;
  member_.state = raft::ProgressState::kProbe;
  EXPECT_EQ(lead(10, 0), CopyState::kCurrent);
}

TEST_F(ProgressTrackerTest, MemberOfANewLeader_IsBehindOnlyOnceItStaysProbed) {
  ASSERT_TRUE(follow(10, 10));
  member_.state = raft::ProgressState::kProbe;
  EXPECT_EQ(lead(10, 0), CopyState::kCurrent);
  EXPECT_EQ(lead(10, 0), CopyState::kCurrent);
  EXPECT_EQ(lead(10, 0), CopyState::kBehind);
}

TEST_F(ProgressTrackerTest, MemberBeforeTheLogStart_NeedsASnapshotAtOnce) {
  lead(10, 10);
  replica_.first_index = LogIndex(50);
  EXPECT_EQ(lead(60, 10), CopyState::kNeedsSnapshot);
}

TEST_F(ProgressTrackerTest, SilentMember_IsUnreachableOnlyAfterAWholeCheck) {
  member_.recent_active = false;
  EXPECT_EQ(lead(10, 10), CopyState::kCurrent);
  member_.missed_check = true;
  EXPECT_EQ(lead(10, 10), CopyState::kUnreachable);
}

TEST_F(ProgressTrackerTest, RestartedFollower_IsNotMeasuredByItsOwnOldCommitIndex) {
  replica_.has_leader = false;
  EXPECT_FALSE(follow(10, 10));
  replica_.has_leader = true;
  EXPECT_FALSE(follow(900, 10));
  EXPECT_TRUE(follow(910, 905));
}

TEST_F(ProgressTrackerTest, GroupThatIsNotReportedAgain_StaysUntilItIsRemoved) {
  lead(10, 10);
  EXPECT_FALSE(tracker_.update({}, now_));
  EXPECT_EQ(tracker_.report().led.size(), 1u);
  EXPECT_TRUE(tracker_.update({{GroupId(7)}, {}}, now_));
  EXPECT_TRUE(tracker_.report().led.empty());
}

}  // namespace
}  // namespace multiraft::cluster
