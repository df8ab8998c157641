#include "settings.h"

#include "scheduler.h"

namespace multiraft::backup_sim {
namespace {

/// Days take so much longer that only one seed in this many gets them.
constexpr uint64_t kSeedsPerLongRun = 100;

}  // namespace

std::span<const Schedule> all_schedules() {
  using enum Fault;
  const std::vector<Fault> storage = {kStorageDown,   kStorageCutOff, kStorageFlaky, kStorageFull,
                                      kNoRoomForBase, kSlowBase,      kWriteOnce};
  const std::vector<Fault> processes = {kKill, kKillAll, kTerminate, kSuspend};
  const std::vector<Fault> cluster = {kClusterCutOff, kClusterFlaky, kGroupDown, kRangeDown,
                                      kFeedLost};
  const std::vector<Fault> clocks = {kAgentClock, kClusterClock, kAllClocks};
  static const std::vector<Schedule> kSchedules = {
      {"stores",
       {{kNoRoomForBase, kSlowBase, kSlowBase, kGroupDown, kWriteOnce, kAgentClock, kTerminate}}},
      {"clocks", {clocks, processes}},
      {"restores", {{kRestore}, {kKill, kTerminate, kShortKeep, kAllClocks, kFeedLost}}},
      {"storage", {storage, storage, processes}},
      {"damage", {{kFileLost, kFileCorrupt}, processes}},
      {"losses", {{kFileLostUnverified, kFileCorruptUnverified, kUnmounted}}},
      {"standby", {{kStorageCutOff, kClusterCutOff, kSuspend, kKill, kTerminate}}, 2},
      {"rivals", {{kSuspend, kClusterCutOff}, {kSuspend, kSlowBase, kFeedLost}, cluster}, 2},
      {"mixed", {storage, processes, cluster, clocks}},
      {.name = "calm",
       .lanes = {{kWrongKey, kWrongBackup, kWrongBackup, kRestore}},
       .is_calm = true},
      {"expiry", {{kExpire}, {kRestore}, {kKill, kTerminate, kFeedLost}}},
      {"rollbacks", {{kRollback, kRollback, kInterruptedRollback, kInterruptedRollback, kGap}}},
      {"fences",
       {{kRollback, kInterruptedRollback},
        {kStorageDown, kStorageFlaky, kKillAll, kSuspend},
        cluster}},
      {"copies", {{kCopy, kCopy, kRewind, kRewind, kRestore}}},
      {"days", {{kRestore, kStorageDown, kSlowBase, kKillAll}, {kAllClocks, kGroupDown}}, 1, true},
  };
  return kSchedules;
}

Settings choose_settings(uint64_t seed, const Schedule* schedule) {
  const std::span<const Schedule> all = all_schedules();
  if (schedule == nullptr) {
    schedule = seed % kSeedsPerLongRun == 0 ? &all.back() : &all[seed % (all.size() - 1)];
  }
  Prng random(seed);
  const int64_t unit_ns = schedule->lasts_days ? kHour : kMinute;
  const auto units = [&](uint64_t low, uint64_t high) {
    return static_cast<int64_t>(random.between(low, high)) * unit_ns;
  };
  return {.seed = seed,
          .schedule = *schedule,
          .agents = random.chance(0.25) && !schedule->lasts_days ? 2 : schedule->agents_min,
          .unit_ns = unit_ns,
          .faults_ns = 30 * unit_ns,
          .storage_latency_ns_max = (random.chance(0.3) ? 300 : 10) * env::kMillisecond,
          .encrypts = random.chance(0.4),
          .every_ns = units(1, 4) / 6,
          .base_every_ns = units(4, 9),
          .groups_every_ns = schedule->is_calm ? kHour : units(1, 2),
          .keep_ns = units(6, 16),
          .max_age_ns = units(2, 3),
          .awaits_retention = random.chance(0.2) && !schedule->is_calm};
}

Settings choose_crash_settings(uint64_t seed) {
  const Schedule calm{"crashes", {}};
  Settings settings = choose_settings(seed, &calm);
  settings.agents = 1;
  settings.awaits_retention = true;
  settings.faults_ns = 7 * kMinute;
  settings.every_ns = 40 * kSecond;
  settings.base_every_ns = 2 * kMinute;
  settings.keep_ns = 2 * kMinute;
  return settings;
}

}  // namespace multiraft::backup_sim
