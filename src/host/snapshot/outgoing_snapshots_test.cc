#include "host/snapshot/outgoing_snapshots.h"

#include <gtest/gtest.h>

namespace multiraft::host {
namespace {

constexpr int64_t kHeartbeat = 100 * env::kMillisecond;
constexpr int64_t kSilence = 10 * env::kSecond;
constexpr ReplicaId kMember{2};
constexpr ReplicaId kOther{3};

class OutgoingSnapshotsTest : public ::testing::Test {
 protected:
  std::optional<int64_t> fail(uint64_t stream, StatusCode why = StatusCode::kUnavailable,
                              uint64_t random = 0) {
    return snapshots_.failed(stream, why, kHeartbeat, random);
  }
  /// The member reports `match`. The leader has applied 1,000 entries.
  void follow(uint64_t match, int64_t now_ns, bool answers = true) {
    raft::MemberProgress member;
    member.recent_active = answers;
    member.id = kMember;
    member.match_index = LogIndex(match);
    snapshots_.follow({&member, 1}, LogIndex(1'000), /*tail_entries=*/100, kSilence, {now_ns});
  }
  LogIndex floor() { return snapshots_.floor(LogIndex(1'000)); }

  OutgoingSnapshots snapshots_;
};

TEST_F(OutgoingSnapshotsTest, Log_IsKeptUntilTheMemberHasCaughtUp) {  // trap 43
  snapshots_.sent(kMember, LogIndex(500), 1);
  EXPECT_EQ(floor(), LogIndex(500));
  ASSERT_TRUE(snapshots_.arrived(1, {0}));
  EXPECT_EQ(floor(), LogIndex(500)) << "what was written meanwhile is needed next";
  follow(700, 1);
  EXPECT_EQ(floor(), LogIndex(700));
  follow(949, 2);
  EXPECT_EQ(floor(), LogIndex(949));
  follow(950, 3);
  EXPECT_EQ(floor(), LogIndex(1'000)) << "the tail that everybody has will do";
}

TEST_F(OutgoingSnapshotsTest, MemberThatLaggedOnlyALittle_HoldsTheLogUntilItHasInstalled) {
  snapshots_.sent(kMember, LogIndex(980), 1);
  ASSERT_TRUE(snapshots_.arrived(1, {0}));
  follow(960, 1);
  EXPECT_EQ(floor(), LogIndex(980));
  follow(980, 2);
  EXPECT_EQ(floor(), LogIndex(1'000));
}

TEST_F(OutgoingSnapshotsTest, Member_WithoutProgress_OrThatLeft_HoldsNothingBack) {
  snapshots_.sent(kMember, LogIndex(500), 1);
  ASSERT_TRUE(snapshots_.arrived(1, {0}));
  follow(600, kSilence - 1);
  follow(600, 2 * kSilence - 2);
  EXPECT_EQ(floor(), LogIndex(600));
  follow(600, 2 * kSilence - 1);
  EXPECT_EQ(floor(), LogIndex(1'000));

  snapshots_.sent(kMember, LogIndex(500), 2);
  ASSERT_TRUE(snapshots_.arrived(2, {0}));
  snapshots_.follow({}, LogIndex(1'000), 100, kSilence, {1});
  EXPECT_EQ(floor(), LogIndex(1'000));
}

TEST_F(OutgoingSnapshotsTest, MemberThatDoesNotAnswerEither_HoldsTheLogForATenthOfTheTime) {
  snapshots_.sent(kMember, LogIndex(500), 1);
  ASSERT_TRUE(snapshots_.arrived(1, {0}));
  follow(600, 1);
  // It installs the snapshot, and is between two heartbeats when looked at.
  follow(600, kSilence / 2);
  follow(600, kSilence / 2 + kHeartbeat, false);
  EXPECT_EQ(floor(), LogIndex(600));
  follow(600, kSilence / 2 + kSilence / 10, false);
  EXPECT_EQ(floor(), LogIndex(1'000));
}

TEST_F(OutgoingSnapshotsTest, Outcome_OfADisplacedStream_SaysNothing) {
  snapshots_.sent(kMember, LogIndex(500), 1);
  snapshots_.sent(kOther, LogIndex(400), 2);
  snapshots_.sent(kMember, LogIndex(600), 3);
  EXPECT_EQ(fail(1), std::nullopt);
  EXPECT_FALSE(snapshots_.arrived(1, {0}));
  EXPECT_TRUE(snapshots_.in_flight_to(kMember));
  EXPECT_EQ(fail(3), 0);
  EXPECT_FALSE(snapshots_.in_flight_to(kMember));
  EXPECT_TRUE(snapshots_.in_flight_to(kOther));
  EXPECT_EQ(floor(), LogIndex(400));
}

TEST_F(OutgoingSnapshotsTest, Pauses_GrowWithEachFailure_UntilOneArrives) {
  std::vector<int64_t> pauses;
  for (uint64_t stream = 1; stream <= 9; ++stream) {
    snapshots_.sent(kMember, LogIndex(500), stream);
    pauses.push_back(*fail(stream) / env::kMillisecond);
  }
  EXPECT_EQ(pauses, (std::vector<int64_t>{0, 200, 400, 800, 1'600, 3'200, 6'400, 10'000, 10'000}));
  snapshots_.sent(kMember, LogIndex(500), 10);
  ASSERT_TRUE(snapshots_.arrived(10, {0}));
  snapshots_.sent(kMember, LogIndex(900), 11);
  EXPECT_EQ(fail(11), 0) << "the first failure may be chance";
  snapshots_.sent(kOther, LogIndex(500), 12);
  EXPECT_EQ(fail(12, StatusCode::kNoSpace), env::kSecond) << "a full disk is not";
}

TEST_F(OutgoingSnapshotsTest, MemberThatTakesOthersFirst_IsAskedAgainSoon_AndNotInStep) {
  for (uint64_t stream = 1; stream <= 20; ++stream) {
    snapshots_.sent(kMember, LogIndex(500), stream);
    const auto pause = fail(stream, StatusCode::kOverloaded, stream);
    EXPECT_EQ(pause, kHeartbeat + static_cast<int64_t>(stream));
  }
}

}  // namespace
}  // namespace multiraft::host
