// Followers that apply in sweeps, on whole hosts on simulated machines.

#include <gtest/gtest.h>

#include "host/replica/apply_pace.h"
#include "host/testing/sim_hosts.h"

namespace multiraft::host::testing {
namespace {

/// Nobody but the test waits for the followers.
class Sweeps : public ::testing::Test {
 protected:
  static constexpr int64_t kMomentNs = SimHosts::kHeartbeatNs / 5;

  HostOptions options() {
    HostOptions options;
    options.is_awaited = [this](GroupId, StateMachine&) { return awaited_; };
    return options;
  }
  uint64_t lag() { return s_.status(0).raft.applied_index - s_.status(1).raft.applied_index; }
  void write(size_t bytes = 1) {
    ASSERT_TRUE(s_.put(0, "k", std::string(bytes, 'v')).is_ok());
    s_.pass(env::kMillisecond);
  }
  /// Returns the largest lag meanwhile.
  uint64_t write_for(int64_t ns, size_t bytes = 1) {
    uint64_t lag_max = 0;
    for (const env::MonotonicTime end = s_.now() + ns; s_.now() < end;) {
      write(bytes);
      lag_max = std::max(lag_max, lag());
    }
    return lag_max;
  }
  /// Ends early in the interval between two sweeps.
  void fall_behind() {
    write_for(2 * SimHosts::kElectionNs);
    for (int i = 0; i < 100 && lag() > 2; ++i) write();
    for (int i = 0; i < 100 && lag() < 4; ++i) write();
    ASSERT_EQ(lag(), 4U);
  }

  bool awaited_ = false;
  SimHosts s_{1, options()};
};

TEST_F(Sweeps, BusyFollower_LagsUntilTheNextHeartbeat_AndThenHibernates) {
  fall_behind();
  s_.pass(kMomentNs);
  EXPECT_EQ(lag(), 4U);
  s_.pass(SimHosts::kHeartbeatNs);
  EXPECT_EQ(lag(), 0U);
  s_.pass((ApplyPace::kQuietTicks + 1) * SimHosts::kHeartbeatNs);
  EXPECT_EQ(s_.stats(1).groups_hibernating, 1U);
  write();
  s_.pass(kMomentNs);
  EXPECT_EQ(lag(), 0U);
}

TEST_F(Sweeps, StateIsAwaited_FollowerKeepsUp) {
  awaited_ = true;
  EXPECT_LE(write_for(2 * SimHosts::kElectionNs), 2U);
}

TEST_F(Sweeps, ForwardedWrite_ItsAnswerBringsTheCommitIndex) {
  awaited_ = true;
  for (int i = 0; i < 10; ++i) {
    const SimHosts::Write write = s_.start_write(1, kv::encode_put("k", "v"));
    ASSERT_TRUE(s_.until([&] { return write->has_value(); }));
    EXPECT_GE(s_.status(1).raft.hard_state.commit, (*write)->index);
  }
}

TEST_F(Sweeps, LargeValues_DoNotPileUp) {
  fall_behind();
  write_for(SimHosts::kHeartbeatNs, ApplyPace::kSweepBytes);
  EXPECT_LE(write_for(3 * SimHosts::kHeartbeatNs, ApplyPace::kSweepBytes), 2U);
}

TEST_F(Sweeps, ReadThatNeedsNoState_KeepsTheFollowerPatient) {
  for (const ReadMode mode : {ReadMode::kLocal, ReadMode::kLinearizable}) {
    fall_behind();
    ReplicaId leader;
    s_.host(1).read_within({.needs_state = false}, SimHosts::kGroup, mode,
                           [&](const ReadPermit& permit) { leader = permit.leader; });
    ASSERT_TRUE(s_.until([&] { return leader != ReplicaId(); }, kMomentNs));
    EXPECT_GT(write_for(2 * SimHosts::kHeartbeatNs), 4U);
  }
}

TEST_F(Sweeps, LinearizableRead_DoesNotWaitForTheSweep) {
  fall_behind();
  const env::MonotonicTime asked = s_.now();
  ASSERT_TRUE(s_.put(0, "k", "new").is_ok());
  EXPECT_EQ(s_.get(1, "k"), "new");
  EXPECT_LT(s_.now() - asked, kMomentNs);
}

TEST_F(Sweeps, LocalRead_SeesTheLastWrite) {
  fall_behind();
  ASSERT_TRUE(s_.put(0, "k", "new").is_ok());
  EXPECT_EQ(s_.get(1, "k", ReadMode::kLocal), "new");
}

TEST_F(Sweeps, LocalRead_WithoutTheLeader_SeesWhatIsKnownAsCommitted) {
  fall_behind();
  ASSERT_TRUE(s_.put(0, "k", "new").is_ok());
  write();
  s_.set_paused(0, true);
  const env::MonotonicTime asked = s_.now();
  EXPECT_EQ(s_.get(1, "k", ReadMode::kLocal), "new");
  EXPECT_LT(s_.now() - asked, kMomentNs);
}

TEST_F(Sweeps, Inspection_LeavesTheFollowerPatient) {
  fall_behind();
  bool inspected = false;
  s_.host(1).inspect(SimHosts::kGroup,
                     [&](const ReadPermit& permit) { inspected = permit.status.is_ok(); });
  s_.pass(kMomentNs);
  EXPECT_TRUE(inspected);
  EXPECT_EQ(lag(), 4U);
}

TEST_F(Sweeps, LeaderEnds_FollowersApplyBeforeTheElection) {
  fall_behind();
  const LogIndex known = s_.status(1).raft.hard_state.commit;
  s_.crash(0);
  s_.pass(5 * env::kMillisecond);
  EXPECT_GE(s_.status(1).raft.applied_index, known);
  EXPECT_TRUE(s_.until([this] { return s_.leads(1) || s_.leads(2); }, SimHosts::kHeartbeatNs));
}

}  // namespace
}  // namespace multiraft::host::testing
