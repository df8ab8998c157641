#pragma once
// Limits how much log the groups of one worker keep together for members that lag. compaction.h
// limits a single group, but ten thousand groups that were busy once would keep ten thousand times
// as much, in memory (the index of entries) and on disk.

#include <cstdint>
#include <vector>

#include "base/limits.h"
#include "env/clock.h"
#include "multiraft/types.h"

namespace multiraft::host {

/// Limits of one worker. `entries` and `bytes` apply to the tails, and again to the backlogs.
struct LogRetentionLimits {
  uint64_t entries = limits::kLogEntriesPerWorkerMax;
  uint64_t bytes = limits::kLogBytesPerWorkerMax;
  /// If nothing was appended to a log for this long, only entries that a member still needs stay.
  int64_t idle_ns = 60 * env::kSecond;
  /// Backlogs must not make the log longer than this, because each segment is an open file.
  uint64_t segments = UINT64_MAX;
};

/// What one group keeps.
struct LogTail {
  GroupId group;
  uint64_t entries = 0;
  uint64_t bytes = 0;
};

/// The groups to compact so that the rest uses at most seven eighths of the limits; the distance
/// avoids a new call at once. Groups with the largest share of either limit come first. Empty if no
/// limit is exceeded. Pure function.
std::vector<GroupId> groups_to_cut(const LogRetentionLimits& limits, std::vector<LogTail> tails);

/// What the machine offers to the log of one worker, and what that log uses.
struct LogRoom {
  uint64_t disk_bytes = 0;   ///< The size of the disk, divided by the number of workers.
  uint64_t cache_bytes = 0;  ///< The memory for cached entries and for the index.
  uint64_t segment_bytes = 0;
  uint64_t segments = 0;
  uint64_t entry_bytes = 0;    ///< Of all tails and backlogs.
  bool has_grown = false;      ///< The log has more segments than at the last call.
  bool is_disk_short = false;  ///< The disk will soon be low if it continues to fill.
};

/// The groups whose backlogs (worker/log_cutter.h) do not fit, the largest first. A backlog is of
/// use only as a whole, so some are dropped and the others stay complete. Pure function.
std::vector<GroupId> backlogs_to_drop(const LogRetentionLimits& limits, const LogRoom& room,
                                      std::vector<LogTail> backlogs);

}  // namespace multiraft::host
