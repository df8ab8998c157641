#include "service/txn/kept_views.h"

#include <gtest/gtest.h>

#include "env/sim/sim_environment.h"

namespace multiraft::service {
namespace {

class EmptyView final : public SnapshotReader {
 public:
  LogIndex applied_index() const override { return {}; }
  Term applied_term() const override { return {}; }
  Status next(size_t, std::string& chunk) override {
    chunk.clear();
    return Status::ok();
  }
};

class KeptViewsTest : public ::testing::Test {
 protected:
  static constexpr GroupId kFirst{7};
  static constexpr GroupId kLast{8};

  uint64_t keep(uint64_t cut, GroupId range) {
    return views_.keep(cut, range, std::make_unique<EmptyView>());
  }
  void pass(int64_t duration_ns) {
    env_.advance(duration_ns);
    views_.drop_unused();
  }

  env::SimEnvironment env_;
  KeptViews views_{env_.clock()};
};

TEST_F(KeptViewsTest, RenewalOfOneView_KeepsItsWholeCut_AndNoOther) {
  const uint64_t first = keep(1, kFirst);
  const uint64_t last = keep(1, kLast);
  const uint64_t other = keep(2, kLast);
  for (int renewals = 0; renewals < 100; ++renewals) {
    pass(KeptViews::kUnusedNs / 2);
    ASSERT_TRUE(views_.renew(kLast, last));
  }
  EXPECT_NE(views_.take(kFirst, first), nullptr);
  EXPECT_FALSE(views_.renew(kFirst, first));
  EXPECT_EQ(views_.take(kLast, other), nullptr);
}

TEST_F(KeptViewsTest, CutThatIsNoLongerRenewed_IsDropped) {
  const uint64_t view = keep(1, kFirst);
  ASSERT_TRUE(views_.renew(kFirst, view));
  pass(KeptViews::kUnusedNs + env::kSecond);
  EXPECT_FALSE(views_.renew(kFirst, view));
  EXPECT_EQ(views_.take(kFirst, view), nullptr);
}

TEST_F(KeptViewsTest, RenewedCut_IsNotDisplacedByFailedCuts) {
  const uint64_t view = keep(1, kFirst);
  ASSERT_TRUE(views_.renew(kFirst, view));
  for (uint64_t cut = 2; cut < 3 * KeptViews::kCutsMax; ++cut) {
    pass(env::kSecond);
    keep(cut, kFirst);
  }
  EXPECT_NE(views_.take(kFirst, view), nullptr);
}

}  // namespace
}  // namespace multiraft::service
