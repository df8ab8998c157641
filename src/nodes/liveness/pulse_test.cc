#include <gtest/gtest.h>

#include "nodes/liveness/pulse_board.h"
#include "nodes/liveness/pulse_watch.h"

namespace multiraft::nodes {
namespace {

constexpr NodeId kOther{2};
constexpr uint32_t kElectionTicks = 10;

// trap 37
TEST(PulseBoard, OneWorkerIsNotWell_PulsesEndUntilItIs) {
  PulseBoard board(2, 7);
  for (const bool expected : {true, true, false, false}) {
    board.worker_is_well(0);
    EXPECT_EQ(board.next_pulse().has_value(), expected);
  }
  board.worker_is_well(1);
  EXPECT_TRUE(board.next_pulse());
}

TEST(PulseWatch, SilenceAndReturn_AreReportedOnceEach) {
  PulseBoard board(1, 7);
  PulseWatch watch(kElectionTicks);
  for (int round = 0; round < 2; ++round) {
    EXPECT_EQ(watch.silent_ticks(kOther), kElectionTicks);
    board.received(kOther, {5});
    EXPECT_EQ(watch.tick(board.heard()).fresh, std::vector{kOther});
    board.received(kOther, {5});
    EXPECT_TRUE(watch.tick(board.heard()).fresh.empty());
    for (uint32_t tick = 1; tick <= 3 * kElectionTicks; ++tick) {
      EXPECT_EQ(watch.tick(board.heard()).silent.size(), tick == kElectionTicks ? 1u : 0u);
    }
  }
}

TEST(PulseWatch, NewEpochWithoutASilence_IsReported) {
  PulseBoard sender(1, 7);
  PulseBoard board(1, 8);
  PulseWatch watch(kElectionTicks);
  board.received(kOther, *sender.next_pulse());
  (void)watch.tick(board.heard());
  sender.begin_new_epoch();
  board.received(kOther, *sender.next_pulse());
  EXPECT_EQ(watch.tick(board.heard()).fresh, std::vector{kOther});
}

class PulseGrace : public ::testing::Test {
 protected:
  PulseGrace() { pulse_after(0); }

  /// Returns the ticks at which the node was reported as silent.
  std::vector<uint32_t> pulse_after(uint32_t silent_ticks, uint64_t epoch = 5) {
    std::vector<uint32_t> reports;
    for (uint32_t tick = 1; tick <= silent_ticks; ++tick) {
      if (!watch_.tick(board_.heard()).silent.empty()) reports.push_back(tick);
    }
    board_.received(kOther, {epoch});
    (void)watch_.tick(board_.heard());
    return reports;
  }
  uint32_t grace() const { return watch_.grace_ticks(kOther); }

 private:
  PulseBoard board_{1, 7};
  PulseWatch watch_{kElectionTicks};
};

TEST_F(PulseGrace, LatePulses_RaiseItUpToALimitAndPunctualOnesEndIt) {
  pulse_after(1);
  EXPECT_EQ(grace(), 0U);
  pulse_after(3);
  pulse_after(2);
  EXPECT_EQ(grace(), 12U);
  pulse_after(21);
  EXPECT_EQ(grace(), 2 * kElectionTicks);
  for (uint32_t pulse = 0; pulse < 10 * kElectionTicks; ++pulse) {
    EXPECT_GT(grace(), 0U);
    pulse_after(0);
  }
  EXPECT_EQ(grace(), 0U);
}

TEST_F(PulseGrace, SilenceOutlastsIt_IsReportedAgainAndLeavesNoGrace) {
  pulse_after(3);
  EXPECT_EQ(pulse_after(50), (std::vector{kElectionTicks, kElectionTicks + 12}));
  EXPECT_EQ(grace(), 0U);
}

TEST_F(PulseGrace, QuickRestart_LeavesNoGrace) {
  pulse_after(3);
  pulse_after(3, 6);
  EXPECT_EQ(grace(), 0U);
}

TEST(PulseWatch, ThreadsOfANode_AreUnknownWhileAndAfterItsPulsesAreLate) {
  PulseWatch watch(10);
  EXPECT_EQ(watch.threads_of(kOther), 0U);
  uint64_t count = 0;
  const auto pulse = [&] { watch.tick({{kOther, {1, ++count, 2}}}); };
  pulse();
  EXPECT_EQ(watch.threads_of(kOther), 2U);
  for (int i = 0; i < 2; ++i) watch.tick({{kOther, {1, count, 2}}});
  EXPECT_EQ(watch.threads_of(kOther), 0U);
  pulse();
  EXPECT_EQ(watch.threads_of(kOther), 0U);
  for (int i = 0; i < 100; ++i) pulse();
  EXPECT_EQ(watch.threads_of(kOther), 2U);
}

}  // namespace
}  // namespace multiraft::nodes
