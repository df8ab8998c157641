#pragma once
// What a seed decides before its run begins.

#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

namespace multiraft::backup_sim {

enum class Fault : uint8_t {
  kStorageDown,
  kStorageCutOff,  ///< For one agent.
  kStorageFlaky,
  kStorageFull,
  kNoRoomForBase,
  kSlowBase,
  kWriteOnce,
  kFileLost,
  kFileCorrupt,
  kFileLostUnverified,  ///< The agent must notice it without `verify`.
  kFileCorruptUnverified,
  kUnmounted,
  kAgentClock,
  kClusterClock,
  kAllClocks,
  kKill,
  kKillAll,
  kTerminate,
  kSuspend,
  kShortKeep,  ///< The agents are restarted with a mistyped --keep.
  kClusterCutOff,
  kClusterFlaky,
  kGroupDown,
  kRangeDown,
  kFeedLost,
  // -- What an operator does.
  kRestore,
  kExpire,
  kWrongKey,
  kWrongBackup,
  kRollback,
  kInterruptedRollback,
  kGap,  ///< The agents are stopped, and a command then gets a time from that period.
  kCopy,
  kRewind,
};

struct Schedule {
  std::string_view name;
  /// The faults of one lane follow each other, and those of different lanes overlap.
  std::vector<std::vector<Fault>> lanes;
  size_t agents_min = 1;
  bool lasts_days = false;
  /// Nothing disturbs the agents, and they have the default --groups-every.
  bool is_calm = false;
};
std::span<const Schedule> all_schedules();

struct Settings {
  uint64_t seed = 0;
  Schedule schedule;
  size_t agents = 1;
  /// A minute or an hour. All other durations are proportional to it.
  int64_t unit_ns = 0;
  int64_t faults_ns = 0;
  int64_t storage_latency_ns_max = 0;
  bool encrypts = false;
  // -- The options of the agents.
  int64_t every_ns = 0;
  int64_t base_every_ns = 0;
  int64_t groups_every_ns = 0;
  int64_t keep_ns = 0;
  int64_t max_age_ns = 0;
  /// The run continues until all files from the time of the faults must be gone.
  bool awaits_retention = false;
  /// Kills the agent at this step, of which each change of a file has two. 0: never.
  uint64_t crash_step = 0;
};

/// Without a schedule, the seed chooses one.
Settings choose_settings(uint64_t seed, const Schedule* schedule);
/// A short run without faults, in which bases are saved and removed.
Settings choose_crash_settings(uint64_t seed);

}  // namespace multiraft::backup_sim
