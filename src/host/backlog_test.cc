// Members that were absent catch up from the log, on whole hosts on simulated machines.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "base/range_groups.h"
#include "base/small_limits.h"
#include "host/log_retention.h"
#include "host/testing/sim_hosts.h"
#include "host/worker/backlog_limit.h"

namespace multiraft::host::testing {
namespace {

/// Node 0 leads a range of 300 kB, and node 2 goes down. Without a backlog, a log keeps at most 25
/// entries.
class BacklogTest : public ::testing::Test {
 protected:
  static constexpr size_t kAbsent = 2;
  static constexpr uint64_t kValueBytes = 1'000;

  explicit BacklogTest(const LogRetentionLimits& retention = {})
      : hosts_(1, options(retention), kFirstRangeGroup) {
    const SimHosts::Write claim = hosts_.start_write(0, kv::encode_claim("", ""));
    EXPECT_TRUE(hosts_.until([&] { return claim->has_value(); }));
    for (int i = 0; i < 300; ++i) put(0, "key" + std::to_string(i));
    hosts_.pass(2 * env::kSecond);
  }

  static HostOptions options(const LogRetentionLimits& retention) {
    HostOptions options;
    options.compaction.entries = 20;
    options.compaction.tail_entries = 5;
    options.compaction.backlog_bytes_min = 10'000;
    options.compaction.backlog_bytes_max = UINT64_MAX;
    options.log_retention = retention;
    return options;
  }
  void put(size_t node, const std::string& key, GroupId group = {}) {
    ASSERT_TRUE(hosts_.put(node, key, std::string(kValueBytes, 'v'), group).is_ok());
  }
  /// Overwrites one key, so that the log grows and the state does not. A state in memory is saved,
  /// and its log released, only after half of its size has been written.
  void overwrite(size_t node, int count, const std::string& key = "key0", GroupId group = {}) {
    for (int i = 0; i < count; ++i) put(node, key, group);
    hosts_.pass(3 * env::kSecond);
  }
  void bring_back() {
    hosts_.start(kAbsent);
    await_caught_up({});
  }
  void await_caught_up(GroupId group) {
    const LogIndex goal = hosts_.status(0, group).last_index;
    for (int i = 0; i < 200 && hosts_.status(kAbsent, group).raft.applied_index < goal; ++i) {
      hosts_.pass(SimHosts::kHeartbeatNs);
    }
    ASSERT_GE(hosts_.status(kAbsent, group).raft.applied_index, goal);
  }
  uint64_t backlog_bytes(size_t node) { return hosts_.stats(node).log_backlog_bytes; }
  uint64_t snapshots_installed() { return hosts_.stats(kAbsent).snapshots_installed; }

  SimHosts hosts_;
};

TEST_F(BacklogTest, MembersThatKeepUp_CauseNoBacklog) {
  overwrite(0, 200);
  for (size_t node = 0; node < SimHosts::kNodes; ++node) {
    EXPECT_EQ(backlog_bytes(node), 0U);
    EXPECT_LT(hosts_.status(node).log_bytes, 200 * kValueBytes);
  }
}

TEST_F(BacklogTest, AbsentMember_ReceivesLittleMoreThanItMissed_AndTheBacklogIsDeleted) {
  hosts_.crash(kAbsent);
  overwrite(0, 250);
  EXPECT_GT(backlog_bytes(0), 0U);
  EXPECT_GT(backlog_bytes(1), 0U);
  EXPECT_EQ(hosts_.stats(0).groups_hibernating, 1U);
  bring_back();
  EXPECT_EQ(snapshots_installed(), 0U);
  EXPECT_LT(hosts_.stats(kAbsent).transport.bytes_received, 300 * kValueBytes);
  hosts_.pass(3 * env::kSecond);
  EXPECT_EQ(backlog_bytes(0), 0U);
  EXPECT_EQ(backlog_bytes(1), 0U);
}

TEST_F(BacklogTest, OtherMembersRestartAndLeadInTurn_TheBacklogSurvives) {
  hosts_.crash(kAbsent);
  overwrite(0, 200);
  for (const size_t node : {size_t{0}, size_t{1}}) {
    hosts_.crash(node);
    hosts_.start(node);
    hosts_.pass(5 * SimHosts::kElectionNs);
    for (const size_t any : {size_t{0}, size_t{1}}) {
      hosts_.host(any).transfer_leadership(kFirstRangeGroup, ReplicaId::make(NodeId(2 - node), 1));
    }
    ASSERT_TRUE(hosts_.until([&] { return hosts_.leads(1 - node); }));
    overwrite(1 - node, 30);
  }
  bring_back();
  EXPECT_EQ(snapshots_installed(), 0U);
}

TEST_F(BacklogTest, SplitDuringTheAbsence_BothRangesCatchUpFromTheirLogs) {
  hosts_.crash(kAbsent);
  overwrite(0, 20);
  Offspring child{GroupId(kFirstRangeGroup.value + 1)};
  for (uint64_t node = 1; node <= 3; ++node)
    child.voters.push_back(ReplicaId::make(NodeId(node), 2));
  hosts_.host(0).propose_admin(kFirstRangeGroup, hosts_.status(0).raft.hard_state.term,
                               kv::encode_split({1, "key1", child}), hosts_.host(0).executor(0),
                               [](const WriteResult& result) { EXPECT_TRUE(result.status); });
  ASSERT_TRUE(hosts_.until([&] { return hosts_.leads(0, child.group); }));
  overwrite(0, 200, "key2", child.group);
  EXPECT_GT(backlog_bytes(0), 0U);
  bring_back();
  await_caught_up(child.group);
  EXPECT_EQ(snapshots_installed(), 0U);
}

TEST_F(BacklogTest, LogThatOutgrowsTheState_IsGivenUpForASnapshot) {
  hosts_.crash(kAbsent);
  for (int round = 0; round < 4; ++round) overwrite(0, 200);
  for (const size_t node : {size_t{0}, size_t{1}}) {
    EXPECT_EQ(backlog_bytes(node), 0U);
    EXPECT_LT(hosts_.status(node).log_bytes, 300 * kValueBytes);
    EXPECT_EQ(hosts_.stats(node).log_backlogs_dropped, 0U);
  }
  bring_back();
  EXPECT_EQ(snapshots_installed(), 1U);
}

TEST_F(BacklogTest, StateThatGrowsWithTheLog_KeepsItsBacklog) {
  hosts_.crash(kAbsent);
  for (int i = 0; i < 900; ++i) {
    put(0, "new" + std::to_string(i));
    if (i % 100 == 99) hosts_.pass(2 * env::kSecond);
  }
  bring_back();
  EXPECT_EQ(snapshots_installed(), 0U);
}

class BacklogOfASmallWorker : public BacklogTest {
 protected:
  BacklogOfASmallWorker() : BacklogTest({.bytes = 100 * kValueBytes}) {}
};

TEST_F(BacklogOfASmallWorker, TailsAreReleasedFirst_AndTheBacklogIsDroppedWhenItDoesNotFit) {
  hosts_.crash(kAbsent);
  overwrite(0, 80);
  EXPECT_EQ(hosts_.stats(0).log_backlogs_dropped, 0U);
  overwrite(0, 150);
  EXPECT_EQ(backlog_bytes(0), 0U);
  EXPECT_EQ(hosts_.stats(0).log_backlogs_dropped, 1U);
  bring_back();
  EXPECT_EQ(snapshots_installed(), 1U);
}

/// No group reaches its own limits, as when many ranges share the writes.
class BacklogOfLongTails : public ::testing::Test {
 protected:
  static HostOptions options() {
    HostOptions options;
    options.compaction.bytes = options.compaction.tail_bytes = UINT64_MAX;
    options.compaction.backlog_bytes_min = options.compaction.backlog_bytes_max = UINT64_MAX;
    return options;
  }
  void overwrite_mib(int count) {
    while (count-- > 0) {
      ASSERT_TRUE(hosts_.put(0, "key", std::string(limits::kMiB, 'v')).is_ok());
      hosts_.pass(SimHosts::kHeartbeatNs);
    }
    hosts_.pass(2 * env::kSecond);
  }

  SimHosts hosts_{1, options()};
};

TEST_F(BacklogOfLongTails, EntriesOfAnIdleGroup_CountAsBacklog) {
  hosts_.crash(2);
  overwrite_mib(3);
  for (const size_t node : {size_t{0}, size_t{1}}) {
    NodeHost& host = hosts_.host(node);
    host.persist(SimHosts::kGroup, env::kSecond, host.executor(0), [](const Status&) {});
  }
  hosts_.pass(3 * LogRetentionLimits().idle_ns);
  EXPECT_GE(hosts_.stats(0).log_backlog_bytes, 3 * limits::kMiB);
  EXPECT_GE(hosts_.stats(1).log_backlog_bytes, 3 * limits::kMiB);
}

TEST_F(BacklogOfLongTails, FilesKeepToTheirShare_AndTheMemberGetsASnapshot) {
  const SmallLimits small([](std::string_view name, size_t usual, size_t least) {
    return name == "segments per log" ? least : usual;
  });
  hosts_.crash(2);
  overwrite_mib(70);
  for (const size_t node : {size_t{0}, size_t{1}}) {
    EXPECT_LE(hosts_.stats(node).log.segments, kLogSegmentsMin);
    EXPECT_GE(hosts_.stats(node).log_backlogs_dropped, 1U);
  }
  hosts_.start(2);
  hosts_.pass(5 * env::kSecond);
  EXPECT_EQ(hosts_.get(2, "key").size(), limits::kMiB);
  EXPECT_EQ(hosts_.stats(2).snapshots_installed, 1U);
}

// trap 43
TEST(BacklogDuringASnapshot, WritesBeyondTheShareOfTheLog_DoNotWasteTheSnapshot) {
  const SmallLimits small([](std::string_view name, size_t usual, size_t least) {
    return name == "segments per log" ? least : usual;
  });
  HostOptions options;
  options.snapshot_bytes_per_second = limits::kMiB;
  SimHosts hosts(1, options);
  const std::string value(limits::kMiB, 'v');
  const auto overwrite_mib = [&](int count) {
    while (count-- > 0) {
      ASSERT_TRUE(hosts.put(0, std::to_string(count % 16), value).is_ok());
      hosts.pass(env::kSecond / 10);
    }
  };
  hosts.crash(2);
  overwrite_mib(70);
  hosts.start(2);
  overwrite_mib(70);
  ASSERT_EQ(hosts.stats(2).snapshots_installed, 0U) << "the snapshot is still on its way";
  overwrite_mib(150);
  ASSERT_EQ(hosts.stats(2).snapshots_installed, 1U) << "the writes have outlasted it";
  hosts.pass(60 * env::kSecond);
  EXPECT_EQ(hosts.status(2).last_index, hosts.status(0).last_index);
  EXPECT_EQ(hosts.stats(2).snapshots_installed, 1U);
  EXPECT_LE(hosts.stats(0).log.segments, kLogSegmentsMin);
}

TEST(BacklogLimit, GrowingLog_CausesReadsInProportionToItself) {
  for (const uint64_t state_bytes : {uint64_t{500'000}, uint64_t{1} << 40}) {
    BacklogLimit limit;
    uint64_t log_bytes = 1'000;
    uint64_t bytes_read = 0;
    for (; log_bytes < 1'000'000 && limit.allows(log_bytes); log_bytes += 1'000) {
      if (!limit.wants_measurement()) continue;
      const uint64_t bytes = std::min(state_bytes, BacklogLimit::bytes_to_read(log_bytes));
      bytes_read += bytes;
      limit.measured(log_bytes, bytes);
    }
    EXPECT_LE(bytes_read, 4 * log_bytes);
    EXPECT_GE(log_bytes, std::min<uint64_t>(state_bytes, 1'000'000));
    EXPECT_LE(log_bytes, state_bytes + state_bytes / 3);
  }
}

/// Three backlogs of 600 MiB and 600,000 entries together, on a large machine.
class BacklogRoomTest : public ::testing::Test {
 protected:
  std::vector<GroupId> dropped() const {
    return backlogs_to_drop(limits_, room_,
                            {{GroupId(1), 100'000, 100 * limits::kMiB},
                             {GroupId(2), 300'000, 300 * limits::kMiB},
                             {GroupId(3), 200'000, 200 * limits::kMiB}});
  }

  LogRetentionLimits limits_;
  LogRoom room_{.disk_bytes = 100'000 * limits::kMiB,
                .cache_bytes = 64 * limits::kMiB,
                .segment_bytes = 64 * limits::kMiB,
                .usual_segments = 7,
                .segments = 12};
};

TEST_F(BacklogRoomTest, SmallDisk_DropsTheLargest) {
  EXPECT_THAT(dropped(), ::testing::IsEmpty());
  room_.disk_bytes = 6'000 * limits::kMiB;
  EXPECT_THAT(dropped(), ::testing::ElementsAre(GroupId(2)));
}

TEST_F(BacklogRoomTest, LittleMemory_LimitsTheIndex) {
  room_.cache_bytes = 16 * limits::kMiB;
  EXPECT_THAT(dropped(), ::testing::ElementsAre(GroupId(2)));
}

TEST_F(BacklogRoomTest, DiskThatFills_LeavesWhatFitsIntoThePresentFiles_AndThenNothing) {
  room_.pressure = DiskPressure::kShort;
  EXPECT_THAT(dropped(), ::testing::ElementsAre(GroupId(2), GroupId(3)));
  room_.pressure = DiskPressure::kLow;
  EXPECT_THAT(dropped(), ::testing::SizeIs(3));
}

TEST_F(BacklogRoomTest, FewDescriptors_LimitTheBytesToo) {
  limits_.segments = 16;
  EXPECT_THAT(dropped(), ::testing::ElementsAre(GroupId(2)));
}

TEST_F(BacklogRoomTest, LogFiles_GetAQuarterOfTheDisk_AndShrinkToTheUsualWhileSpaceIsShort) {
  EXPECT_EQ(log_allowance(room_).segments_max, 25'000U / 64);
  EXPECT_EQ(overflowing_segments(12, log_allowance(room_).segments_max), 0U);
  room_.pressure = DiskPressure::kShort;
  EXPECT_EQ(log_allowance(room_).spare_segments, 5U);
  while (const uint64_t freed =
             overflowing_segments(room_.segments, log_allowance(room_).segments_max)) {
    room_.segments -= freed;
  }
  EXPECT_EQ(room_.segments, room_.usual_segments - 1);
  EXPECT_EQ(log_allowance(room_).spare_segments, 0U);
  room_.disk_bytes = 48 * limits::kMiB;
  EXPECT_EQ(log_allowance(room_).segments_max, kLogSegmentsMin);
}

}  // namespace
}  // namespace multiraft::host::testing
