#include "continuous/point_choice.h"

#include "continuous/test_location.h"
#include "continuous/times.h"

namespace multiraft::continuous {
namespace {

Point point_for(const Catalog& catalog, const std::string& text, uint64_t now_ms = 0) {
  return plan_at(catalog, *typed_moment(text, absl::UTCTimeZone()), now_ms)->point;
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
  EXPECT_EQ(point_for(catalog, time_text(third.time_ms)), first);
  EXPECT_EQ(point_for(catalog, third.path()), third);
  EXPECT_EQ(point_for(catalog, "now", 2'600), third);
  for (const Point& point : catalog.restore_points()) {
    EXPECT_EQ(point_for(catalog, moment_text(catalog, point)), point);
  }
}

}  // namespace
}  // namespace multiraft::continuous
