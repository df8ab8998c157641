#include "upkeep/split_policy.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>
#include <optional>
#include <string>

namespace multiraft::upkeep {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

constexpr GroupId kRange = kFirstRangeGroup;

class SplitPolicyTest : public ::testing::Test {
 protected:
  using Keys = std::function<std::string(int request)>;

  /// Reads `rate` keys per second until a split starts. Returns its key, or an empty string.
  std::string run(int seconds, int rate = 0, const Keys& key_of = uniform) {
    for (int second = 0; second < seconds; ++second) {
      for (int i = 0; i < rate; ++i) meter_.count_read(kRange, key_of(requests_++), 10);
      policy_.measured(size_bytes_, meter_.take(kRange), env::kSecond);
      meter_.set_sampling(kRange, policy_.wants_samples());
      if (policy_.wants_middle()) policy_.set_middle(middle_);
      if (const auto order = policy_.start_split(entity_of_)) return order->key;
    }
    return {};
  }
  static std::string uniform(int request) { return std::to_string(100 + request % 100); }
  std::vector<std::string> reasons() const { return policy_.stats().not_split; }

  RangeMeter meter_;
  SplitPolicy policy_{SplitLimits{1'000, 500}};
  EntityLookup entity_of_;
  uint64_t size_bytes_ = 0;
  Result<std::string> middle_ = std::string("m");
  int requests_ = 0;
};

TEST_F(SplitPolicyTest, Rates_FollowTheTraffic) {
  EXPECT_EQ(run(30, 400), "");
  EXPECT_EQ(policy_.stats().reads_per_s, 400u);
  EXPECT_EQ(policy_.stats().bytes_per_s, 4'000u);
  EXPECT_THAT(reasons(), ElementsAre(HasSubstr("within the limits")));
  run(3);
  EXPECT_EQ(policy_.stats().reads_per_s, 0u);
}

TEST_F(SplitPolicyTest, LastingLoad_IsSplitNearItsMiddle) {
  EXPECT_EQ(run(9, 1'000), "");
  const std::string border = run(1, 1'000);
  EXPECT_GT(border, "135");
  EXPECT_LT(border, "165");
}

/// A transaction that compares the first key and writes the last.
SharedBytes transaction_on(std::string_view first, std::string_view last) {
  kv::Transaction transaction;
  transaction.compares.push_back({kv::Compare::Kind::kExists, first});
  transaction.then.push_back({kv::Operation::Kind::kPut, last, "v"});
  return kv::encode_transaction(transaction);
}

TEST_F(SplitPolicyTest, TransactionOnAllBusyKeys_IsNotCut) {
  const SharedBytes command = transaction_on("100", "199");
  const Keys keys = [&](int request) {
    meter_.see_command(kRange, command.view());
    return uniform(request);
  };
  EXPECT_EQ(run(30, 1'000, keys), "");
  EXPECT_THAT(reasons(), ElementsAre(HasSubstr("transactions use together")));
}

TEST_F(SplitPolicyTest, RareTransactionAmongOtherLoad_MovesTheBorderAside) {
  const SharedBytes command = transaction_on("138", "162");
  const Keys keys = [&](int request) {
    if (request % 1'000 == 0) meter_.see_command(kRange, command.view());
    return uniform(request);
  };
  const std::string border = run(30, 1'000, keys);
  ASSERT_NE(border, "");
  EXPECT_TRUE(border <= "138" || border > "162") << border;
}

TEST_F(SplitPolicyTest, Bursts_AreNotSplit) {
  for (int burst = 0; burst < 5; ++burst) {
    EXPECT_EQ(run(6, 1'000), "");
    EXPECT_EQ(run(3), "");
  }
}

TEST_F(SplitPolicyTest, OneHotKey_IsNotSplit) {
  EXPECT_EQ(run(60, 1'000, [](int i) { return i % 10 == 0 ? uniform(i) : "150"; }), "");
  EXPECT_THAT(reasons(), ElementsAre(HasSubstr("one key")));
}

TEST_F(SplitPolicyTest, AscendingKeys_AreNotSplit) {
  EXPECT_EQ(run(60, 1'000, [](int i) { return std::to_string(1'000'000 + i); }), "");
  EXPECT_THAT(reasons(), ElementsAre(HasSubstr("moves")));
}

TEST_F(SplitPolicyTest, BusyEntities_StayWhole) {
  entity_of_ = [](std::string_view) { return EntityRule{"/", 2}; };
  EXPECT_EQ(run(20, 1'000, [](int i) { return "u/1/" + uniform(i); }), "");
  EXPECT_EQ(run(20, 1'000, [](int i) { return (i % 5 < 2 ? "u/1/" : "u/2/") + uniform(i); }),
            "u/2");
}

TEST_F(SplitPolicyTest, SplitDoesNotKeepUp_RangeIsFullUntilItShrinks) {
  size_bytes_ = 5'000;
  EXPECT_EQ(run(1), "m");
  EXPECT_FALSE(policy_.stats().is_full);
  EXPECT_EQ(run(3), "");
  EXPECT_TRUE(policy_.stats().is_full);
  policy_.split_ended({StatusCode::kUnavailable, "no registry"});
  EXPECT_THAT(reasons(), ElementsAre(HasSubstr("no registry")));
  EXPECT_EQ(run(3), "m");
  size_bytes_ = 3'000;
  run(1);
  EXPECT_FALSE(policy_.stats().is_full);
}

TEST_F(SplitPolicyTest, RangeWithoutABorder_IsNeverFull) {
  size_bytes_ = 5'000;
  middle_ = Status(StatusCode::kNotFound, "one key");
  EXPECT_EQ(run(30), "");
  EXPECT_FALSE(policy_.stats().is_full);
  EXPECT_THAT(reasons(), ElementsAre("one key"));
}

TEST_F(SplitPolicyTest, RangeWithoutABorder_IsSearchedRarelyUntilItChanges) {
  size_bytes_ = 5'000;
  middle_ = Status(StatusCode::kNotFound, "one entity");
  run(22);  // Searches after 1, 4, 10 and 22 seconds.
  middle_ = std::string("m");
  EXPECT_EQ(run(10), "");
  ++size_bytes_;
  EXPECT_EQ(run(3), "m");
}

TEST_F(SplitPolicyTest, WithoutLimits_NothingIsSplit) {
  policy_ = SplitPolicy(SplitLimits());
  size_bytes_ = 5'000;
  EXPECT_EQ(run(20, 1'000), "");
  EXPECT_THAT(reasons(), ElementsAre(HasSubstr("off")));
}

}  // namespace
}  // namespace multiraft::upkeep
