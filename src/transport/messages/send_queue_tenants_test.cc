// A connection that one tenant keeps busy still carries the writes of others.

#include <gtest/gtest.h>

#include <string>

#include "base/tagged_fields.h"
#include "transport/messages/send_queue.h"

namespace multiraft::transport {
namespace {

class SendQueueTenantsTest : public ::testing::Test {
 protected:
  static constexpr uint64_t kGreedy = 1;
  static constexpr uint64_t kQuiet = 2;
  static constexpr size_t kWriteBytes = 10 * limits::kKiB;

  wire::Request write_of(uint64_t tenant) {
    return {.id = ++last_id_,
            .kind = wire::RequestKind::kPropose,
            .group = GroupId(1),
            .payload = SharedBytes::copy_of(std::string(kWriteBytes, 'w')),
            .tags = with_tagged({}, CallTag::kWriteTenant, tenant)};
  }
  bool add(uint64_t tenant) { return queue_.add_write(write_of(tenant), /*connected=*/false); }
  void fill() {
    while (add(kGreedy)) ASSERT_LT(last_id_, 10'000u);
  }
  void send_batch(int64_t duration_ns) {
    ASSERT_NE(queue_.start_next(now_), nullptr);
    now_ = now_ + duration_ns;
    queue_.written(now_);
  }

  Counters counters_;
  std::shared_ptr<SendBudgets> budgets_ = std::make_shared<SendBudgets>(32 * limits::kMiB);
  SendQueue queue_{budgets_, counters_};
  env::MonotonicTime now_{1};
  uint64_t last_id_ = 0;
};

TEST_F(SendQueueTenantsTest, FullQueue_AcceptsAQuietTenant_AndSendsItsWriteNext) {
  fill();
  const uint64_t last_of_greedy = last_id_ - 1;
  ASSERT_TRUE(add(kQuiet));
  send_batch(1);
  EXPECT_FALSE(queue_.take_back(last_id_)) << "it has been sent";
  EXPECT_FALSE(queue_.take_back(1));
  EXPECT_TRUE(queue_.take_back(last_of_greedy));
}

TEST_F(SendQueueTenantsTest, Reserve_IsBounded_HoweverManyTenantsThereAre) {
  fill();
  const size_t common = budgets_->bulk.used();
  for (uint64_t tenant = kQuiet; add(tenant); ++tenant) ASSERT_LT(tenant, 10'000u);
  EXPECT_LE(budgets_->bulk.used(), common + common / 16);
}

TEST_F(SendQueueTenantsTest, SlowConnection_DelaysTheTenantWithTheBacklog_AndAStuckOneAll) {
  fill();
  send_batch(env::kSecond);
  EXPECT_GT(queue_.write_wait_ns(write_of(kGreedy), now_), 2 * env::kSecond);
  EXPECT_EQ(queue_.write_wait_ns(write_of(kQuiet), now_), 0);
  ASSERT_NE(queue_.start_next(now_), nullptr);
  EXPECT_EQ(queue_.write_wait_ns(write_of(kQuiet), now_ + 2 * env::kSecond), 2 * env::kSecond);
}

TEST_F(SendQueueTenantsTest, WritesThatAreTakenBack_AreNotSent_AndFreeTheirRoom) {
  for (uint64_t tenant = 0; tenant < 1000; ++tenant) ASSERT_TRUE(add(tenant % 3));
  for (uint64_t id = 1; id <= 1000; ++id) ASSERT_TRUE(id % 5 == 0 || queue_.take_back(id));
  while (!queue_.empty()) send_batch(1);
  EXPECT_EQ(counters_.messages_sent.value(), 200u);
  EXPECT_EQ(budgets_->bulk.used(), 0u);
}

}  // namespace
}  // namespace multiraft::transport
