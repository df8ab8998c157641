#include "transport/messages/send_queue.h"

#include <gtest/gtest.h>

#include <string>

namespace multiraft::transport {
namespace {

constexpr env::MonotonicTime kNow{1};

wire::Request a_write(uint64_t id, size_t bytes) {
  return {id, wire::RequestKind::kPropose, GroupId(1),
          SharedBytes::copy_of(std::string(bytes, 'w')), 0};
}

wire::GroupMessage a_heartbeat() {
  wire::GroupMessage message;
  message.message.type = raft::MessageType::kHeartbeat;
  message.message.from = ReplicaId::make(NodeId(1), 1);
  message.message.to = ReplicaId::make(NodeId(2), 1);
  return message;
}

class SendQueueTest : public testing::Test {
 protected:
  /// Writes one batch and returns its number of records.
  uint64_t write_one() {
    wire::BatchEncoder* batch = queue_.start_next(kNow);
    if (batch == nullptr) return 0;
    const uint64_t records = batch->records();
    queue_.written(kNow);
    return records;
  }

  Counters counters_;
  std::shared_ptr<SendBudgets> budgets_ = std::make_shared<SendBudgets>(limits::kMiB);
  SendQueue queue_{budgets_, counters_};
};

TEST_F(SendQueueTest, Records_LeaveTogetherAfterAFlush) {
  EXPECT_TRUE(queue_.add(a_heartbeat()));
  EXPECT_TRUE(queue_.add(a_heartbeat()));
  EXPECT_EQ(write_one(), 0u) << "the turn has not ended";
  EXPECT_GT(counters_.queued_bytes.value(), 0u);
  queue_.flush();
  EXPECT_EQ(write_one(), 2u);
  EXPECT_TRUE(queue_.empty());
  EXPECT_EQ(budgets_->bulk.used(), 0u);
  EXPECT_EQ(counters_.queued_bytes.value(), 0u);
}

TEST_F(SendQueueTest, Heartbeat_OvertakesRequestsForKeys_AndTheirAnswers) {
  wire::Request request = a_write(1, 100 * limits::kKiB);
  request.kind = wire::RequestKind::kKeys;
  EXPECT_TRUE(queue_.add(request));
  EXPECT_TRUE(queue_.add(wire::Response{2, StatusCode::kOk, request.payload}));
  EXPECT_TRUE(queue_.add(a_heartbeat()));
  queue_.flush();
  wire::BatchEncoder* first = queue_.start_next(kNow);
  ASSERT_NE(first, nullptr);
  EXPECT_LT(first->frame_bytes(), limits::kKiB);
}

TEST_F(SendQueueTest, Heartbeat_OvertakesABacklogOfWrites) {
  for (uint64_t id = 1; id <= 3; ++id) {
    EXPECT_TRUE(queue_.add_write(a_write(id, 100 * limits::kKiB), true));
  }
  EXPECT_TRUE(queue_.add(a_heartbeat()));
  queue_.flush();
  wire::BatchEncoder* first = queue_.start_next(kNow);
  ASSERT_NE(first, nullptr);
  EXPECT_LT(first->frame_bytes(), limits::kKiB);
}

TEST_F(SendQueueTest, Write_IsTakenBackUntilItLeaves) {
  EXPECT_TRUE(queue_.add_write(a_write(1, 10), false));
  EXPECT_TRUE(queue_.add_write(a_write(2, 10), false));
  EXPECT_TRUE(queue_.take_back(1));
  EXPECT_FALSE(queue_.take_back(1));
  EXPECT_EQ(write_one(), 1u);
  EXPECT_FALSE(queue_.take_back(2)) << "it is on its way";
  EXPECT_EQ(budgets_->bulk.used(), 0u);
}

TEST_F(SendQueueTest, FullQueue_RefusesAndCounts_AndGivesEverythingBack) {
  EXPECT_TRUE(queue_.add_write(a_write(1, limits::kMiB), true));
  EXPECT_FALSE(queue_.add_write(a_write(2, 10), true));
  EXPECT_EQ(counters_.messages_dropped.value(), 1u);
  EXPECT_TRUE(queue_.add(a_heartbeat())) << "heartbeats have a budget of their own";
  queue_.clear();
  EXPECT_EQ(counters_.messages_dropped.value(), 3u);
  EXPECT_EQ(budgets_->bulk.used() + budgets_->urgent.used(), 0u);
}

}  // namespace
}  // namespace multiraft::transport
