#include "host/log_retention.h"

#include <algorithm>
#include <utility>

#include "base/small_limits.h"

namespace multiraft::host {
namespace {

/// The log compacts its segments once they are this many times as large as their needed entries.
constexpr uint64_t kFileBytesPerEntryByte = 3;
/// The index needs 8 bytes per entry, in vectors that grow by doubling. It may take half of the
/// cache.
constexpr uint64_t kCacheBytesPerBacklogEntry = 32;

}  // namespace

std::vector<GroupId> groups_to_cut(const LogRetentionLimits& limits, std::vector<LogTail> tails) {
  uint64_t entries = 0;
  uint64_t bytes = 0;
  for (const LogTail& tail : tails) {
    entries += tail.entries;
    bytes += tail.bytes;
  }
  if (entries <= limits.entries && bytes <= limits.bytes) return {};
  const uint64_t entries_target = limits.entries - limits.entries / 8;
  const uint64_t bytes_target = limits.bytes - limits.bytes / 8;
  // The larger of a group's shares of the two limits.
  const auto share = [&](const LogTail& tail) {
    return std::max(
        static_cast<double>(tail.entries) /
            static_cast<double>(std::max<uint64_t>(limits.entries, 1)),
        static_cast<double>(tail.bytes) / static_cast<double>(std::max<uint64_t>(limits.bytes, 1)));
  };
  std::sort(tails.begin(), tails.end(), [&](const LogTail& a, const LogTail& b) {
    const double share_a = share(a);
    const double share_b = share(b);
    return share_a != share_b ? share_a > share_b : a.group < b.group;
  });
  std::vector<GroupId> groups;
  for (const LogTail& tail : tails) {
    if (entries <= entries_target && bytes <= bytes_target) break;
    if (tail.entries == 0) break;
    groups.push_back(tail.group);
    entries -= tail.entries;
    bytes -= tail.bytes;
  }
  return groups;
}

LogAllowance log_allowance(const LogRoom& room) {
  const auto fitting = [&](DiskPressure pressure) {
    return disk_budget(DiskUse::kLogs, room.disk_bytes, pressure) / room.segment_bytes;
  };
  const uint64_t most = std::max<uint64_t>(
      limit_of("segments per log", fitting(DiskPressure::kNone), kLogSegmentsMin), kLogSegmentsMin);
  const uint64_t usual = std::clamp(room.usual_segments, kLogSegmentsMin, most);
  return {.segments_max = std::clamp(std::max(fitting(room.pressure), room.segments), usual, most),
          .spare_segments = room.segments - std::min(room.segments, usual)};
}

uint64_t overflowing_segments(uint64_t segments, uint64_t segments_max) {
  segments_max = std::max(segments_max, kLogSegmentsMin);
  const uint64_t goal = segments_max - std::max<uint64_t>(segments_max / 4, 1);
  return segments - std::min(segments, goal);
}

std::vector<GroupId> backlogs_to_drop(const LogRetentionLimits& limits, const LogRoom& room,
                                      std::vector<LogTail> backlogs) {
  // Choosing the largest backlogs early saves the others, which an overflow would hit too.
  const uint64_t share_bytes = log_allowance(room).segments_max * room.segment_bytes;
  const uint64_t files_bytes =
      std::clamp(limits.segments, kLogSegmentsMin, UINT64_MAX / room.segment_bytes) *
      room.segment_bytes;
  LogRetentionLimits fitting = limits;
  fitting.entries = std::min(limits.entries, room.cache_bytes / kCacheBytesPerBacklogEntry);
  fitting.bytes = std::min(
      {limits.bytes, disk_budget(DiskUse::kBacklogs, room.disk_bytes, room.pressure) / room.workers,
       share_bytes / kFileBytesPerEntryByte / room.workers, files_bytes / 2});
  return groups_to_cut(fitting, std::move(backlogs));
}

}  // namespace multiraft::host
