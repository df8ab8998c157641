// Plans with wrong clocks, with groups in several sets, and with marked files.

#include <gmock/gmock.h>

#include "backup/agent/damage.h"
#include "backup/agent/restorable.h"
#include "backup/agent/test_location.h"
#include "backup/agent/verify.h"
#include "env/posix/posix_env.h"

namespace multiraft::agent {
namespace {

constexpr uint64_t kDayMs = 86'400'000;
constexpr uint64_t kNowMs = 100 * kDayMs;

class Plans : public testing::Test {
 protected:
  Plans() { location.has_sequences = true; }

  /// Adds a point every five seconds.
  Point run(Point last, uint64_t from_ms, int count) {
    if (from_ms <= last.time_ms) last = location.add_segment(from_ms - 1, last);
    for (; count > 0; --count, from_ms += 5'000) last = location.add_changes(last, from_ms);
    return last;
  }
  static backup::ArchiveFile copy(uint64_t group, uint64_t revision) {
    return {"group-" + std::to_string(group), GroupId(group), 0, kv::Revision(revision)};
  }

  TestLocation location;
};

TEST_F(Plans, AfterALeapIntoTheFuture_NewPointsAreFoundByTheirTimes) {
  const Point before = run(location.add_base(kNowMs), kNowMs + 5'000, 2);
  const Point future = run(before, kNowMs + 30 * kDayMs, 2);
  const Point newest = run(future, kNowMs + 60'000, 3);
  const Catalog catalog = location.catalog();
  EXPECT_EQ(catalog.tip(), newest);
  EXPECT_EQ(catalog.plan(std::nullopt)->point, newest);
  EXPECT_EQ(catalog.plan(std::nullopt)->changes.size(), 7);
  EXPECT_EQ(catalog.plan(kNowMs + 59'000)->point, before);
  EXPECT_EQ(catalog.plan(kNowMs + 66'000)->point.time_ms, kNowMs + 65'000);
  EXPECT_FALSE(catalog.plan(kNowMs + 66'000)->is_ambiguous);
  EXPECT_EQ(catalog.periods().size(), 3);
  EXPECT_TRUE(catalog.problems().empty());
}

TEST_F(Plans, AClockThatComesBackALittleTooFar_HidesNoLaterPoints) {
  const Point future = run(location.add_base(kNowMs), kNowMs + 30 * kDayMs, 2);
  const Point newest = run(run(future, kNowMs - 180'000, 2), kNowMs + 60'000, 2);
  EXPECT_EQ(location.catalog().plan(kNowMs + 70'000)->point, newest);
}

TEST_F(Plans, ASetFromTheFuture_IsNotKeptBeyondTheNextBase) {
  const Point first = location.add_base(kNowMs);
  const RunId set = location.add_groups(kNowMs + kDayMs, kNowMs + kDayMs);
  const Point second = location.add_base(kNowMs + 5'000, first);
  EXPECT_TRUE(location.catalog().archives_since(first).contains(groups_directory(set)));
  EXPECT_FALSE(location.catalog().archives_since(second).contains(groups_directory(set)));
}

TEST_F(Plans, AFileThatAMessageNames_IsMarkedOnlyIfItExists) {
  const Point point = location.add_changes(location.add_base(100), 110);
  const size_t files = location.storage.files().size();
  mark_named_files(location.storage, "/mnt/" + Point{point.segment, 2, 120}.path() + ": bad");
  EXPECT_EQ(location.storage.files().size(), files);
  mark_named_files(location.storage, "2 faults; the first: s3://b/bases/" + point.path() + ": bad");
  EXPECT_TRUE(location.storage.files().contains(point.path() + kSuspectSuffix));
}

TEST_F(Plans, ALostIdentity_FailsVerify_ButNeedsNoBase) {
  const Point start = location.add_segment(100, std::nullopt, RunId{99, 1});
  location.add_changes(start, 110);
  const auto env = env::make_posix_environment();
  const auto problems = verify(*env, location.storage, location.catalog(), nullptr);
  ASSERT_EQ(problems->size(), 1);
  EXPECT_THAT(problems->front().message(), testing::HasSubstr(kIdentityFile));
  EXPECT_FALSE(needs_new_base(location.storage, location.catalog(), *problems));
}

TEST_F(Plans, ATimeThatTheClockHasShownTwice_MeansTheEarlierState) {
  const Point first = run(location.add_base(kNowMs), kNowMs + 5'000, 20);
  const Point second = run(first, kNowMs + 21'000, 20);
  const Catalog catalog = location.catalog();
  for (uint64_t at_ms = kNowMs; at_ms <= first.time_ms; at_ms += 500) {
    const RestorePlan plan = *catalog.plan(at_ms);
    EXPECT_EQ(plan.point.segment, first.segment) << at_ms;
    EXPECT_EQ(plan.point.time_ms, at_ms / 5'000 * 5'000);
    EXPECT_EQ(plan.is_ambiguous, at_ms >= kNowMs + 21'000);
  }
  EXPECT_EQ(catalog.plan(second.time_ms)->point, second);
  EXPECT_EQ(catalog.find_point(kNowMs + 26'000)->segment, second.segment);

  // The later state must not take the place of a lost one either.
  location.storage.erase(catalog.plan(kNowMs + 10'000)->point.path());
  EXPECT_FALSE(location.catalog().plan(kNowMs + 52'000).is_ok());
}

TEST_F(Plans, ALeapIntoThePast_HidesNoEarlierState) {
  const Point before = run(location.add_base(kNowMs), kNowMs + 5'000, 2);
  const Point newest = run(run(before, kNowMs - kDayMs, 100), kNowMs + 600'000, 1);
  EXPECT_EQ(location.catalog().plan(kNowMs + 300'000)->point, before);
  EXPECT_EQ(location.catalog().plan(kNowMs + 600'000)->point, newest);
}

TEST_F(Plans, ASetOf0_4_0FromTheFuture_LosesToANewOne) {
  location.has_sequences = false;
  const Point old = run(location.add_base(kNowMs), kNowMs + 5'000, 1);
  location.add_groups(kNowMs + kDayMs, kNowMs + kDayMs, {.files = {copy(7, 1)}});
  location.has_sequences = true;
  run(location.add_segment(old.time_ms + 1, old), kNowMs + 10'000, 1);
  const RunId set = location.add_groups(kNowMs + 11'000, kNowMs + 12'000, {.files = {copy(7, 2)}});
  EXPECT_EQ(location.catalog().plan(std::nullopt)->copies.at(GroupId(7)).directory,
            groups_directory(set));
}

TEST_F(Plans, EachGroupComesFromItsNewestCopy) {
  const Point point = location.add_base(100);
  const RunId first =
      location.add_groups(110, 120, {.files = {copy(7, 1), copy(8, 1), copy(9, 1)}});
  const RunId second = location.add_groups(130, 140,
                                           {.files = {copy(7, 2)},
                                            .missing = {GroupId(9), GroupId(10)},
                                            .unchanged = {{GroupId(8), kv::Revision(1)}}});
  const RestorePlan plan = *location.catalog().plan(std::nullopt);
  EXPECT_EQ(plan.groups, second);
  EXPECT_EQ(plan.copies.at(GroupId(7)).directory, groups_directory(second));
  EXPECT_EQ(plan.copies.at(GroupId(8)).directory, groups_directory(first));
  EXPECT_EQ(plan.copies.at(GroupId(8)).current_ms, 130);
  EXPECT_EQ(plan.copies.at(GroupId(9)).current_ms, 110);
  EXPECT_THAT(plan.missing, testing::ElementsAre(GroupId(10)));
  EXPECT_EQ(plan.groups_from_ms, 110);
  EXPECT_EQ(location.catalog().plan(139)->copies.at(GroupId(7)).file.revision, kv::Revision(1));
  EXPECT_EQ(location.catalog().archives_since(point), plan.archives());
}

TEST_F(Plans, ALostCopy_IsReported_AndNoOlderOneCountsAsCurrent) {
  location.add_base(100);
  location.add_groups(110, 120, {.files = {copy(7, 1)}});
  const RunId lost = location.add_groups(130, 140, {.files = {copy(7, 2)}});
  location.add_groups(150, 160, {.unchanged = {{GroupId(7), kv::Revision(2)}}});
  EXPECT_TRUE(location.catalog().problems().empty());
  ASSERT_TRUE(location.storage.remove_tree(groups_directory(lost)).is_ok());
  EXPECT_EQ(location.catalog().problems().size(), 1);
  EXPECT_EQ(location.catalog().plan(std::nullopt)->copies.at(GroupId(7)).current_ms, 110);
}

TEST_F(Plans, ALostFileOfASet_CostsOnlyItsOwnGroup) {
  const backup::ArchiveFile registry{"registry", GroupId(0), 0, kv::Revision(1)};
  location.add_base(100);
  const RunId first = location.add_groups(110, 120, {.files = {registry, copy(7, 1), copy(8, 1)}});
  const RunId second = location.add_groups(130, 140, {.files = {registry, copy(7, 2), copy(8, 2)}});
  location.storage.erase(groups_directory(second) + "/group-7");
  RestorePlan plan = *location.catalog().plan(std::nullopt);
  EXPECT_EQ(plan.groups, second);
  EXPECT_EQ(plan.copies.at(GroupId(7)).current_ms, 110);
  EXPECT_FALSE(location.catalog().problems().empty());

  location.storage.erase(groups_directory(second) + "/registry");
  plan = *location.catalog().plan(std::nullopt);
  EXPECT_EQ(plan.groups, first);
  EXPECT_EQ(plan.copies.at(GroupId(8)).current_ms, 130);
}

TEST_F(Plans, TheOnlyCopyOfAGroup_IsKept_AlthoughItCountsAsLost) {
  const Point first = location.add_base(100);
  const RunId older = location.add_groups(110, 120, {.files = {copy(7, 1)}});
  const RunId only = location.add_groups(130, 140, {.files = {copy(7, 2)}});
  location.unavailable = {GroupId(7)};
  const Point second = location.add_base(200, first);
  location.storage.erase(groups_directory(only) + "/group-7");
  EXPECT_TRUE(location.catalog().archives_since(second).contains(groups_directory(only)));

  ASSERT_TRUE(location.storage.remove_tree(groups_directory(older)).is_ok());
  ASSERT_THAT(location.catalog().plan(std::nullopt)->missing, testing::ElementsAre(GroupId(7)));
  EXPECT_TRUE(location.catalog().archives_since(second).contains(groups_directory(only)));
}

TEST_F(Plans, ASetFromTheFuture_StaysUsable_AfterItsSegmentsAreRemoved) {
  location.add_groups(kNowMs + kDayMs, kNowMs + kDayMs, {.files = {copy(7, 1)}});
  location.unavailable = {GroupId(7)};
  location.add_base(kNowMs);
  EXPECT_TRUE(location.catalog().plan(kNowMs)->copies.contains(GroupId(7)));
}

TEST_F(Plans, AGroupThatWasCreatedAgain_DoesNotGetTheDataOfTheDeletedOne) {
  location.add_base(100);
  location.add_groups(110, 120, {.files = {copy(7, 1)}});
  location.add_groups(130, 140);
  location.add_groups(150, 160, {.missing = {GroupId(7)}});
  EXPECT_THAT(location.catalog().plan(std::nullopt)->missing, testing::ElementsAre(GroupId(7)));
}

TEST_F(Plans, AFileThatVerifyHasMarked_CountsAsMissing_UntilItIsRepaired) {
  const Point intact = location.add_changes(location.add_base(100), 110);
  const Point damaged = location.add_changes(intact, 120);
  const Point tip = location.add_changes(damaged, 130);
  Sampler sampler;
  sampler.expect(location.catalog(), *location.catalog().plan(std::nullopt));
  const std::string bytes = location.storage.files().at(damaged.path());
  location.storage.put(damaged.path(), bytes.substr(1));
  EXPECT_FALSE(*sampler.has_changed(location.storage, tip));

  const auto env = env::make_posix_environment();
  const Catalog unmarked = location.catalog();
  const auto problems = verify(*env, location.storage, unmarked, nullptr);
  EXPECT_TRUE(needs_new_base(location.storage, unmarked, *problems));
  EXPECT_TRUE(*sampler.has_changed(location.storage, tip));
  EXPECT_THAT(location.times(), testing::ElementsAre(100, 110));
  EXPECT_THAT(location.catalog().plan(std::nullopt).status().message(),
              testing::HasSubstr(damaged.path()));

  const Point healed = location.add_base(140, tip);
  EXPECT_THAT(intact_points(location.catalog()), testing::ElementsAre(healed));
  EXPECT_FALSE(needs_new_base(location.storage, location.catalog(), location.catalog().problems()));
  location.storage.put(damaged.path(), bytes);
  EXPECT_EQ(intact_points(location.catalog()).size(), 5);
}

}  // namespace
}  // namespace multiraft::agent
