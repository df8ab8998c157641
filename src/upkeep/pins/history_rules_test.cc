// The parts of the pin keeper that need no host.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <vector>

#include "upkeep/pins/history_use.h"
#include "upkeep/pins/node_space.h"
#include "upkeep/pins/pass_pace.h"
#include "upkeep/pins/pinned_range.h"
#include "upkeep/pins/save_times.h"

namespace multiraft::upkeep {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::Pair;

constexpr PinName kFirstFeed{true, 1, 0};
constexpr PinName kSecondFeed{true, 2, 0};

kv::Pin feed_at(uint64_t id, uint64_t revision) {
  return {.id = id, .revision = kv::Revision(revision)};
}

TEST(SaveTimes, DayOfSamples_StaysSmall_ExactForADeadConsumer_AndCloseOtherwise) {
  const kv::Pins pins({feed_at(1, 0), feed_at(2, 5'000)});
  constexpr uint64_t kSeconds = 86'400;
  SaveTimes times;
  for (uint64_t second = 1; second <= kSeconds; ++second) {
    times.note(kv::Revision(second), kv::WallTime(1'000 * second), pins);
  }
  const kv::WallTime now(1'000 * kSeconds);
  EXPECT_LE(times.size(), SaveTimes::kSamplesMax);
  EXPECT_EQ(times.time_of(kv::Revision(5'001), now), kv::WallTime(5'001'000));
  for (uint64_t age = 1; age < kSeconds; age *= 3) {
    const uint64_t found =
        (now.value - times.time_of(kv::Revision(kSeconds - age), now).value) / 1'000;
    EXPECT_LE(found, age);
    EXPECT_GE(found, age / 2);
  }
}

TEST(KnownFeeds, Snapshot_EndsWithItsUser_ButNotBeforeTheRegistryHasHeardOfThatUser) {
  KnownFeeds known;
  known.passed = 10;
  known.users = std::set<uint64_t>{5};
  const auto ends = [&](uint64_t creator, uint64_t registry_version) {
    const kv::SnapshotFacts facts{.creator = creator, .registry_version = registry_version};
    return known.has_removed_user_of({.kind = kv::Pin::Kind::kSnapshot, .id = 1, .facts = facts});
  };
  EXPECT_TRUE(ends(7, 10));
  EXPECT_FALSE(ends(7, 11));
  EXPECT_FALSE(ends(5, 10));
  EXPECT_FALSE(ends(0, 0));
  const kv::Pin without_facts{kv::Pin::Kind::kSnapshot, 1, 7};
  EXPECT_TRUE(known.has_removed_user_of(without_facts));
  known.users.reset();
  EXPECT_FALSE(known.has_removed_user_of(without_facts));
}

TEST(SaveTimes, HalfOfASplit_KnowsTheTimesOfItsParent) {
  const kv::Pins pins({feed_at(1, 0)});
  SaveTimes parent;
  parent.note(kv::Revision(10), kv::WallTime(100), pins);
  SaveTimes child;
  child.note(kv::Revision(20), kv::WallTime(900), pins);
  child.inherit(parent);
  EXPECT_EQ(child.time_of(kv::Revision(7), kv::WallTime(999)), kv::WallTime(100));
  EXPECT_EQ(child.time_of(kv::Revision(11), kv::WallTime(999)), kv::WallTime(900));
}

TEST(HistoryUse, PinsThatShareRows_DoNotCountThemTwiceAfterADrop) {
  HistoryUse use;
  use.add({.pins = kv::Pins({feed_at(1, 0), feed_at(2, 50), feed_at(3, 50)}),
           .saved_through = kv::Revision(100),
           .held = {{110, kv::Revision(1)}, {60, kv::Revision(51)}, {60, kv::Revision(51)}},
           .kept_bytes = 110,
           .garbage = {},
           .next = {}});
  EXPECT_EQ(first_to_go(use.holders()), kFirstFeed);
  use.remove(kFirstFeed);
  EXPECT_EQ(use.bytes(), 60U);
  // One has acknowledged everything, and the other was dropped and restarted meanwhile.
  use.follow(kv::Pins({feed_at(2, 100), feed_at(3, 120)}));
  EXPECT_EQ(use.bytes(), 0U);
  EXPECT_FALSE(first_to_go(use.holders()));
}

TEST(HistoryUse, OldPinOfAModestTenant_OutlastsThoseOfAGreedyOne) {
  const auto snapshot = [](uint64_t id) { return PinName{.id = id, .owner = 7}; };
  std::map<PinName, Holding> holders{{kFirstFeed, {100, 1}}, {snapshot(1), {1'000, 2}}};
  EXPECT_EQ(first_to_go(holders), snapshot(1));
  for (uint64_t id = 1; id <= 10; ++id) holders[snapshot(id)] = {100, 20 - id};
  EXPECT_EQ(first_to_go(holders), snapshot(10)) << "the snapshots of one user count together";
  holders[kFirstFeed].bytes = 500;
  EXPECT_EQ(first_to_go(holders), kFirstFeed);
}

class NodeSpace : public ::testing::Test {
 protected:
  /// Node 1 leads three ranges, of which node 3 has room for 1,000 bytes.
  SpaceVerdict divide() {
    const std::vector<NodeId> members{NodeId(1), NodeId(3)};
    const std::vector<LedHistory> led{{GroupId(1), members, 100, {{kFirstFeed, {100, 50}}}},
                                      {GroupId(2), members, 200, {{kFirstFeed, {200, 60}}}},
                                      {GroupId(3), members, 400, {{kSecondFeed, {400, 70}}}}};
    const nodes::HistoryReport third{1'000};
    return divide_space(NodeId(1), led, {{NodeId(2), &second_}, {NodeId(3), &third}});
  }

  nodes::HistoryReport second_;
};

TEST_F(NodeSpace, OverHalfOfTheLimit_OnlyWarns) {
  const SpaceVerdict verdict = divide();
  EXPECT_THAT(verdict.endangered, ElementsAre(kFirstFeed));
  EXPECT_THAT(verdict.drops, IsEmpty());
  EXPECT_EQ(verdict.own_bytes, 700U);
  EXPECT_EQ(verdict.shares.at(1), (nodes::HistoryReport::Share{NodeId(3), 700, 50}));
}

TEST_F(NodeSpace, SharesOfAllLeadersExceedTheLimit_TheOldestPinGoesAsFarAsNeeded) {
  second_.shares = {{NodeId(3), 450, 55}};
  EXPECT_THAT(divide().drops, ElementsAre(Pair(GroupId(2), kFirstFeed)));
  second_.shares = {{NodeId(3), 900, 55}};
  EXPECT_THAT(divide().drops,
              ElementsAre(Pair(GroupId(1), kFirstFeed), Pair(GroupId(2), kFirstFeed)));
}

TEST_F(NodeSpace, AnotherLeaderHasOlderRows_ThisOneWaitsForIt) {
  second_.shares = {{NodeId(3), 450, 49}};
  EXPECT_THAT(divide().drops, IsEmpty());
  EXPECT_TRUE(divide().is_tight);
}

TEST_F(NodeSpace, AnotherLeaderHoldsFarMore_ThisOneLetsItActDespiteItsNewerRows) {
  second_.shares = {{NodeId(3), 2'000, 90}};
  const SpaceVerdict verdict = divide();
  EXPECT_THAT(verdict.drops, IsEmpty());
  EXPECT_GT(verdict.shares.at(1).oldest_ms, 90U);
}

TEST(SharedRows, OfOneUsersSnapshots_CountOnce) {
  const PinName greedy{.id = 9, .owner = 2};
  std::vector<LedHistory> led{{GroupId(1), {NodeId(1)}, 80, {}},
                              {GroupId(2), {NodeId(1)}, 1'000, {{greedy, {1'000, 70}}}}};
  for (uint64_t id = 1; id <= 8; ++id) led[0].holders[{.id = id, .owner = 1}] = {80, 50};
  const nodes::HistoryReport own{1'000};
  EXPECT_THAT(divide_space(NodeId(1), led, {{NodeId(1), &own}}).drops,
              ElementsAre(Pair(GroupId(2), greedy)));
}

TEST(PassPace, LargeHistory_Rests_AndDoesNotDelayASmallOne) {
  using Need = PassPace::Need;
  const PassPace large{{}, 2 * env::kSecond, 500};
  const PassPace small{{}, env::kMillisecond, 0};
  const PassLoad load{large.wasted_ns + small.wasted_ns, 2};
  const auto after = [](int64_t seconds) { return env::MonotonicTime() + seconds * env::kSecond; };
  EXPECT_TRUE(small.has_rested(Need::kTrim, load, after(1)));
  EXPECT_FALSE(large.has_rested(Need::kTrim, load, after(17)));
  EXPECT_TRUE(large.has_rested(Need::kEnforce, load, after(3)));
  EXPECT_TRUE(large.has_rested(Need::kMeasure, load, after(60)));
  EXPECT_FALSE(small.has_rested(Need::kTrim, {env::kSecond, 1'000}, after(8)));
  EXPECT_FALSE(large.has_outgrown(900, 600, 1'000));
  EXPECT_TRUE(large.has_outgrown(900, 601, 1'000));
}

}  // namespace
}  // namespace multiraft::upkeep
