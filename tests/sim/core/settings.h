#pragma once
// The settings of one run. They are all drawn from the seed, so a seed and the name of a schedule
// reproduce a run. Each run enables a random subset of the faults at random rates (swarm testing).

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/prng.h"
#include "raft/raft.h"

namespace multiraft::sim {

/// Biased schedules find errors that uniformly random faults miss (README.md, Schedules).
enum class Schedule : uint8_t {
  kSwarm,            ///< Random actions with a random subset of faults.
  kFigure8,          ///< A leader that replicated to one member crashes, the shorter log wins.
  kAba,              ///< One node writes its log slowly while leaders change.
  kReconfiguration,  ///< Membership changes while one voter applies slowly, and a partition.
  kSwizzle,          ///< Nodes are cut off one by one and return in another order.
  kLagging,          ///< A member far behind, and shortened logs: snapshots.
  kReadPause,        ///< A leader pauses with open reads; answers are repeated and reordered.
  kCrashEveryWrite,  ///< Crashes between any two writes.
  kLease,            ///< Reads by lease while leaders pause and members restart and campaign.
  kMinorityRead,     ///< A member reads through a leader that the majority has replaced.
};
inline constexpr size_t kSchedules = 10;

std::string_view schedule_name(Schedule schedule);
std::optional<Schedule> schedule_by_name(std::string_view name);
/// Four of five seeds use kSwarm. The others take the biased schedules in turn.
Schedule schedule_of_seed(uint64_t seed);

struct Settings {
  uint64_t seed = 0;
  Schedule schedule = Schedule::kSwarm;
  uint32_t nodes = 3;
  uint32_t voters = 3;  ///< The first nodes; the others join by changes.
  uint32_t steps = 400;

  // -- The core.
  bool pre_vote = true;
  bool commit_in_rejections = true;
  bool check_quorum = true;
  bool announce_commits = true;
  size_t message_bytes_max = SIZE_MAX;
  size_t committed_bytes_per_ready_max = SIZE_MAX;
  size_t inflight_messages_max = 256;
  size_t inflight_bytes_max = SIZE_MAX;
  size_t uncommitted_bytes_max = SIZE_MAX;
  bool step_down_on_removal = true;
  bool leases = false;  ///< Members promise to stay with their leader.

  // -- Probabilities of faults for a message, and weights of actions (0: off).
  double drop = 0;
  double duplicate = 0;
  double reorder = 0;
  double postpone_ready = 0;
  uint32_t weight_crash = 0;
  uint32_t weight_partition = 0;
  uint32_t weight_compact = 0;
  uint32_t weight_conf_change = 0;
  uint32_t weight_transfer = 0;
  uint32_t weight_read = 0;
  uint32_t weight_campaign = 0;
  uint32_t weight_forget = 0;
  /// Each node ticks by its own clock, whose rate differs by a few percent.
  bool clocks = false;

  static Settings of(uint64_t seed, Schedule schedule);
};

}  // namespace multiraft::sim
