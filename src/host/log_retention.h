#pragma once
// Limits how much log the groups of one worker keep together for members that lag. compaction.h
// limits a single group, but ten thousand groups that were busy once would keep ten thousand times
// as much, in memory (the index of entries) and on disk.

#include <cstdint>
#include <vector>

#include "base/limits.h"
#include "env/clock.h"
#include "host/disk/disk_budgets.h"
#include "multiraft/types.h"

namespace multiraft::host {

/// Limits of one worker. `entries` and `bytes` apply to the tails, and again to the backlogs.
struct LogRetentionLimits {
  uint64_t entries = limits::kLogEntriesPerWorkerMax;
  uint64_t bytes = limits::kLogBytesPerWorkerMax;
  /// If nothing was appended to a log for this long, only its backlog stays.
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

/// What the machine offers to one log, and what that log uses.
struct LogRoom {
  uint64_t disk_bytes = 0;  ///< The size of the disk, divided by the number of logs.
  DiskPressure pressure = DiskPressure::kNone;
  uint64_t cache_bytes = 0;  ///< Each worker's memory for cached entries and for the index.
  uint64_t segment_bytes = 0;
  uint64_t usual_segments = 0;  ///< What the log may have while all members keep up.
  uint64_t segments = 0;
  uint32_t workers = 1;  ///< Each of them gets an equal part for its backlogs.
};

/// Besides those that it keeps, a log has the segment that it writes and the next one.
inline constexpr uint64_t kActiveLogSegments = 2;
/// On the smallest disks, this is more than the share of the logs.
inline constexpr uint64_t kLogSegmentsMin = kActiveLogSegments + 2;

/// The log's share of the disk, in segments.
struct LogAllowance {
  uint64_t segments_max = 0;
  uint64_t spare_segments = 0;  ///< How many it would give up while space is short.
};
/// While space is short, a log that is longer than usual gets no more than it has. That makes its
/// oldest segments overflow, one after the other, until the shortage ends. Pure function.
LogAllowance log_allowance(const LogRoom& room);

/// How many of its oldest segments a log must free now. It begins before the limit is reached,
/// because that may take a flush, and writes continue meanwhile.
uint64_t overflowing_segments(uint64_t segments, uint64_t segments_max);

/// The groups whose backlogs (worker/log_cutter.h) do not fit, the largest first. A backlog is of
/// use only as a whole, so some are dropped and the others stay complete. Pure function.
std::vector<GroupId> backlogs_to_drop(const LogRetentionLimits& limits, const LogRoom& room,
                                      std::vector<LogTail> backlogs);

}  // namespace multiraft::host
