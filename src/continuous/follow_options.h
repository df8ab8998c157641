#pragma once
// The settings of a follower.

#include <cstdint>
#include <string>

#include "backup/progress.h"
#include "env/clock.h"

namespace multiraft::continuous {

struct FollowOptions {
  int64_t every_ns = 5 * env::kSecond;
  int64_t base_every_ns = 86'400 * env::kSecond;
  int64_t groups_every_ns = 3'600 * env::kSecond;
  int64_t keep_ns = 0;             ///< 0: that of the location's last follower, or else seven days.
  uint64_t max_age_seconds = 300;  ///< Health reports an older restore point.
  size_t parallel = 0;             ///< See backup::Saver::Options.
  std::string temporary_directory;
  /// Names the storage for the cluster, which expects the same backup there from then on. Followers
  /// that begin the same one at once find each other by it.
  std::string location;
  backup::Progress log;  ///< Gets one line for each event, on any thread.
};

}  // namespace multiraft::continuous
