#include "env/event_history.h"

#include <gtest/gtest.h>

namespace multiraft::env {
namespace {

void add(EventHistory& history, int count) {
  for (int i = 0; i < count; ++i) {
    const EventField field{"number", std::to_string(i)};
    history.add(i, Severity::kInfo, "text", std::span(&field, 1));
  }
}

TEST(EventHistory, GivesWhatCameBehindAnId) {
  EventHistory history;
  EXPECT_TRUE(history.after(0, 10).empty());
  add(history, 5);
  ASSERT_EQ(history.after(0, 10).size(), 5u);
  EXPECT_EQ(history.after(0, 10).front().id, 1u);
  const std::vector<KeptEvent> rest = history.after(3, 1);
  ASSERT_EQ(rest.size(), 1u);
  EXPECT_EQ(rest[0].id, 4u);
  EXPECT_EQ(rest[0].fields[0].value, "3");
  EXPECT_TRUE(history.after(5, 10).empty());
  EXPECT_TRUE(history.after(99, 10).empty());
}

TEST(EventHistory, ForgetsTheOldest) {
  EventHistory history(3);
  add(history, 10);
  EXPECT_EQ(history.last_id(), 10u);
  const std::vector<KeptEvent> kept = history.after(0, 100);
  ASSERT_EQ(kept.size(), 3u);
  EXPECT_EQ(kept.front().id, 8u);
}

TEST(EventHistory, LargeEvents_AreLimitedByTheirBytes) {
  EventHistory history;
  const EventField field{"body", std::string(EventHistory::kBytesMax / 2, 'x')};
  for (int i = 0; i < 3; ++i) history.add(0, Severity::kInfo, "large", {&field, 1});
  EXPECT_EQ(history.after(0, 100).front().id, 2u);
}

}  // namespace
}  // namespace multiraft::env
