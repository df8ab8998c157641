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

}  // namespace
}  // namespace multiraft::nodes
