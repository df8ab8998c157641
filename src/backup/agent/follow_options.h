#pragma once
// The settings of an agent.

#include <cstdint>
#include <functional>
#include <string>

#include "backup/progress.h"
#include "env/clock.h"

namespace multiraft::agent {

struct FollowOptions {
  int64_t every_ns = 5 * env::kSecond;
  int64_t base_every_ns = 86'400 * env::kSecond;
  int64_t groups_every_ns = 3'600 * env::kSecond;
  /// Between those rounds, for groups of ordinary size. It leaves a quarter of a minute for saving.
  int64_t small_groups_every_ns = 45 * env::kSecond;
  int64_t verify_every_ns = 86'400 * env::kSecond;        ///< Between the beginnings of two passes.
  uint64_t verify_bytes_per_second = uint64_t{16} << 20;  ///< 0 leaves it to `backup verify`.
  int64_t keep_ns = 0;             ///< 0: that of the location's last agent, or else seven days.
  uint64_t max_age_seconds = 300;  ///< Health reports an older restore point.
  size_t parallel = 0;             ///< See backup::Saver::Options.
  std::string temporary_directory;
  /// Names the storage for the cluster, which expects the same backup there from then on. Agents
  /// that begin the same one at once find each other by it.
  std::string location;
  /// If this is the cluster's epoch, the location continues with it although it holds another.
  std::string adopt_epoch;
  backup::Progress log;  ///< Gets one line for each event, on any thread.
  /// Called whenever the agent has reached the cluster and has read its location, before it takes
  /// the turn or stands by. May be null.
  std::function<void()> on_ready{};

  /// What health is promised, in seconds. A copy is as old as its interval when the next one
  /// begins, and saving may take as long again.
  uint64_t max_age_of_copies(int64_t interval_ns) const {
    if (max_age_seconds == 0) return 0;
    return 2 * static_cast<uint64_t>(interval_ns / env::kSecond) + max_age_seconds;
  }
};

}  // namespace multiraft::agent
