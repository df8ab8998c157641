#include "backup/agent/point_choice.h"

#include <gmock/gmock.h>

#include "backup/agent/test_location.h"
#include "backup/agent/times.h"

namespace multiraft::agent {
namespace {

using testing::AllOf;
using testing::HasSubstr;

Point point_for(const Catalog& catalog, const std::string& text, uint64_t now_ms = 0) {
  return plan_at(catalog, *typed_moment(text, absl::UTCTimeZone()), now_ms)->point;
}

/// Empty if the time is accepted.
std::string refusal_of(const Catalog& catalog, uint64_t at_ms, uint64_t agent_end_ms = UINT64_MAX) {
  return plan_at(catalog, Moment{Moment::Form::kAbsolute, at_ms}, 0, agent_end_ms)
      .status()
      .message();
}

// pgbackrest#956: a restore silently ended long before the time that was asked for.
TEST(PointChoice, ATimeInAGap_IsRefusedWithBothNeighbors) {
  TestLocation location;
  const Point idle = location.add_changes(location.add_base(10'000), 30'000);
  const Point after = location.add_changes(location.add_segment(30'001, idle), 50'000);
  const Catalog catalog = location.catalog();
  EXPECT_THAT(refusal_of(catalog, 35'001),
              AllOf(HasSubstr(time_text(idle.time_ms)), HasSubstr(time_text(after.time_ms))));
  for (const uint64_t at_ms : {29'000U, 30'000U, 35'000U, 50'000U}) {
    EXPECT_EQ(refusal_of(catalog, at_ms), "") << at_ms;
  }
  EXPECT_EQ(reported_gaps(catalog, 0), (std::vector<Gap>{{30'000, 50'000}}));
  EXPECT_TRUE(reported_gaps(catalog, 50'000).empty());
}

TEST(PointChoice, ATimeAfterTheNewestPoint_IsAcceptedOnlyWhileTheAgentMayBeIdle) {
  TestLocation location;
  const Point last = location.add_changes(location.add_base(10'000), 20'000);
  EXPECT_EQ(refusal_of(location.catalog(), 40'000), "");
  EXPECT_THAT(refusal_of(location.catalog(), 70'000), HasSubstr("--at " + time_text(20'000)));
  EXPECT_NE(refusal_of(location.catalog(), 40'000, /*agent_end_ms=*/30'000), "");
  location.storage.put(segment_directory(last.segment) + "/" + kLastFile, "");
  EXPECT_NE(refusal_of(location.catalog(), 25'001), "");
  EXPECT_EQ(refusal_of(location.catalog(), 25'000), "");
  EXPECT_EQ(point_for(location.catalog(), "now", 900'000), last);
}

TEST(PointChoice, NameOfABase_ChoosesItsState) {
  TestLocation location;
  const Point base = location.add_base(100);
  location.add_changes(base, 110);
  EXPECT_EQ(point_for(location.catalog(), location.base_of.at(base.segment)), base);
}

TEST(PointChoice, AfterTheClockWentBack_EachPointCanStillBeChosen) {
  TestLocation location;
  const Point first = location.add_changes(location.add_base(1'000), 2'000);
  const Point second = location.add_changes(first, 3'000);
  location.has_sequences = true;
  const Point third = location.add_changes(location.add_segment(1'500, second), 2'500);
  const Catalog catalog = location.catalog();
  EXPECT_THAT(refusal_of(catalog, 2'600),
              AllOf(HasSubstr("twice"), HasSubstr(moment_text(catalog, first)),
                    HasSubstr(moment_text(catalog, third))));
  EXPECT_EQ(point_for(catalog, third.path()), third);
  EXPECT_EQ(point_for(catalog, "now", 2'600), third);
  for (const Point& point : catalog.restore_points()) {
    EXPECT_EQ(point_for(catalog, moment_text(catalog, point)), point);
  }
}

}  // namespace
}  // namespace multiraft::agent
