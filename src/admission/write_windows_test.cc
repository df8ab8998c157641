#include "admission/write_windows.h"

#include <gtest/gtest.h>

#include <list>
#include <string>
#include <vector>

#include "admission/testing/callers.h"
#include "base/range_groups.h"
#include "env/sim/sim_environment.h"

namespace multiraft::admission {
namespace {

class WriteWindowsTest : public ::testing::Test {
 protected:
  static constexpr Cost kHalf = WriteWindows::kCostMin / 2;
  static constexpr size_t kMemory = limits::kMiB;
  static constexpr WriteWindows::Write kOneSpan{.group = GroupId(1), .spans = 1};
  static constexpr size_t kUnknownSpans = WriteWindows::kCostMin / SpanEstimate::kUnknown;
  static constexpr size_t kSmallSpans = WriteWindows::kCostMin / SpanEstimate::kMin;

  /// Adds one write for each character, which is appended to `started_` when the write starts.
  void write(const Account& account, const std::string& marks,
             const WriteWindows::Write& shape = {GroupId(1), kHalf}) {
    for (const char mark : marks) {
      windows_.run(account, shape, [this, mark](const Status& status, WriteWindows::Slot slot) {
        if (!status) return refusals_.push_back(status.code());
        started_ += mark;
        slots_.push_back(std::move(slot));
      });
    }
  }
  void finish_oldest(WriteWindows::Measured measured = {}) {
    windows_.finish(std::move(slots_.front()), measured);
    slots_.pop_front();
  }
  /// Leaves `waiting` writes of the noisy tenant in a queue that starts one every 10 ms.
  void flood(GroupId group, size_t waiting) {
    constexpr size_t kFinished = 150;
    write(noisy_, std::string(2 + kFinished + waiting, 'w'), {group, kHalf});
    for (size_t i = 0; i < kFinished; ++i) {
      env_.advance(10 * env::kMillisecond);
      finish_oldest();
    }
  }

  /// Applies writes with one span, one after the other, and leaves the window empty.
  void apply_spans(int count, Cost cost) {
    for (int i = 0; i < count; ++i) {
      write(noisy_, "s", kOneSpan);
      finish_oldest({.cost = cost});
    }
  }
  /// How many writes with one span the empty window admits. All of them fail.
  size_t admitted_spans(const Account& account) {
    while (!windows_.is_full(account, kOneSpan.group)) write(account, "s", kOneSpan);
    const size_t admitted = slots_.size();
    for (; !slots_.empty(); slots_.pop_front()) windows_.finish(std::move(slots_.front()));
    return admitted;
  }

  env::SimEnvironment env_;
  std::unique_ptr<env::Executor> executor_ = env_.start_executor("worker");
  WriteWindows windows_{*executor_, env_.clock(), kMemory};
  Tenants tenants_;
  const Account noisy_ = testing::new_account(tenants_.of_user("noisy"));
  const Account quiet_ = testing::new_account(tenants_.of_user("quiet"));
  std::list<WriteWindows::Slot> slots_;
  std::string started_;
  std::vector<StatusCode> refusals_;
};

TEST_F(WriteWindowsTest, FirmDeadline_IsKeptBehindPatientWrites) {
  write(noisy_, "abc");
  const auto due_in = [this](int64_t ms) {
    return testing::new_account(
        tenants_.of_user("noisy"),
        {.at = env_.clock().now() + ms * env::kMillisecond, .is_firm = true});
  };
  write(due_in(20), "x");
  write(due_in(320), "y");
  env_.advance(19 * env::kMillisecond);
  EXPECT_EQ(refusals_.size(), 1U);
  env_.advance(300 * env::kMillisecond);
  EXPECT_EQ(refusals_.size(), 2U);
  finish_oldest();
  finish_oldest();
  EXPECT_EQ(started_, "abc");
}

TEST_F(WriteWindowsTest, FullWindow_DelaysNoOtherTenantOrGroup_AndKeepsTheOrder) {
  write(noisy_, "abcd");
  write(quiet_, "Q");
  write(noisy_, "G", {GroupId(2), kHalf});
  EXPECT_EQ(started_, "abQG");
  finish_oldest();
  EXPECT_EQ(started_, "abQGc");
  finish_oldest();
  EXPECT_EQ(started_, "abQGcd");
}

TEST_F(WriteWindowsTest, BacklogThatEndsInTime_IsNotReported) {
  flood(GroupId(1), 100);
  EXPECT_TRUE(windows_.check_backlog(noisy_, GroupId(1)).is_ok());
}

TEST_F(WriteWindowsTest, BacklogBeyondTheDeadline_IsReportedOnlyForItsTenantAndGroup) {
  flood(GroupId(1), 300);
  EXPECT_EQ(windows_.check_backlog(noisy_, GroupId(1)).code(), StatusCode::kOverloaded);
  EXPECT_TRUE(windows_.check_backlog(quiet_, GroupId(1)).is_ok());
  EXPECT_TRUE(windows_.check_backlog(noisy_, GroupId(2)).is_ok());
  EXPECT_TRUE(windows_.check_backlog(noisy_, std::nullopt).is_ok());
}

TEST_F(WriteWindowsTest, BacklogOfOneRange_IsReportedUnlessAnotherRangeIsInUse) {
  flood(kFirstRangeGroup, 300);
  EXPECT_EQ(windows_.check_backlog(noisy_, std::nullopt).code(), StatusCode::kOverloaded);
  write(noisy_, "a", {GroupId(kFirstRangeGroup.value + 1), kHalf});
  EXPECT_TRUE(windows_.check_backlog(noisy_, std::nullopt).is_ok());
}

TEST_F(WriteWindowsTest, BacklogOfAStuckRange_DoesNotCloseTheKeyspace) {
  flood(kFirstRangeGroup, 300);
  env_.advance(env::kSecond / 2);
  EXPECT_TRUE(refusals_.empty());
  EXPECT_TRUE(windows_.check_backlog(noisy_, std::nullopt).is_ok());
}

TEST_F(WriteWindowsTest, WriteLargerThanAnyWindow_RunsAlone) {
  write(noisy_, "ab", {GroupId(1), 2 * WriteWindows::kCostMax});
  EXPECT_EQ(started_, "a");
  finish_oldest();
  EXPECT_EQ(started_, "ab");
}

TEST_F(WriteWindowsTest, StuckGroup_RefusesTheWaitingWrites_AndReleasesTheirMemory) {
  write(noisy_, "abcd", {GroupId(1), kHalf, kMemory / 3});
  env_.advance(WriteWindows::kWaitNsMax + env::kSecond);
  EXPECT_EQ(started_, "ab");
  EXPECT_EQ(refusals_, std::vector(2, StatusCode::kOverloaded));
  write(noisy_, "e", {GroupId(1), kHalf, kMemory / 2});
  finish_oldest();
  EXPECT_EQ(started_, "abe");
}

TEST_F(WriteWindowsTest, FloodThatFillsTheMemory_IsRefused_WhileAnotherTenantMayWait) {
  write(quiet_, "PQ");
  executor_->post([this] {
    write(noisy_, std::string(1'000, 'a'));
    write(quiet_, "R");
  });
  env_.advance(env::kMillisecond);
  EXPECT_GT(refusals_.size(), 400U);
  finish_oldest();
  EXPECT_EQ(started_, "PQaaR");
}

TEST_F(WriteWindowsTest, WaitingWriteOfAClientThatHasGone_IsNotStarted) {
  write(noisy_, "abc");
  noisy_.end();
  finish_oldest();
  EXPECT_EQ(started_, "ab");
  EXPECT_EQ(refusals_, std::vector{StatusCode::kCancelled});
}

TEST_F(WriteWindowsTest, DistantGroup_GetsALargerWindow) {
  write(noisy_, std::string(100, 'a'));
  env_.advance(200 * env::kMillisecond);
  finish_oldest();
  EXPECT_EQ(slots_.size(), WriteWindows::kCostMax / kHalf);
}

TEST_F(WriteWindowsTest, DelayFromTheWritesThemselves_DoesNotEnlargeTheWindow) {
  write(noisy_, std::string(100, 'a'));
  finish_oldest();
  env_.advance(200 * env::kMillisecond);
  finish_oldest();
  EXPECT_EQ(slots_.size(), 2U);
}

TEST_F(WriteWindowsTest, WritesThatRead_CostAsMuchAsTheLastResults) {
  write(noisy_, std::string(400, 'a'), {GroupId(1), kRowCost, 0, /*may_read=*/true});
  ASSERT_EQ(slots_.size(), 16U);
  for (int i = 0; i < 20; ++i) finish_oldest({.result_bytes = 8 * limits::kMiB});
  EXPECT_EQ(slots_.size(), 1U);
  for (int i = 0; i < 100; ++i) finish_oldest();
  EXPECT_GT(slots_.size(), 200U);
}

TEST_F(WriteWindowsTest, SmallSpans_GetMoreRoom_OnlyForTheirTenantAndWhileTheyContinue) {
  EXPECT_EQ(admitted_spans(noisy_), kUnknownSpans);
  EXPECT_EQ(admitted_spans(noisy_), kUnknownSpans) << "failed writes teach nothing";
  apply_spans(100, 0);
  EXPECT_EQ(admitted_spans(noisy_), kUnknownSpans) << "an older leader reports no cost";
  apply_spans(100, kRowCost);
  EXPECT_EQ(admitted_spans(noisy_), kSmallSpans);
  EXPECT_EQ(admitted_spans(quiet_), kUnknownSpans);
  env_.advance(2 * env::kSecond);
  EXPECT_EQ(admitted_spans(noisy_), kUnknownSpans);
}

TEST_F(WriteWindowsTest, HugeSpanAmongSmallOnes_RunsAloneFromThenOn) {
  apply_spans(100, kRowCost);
  for (int round = 0; round < 10; ++round) {
    apply_spans(1, 100'000 * kRowCost);
    EXPECT_EQ(admitted_spans(noisy_), 1U);
    apply_spans(1, kRowCost);
    EXPECT_LE(admitted_spans(noisy_), 2U);
  }
}

TEST_F(WriteWindowsTest, SmallSpansAfterHugeOnes_GetMoreRoomOnlyAfterAMultipleOfTheirTime) {
  apply_spans(10, 100'000 * kRowCost);  // About a second of work.
  for (int second = 0; second < 15; ++second) {
    apply_spans(100, kRowCost);
    EXPECT_EQ(admitted_spans(noisy_), kUnknownSpans) << second;
    env_.advance(env::kSecond);
  }
  env_.advance(2 * env::kSecond);
  apply_spans(100, kRowCost);
  EXPECT_EQ(admitted_spans(noisy_), kSmallSpans);
}

TEST_F(WriteWindowsTest, DroppedSlots_FreeTheWindow) {
  write(noisy_, "abc");
  slots_.clear();
  env_.advance(env::kSecond);
  EXPECT_EQ(started_, "abc");
}

TEST_F(WriteWindowsTest, Stop_LeavesNoWriteWaiting) {
  write(noisy_, "abc");
  windows_.stop();
  write(noisy_, "d");
  EXPECT_EQ(started_, "abd");
  EXPECT_EQ(refusals_, std::vector{StatusCode::kUnavailable});
}

TEST_F(WriteWindowsTest, ControlCommands_PassTheWritesOfTheirTenant_ButHaveAWindowToo) {
  write(noisy_, "abcd");
  write(noisy_, "xyz", {.group = GroupId(1), .cost = kHalf, .is_control = true});
  EXPECT_EQ(started_, "abxy");
  finish_oldest();
  EXPECT_EQ(started_, "abxyc");
}

}  // namespace
}  // namespace multiraft::admission
