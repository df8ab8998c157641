// When an agent saves groups and users.

#include "backup/agent/group_planner.h"

#include <gtest/gtest.h>

#include "backup/agent/obsolete.h"
#include "backup/agent/test_location.h"
#include "base/limits.h"
#include "base/prng.h"

namespace multiraft::agent {
namespace {

/// A cluster and a location around a planner. Steps take no time.
class GroupWorld {
 public:
  struct Group {
    uint64_t revision = 1;
    uint64_t bytes = 1'000;
    bool is_down = false;
    bool is_busy = false;  ///< It changes each second.
  };

  explicit GroupWorld(const FollowOptions& options = {}) : options_(options) {
    location.has_sequences = true;
    location.add_base(now_ms());
    restart();
  }

  uint64_t now_ms() const { return static_cast<uint64_t>(now.ns / env::kMillisecond); }

  void restart() {
    planner.emplace(options_, now);
    take_stock();
  }
  void take_stock() {
    const Catalog catalog = location.catalog();
    const RestorePlan plan = *catalog.plan(std::nullopt);
    planner->take_stock(catalog, &plan, {}, now, now_ms());
  }
  void run(int64_t seconds) {
    for (; seconds > 0; --seconds) {
      now = now + env::kSecond;
      for (auto& [id, group] : groups) group.revision += group.is_busy ? 1 : 0;
      step();
    }
  }
  /// The revision that a restore would give the group, or 0.
  uint64_t restored(uint64_t id) {
    const RestorePlan plan = *location.catalog().plan(std::nullopt);
    const auto copy = plan.copies.find(GroupId(id));
    return copy == plan.copies.end() ? 0 : copy->second.file.revision.value;
  }

  uint64_t restored_access() {
    return access_in_[location.catalog().plan(std::nullopt)->registry_directory()];
  }
  Report report() const {
    Report described;
    planner->describe(described);
    return described;
  }
  void thin_out(size_t kept) {
    for (const Obsolete& obsolete : find_surplus_sets(location.catalog(), kept)) {
      EXPECT_TRUE(remove_obsolete(location.storage, obsolete).is_ok());
    }
  }

  TestLocation location;
  uint64_t access = 0;  ///< The digest in the cluster.
  std::map<uint64_t, Group> groups;
  bool is_storage_down = false;
  size_t sets = 0;
  env::MonotonicTime now{1'000'000 * env::kSecond};
  std::optional<GroupPlanner> planner;

 private:
  void step() {
    GroupPlanner::State state = planner->next(now);
    if (state == GroupPlanner::State::kListing) {
      FoundersByGroup listed;
      for (const auto& [id, group] : groups) listed[GroupId(id)];
      state = planner->end_listing(listed, now);
    }
    if (state == GroupPlanner::State::kInRound) run_round();
    if (planner->begin_access({.has_checks = true, .access_digest = access}, now)) {
      const auto order = planner->choose(GroupPlanner::Round::kAccess, probe_registry());
      if (order) write(*order, {});
      planner->end_access(now);
    }
    while (const std::optional<GroupPlanner::Order> order = planner->next_large_group()) {
      write(*order, {});
      planner->end_large_group();
    }
  }

  GroupPlanner::Probe probe_registry() {
    const std::string& directory = planner->registry_directory();
    return {.time_ms = now_ms(),
            .registry_directory = directory,
            .saved_access = access_in_[directory],
            .has_registry_changed = access_in_[directory] != access};
  }

  void run_round() {
    GroupPlanner::Probe probe = probe_registry();
    std::set<GroupId> failed;
    for (const auto& [id, group] : groups) {
      const auto copy = planner->copies().find(GroupId(id));
      const bool is_same =
          copy != planner->copies().end() && copy->second.file.revision.value == group.revision;
      if (is_same && !group.is_down) {
        probe.unchanged[GroupId(id)] = copy->second.directory;
      } else {
        (group.is_down ? failed : probe.changed).insert(GroupId(id));
      }
    }
    const auto order = planner->choose(planner->round(), probe);
    const bool has_run = !order || write(*order, probe.unchanged);
    planner->end_round(has_run ? std::optional(failed) : std::nullopt, now);
  }

  bool write(const GroupPlanner::Order& order, const std::map<GroupId, std::string>& unchanged) {
    if (is_storage_down) return false;
    TestSet set;
    for (const auto& [id, group] : groups) {
      const kv::Revision revision(group.revision);
      if (order.groups.contains(GroupId(id)) && !group.is_down) {
        set.files.push_back({"group-" + std::to_string(id), GroupId(id), group.bytes, revision});
      } else if (unchanged.contains(GroupId(id))) {
        set.unchanged.push_back({GroupId(id), revision});
      } else {
        set.missing.emplace_back(id);
      }
    }
    ++sets;
    const RunId id = location.add_groups(now_ms(), now_ms(), set);
    backup::Archive archive{ClusterId(5), now_ms(), set.files, set.missing};
    archive.unchanged = set.unchanged;
    const bool is_interim = order.may_be_interim &&
                            std::ranges::all_of(set.files, [&](const backup::ArchiveFile& file) {
                              return !has_copy_.insert(file.group).second;
                            });
    for (const backup::ArchiveFile& file : set.files) has_copy_.insert(file.group);
    if (is_interim) location.storage.put(groups_directory(id) + "/" + kInterimFile, "");
    access_in_[groups_directory(id)] = access;
    planner->note_saved({id, archive, access, is_interim});
    return true;
  }

  const FollowOptions options_;
  std::map<std::string, uint64_t> access_in_;
  std::set<GroupId> has_copy_;
};

TEST(GroupPlanner, WithoutABase_NoRoundBegins) {
  const FollowOptions options;
  GroupPlanner planner(options, {});
  EXPECT_EQ(planner.next({86'400 * env::kSecond}), GroupPlanner::State::kIdle);
}

TEST(GroupPlanner, ANewGroup_IsSavedWithinAMinute) {
  GroupWorld world;
  world.groups[7] = {};
  world.run(60);
  EXPECT_EQ(world.restored(7), 1);
  EXPECT_EQ(world.sets, 1);
}

TEST(GroupPlanner, AGroupThatIsDown_DelaysNoOther_AndIsSavedWhenItReturns) {
  GroupWorld world;
  world.groups = {{7, {.is_down = true}}, {8, {}}};
  world.run(60);
  EXPECT_EQ(world.restored(7), 0);
  EXPECT_EQ(world.restored(8), 1);
  world.groups[7].is_down = false;
  world.run(20);
  EXPECT_EQ(world.restored(7), 1);
}

TEST(GroupPlanner, ARegularRoundThatFails_IsRepeatedUntilItHasWrittenItsSet) {
  GroupWorld world;
  world.is_storage_down = true;
  world.run(3'610);
  world.is_storage_down = false;
  world.run(20);
  EXPECT_EQ(world.sets, 1);
}

TEST(GroupPlanner, ALargeGroup_GetsItsOwnSet) {
  GroupWorld world;
  world.groups = {{7, {.bytes = 2'048 * limits::kMiB}}};
  world.run(60);
  ++world.groups[7].revision;
  world.run(3'600);
  EXPECT_EQ(world.restored(7), 2);
  EXPECT_EQ(world.sets, 3);
}

TEST(GroupPlanner, ABusyGroup_LosesLessThanAMinute_AndHealthIsPromisedThat) {
  GroupWorld world;
  world.groups = {{7, {.bytes = 60 * limits::kMiB, .is_busy = true}}};
  world.run(1);
  for (int i = 0; i < 100; ++i) {
    world.run(7);
    EXPECT_LE(world.groups[7].revision - world.restored(7), 45);
  }
  EXPECT_EQ(world.report().groups_max_age_seconds, 2 * 45 + 300);
}

TEST(GroupPlanner, TheIntervalOfALargeGroup_FollowsFromItsSize_UpToGroupsEvery) {
  for (const auto& [mib, copies, seconds] :
       {std::tuple{160U, 6U, 600U + 45}, std::tuple{100'000U, 1U, 3'600U}}) {
    GroupWorld world;
    world.groups = {{7, {.bytes = mib * limits::kMiB, .is_busy = true}}};
    world.run(3'700);
    // The others are the first copy, and the regular set.
    EXPECT_EQ(world.sets, copies + 2) << mib;
    EXPECT_EQ(world.report().groups_max_age_seconds, 2 * seconds + 300);
  }
}

// Litestream issue 1171: an idle database caused hundreds of uploads an hour.
TEST(GroupPlanner, AnIdleCluster_WritesOnlyTheRegularSets_ButIsReportedAsCurrent) {
  GroupWorld world;
  world.groups[7] = {};
  world.run(3 * 3'600 + 1'800);
  EXPECT_EQ(world.sets, 1 + 3);
  world.take_stock();
  const Report report = world.report();
  EXPECT_GE(report.groups->front().saved_ms + 45'000, world.now_ms());
  EXPECT_GE(*report.users_ms + 45'000, world.now_ms());
}

TEST(GroupPlanner, ANewTurn_PromisesNoMoreThanTheLocationShows_UntilItHasAsked) {
  GroupWorld world;
  world.groups[7] = {};
  world.run(3'000);
  world.restart();
  EXPECT_EQ(world.report().groups_max_age_seconds, 2 * 3'600 + 300);
  world.run(1);
  EXPECT_EQ(world.report().groups_max_age_seconds, 2 * 45 + 300);
  EXPECT_EQ(world.report().groups->front().saved_ms, world.now_ms());
}

TEST(GroupPlanner, ALostCopy_IsNoLongerReportedAsCurrent_AndIsSavedAgain) {
  GroupWorld world;
  world.groups[7] = {};
  world.run(600);
  const std::string directory = world.planner->copies().at(GroupId(7)).directory;
  world.location.storage.erase(directory + "/group-7");
  world.take_stock();
  EXPECT_EQ(world.report().groups->front().saved_ms, 0);
  world.run(1);
  EXPECT_EQ(world.restored(7), 1);
}

TEST(GroupPlanner, AChangeOfAccess_IsSavedAtOnce_AndASeriesOfThemInFewSets) {
  GroupWorld world;
  world.run(100);
  for (int second = 0; second < 1'000; ++second) {
    ++world.access;
    world.run(1);
    if (second > 0) continue;
    EXPECT_EQ(world.restored_access(), world.access);
  }
  EXPECT_LT(world.sets, 100);
  world.run(15);
  EXPECT_EQ(world.restored_access(), world.access);
  world.run(60);
  for (int change = 0; change < 2; ++change) {
    ++world.access;
    world.run(2);
    EXPECT_EQ(world.restored_access(), world.access);
  }
}

// Litestream issue 266: a restore became slower with each small file that was kept.
TEST(GroupPlanner, ManyGroupsThatChangeInTurn_LeaveOneOldSetAnHour) {
  GroupWorld world;
  for (uint64_t id = 0; id < 20; ++id) world.groups[100 + id] = {};
  for (uint64_t turn = 0; turn < 20 * 12 + 1; ++turn) {
    world.run(180);
    ++world.groups[100 + turn % 20].revision;
  }
  EXPECT_GT(world.sets, 200);
  world.thin_out(0);
  EXPECT_LE(world.location.catalog().group_sets().size(), 1 + 12 + 1);
}

TEST(GroupPlanner, TheLastCopyOfADeletedGroup_IsNotThinnedOut) {
  GroupWorld world;
  world.groups = {{7, {.is_busy = true}}, {8, {.is_busy = true}}};
  world.run(600);
  const uint64_t deleted_ms = world.now_ms();
  const uint64_t last = world.restored(7);
  world.groups.erase(7);
  world.run(7'200);
  world.thin_out(0);
  EXPECT_EQ(world.location.catalog().plan(deleted_ms)->copies.at(GroupId(7)).file.revision.value,
            last);
}

TEST(GroupPlanner, AStepOutOfOrder_Aborts) {
  GroupWorld world;
  EXPECT_DEATH(world.planner->end_round(std::nullopt, world.now), "kInRound");
  EXPECT_DEATH(world.planner->end_large_group(), "is_saving_large_");
}

TEST(GroupPlanner, AnyFaults_NeverClaimAnUnsavedWrite_AndAllIsSavedWhenTheyEnd) {
  for (uint64_t seed = 1; seed <= 40 && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Prng random(seed);
    FollowOptions options;
    options.groups_every_ns = 300 * env::kSecond;
    GroupWorld world(options);
    std::map<uint64_t, std::vector<uint64_t>> written_ms;  // The times of revisions 2, 3 and so on.
    for (int step = 0; step < 60; ++step) {
      const uint64_t id = random.between(7, 10);
      GroupWorld::Group& group = world.groups[id];
      if (id == 10) group.bytes = 70 * limits::kMiB;
      if (random.chance(0.6)) {
        ++group.revision;
        written_ms[id].push_back(world.now_ms());
      }
      group.is_down = random.chance(0.2);
      world.is_storage_down = random.chance(0.2);
      if (random.chance(0.1)) world.restart();
      if (random.chance(0.1)) world.take_stock();
      world.run(static_cast<int64_t>(random.between(1, 60)));
      if (random.chance(0.2)) ++world.access;
      if (random.chance(0.2)) {
        const RestorePlan before = *world.location.catalog().plan(std::nullopt);
        world.thin_out(random.between(1, 3));
        EXPECT_EQ(world.location.catalog().plan(std::nullopt)->edition(), before.edition());
      }
      const Report report = world.report();
      for (const SavedGroup& saved : report.groups.value_or(std::vector<SavedGroup>())) {
        const std::vector<uint64_t>& times = written_ms[saved.group.value];
        const auto claimed = std::ranges::lower_bound(times, saved.saved_ms) - times.begin();
        if (claimed == 0) continue;
        EXPECT_GT(world.restored(saved.group.value), claimed);
      }
    }
    world.is_storage_down = false;
    for (auto& [id, group] : world.groups) group.is_down = false;
    world.run(600);
    EXPECT_EQ(world.restored_access(), world.access);
    for (const auto& [id, group] : world.groups) EXPECT_EQ(world.restored(id), group.revision);
  }
}

}  // namespace
}  // namespace multiraft::agent
