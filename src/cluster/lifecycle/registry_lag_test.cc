#include "cluster/lifecycle/registry_lag.h"

#include <gtest/gtest.h>

#include <vector>

namespace multiraft::cluster {
namespace {

constexpr int64_t kStallNs = 2 * env::kSecond;

class RegistryLagTest : public ::testing::Test, public env::Clock {
 protected:
  env::MonotonicTime now() const override { return now_; }
  int64_t wall_ns() const override { return 0; }

  void run_for(int64_t ns, bool worker_responds = true) {
    for (const env::MonotonicTime end = now_ + ns; now_ < end;) {
      now_ = now_ + RegistryLag::kTickNs;
      if (lag_.tick() && worker_responds) lag_.worker_responded();
    }
  }

  env::MonotonicTime now_{0};
  std::vector<bool> changes_;
  RegistryLag lag_{*this, kStallNs, [this](bool is_behind) { changes_.push_back(is_behind); }};
};

TEST_F(RegistryLagTest, StateThatIsNotApplied_MakesItBehindUntilItIs) {
  lag_.hear({0, 7});
  run_for(env::kSecond);
  EXPECT_FALSE(lag_.is_behind());
  lag_.apply({0, 6}, false);
  lag_.hear({0, 8});  // Neither progress nor later news extends the time.
  run_for(RegistryLag::kGraceNs - env::kSecond);
  EXPECT_TRUE(lag_.is_behind());
  lag_.apply({0, 8}, false);
  EXPECT_EQ(changes_, std::vector<bool>({true, false}));
}

TEST_F(RegistryLagTest, CopyThatTrailsConstantChanges_IsNotBehind) {
  for (uint64_t version = 3; version < 3'000; ++version) {
    lag_.hear({0, version});
    lag_.apply({0, version - 2}, true);
    run_for(RegistryLag::kTickNs);
    lag_.enforce({0, version - 3});
  }
  EXPECT_TRUE(changes_.empty());
}

TEST_F(RegistryLagTest, RecordsThatAreNotEnforced_CountAsMissing) {
  lag_.apply({0, 5}, false);
  lag_.apply({0, 5}, true);
  lag_.apply({0, 6}, false);
  run_for(RegistryLag::kGraceNs);
  EXPECT_TRUE(lag_.is_behind());
  EXPECT_FALSE(lag_.has_reached({0, 5}));
  lag_.enforce({0, 5});
  EXPECT_FALSE(lag_.is_behind());
  EXPECT_TRUE(lag_.has_reached({0, 6}));
}

TEST_F(RegistryLagTest, StalledWorker_MakesItBehindWithoutAnyNews) {
  run_for(kStallNs, /*worker_responds=*/false);
  EXPECT_FALSE(lag_.is_behind());
  run_for(RegistryLag::kTickNs, /*worker_responds=*/false);
  EXPECT_TRUE(lag_.is_behind());
  lag_.worker_responded();
  EXPECT_FALSE(lag_.is_behind());
}

TEST_F(RegistryLagTest, PauseOfTheProcess_MakesItBehindUntilItHasTheStateOfALaterRead) {
  lag_.apply({0, 5}, false);
  const env::MonotonicTime before = now_;
  now_ = now_ + 60 * env::kSecond;
  lag_.note_pause();
  lag_.hear({0, 5});
  lag_.limit({0, 5}, before);
  EXPECT_TRUE(lag_.is_behind());
  lag_.apply({0, 6}, true);
  lag_.limit({0, 6}, now_);
  EXPECT_TRUE(lag_.is_behind());
  lag_.enforce({0, 6});
  EXPECT_EQ(changes_, std::vector<bool>({true, false}));
}

TEST_F(RegistryLagTest, PauseWithoutALeader_EndsWithTheStateOfALateNotice) {
  lag_.apply({0, 5}, false);
  lag_.note_pause();
  lag_.hear({0, 5});
  run_for(10 * env::kSecond);
  EXPECT_TRUE(lag_.is_behind());
  lag_.hear({0, 5});
  run_for(RegistryLag::kTickNs);
  EXPECT_FALSE(lag_.is_behind());
}

TEST_F(RegistryLagTest, RecreatedRegistry_OvertakesEveryStateOfTheLostOne) {
  lag_.hear({0, 900});
  run_for(RegistryLag::kGraceNs);
  lag_.apply({1, 20}, false);
  lag_.hear({0, 950});
  run_for(RegistryLag::kGraceNs);
  EXPECT_EQ(changes_, std::vector<bool>({true, false}));
}

TEST_F(RegistryLagTest, LinearizableRead_RefutesOnlyEarlierNews) {
  lag_.apply({0, 5}, false);
  lag_.hear({0, 900});
  const env::MonotonicTime before = now_;
  run_for(RegistryLag::kGraceNs);
  lag_.limit({0, 5}, before);
  EXPECT_TRUE(lag_.is_behind());
  lag_.limit({0, 5}, now_);
  EXPECT_FALSE(lag_.is_behind());
}

}  // namespace
}  // namespace multiraft::cluster
