#include <gmock/gmock.h>

#include "backup/agent/test_location.h"

namespace multiraft::agent {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

TEST(Catalog, ChoosesTheLastPointAtOrBeforeTheTime) {
  TestLocation location;
  const Point first = location.add_changes(location.add_base(100), 110);
  const Point second = location.add_changes(first, 120);
  const Catalog catalog = location.catalog();
  EXPECT_EQ(catalog.plan(100)->point.number, 0);
  EXPECT_EQ(catalog.plan(110)->point, first);
  EXPECT_EQ(catalog.plan(119)->point, first);
  EXPECT_THAT(catalog.plan(std::nullopt)->changes, ElementsAre(first, second));
  EXPECT_THAT(catalog.plan(99).status().message(),
              HasSubstr("the oldest is 1970-01-01T00:00:00.100"));
  EXPECT_TRUE(catalog.problems().empty());
}

TEST(Catalog, AChainLeadsPastABaseThatWasNeverFinished) {
  TestLocation location;
  const Point first = location.add_changes(location.add_base(100), 110);
  const Point unfinished = location.add_base(115, first);
  const Point second = location.add_changes(unfinished, 120);
  const Point third = location.add_changes(location.add_segment(121, second), 130);
  EXPECT_THAT(location.catalog().plan(130)->changes, ElementsAre(second, third));

  location.unfinish_base(unfinished);
  EXPECT_THAT(location.times(), ElementsAre(100, 110, 120, 130));
  EXPECT_EQ(location.catalog().plan(116)->point, first);
  EXPECT_THAT(location.catalog().plan(130)->changes, ElementsAre(first, second, third));
  EXPECT_TRUE(location.catalog().problems().empty());
}

TEST(Catalog, TwoAgentsFromOnePoint_LeaveTwoChainsThatBothHold) {
  TestLocation location;
  const Point shared = location.add_changes(location.add_base(100), 110);
  const Point taken_over = location.add_changes(location.add_segment(111, shared), 130);
  const Point late = location.add_changes(shared, 120);
  const Catalog catalog = location.catalog();
  EXPECT_THAT(catalog.plan(125)->changes, ElementsAre(shared, late));
  EXPECT_THAT(catalog.plan(130)->changes, ElementsAre(shared, taken_over));
  EXPECT_EQ(catalog.tip(), taken_over);
  EXPECT_TRUE(catalog.problems().empty());
}

TEST(Catalog, EachMissingFile_IsReportedInsteadOfAnEarlierState) {
  TestLocation whole;
  const Point first = whole.add_changes(whole.add_changes(whole.add_base(100), 110), 120);
  const Point second = whole.add_changes(whole.add_segment(121, first), 130);
  const Point last = whole.add_changes(whole.add_segment(131, second), 140);
  for (const auto& [lost, ignored] : whole.storage.files()) {
    // Nothing shows that these have ever existed.
    if (lost == last.path() || lost.ends_with(kSavedFile)) continue;
    storage::MemoryStorage storage;
    for (const auto& [name, bytes] : whole.storage.files()) {
      if (name != lost) storage.put(name, bytes);
    }
    const Catalog catalog = *Catalog::load(storage);
    EXPECT_FALSE(catalog.plan(std::nullopt).is_ok()) << lost;
    for (const uint64_t time_ms : {110U, 120U, 130U, 140U}) {
      const Result<RestorePlan> plan = catalog.plan(time_ms + 5);
      EXPECT_TRUE(!plan || plan->point.time_ms == time_ms) << lost;
    }
    EXPECT_FALSE(catalog.problems().empty()) << lost;
  }
}

TEST(Catalog, AMissingSegment_IsReported_AlsoIfALaterBaseNeedsNone) {
  TestLocation location;
  const Point first = location.add_changes(location.add_base(100), 110);
  const Point lost = location.add_changes(location.add_segment(111, first), 120);
  location.add_changes(location.add_base(130, lost), 140);
  ASSERT_TRUE(location.storage.remove_tree(segment_directory(lost.segment)).is_ok());
  const Catalog catalog = location.catalog();
  EXPECT_THAT(catalog.plan(125).status().message(), HasSubstr(lost.segment.text() + " is missing"));
  EXPECT_THAT(catalog.plan(125).status().message(), HasSubstr("--at 1970-01-01T00:00:00.110Z"));
  EXPECT_EQ(catalog.plan(110)->point, first);
  EXPECT_EQ(catalog.plan(140)->point.time_ms, 140);
  EXPECT_EQ(catalog.plan(std::nullopt)->point.time_ms, 140);
  EXPECT_EQ(catalog.problems().size(), 1);
}

TEST(Catalog, AnyBaseThatWasDeleted_IsReported) {
  for (size_t lost = 0; lost < 3; ++lost) {
    TestLocation location;
    std::vector<Point> starts = {location.add_base(100)};
    starts.push_back(location.add_base(200, starts.back()));
    starts.push_back(location.add_base(300, starts.back()));
    ASSERT_TRUE(location.storage.remove_tree(location.base_of.at(starts[lost].segment)).is_ok());
    EXPECT_EQ(location.catalog().problems().size(), 1) << lost;
  }
}

TEST(Catalog, WhileTheBaseAfterALostFeedIsSaved_OnlyTheOldChainIsOffered) {
  TestLocation location;
  const Point old = location.add_changes(location.add_base(100), 110);
  const Point start = location.add_base(500'000);
  location.add_changes(start, 500'010);
  EXPECT_EQ(location.catalog().periods().size(), 2);
  location.unfinish_base(start);
  EXPECT_EQ(location.catalog().plan(std::nullopt)->point, old);
  EXPECT_THAT(location.catalog().plan(500'010).status().message(), HasSubstr("unfinished"));
  EXPECT_TRUE(location.catalog().problems().empty());
}

TEST(Catalog, ATimeWithoutAnAgent_DividesThePeriods_ButAnIdleOneDoesNot) {
  TestLocation location;
  const Point idle = location.add_changes(location.add_base(100), 30'000);
  EXPECT_EQ(location.catalog().periods().size(), 1);
  location.add_changes(location.add_segment(30'001, idle), 45'000);
  EXPECT_EQ(location.catalog().periods().size(), 2);
}

TEST(Catalog, GroupsNeverComeFromAfterTheTime) {
  TestLocation location;
  location.add_groups(50, 60);
  location.add_changes(location.add_changes(location.add_base(100), 110), 150);
  const RunId groups = location.add_groups(120, 140);
  const Catalog catalog = location.catalog();
  EXPECT_EQ(catalog.plan(139)->groups, std::nullopt);
  EXPECT_EQ(catalog.plan(139)->groups_until_ms, 100);
  EXPECT_EQ(catalog.plan(140)->groups, groups);
}

TEST(Catalog, AnEarlierPlan_IsFoundByItsEdition_AfterManyNewArchives) {
  TestLocation location;
  const Point second = location.add_base(200, location.add_base(100));
  const Point point = location.add_changes(second, 210);
  const std::string manifest = location.base_of.at(second.segment) + "/MANIFEST";
  const std::string bytes = location.storage.files().at(manifest);
  location.add_groups(150, 160);
  location.unfinish_base(second);
  const RestorePlan earlier = *location.catalog().plan(std::nullopt);
  location.storage.put(manifest, bytes);
  for (uint64_t time_ms = 300; time_ms < 400; time_ms += 2)
    location.add_groups(time_ms, time_ms + 1);
  const auto found = location.catalog().find_plan(
      point, 1'000, [&](uint64_t edition) { return edition == earlier.edition(); });
  ASSERT_TRUE(found);
  EXPECT_EQ(std::tie(found->base, found->groups), std::tie(earlier.base, earlier.groups));
}

TEST(Catalog, AnUnreadableFile_HidesOnlyThePointsThatNeedIt) {
  TestLocation location;
  const Point old = location.add_base(100);
  location.add_changes(location.add_base(120, old), 130);
  location.storage.set_hook([&](auto, const std::string& name) {
    return name == old.path() ? Status(StatusCode::kIoError, "bad sector") : Status::ok();
  });
  EXPECT_THAT(location.times(), ElementsAre(120, 130));
}

TEST(Catalog, AStorageThatFails_IsNotTakenForDamage) {
  TestLocation location;
  location.add_changes(location.add_base(100), 110);
  for (int failing = 0;; ++failing) {
    int calls = 0;
    location.storage.set_hook([&](auto, const auto&) {
      return calls++ == failing ? Status(StatusCode::kUnavailable, "down") : Status::ok();
    });
    const Result<Catalog> catalog = Catalog::load(location.storage);
    if (calls <= failing) break;
    EXPECT_EQ(catalog.status().code(), StatusCode::kUnavailable) << failing;
  }
}

}  // namespace
}  // namespace multiraft::agent
