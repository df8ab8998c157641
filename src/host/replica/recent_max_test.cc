#include "host/replica/recent_max.h"

#include <gtest/gtest.h>

namespace multiraft::host {
namespace {

constexpr int64_t kWindow = RecentMax::kWindowNs;

TEST(RecentMax, Value_CountsForOneWindowAtLeast_AndTwoAtMost) {
  RecentMax recent;
  recent.note(7, {10 * kWindow + 1});
  recent.note(3, {10 * kWindow + 2});
  EXPECT_EQ(recent.max({10 * kWindow + 3}), 7);
  recent.note(5, {11 * kWindow});
  EXPECT_EQ(recent.max({12 * kWindow - 1}), 7);
  EXPECT_EQ(recent.max({12 * kWindow}), 5);
  EXPECT_EQ(recent.max({13 * kWindow}), 0);
}

TEST(RecentMax, AfterALongSilence_NothingOldCounts) {
  RecentMax recent;
  recent.note(7, {10 * kWindow});
  EXPECT_EQ(recent.max({20 * kWindow}), 0);
  recent.note(2, {20 * kWindow + 1});
  EXPECT_EQ(recent.max({21 * kWindow}), 2);
}

}  // namespace
}  // namespace multiraft::host
