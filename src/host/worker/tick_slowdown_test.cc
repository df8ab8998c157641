#include "host/worker/tick_slowdown.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

namespace multiraft::host {
namespace {

/// Returns how often each replica has ticked.
std::vector<size_t> tick_for(TickSlowdown& slowdown, size_t awake, int intervals, bool is_late) {
  std::vector<size_t> ticks(awake);
  for (int interval = 0; interval < intervals; ++interval) {
    if (is_late) slowdown.note_late_tick();
    slowdown.begin_interval(awake);
    for (size_t place = 0; place < awake; ++place) ticks[place] += slowdown.has_turn(place) ? 1 : 0;
  }
  return ticks;
}

TEST(TickSlowdown, FewGroups_TickInEachInterval_EvenIfTheWorkerIsLate) {
  TickSlowdown slowdown;
  EXPECT_EQ(std::ranges::min(tick_for(slowdown, 2'000, 10, true)), 10U);
}

TEST(TickSlowdown, ManyGroups_TakeTurns_UntilTheWorkerIsPunctualAgain) {
  TickSlowdown slowdown;
  tick_for(slowdown, 10'000, 3, true);
  const auto [fewest, most] = std::ranges::minmax(tick_for(slowdown, 10'000, 10, true));
  EXPECT_EQ(fewest, 2U);
  EXPECT_EQ(most, 2U);
  tick_for(slowdown, 10'000, 4, false);
  EXPECT_EQ(std::ranges::min(tick_for(slowdown, 10'000, 10, false)), 10U);
}

TEST(TickSlowdown, GroupsThatAllWakeAtOnce_AreSlowedBeforeTheWorkerIsLate) {
  TickSlowdown slowdown;
  const std::vector<size_t> ticks = tick_for(slowdown, 100'000, 1, false);
  EXPECT_LE(static_cast<size_t>(std::ranges::count(ticks, 1U)), TickSlowdown::kTicksMax);
}

}  // namespace
}  // namespace multiraft::host
