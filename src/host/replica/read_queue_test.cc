#include "host/replica/read_queue.h"

#include <gtest/gtest.h>

#include <string>

namespace multiraft::host {
namespace {

constexpr int64_t kRoundTimeout = 100;

class ReadQueueTest : public ::testing::Test {
 protected:
  /// The deadline also serves as the name of the read.
  void add(int64_t deadline, raft::ReadMode mode = raft::ReadMode::kConfirmed) {
    PendingRead read;
    read.mode = mode;
    read.deadline = {deadline};
    queue_.add(std::move(read));
  }
  static std::vector<int64_t> names(const std::vector<PendingRead>& reads) {
    std::vector<int64_t> out;
    out.reserve(reads.size());
    for (const PendingRead& read : reads) out.push_back(read.deadline.ns);
    return out;
  }
  using Names = std::vector<int64_t>;

  ReadQueue queue_{40};
};

TEST_F(ReadQueueTest, Reads_ThatGatherTogether_ShareARoundPerMode) {
  add(1'001);
  add(1'002, raft::ReadMode::kLease);
  add(1'003);
  const std::vector<ReadQueue::Round> rounds = queue_.start_rounds({0});
  ASSERT_EQ(rounds.size(), 2u);
  EXPECT_EQ(rounds[0].mode, raft::ReadMode::kLease);
  EXPECT_EQ(names(queue_.confirmed(rounds[0].id)), Names{1'002});
  EXPECT_EQ(rounds[1].mode, raft::ReadMode::kConfirmed);
  EXPECT_EQ(names(queue_.confirmed(rounds[1].id)), (Names{1'001, 1'003}));
  EXPECT_TRUE(queue_.empty());
}

TEST_F(ReadQueueTest, Reads_WhileTwoRoundsAreUnderWay_GatherForTheNextOne) {
  std::vector<ReadQueue::Round> rounds;
  for (int64_t name : {1'001, 1'002}) {
    add(name);
    const auto started = queue_.start_rounds({0});
    rounds.insert(rounds.end(), started.begin(), started.end());
  }
  ASSERT_EQ(rounds.size(), 2u);
  add(1'003);
  add(1'004);
  EXPECT_TRUE(queue_.start_rounds({0}).empty());
  EXPECT_EQ(names(queue_.confirmed(rounds[0].id)), Names{1'001});
  const auto next = queue_.start_rounds({0});
  ASSERT_EQ(next.size(), 1u);
  EXPECT_EQ(names(queue_.confirmed(next[0].id)), (Names{1'003, 1'004}));
}

TEST_F(ReadQueueTest, Round_WithoutAnAnswer_IsAskedAgainUnderAnotherId) {  // trap 15
  add(1'001);
  const raft::ReadId lost = queue_.start_rounds({0}).at(0).id;
  EXPECT_TRUE(queue_.take_late({kRoundTimeout}, kRoundTimeout).empty());
  EXPECT_FALSE(queue_.gathering()) << "the answer may still come";
  EXPECT_TRUE(queue_.take_late({kRoundTimeout + 1}, kRoundTimeout).empty());
  EXPECT_TRUE(queue_.gathering());
  const raft::ReadId again = queue_.start_rounds({kRoundTimeout + 1}).at(0).id;
  EXPECT_NE(again, lost);
  EXPECT_TRUE(queue_.confirmed(lost).empty()) << "an old answer confirms no newer question";
  EXPECT_EQ(names(queue_.confirmed(again)), Names{1'001});
}

TEST_F(ReadQueueTest, Round_ThatFailed_IsAskedAgainUnderAnotherId) {
  add(1'001);
  const raft::ReadId failed = queue_.start_rounds({0}).at(0).id;
  queue_.failed(failed);
  const raft::ReadId again = queue_.start_rounds({0}).at(0).id;
  EXPECT_NE(again, failed);
  EXPECT_EQ(names(queue_.confirmed(again)), Names{1'001});
}

TEST_F(ReadQueueTest, ConfirmedReads_AreReadyOnceTheirIndexIsApplied) {
  const auto confirm = [&](int64_t name, uint64_t index) {
    add(name);
    queue_.wait_for(LogIndex(index), queue_.confirmed(queue_.start_rounds({0}).at(0).id));
  };
  confirm(1'001, 7);
  confirm(1'002, 5);
  confirm(1'003, 7);
  EXPECT_TRUE(queue_.take_ready(LogIndex(4)).empty());
  EXPECT_EQ(names(queue_.take_ready(LogIndex(6))), Names{1'002});
  EXPECT_FALSE(queue_.unconfirmed());
  EXPECT_EQ(names(queue_.take_ready(LogIndex(7))), (Names{1'001, 1'003}));
  EXPECT_TRUE(queue_.empty());
}

TEST_F(ReadQueueTest, Deadlines_HoldWhereverAReadWaits) {
  add(10);
  queue_.wait_for(LogIndex(9), queue_.confirmed(queue_.start_rounds({0}).at(0).id));
  add(20);
  (void)queue_.start_rounds({0});
  add(30);
  add(5'000);
  EXPECT_EQ(names(queue_.take_late({10}, kRoundTimeout)), Names{10});
  // A read also expires while it moves from one round to the next.
  EXPECT_EQ(names(queue_.take_late({200}, kRoundTimeout)), (Names{30, 20}));
  EXPECT_EQ(names(queue_.take_all()), Names{5'000});
}

TEST_F(ReadQueueTest, Deadline_BeforeTheRoundTimesOut_Holds) {
  add(10);
  add(20);
  (void)queue_.start_rounds({0});
  EXPECT_EQ(names(queue_.take_late({10}, kRoundTimeout)), Names{10});
  EXPECT_EQ(names(queue_.take_late({20}, kRoundTimeout)), Names{20});
  EXPECT_TRUE(queue_.empty());
}

TEST_F(ReadQueueTest, TakeAll_LeavesNothing) {
  add(1);
  queue_.wait_for(LogIndex(9), queue_.confirmed(queue_.start_rounds({0}).at(0).id));
  add(2);
  (void)queue_.start_rounds({0});
  add(3);
  EXPECT_EQ(names(queue_.take_all()), (Names{3, 2, 1}));
  EXPECT_TRUE(queue_.empty());
}

}  // namespace
}  // namespace multiraft::host
