#include "backup/restore.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "kv/revision_floor.h"
#include "registry/testing/commands.h"

namespace multiraft::backup {
namespace {

using ::testing::ElementsAre;

std::vector<NodeId> ids(std::initializer_list<uint64_t> numbers) {
  std::vector<NodeId> out;
  for (const uint64_t number : numbers) out.emplace_back(number);
  return out;
}

/// The n-th node is in the zone of the n-th letter, if there is one.
std::map<NodeId, placement::Labels> nodes(std::initializer_list<uint64_t> numbers,
                                          std::string_view zones = "") {
  std::map<NodeId, placement::Labels> all;
  for (const uint64_t number : numbers) {
    const std::string zone(zones.substr(std::min(all.size(), zones.size()), 1));
    all[NodeId(number)] = *placement::Labels::parse(zone.empty() ? "" : "zone=" + zone);
  }
  return all;
}

TEST(Placer, OtherNodes_AreInDifferentZones) {
  Placer placer(nodes({11, 12, 13, 14, 15, 16}, "aabbcc"), {});
  EXPECT_EQ(placer.place(ids({1, 2, 3}), {}), ids({11, 13, 15}));
  EXPECT_EQ(placer.place(ids({1, 2, 3}), {}), ids({12, 14, 16}));
}

TEST(Placer, SameIds_StayOnlyIfTheirZonesAreThoseOfTheBackup) {
  registry::testing::Applied former;
  former(registry::testing::bootstrap());
  for (const auto& [node, labels] : nodes({1, 2, 3}, "aab")) {
    former(registry::testing::join(node.value));
    former(
        registry::SetNodeLabels{node, registry::testing::uuid_of(node.value), labels.to_string()});
  }
  EXPECT_EQ(Placer(nodes({1, 2, 3, 4}, "aabc"), former.view()).place(ids({1, 2, 3}), {}),
            ids({1, 2, 3}));
  EXPECT_EQ(Placer(nodes({1, 2, 3, 4}, "abbc"), former.view()).place(ids({1, 2, 3}), {}),
            ids({1, 3, 4}));
}

TEST(Placer, SameNodes_KeepTheirGroups) {
  Placer placer(nodes({1, 2, 3, 4}), {});
  EXPECT_EQ(placer.place(ids({2, 4}), {}), ids({2, 4}));
}

TEST(Placer, OtherNodes_ShareTheGroups) {
  Placer placer(nodes({11, 12, 13}), {});
  EXPECT_EQ(placer.place(ids({1}), {}), ids({11}));
  EXPECT_EQ(placer.place(ids({1}), {}), ids({12}));
  EXPECT_EQ(placer.place(ids({1, 2}), {}), ids({11, 13}));
}

TEST(Placer, FewerNodes_HaveOneReplicaEach) {
  Placer placer(nodes({1, 9}), {});
  EXPECT_EQ(placer.place(ids({1, 2, 3, 4, 5}), {}), ids({1, 9}));
  EXPECT_EQ(placer.place(ids({1}), ids({1, 9})), ids({}));
}

TEST(RevisionFloor, LaterRestoration_IsAboveWhatAnEarlierOneCanHaveGivenOut) {
  constexpr uint64_t kNowMs = 1'800'000'000'000;
  constexpr uint64_t kWritesPerSecond = 1'000'000;
  const kv::Revision first = kv::revision_floor(kv::Revision(900), kNowMs);
  EXPECT_LT(first.value, uint64_t{1} << 53);
  // Also from an older backup.
  EXPECT_GT(kv::revision_floor(kv::Revision(5), kNowMs + 1000), first + kWritesPerSecond);
  // The backup of a restored cluster, and a clock that was never set.
  for (const uint64_t now_ms : {kNowMs + 5000, uint64_t{5000}}) {
    const kv::Revision second = kv::revision_floor(first, now_ms);
    EXPECT_GE(second, first + (uint64_t{1} << 40));
    EXPECT_GT(kv::revision_floor(first, now_ms + 1000), second + kWritesPerSecond);
  }
}

constexpr uint64_t kTakenMs = 1'800'000'000'000;
constexpr uint64_t kOneMinuteMs = 60'000;

TEST(RestoreFloor, BackupOfARestoredCluster_IsBackAtTheClockAfterSeventyMinutes) {
  const kv::SavedRevisions saved{kv::revision_by_clock(kTakenMs), kTakenMs};
  const uint64_t now_ms = kTakenMs + 70 * kOneMinuteMs;
  EXPECT_EQ(kv::restore_floor(saved, now_ms), kv::revision_by_clock(now_ms));
  EXPECT_LT(kv::restore_floor(saved, kTakenMs),
            kv::revision_by_clock(kTakenMs + 35 * kOneMinuteMs));
}

TEST(RestoreFloor, SameBackup_RisesFasterThanWrites_AndStaysAboveTheSavedCluster) {
  constexpr uint64_t kWritesPerMinute = 60'000'000;
  const kv::Revision by_clock = kv::revision_by_clock(kTakenMs);
  for (const kv::Revision highest :
       {kv::Revision(900), kv::Revision(by_clock.value - kv::kRevisionsSkipped), by_clock,
        kv::replacement_floor(kv::Revision(), kTakenMs)}) {
    kv::Revision issued = highest;
    // The clock of the machine that saved the backup was half an hour ahead.
    for (uint64_t minute = 0; minute < uint64_t{40} * 24 * 60; ++minute) {
      const uint64_t now_ms = kTakenMs - 30 * kOneMinuteMs + minute * kOneMinuteMs;
      const kv::Revision floor = kv::restore_floor({highest, kTakenMs}, now_ms);
      ASSERT_GT(floor, issued + kWritesPerMinute) << highest.value << " in minute " << minute;
      issued = floor;
    }
  }
}

TEST(RestoreFloor, StartFromCopiesAfterTheBackup_IsBelowIt) {
  const kv::Revision highest = kv::revision_by_clock(kTakenMs - 1'000);
  EXPECT_GT(kv::restore_floor({highest, kTakenMs}, kTakenMs + kOneMinuteMs),
            kv::copy_floor(highest, kTakenMs + 1'000));
}

TEST(RestoreFloor, ClockThatWasNeverSet_IsNotTrusted) {
  const kv::Revision highest = kv::revision_by_clock(kTakenMs);
  EXPECT_GE(kv::restore_floor({highest, kTakenMs}, 5'000), highest + kv::kRevisionsSkipped);
  EXPECT_GE(kv::restore_floor({highest, 1'000}, 5'000), highest + kv::kRevisionsSkipped);
  EXPECT_LT(kv::restore_floor({highest, 1'000}, kTakenMs), highest + 2 * kv::kRevisionsSkipped);
}

}  // namespace
}  // namespace multiraft::backup
