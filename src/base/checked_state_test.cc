#include "base/checked_state.h"

#include <gtest/gtest.h>

#include <cstdint>

namespace multiraft {
namespace {

enum class Door : uint8_t { kClosed, kOpen, kLocked, kRemoved };

TEST(CheckedState, FollowsAllowedTransitions) {
  CheckedState door(Door::kClosed);
  door.advance({Door::kOpen, Door::kClosed}, Door::kLocked);
  EXPECT_TRUE(door.is(Door::kLocked));
  EXPECT_FALSE(door.is({Door::kOpen, Door::kClosed}));
  door.finish(Door::kRemoved);
  EXPECT_TRUE(door.is(Door::kRemoved));
}

TEST(CheckedStateDeathTest, OtherTransition_NamesTheCallerAndTheState) {
  CheckedState door(Door::kLocked);
  EXPECT_DEATH(door.advance({Door::kClosed}, Door::kOpen), "checked_state_test.cc");
  EXPECT_DEATH(door.expect({Door::kClosed}), "number 2");
  door.finish(Door::kRemoved);
  EXPECT_DEATH(door.finish(Door::kRemoved), "number 3");
}

}  // namespace
}  // namespace multiraft
