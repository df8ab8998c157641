#include "admission/share.h"

#include <gtest/gtest.h>

#include <string>

#include "admission/accounts.h"

namespace multiraft::admission {
namespace {

TenantStats stats_of(const Tenants& tenants, const std::string& label) {
  for (const TenantStats& stats : tenants.stats()) {
    if (stats.label == label) return stats;
  }
  return {};
}

TEST(Share, GreedyTenants_LeaveSomethingForModestOnes) {
  Tenants tenants;
  const auto supply = std::make_shared<Supply>(640);
  const ShareRule rule{.tenant_divisor = 2, .reserve_divisor = 4};
  Share first(supply, rule, tenants.of_store(GroupId(1)));
  Share second(supply, rule, tenants.of_store(GroupId(2)));
  Share modest(supply, rule, tenants.of_store(GroupId(3)));
  EXPECT_FALSE(first.take(321));
  EXPECT_TRUE(first.take(320));
  EXPECT_FALSE(second.take(161));
  EXPECT_TRUE(second.take(160));
  EXPECT_TRUE(modest.take(10));
  EXPECT_FALSE(modest.take(1));
  EXPECT_EQ(supply->used(), 490U);
  first.give_back(20);
  EXPECT_EQ(supply->used(), 470U);
  EXPECT_EQ(stats_of(tenants, "store:1").memory_bytes, 300U);
  EXPECT_EQ(stats_of(tenants, "store:1").denials[static_cast<size_t>(Resource::kMemory)], 1U);
}

TEST(Accounts, UserWhoFloods_LeavesMemoryToOthers_AndToBackgroundWork) {
  const auto supply = std::make_shared<Supply>(64 << 20);
  Accounts accounts(std::make_shared<Tenants>(), supply);
  std::vector<Charge> held;
  while (auto charge = accounts.for_user("flood").charge(1 << 20)) held.push_back(*charge);
  EXPECT_EQ(held.size(), 60U);
  EXPECT_TRUE(accounts.for_user("quiet").charge(1 << 20));
  held.push_back(*accounts.for_client().charge(4 << 20));
  EXPECT_EQ(accounts.for_user("quiet").charge(1 << 20).status().code(), StatusCode::kOverloaded);
  EXPECT_TRUE(accounts.background().charge(1 << 20));
  held.clear();
  EXPECT_EQ(supply->used(), 0U);
}

TEST(Tenants, ManyUsers_ShareOneLabel_ButStayDistinct) {
  Tenants tenants;
  const std::shared_ptr<Tenant> first = tenants.of_user("first");
  for (int i = 0; i < 1'000; ++i) tenants.of_user(std::to_string(i))->count_denial(Resource::kPool);
  EXPECT_EQ(tenants.stats().size(), Tenants::kLabelsMax + 1);
  EXPECT_EQ(stats_of(tenants, "other").denials[static_cast<size_t>(Resource::kPool)],
            1'001 - Tenants::kLabelsMax);
  EXPECT_EQ(tenants.of_user("first"), first);
  EXPECT_NE(tenants.of_user("998")->id(), tenants.of_user("999")->id());
}

}  // namespace
}  // namespace multiraft::admission
