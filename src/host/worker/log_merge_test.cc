#include "host/worker/log_merge.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <format>
#include <map>
#include <string>

#include "env/sim/sim_environment.h"
#include "host/worker/worker_count.h"
#include "log/log_filler.h"
#include "raft/entry_checksum.h"

namespace multiraft::host {
namespace {

class LogMergeTest : public ::testing::Test {
 protected:
  static constexpr uint32_t kLogs = 3;
  static constexpr uint64_t kSegmentBytes = 64 * limits::kKiB;
  using Contents = std::map<GroupId, std::string>;

  LogMergeTest() {
    EXPECT_TRUE(env_.disk().create_directories("state/log"));
    EXPECT_TRUE(env_.disk().sync_directory("."));
    EXPECT_TRUE(env_.disk().write_file_atomically("state/log/workers", "3\n"));
    for (uint64_t group = 0; group < 9; ++group) add(GroupId(group), group);
    before_ = contents();
  }

  log::LogFiller open(uint32_t log) {
    log::LogFiller filler(env_, *owner_, log_directory_of("state", log), kSegmentBytes);
    EXPECT_TRUE(filler.open());
    return filler;
  }
  void add(GroupId group, uint64_t entries) {
    log::LogFiller filler = open(worker_of_group(group, kLogs));
    const ReplicaId replica = ReplicaId::make(NodeId(1), static_cast<uint32_t>(1 + group.value));
    raft::Snapshot start{LogIndex(10 * group.value), Term(group.value), {}};
    start.conf_state.voters = {replica};
    const raft::Snapshot announced{LogIndex(1'000), Term(20), start.conf_state};
    EXPECT_TRUE(filler.create(group, replica, start, {Term(20), replica, start.index + entries / 2},
                              group.value % 2 == 0 ? &announced : nullptr));
    for (uint64_t i = 1; i <= entries; ++i) {
      raft::Entry entry{Term(10 + i), start.index + i, raft::EntryType::kNormal,
                        SharedBytes::copy_of(std::string(6'000, static_cast<char>('a' + i)))};
      raft::seal(raft::group_checksum_seed(group), entry);
      EXPECT_TRUE(filler.append(group, entry));
    }
    EXPECT_TRUE(filler.sync());
  }
  static std::string describe(log::GroupLog& group) {
    const raft::InitialState state = group.initial_state();
    std::string text = std::format(
        "{} {} {} {} {} {} {}", group.replica().value, group.first_index().value,
        state.hard_state.term.value, state.hard_state.vote.value, state.hard_state.commit.value,
        state.conf_state.voters.size(), group.announced_install() != nullptr);
    for (LogIndex i = group.first_index(); i <= group.last_index(); i = i + 1) {
      const raft::Entry entry = group.entries_now(i, i + 1, SIZE_MAX)->front();
      text += std::format(" {}:{}", entry.term.value, entry.checksum);
    }
    return text;
  }
  /// What a node would find.
  Contents contents() {
    Contents all;
    const uint32_t logs = *log_count(env_.disk(), "state");
    for (uint32_t log = 0; log < logs; ++log) {
      log::LogFiller filler = open(log);
      for (const GroupId group : filler.log().groups()) {
        if (worker_of_group(group, logs) == log) all[group] = describe(*filler.log().group(group));
      }
    }
    return all;
  }
  Status merge() {
    const Result<uint32_t> logs = log_count(env_.disk(), "state");
    if (!logs || *logs == 1) return logs.status();
    MR_RETURN_IF_ERROR(merge_logs(env_, "state", *logs, kSegmentBytes).status());
    return log_count(env_.disk(), "state").status();
  }
  void expect_merged() {
    EXPECT_EQ(contents(), before_);
    EXPECT_THAT(*env_.disk().list("state/log"), ::testing::IsSupersetOf({"0", "workers"}));
    EXPECT_FALSE(*env_.disk().exists("state/log/1") || *env_.disk().exists("state/log/2"));
    EXPECT_EQ(*env_.disk().read_file("state/log/workers"), "1\n");
  }

  env::SimEnvironment env_;
  const std::unique_ptr<env::Executor> owner_ = env_.start_executor("test");
  Contents before_;
};

TEST_F(LogMergeTest, AllGroups_ArriveInTheFirstLog_AndTheFormerEndsAreReported) {
  std::vector<uint64_t> ends(kLogs);
  for (uint32_t log = 0; log < kLogs; ++log) ends[log] = open(log).log().durable_sequence();
  EXPECT_EQ(before_.size(), 9U);
  EXPECT_EQ(*merge_logs(env_, "state", kLogs, kSegmentBytes), ends);
  expect_merged();
  EXPECT_GT(open(0).log().durable_sequence(), ends[0]);
}

TEST_F(LogMergeTest, PowerLoss_AtEveryOperation_LosesNothing_AndTheNextStartFinishes) {
  const auto original = env_.disk().crash_image(env::CrashMode::kKeepAll, 0);
  for (uint64_t operations = 0;; ++operations) {
    SCOPED_TRACE(operations);
    env_.set_disk(original->crash_image(env::CrashMode::kKeepAll, 0));
    env_.disk().crash_after(env_.disk().operation_count() + operations);
    if (merge() && !env_.disk().crashed()) {
      EXPECT_GT(operations, 20U);
      return;
    }
    const env::CrashMode mode = env::kAllCrashModes[operations % std::size(env::kAllCrashModes)];
    env_.set_disk(env_.disk().crash_image(mode, operations));
    ASSERT_EQ(contents(), before_);
    ASSERT_TRUE(merge());
    expect_merged();
  }
}

TEST_F(LogMergeTest, GroupThatWasRemovedAfterAFailedMerge_DoesNotComeBack) {
  GroupId stale(100);
  while (worker_of_group(stale, kLogs) == 0) ++stale.value;
  {
    log::LogFiller first = open(0);
    ASSERT_TRUE(first.create(stale, ReplicaId::make(NodeId(1), 1), {}, {}, nullptr));
  }
  ASSERT_TRUE(merge());
  expect_merged();
}

TEST_F(LogMergeTest, DiskWithoutRoomForTheCopies_KeepsAllLogs) {
  env_.disk().set_space_limit(env_.disk().used_bytes() + 2 * kSegmentBytes);
  EXPECT_EQ(merge().code(), StatusCode::kNoSpace);
  EXPECT_EQ(*log_count(env_.disk(), "state"), kLogs);
  EXPECT_EQ(contents(), before_);
}

TEST_F(LogMergeTest, LogsThatWouldTakeTooLong_AreKept) {
  EXPECT_EQ(merge_logs(env_, "state", kLogs, kSegmentBytes, kSegmentBytes).status().code(),
            StatusCode::kTooLarge);
  EXPECT_EQ(*log_count(env_.disk(), "state"), kLogs);
  EXPECT_EQ(contents(), before_);
}

TEST_F(LogMergeTest, DamagedNumberOfLogs_IsRefused_AndDeletesNone) {
  ASSERT_TRUE(env_.disk().write_file_atomically("state/log/workers", "1\n"));
  EXPECT_EQ(log_count(env_.disk(), "state").status().code(), StatusCode::kCorruption);
  EXPECT_TRUE(*env_.disk().exists("state/log/2"));
}

}  // namespace
}  // namespace multiraft::host
