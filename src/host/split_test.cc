// Ranges that are split and merged, on whole hosts on simulated machines with states in memory.

#include <gtest/gtest.h>

#include <set>

#include "base/coverage.h"
#include "base/range_groups.h"
#include "host/testing/sim_hosts.h"

namespace multiraft::host::testing {
namespace {

constexpr GroupId kParent = kFirstRangeGroup;
constexpr GroupId kChild{kFirstRangeGroup.value + 1};
constexpr size_t kLeader = 0, kFollower = 1, kOther = 2;

class SplitTest : public ::testing::Test {
 protected:
  explicit SplitTest(uint64_t seed = 1, bool leases = false) : s_(seed, options(leases), kParent) {
    write(kv::encode_claim("", ""));
    for (const char* key : {"a", "m", "z"}) EXPECT_TRUE(s_.put(kLeader, key, "1").is_ok());
  }

  HostOptions options(bool leases = false) {
    HostOptions options;
    options.leases = leases;
    options.compaction.entries = 100;
    options.compaction.tail_entries = 10;
    options.snapshot_bytes_per_second = 100'000;
    options.was_destroyed = [this](ReplicaId replica) { return destroyed_.contains(replica); };
    return options;
  }
  static ReplicaId child_on(size_t i) { return ReplicaId::make(NodeId(i + 1), 2); }
  static kv::SplitRange split_at(std::string_view key, uint64_t version = 1) {
    return {version, key, {kChild, {child_on(0), child_on(1), child_on(2)}, {}}};
  }

  WriteResult result_of(const SimHosts::Write& write) {
    EXPECT_TRUE(s_.until([&] { return write->has_value(); }));
    return write->has_value() ? **write : WriteResult{};
  }
  WriteResult write(SharedBytes command, GroupId group = {}) {
    WriteResult result = result_of(s_.start_write(kLeader, std::move(command), group));
    EXPECT_TRUE(result.status.is_ok()) << result.status.to_string();
    return result;
  }
  SimHosts::Write start_split(const kv::SplitRange& split, size_t at = kLeader) {
    auto answer = std::make_shared<std::optional<WriteResult>>();
    s_.host(at).propose_admin(kParent, s_.status(at).raft.hard_state.term, kv::encode_split(split),
                              s_.host(at).executor(0),
                              [answer](WriteResult result) { *answer = std::move(result); });
    return answer;
  }
  void split() {
    const WriteResult result = result_of(start_split(split_at("m")));
    ASSERT_TRUE(result.status.is_ok()) << result.status.to_string();
    ASSERT_EQ(result.result.code, 0u);
  }
  bool hosts_child(size_t i) { return s_.status(i, kChild).group == kChild; }
  bool all_host_child() { return hosts_child(0) && hosts_child(1) && hosts_child(2); }
  Status create_child(size_t i) {
    std::optional<Status> created;
    s_.host(i).create_replica(kChild, child_on(i), {}, s_.host(i).executor(0),
                              [&](Status status) { created = std::move(status); });
    EXPECT_TRUE(s_.until([&] { return created.has_value(); }));
    return *created;
  }
  void destroy(size_t i, GroupId group, ReplicaId replica) {
    destroyed_.insert(replica);
    std::optional<Status> gone;
    s_.host(i).destroy_replica(group, replica, s_.host(i).executor(0),
                               [&](Status status) { gone = std::move(status); });
    EXPECT_TRUE(s_.until([&] { return gone.has_value(); }) && gone->is_ok());
  }
  std::string local(size_t i, const std::string& key, GroupId group) {
    return s_.get(i, key, ReadMode::kLocal, group);
  }
  /// Checks at each node that every key has its value and is served by one of the two ranges.
  void expect_whole() {
    for (size_t i = 0; i < SimHosts::kNodes; ++i) {
      EXPECT_EQ(s_.get(i, "a"), "1");
      EXPECT_EQ(s_.get(i, "m", ReadMode::kLinearizable, kChild), "1");
      EXPECT_EQ(s_.get(i, "z", ReadMode::kLinearizable, kChild), "1");
      EXPECT_NE(s_.get(i, "m"), "1");
      EXPECT_NE(s_.get(i, "a", ReadMode::kLinearizable, kChild), "1");
    }
  }

  std::set<ReplicaId> destroyed_;
  SimHosts s_;
};

TEST_F(SplitTest, Split_MakesAGroupThatHasALeaderAtOnce) {
  const env::MonotonicTime before = s_.now();
  split();
  ASSERT_TRUE(s_.until([&] { return s_.leads(kLeader, kChild); }));
  EXPECT_LT(s_.now() - before, 2 * SimHosts::kHeartbeatNs);
  expect_whole();
  EXPECT_EQ(write(kv::encode_put("m", "2")).result.code,
            static_cast<uint64_t>(kv::ResultCode::kNotInRange));
  EXPECT_EQ(write(kv::encode_put("m", "2"), kChild).result.code, 0u);
}

class SplitWithLeases : public SplitTest {
 protected:
  SplitWithLeases() : SplitTest(1, true) {}
};

TEST_F(SplitWithLeases, Child_HasALeaderAtOnce) {
  const env::MonotonicTime before = s_.now();
  split();
  ASSERT_TRUE(s_.until([&] { return s_.leads(kLeader, kChild); }));
  EXPECT_LT(s_.now() - before, 2 * SimHosts::kHeartbeatNs);
  expect_whole();
}

class MergeTest : public SplitTest {
 protected:
  MergeTest() {
    split();
    EXPECT_TRUE(s_.until([&] { return s_.leads(kLeader, kChild) && all_host_child(); }));
  }
  void freeze() {
    write(kv::encode_merge_step(kv::CommandKind::kFreeze, {kParent, kChild, 2, 2}), kChild);
  }
  SimHosts::Write start_absorb(std::vector<ReplicaId> voters) {
    auto answer = std::make_shared<std::optional<WriteResult>>();
    const kv::MergeStep step{kParent, kChild, 2, 2, std::move(voters)};
    s_.host(kLeader).propose_admin(kParent, s_.status(kLeader).raft.hard_state.term,
                                   kv::encode_merge_step(kv::CommandKind::kAbsorb, step),
                                   s_.host(kLeader).executor(0),
                                   [answer](WriteResult result) { *answer = std::move(result); });
    return answer;
  }
  std::vector<ReplicaId> voters() { return s_.status(kLeader).raft.conf_state.voters; }
};

TEST_F(MergeTest, Absorb_ThatAssumesOtherVoters_IsRefused) {
  freeze();
  std::vector<ReplicaId> others = voters();
  others.back() = ReplicaId::make(others.back().node(), 9);
  EXPECT_EQ(result_of(start_absorb(others)).status.code(), StatusCode::kConflict);
  EXPECT_TRUE(result_of(start_absorb(voters())).status.is_ok());
}

TEST_F(MergeTest, Absorb_WaitsForTheFrozenState) {
  const SimHosts::Write absorb = start_absorb(voters());
  s_.pass(3 * SimHosts::kHeartbeatNs);
  EXPECT_FALSE(absorb->has_value());
  freeze();
  EXPECT_TRUE(result_of(absorb).status.is_ok());
  for (size_t i = 0; i < SimHosts::kNodes; ++i) EXPECT_EQ(s_.get(i, "z"), "1");
}

TEST_F(MergeTest, Persist_MakesTheStateSurviveWithoutALeader) {
  write(kv::encode_put("z", "2"), kChild);
  ASSERT_EQ(s_.get(kFollower, "z", ReadMode::kLinearizable, kChild), "2");
  std::optional<Status> durable;
  s_.host(kFollower).persist(kChild, env::kSecond, s_.host(kFollower).executor(0),
                             [&](Status status) { durable = std::move(status); });
  ASSERT_TRUE(s_.until([&] { return durable.has_value(); }) && durable->is_ok());
  for (size_t i = 0; i < SimHosts::kNodes; ++i) s_.crash(i, env::CrashMode::kKeepNone);
  s_.start(kFollower);
  EXPECT_EQ(local(kFollower, "z", kChild), "2");
}

// The first candidate of the new range asks once, and then not again for two heartbeats.
TEST_F(SplitTest, RequestsForVotes_ThatComeBeforeTheReplica_AreAnsweredByIt) {
  const env::MonotonicTime before = s_.now();
  for (const size_t slow : {kFollower, kOther}) s_.machine(slow).set_paused("snapshots", true);
  split();
  s_.pass(SimHosts::kHeartbeatNs / 2);
  EXPECT_FALSE(s_.leads(kLeader, kChild));
  for (const size_t slow : {kFollower, kOther}) s_.machine(slow).set_paused("snapshots", false);
  ASSERT_TRUE(s_.until([&] { return s_.leads(kLeader, kChild); }));
  EXPECT_LT(s_.now() - before, 3 * SimHosts::kHeartbeatNs / 2);
}

TEST_F(SplitTest, Write_ThatComesBeforeTheReplica_WaitsForIt) {
  s_.machine(kLeader).set_paused("snapshots", true);
  split();
  const SimHosts::Write early = s_.start_write(kLeader, kv::encode_put("m", "2"), kChild);
  s_.pass(SimHosts::kHeartbeatNs / 2);
  EXPECT_FALSE(early->has_value());
  s_.machine(kLeader).set_paused("snapshots", false);
  EXPECT_TRUE(result_of(early).status.is_ok());
  EXPECT_EQ(s_.get(kFollower, "m", ReadMode::kLinearizable, kChild), "2");
}

TEST_F(SplitTest, EmptyReplica_PowerLostBetweenItsSavedStateAndItsLog_IsFilledAgain) {
  ASSERT_TRUE(create_child(kFollower).is_ok());
  s_.machine(kFollower).set_paused("snapshots", true);
  split();
  s_.pass(SimHosts::kHeartbeatNs);
  s_.machine(kFollower).set_paused("log-0", true);
  s_.machine(kFollower).set_paused("snapshots", false);
  s_.pass(SimHosts::kHeartbeatNs);
  s_.crash(kFollower, env::CrashMode::kKeepNone);
  const uint64_t ignored = CoverageMark::hits_of("saved state of an interrupted birth ignored");
  s_.start(kFollower);
  EXPECT_GT(CoverageMark::hits_of("saved state of an interrupted birth ignored"), ignored);
  s_.pass(3 * SimHosts::kElectionNs);
  expect_whole();
}

TEST_F(SplitTest, Writes_ThatComeBeforeTheReplica_AreLimited) {
  s_.machine(kLeader).set_paused("snapshots", true);
  split();
  std::vector<SimHosts::Write> early;
  for (int i = 0; i < 2'000; ++i) {
    early.push_back(s_.start_write(kLeader, kv::encode_put("m", "2"), kChild));
  }
  s_.pass(SimHosts::kHeartbeatNs / 2);
  EXPECT_FALSE(early.front()->has_value());
  EXPECT_TRUE(early.back()->has_value());
  s_.machine(kLeader).set_paused("snapshots", false);
}

TEST_F(SplitTest, Write_ThatComesLongBeforeTheReplica_IsRefused) {
  s_.machine(kLeader).set_paused("snapshots", true);
  split();
  const SimHosts::Write early = s_.start_write(kLeader, kv::encode_put("m", "2"), kChild);
  s_.pass(2 * SimHosts::kHeartbeatNs);
  s_.machine(kLeader).set_paused("snapshots", false);
  EXPECT_EQ(result_of(early).status.code(), StatusCode::kNotFound);
}

TEST_F(SplitTest, StaleSplit_HasNoEffect) {
  split();
  ASSERT_TRUE(s_.until([&] { return all_host_child(); }));
  kv::SplitRange again = split_at("b");
  again.child.group = GroupId(kChild.value + 1);
  EXPECT_EQ(result_of(start_split(again)).result.code,
            static_cast<uint64_t>(kv::ResultCode::kStaleRange));
  // The place reserved for its replica is free again.
  again.version = 2;
  EXPECT_EQ(result_of(start_split(again)).result.code, 0u);
  EXPECT_TRUE(s_.until([&] { return s_.leads(kLeader, again.child.group); }));
}

TEST_F(SplitTest, Proposal_InAnotherTermOrWithOtherMembers_IsRefused) {
  EXPECT_EQ(result_of(start_split(split_at("m"), kFollower)).status.code(), StatusCode::kNotLeader);
  kv::SplitRange fewer = split_at("m");
  fewer.child.voters.pop_back();
  EXPECT_EQ(result_of(start_split(fewer)).status.code(), StatusCode::kConflict);
  kv::SplitRange as_learner = fewer;
  as_learner.child.learners = {child_on(2)};
  EXPECT_EQ(result_of(start_split(as_learner)).status.code(), StatusCode::kConflict);
  EXPECT_EQ(s_.get(kLeader, "z"), "1");
}

TEST_F(SplitTest, PowerLostEverywhere_RightAfterTheSplit_LosesNothing) {
  split();
  for (size_t i = 0; i < SimHosts::kNodes; ++i) s_.crash(i, env::CrashMode::kKeepNone);
  for (size_t i = 0; i < SimHosts::kNodes; ++i) s_.start(i);
  ASSERT_TRUE(s_.until([&] { return all_host_child(); }));
  expect_whole();
}

TEST_F(SplitTest, Process_ThatReplaysTheSplit_KeepsWhatTheChildHasTaken) {
  split();
  ASSERT_TRUE(s_.until([&] { return all_host_child(); }));
  ASSERT_TRUE(s_.put(kLeader, "z", "2", kChild).is_ok());
  s_.pass(SimHosts::kElectionNs);
  for (size_t i = 0; i < SimHosts::kNodes; ++i) s_.crash(i);
  for (size_t i = 0; i < SimHosts::kNodes; ++i) s_.start(i);
  for (size_t i = 0; i < SimHosts::kNodes; ++i) {
    EXPECT_EQ(s_.get(i, "z", ReadMode::kLinearizable, kChild), "2");
    EXPECT_EQ(s_.get(i, "a"), "1");
  }
}

TEST_F(SplitTest, Follower_ThatWasAway_GetsItsChildFromTheLog) {
  s_.crash(kFollower);
  split();
  ASSERT_TRUE(s_.until([&] { return hosts_child(kLeader) && hosts_child(kOther); }));
  s_.start(kFollower);
  ASSERT_TRUE(s_.until([&] { return hosts_child(kFollower); }));
  EXPECT_EQ(s_.stats(kFollower).snapshots_installed, 0u);
  expect_whole();
}

TEST_F(SplitTest, Follower_ThatGetsTheParentBehindTheSplit_HasNoChildUntilItIsCreated) {
  s_.crash(kFollower);
  split();
  for (int i = 0; i < 300; ++i) ASSERT_TRUE(s_.put(kLeader, "a", "1").is_ok());
  s_.start(kFollower);
  ASSERT_TRUE(s_.until([&] { return s_.stats(kFollower).snapshots_installed > 0; }));
  EXPECT_FALSE(hosts_child(kFollower));
  EXPECT_TRUE(create_child(kFollower).is_ok());
  ASSERT_TRUE(s_.until([&] { return local(kFollower, "m", kChild) == "1"; }));
  expect_whole();
}

TEST_F(SplitTest, EmptyReplicaOfTheChild_IsFilledByTheSplit) {
  ASSERT_TRUE(create_child(kFollower).is_ok());
  split();
  ASSERT_TRUE(s_.until([&] { return all_host_child(); }));
  expect_whole();
  EXPECT_EQ(s_.stats(kFollower).snapshots_installed, 0u);
  EXPECT_GT(CoverageMark::hits_of("split fills a replica that was waiting for a snapshot"), 0u);
  s_.crash(kFollower, env::CrashMode::kKeepNone);
  s_.start(kFollower);
  expect_whole();
}

// A node that was away over the split of a large range: the state of the offspring is on its way
// when the log of the range comes to the split.
TEST_F(SplitTest, SnapshotThatArrivesAfterTheSplit_IsNotWanted) {
  for (int i = 0; i < 20; ++i) {
    ASSERT_TRUE(s_.put(kLeader, "m" + std::to_string(i), std::string(50'000, 'x')).is_ok());
  }
  s_.cut(kLeader, kOther, true);
  split();
  ASSERT_TRUE(s_.until([&] { return hosts_child(kLeader) && hosts_child(kFollower); }));
  // The offspring is led by a node that the slow one hears.
  ASSERT_TRUE(s_.until([&] { return s_.leads(kLeader, kChild); }));
  for (int i = 0; i < 50 && !s_.leads(kFollower, kChild); ++i) {
    s_.host(kLeader).transfer_leadership(kChild, child_on(kFollower));
    s_.pass(SimHosts::kHeartbeatNs);
  }
  ASSERT_TRUE(s_.leads(kFollower, kChild));
  ASSERT_TRUE(create_child(kOther).is_ok());
  s_.pass(SimHosts::kHeartbeatNs * 3);
  s_.cut(kLeader, kOther, false);
  ASSERT_TRUE(s_.until([&] { return local(kOther, "m", kChild) == "1"; }));
  s_.pass(30 * env::kSecond);
  EXPECT_GT(CoverageMark::hits_of("snapshot arrives for a replica that a split has filled"), 0u);
  expect_whole();
}

TEST_F(SplitTest, ReplicaThatWasDestroyed_IsNotMadeAgainByTheReplay) {
  split();
  ASSERT_TRUE(s_.until([&] { return all_host_child(); }));
  destroy(kFollower, kChild, child_on(kFollower));
  s_.crash(kFollower, env::CrashMode::kKeepNone);
  s_.start(kFollower);
  EXPECT_EQ(s_.get(kFollower, "a"), "1");
  s_.pass(SimHosts::kElectionNs);
  EXPECT_FALSE(hosts_child(kFollower));
  EXPECT_NE(local(kFollower, "z", kParent), "1");
}

TEST_F(SplitTest, Destruction_OfParentOrChild_WaitsForTheSplit) {
  split();
  ASSERT_TRUE(s_.until([&] { return local(kFollower, "m", kParent) != "1"; }));
  destroy(kFollower, kParent, ReplicaId::make(NodeId(kFollower + 1), 1));
  EXPECT_GT(CoverageMark::hits_of("destruction waits for a split"), 0u);
  ASSERT_TRUE(s_.until([&] { return all_host_child(); }));
  EXPECT_EQ(s_.get(kFollower, "z", ReadMode::kLinearizable, kChild), "1");
  destroy(kFollower, kChild, child_on(kFollower));
  EXPECT_FALSE(hosts_child(kFollower));
  EXPECT_EQ(s_.get(kLeader, "z", ReadMode::kLinearizable, kChild), "1");
}

TEST_F(SplitTest, AnySeed_WithACrashAtAnyMoment_EndsWhole) {
  for (uint64_t seed = 1; seed <= 60; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    SimHosts s(seed, options(), kParent);
    const auto wait = [&](const SimHosts::Write& write) {
      return s.until([&] { return write->has_value(); }) && (*write)->status.is_ok();
    };
    ASSERT_TRUE(wait(s.start_write(0, kv::encode_claim("", ""))));
    for (const char* key : {"a", "z"}) ASSERT_TRUE(s.put(0, key, "1").is_ok());
    s.host(0).propose_admin(kParent, s.status(0).raft.hard_state.term,
                            kv::encode_split(split_at("m")), s.host(0).executor(0),
                            [](const WriteResult&) {});
    s.pass(static_cast<int64_t>(seed) * env::kMillisecond / 4);
    const size_t victims = seed % 3 + 1;
    for (size_t i = 0; i < victims; ++i) s.crash((seed + i) % 3, env::CrashMode::kRandomSubset);
    for (size_t i = 0; i < victims; ++i) s.start((seed + i) % 3);
    // The split may or may not have been committed. If it was, all of it must happen.
    for (size_t i = 0; i < 3; ++i) ASSERT_EQ(s.get(i, "a"), "1");
    s.pass(5 * SimHosts::kElectionNs);
    const bool divided = s.status(0, kChild).group == kChild;
    for (size_t i = 0; i < 3; ++i) {
      EXPECT_EQ(s.status(i, kChild).group == kChild, divided) << i;
      EXPECT_EQ(s.get(i, "z", ReadMode::kLinearizable, divided ? kChild : kParent), "1") << i;
    }
  }
}

}  // namespace
}  // namespace multiraft::host::testing
