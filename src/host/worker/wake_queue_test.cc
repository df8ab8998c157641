#include "host/worker/wake_queue.h"

#include <gtest/gtest.h>

namespace multiraft::host {
namespace {

size_t wake_all(WakeQueue& queue, env::MonotonicTime now, bool is_behind = false) {
  size_t count = 0;
  while (queue.next(now, is_behind)) ++count;
  return count;
}

TEST(WakeQueue, Groups_WakeAsEarlierOnesSettleOrTakeTooLong) {
  WakeQueue queue(env::kSecond);
  for (uint64_t id = 1; id <= 3 * WakeQueue::kAwakeMax; ++id) queue.add(GroupId(id));
  const env::MonotonicTime now;
  EXPECT_EQ(wake_all(queue, now, /*is_behind=*/true), WakeQueue::kAwakeWhileBehindMax);
  EXPECT_EQ(wake_all(queue, now), WakeQueue::kAwakeMax - WakeQueue::kAwakeWhileBehindMax);
  queue.sweep(now, [](GroupId group) { return group.value <= 10; });
  EXPECT_EQ(wake_all(queue, now), 10U);
  queue.sweep(now + env::kSecond, [](GroupId) { return false; });
  EXPECT_EQ(wake_all(queue, now + env::kSecond), WakeQueue::kAwakeMax);
}

TEST(WakeQueue, GroupThatWaits_IsNotAddedAgain) {
  WakeQueue queue(env::kSecond);
  queue.add(GroupId(7));
  queue.add(GroupId(7));
  EXPECT_EQ(wake_all(queue, {}), 1U);
  queue.add(GroupId(7));
  EXPECT_EQ(wake_all(queue, {}), 1U);
}

}  // namespace
}  // namespace multiraft::host
