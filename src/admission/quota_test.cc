#include "admission/quota.h"

#include <gtest/gtest.h>

#include <list>
#include <optional>
#include <string>

#include "admission/accounts.h"

namespace multiraft::admission {
namespace {

class QuotaTest : public ::testing::Test {
 protected:
  /// Takes single places until one is refused, and returns their number.
  size_t fill(Quota& quota, const std::string& user) {
    const size_t before = held_.size();
    while (Quota::Places place = quota.take(accounts_.for_user(user))) {
      held_.push_back(std::move(place));
    }
    return held_.size() - before;
  }

  Accounts accounts_{std::make_shared<Tenants>(), std::make_shared<Supply>(limits::kMiB)};
  std::list<Quota::Places> held_;
};

TEST_F(QuotaTest, GreedyTenant_GetsTheLimit_AndOthersShareTheReserve) {
  Quota quota(1'024, Resource::kRequests);
  EXPECT_EQ(fill(quota, "greedy"), 1'024U);
  for (const char* user : {"a", "b", "c"}) EXPECT_EQ(fill(quota, user), 17U);
  EXPECT_EQ(fill(quota, "d"), 13U);
  EXPECT_EQ(quota.used(), 1'024U + 64);
  const Account greedy = accounts_.for_user("greedy");
  EXPECT_EQ(greedy.tenant().usage().denials[static_cast<size_t>(Resource::kRequests)], 1U);
  held_.pop_back();
  EXPECT_FALSE(quota.has_room_for(accounts_.for_user("greedy")));
  EXPECT_TRUE(quota.has_room_for(accounts_.for_user("e")));
  held_.clear();
  EXPECT_EQ(quota.used(), 0U);
}

TEST_F(QuotaTest, SmallLimit_StillHasAReserve) {
  Quota above(4, Resource::kRequests);
  EXPECT_EQ(fill(above, "greedy"), 4U);
  EXPECT_EQ(fill(above, "quiet"), 1U);
  Quota within(DividedLimit::with_reserve_within(4), Resource::kConnections);
  EXPECT_EQ(fill(within, "greedy"), 3U);
  EXPECT_EQ(fill(within, "quiet"), 1U);
}

TEST_F(QuotaTest, SeveralPlaces_AreTakenTogetherOrNotAtAll) {
  Quota quota(100, Resource::kRequests);
  Quota::Places first = quota.take(accounts_.for_client(), 64);
  EXPECT_FALSE(quota.take(accounts_.for_client(), 64));
  EXPECT_EQ(quota.used(), 64U);
  first = quota.take(accounts_.for_client(), 36);
  EXPECT_EQ(quota.used(), 36U);
}

TEST_F(QuotaTest, IdleTenant_KeepsItsCount_WhileManyOthersComeAndGo) {
  Quota quota(64, Resource::kConnections);
  fill(quota, "greedy");
  for (int i = 0; i < 1'000; ++i) (void)accounts_.for_user(std::to_string(i));
  EXPECT_EQ(fill(quota, "greedy"), 0U);
}

}  // namespace
}  // namespace multiraft::admission
