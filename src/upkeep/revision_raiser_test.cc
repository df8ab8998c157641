#include "upkeep/revision_raiser.h"

#include <gtest/gtest.h>

#include <array>
#include <memory>

#include "base/prng.h"
#include "host/testing/sim_hosts.h"
#include "kv/outcome.h"
#include "kv/revision_floor.h"

namespace multiraft::upkeep {
namespace {

using host::testing::SimHosts;

constexpr uint64_t kRestoredMs = 1'800'000'000'000;

class RevisionRaiserTest : public ::testing::Test {
 protected:
  void start(size_t i, uint64_t restored_ms = kRestoredMs) {
    raisers_[i] = std::make_unique<RevisionRaiser>(
        hosts_.host(i), hosts_.machine(i).clock(),
        RevisionRaiser::Options{restored_ms, [this](GroupId) { return is_raised_; },
                                [this](size_t, GroupId, const Status&) { ++waits_; },
                                [this] { ++finished_; }});
  }
  bool finish(size_t count) {
    return hosts_.until([&] { return finished_ == count; });
  }
  kv::Revision apply(SharedBytes command) {
    const SimHosts::Write write = hosts_.start_write(0, std::move(command));
    EXPECT_TRUE(hosts_.until([&] { return write->has_value(); }));
    const host::WriteResult result = write->value_or(host::WriteResult());
    return kv::decode_outcome(result.result, result.index)->revision;
  }
  kv::Revision next_revision() { return apply(kv::encode_put("k", "v")); }

  SimHosts hosts_{1};
  std::array<std::unique_ptr<RevisionRaiser>, SimHosts::kNodes> raisers_;
  size_t finished_ = 0;
  size_t waits_ = 0;
  bool is_raised_ = false;
};

TEST_F(RevisionRaiserTest, AllMembers_RaiseAGroupOnce_AlsoIfOneComesLate) {
  const kv::Revision by_clock = kv::revision_by_clock(kRestoredMs);
  start(0);
  start(1);
  ASSERT_TRUE(finish(2));
  EXPECT_GT(next_revision(), by_clock);
  start(2);
  ASSERT_TRUE(finish(3));
  EXPECT_LT(next_revision(), by_clock + 100);
}

TEST_F(RevisionRaiserTest, GroupThatOthersHaveRaised_IsLeftAlone) {
  is_raised_ = true;
  start(0);
  ASSERT_TRUE(finish(1));
  EXPECT_LT(next_revision(), kv::Revision(100));
}

TEST_F(RevisionRaiserTest, GroupAheadOfTheClock_IsRaisedToo) {
  const kv::Revision ahead =
      apply(kv::encode_load({kv::replacement_floor(kv::Revision(), kRestoredMs - 5'000)}));
  for (size_t i = 0; i < SimHosts::kNodes; ++i) {
    start(i);
    ASSERT_TRUE(finish(i + 1));
  }
  const kv::Revision raised = next_revision();
  EXPECT_GT(raised, ahead + kv::kCopyStep);
  EXPECT_LT(raised, ahead + 2 * kv::kCopyStep);
}

TEST_F(RevisionRaiserTest, DifferentTimes_StillEnd) {
  for (size_t i = 0; i < SimHosts::kNodes; ++i) start(i, kRestoredMs + i * 1'000);
  ASSERT_TRUE(finish(SimHosts::kNodes));
  EXPECT_GT(next_revision(), kv::revision_by_clock(kRestoredMs + 2'000));
}

TEST_F(RevisionRaiserTest, GroupWithoutMajority_IsAwaited) {
  hosts_.crash(1);
  hosts_.crash(2);
  start(0);
  ASSERT_TRUE(hosts_.until([&] { return waits_ > 0; }));
  EXPECT_EQ(finished_, 0U);
  hosts_.start(1);
  ASSERT_TRUE(finish(1));
  EXPECT_GT(next_revision(), kv::revision_by_clock(kRestoredMs));
}

TEST(CopyFloor, AnyRevision_RisesByAStep_AndIsRecognizedOnlyByItsOwnRestore) {
  Prng random(1);
  const kv::Revision by_clock = kv::revision_by_clock(kRestoredMs);
  for (int i = 0; i < 10'000; ++i) {
    const kv::Revision last(by_clock.value - 8 * kv::kCopyStep + random.below(16 * kv::kCopyStep));
    const kv::Revision floor = kv::copy_floor(last, kRestoredMs);
    ASSERT_GE(floor, std::max(last + kv::kCopyStep, by_clock)) << last.value;
    ASSERT_LE(floor, std::max(last + 2 * kv::kCopyStep, by_clock)) << last.value;
    ASSERT_TRUE(kv::follows_copy_floor(floor + 1, kRestoredMs)) << last.value;
    ASSERT_FALSE(kv::follows_copy_floor(floor + 1, kRestoredMs + 1'000)) << last.value;
  }
}

}  // namespace
}  // namespace multiraft::upkeep
