#include "host/log_retention.h"

#include <algorithm>
#include <utility>

namespace multiraft::host {
namespace {

/// The files of all logs may take a quarter of the disk.
constexpr uint64_t kLogDiskDivisor = 4;
/// The log compacts its segments once they are this many times as large as their needed entries.
constexpr uint64_t kFileBytesPerEntryByte = 3;
/// The index needs 8 bytes per entry, in vectors that grow by doubling. It may take half of the
/// cache.
constexpr uint64_t kCacheBytesPerBacklogEntry = 32;
/// A log has this many segments even without backlogs.
constexpr uint64_t kUsualLogSegments = 5;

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

std::vector<GroupId> backlogs_to_drop(const LogRetentionLimits& limits, const LogRoom& room,
                                      std::vector<LogTail> backlogs) {
  LogRetentionLimits fitting = limits;
  fitting.entries = std::min(limits.entries, room.cache_bytes / kCacheBytesPerBacklogEntry);
  fitting.bytes =
      std::min(limits.bytes, room.disk_bytes / kLogDiskDivisor / kFileBytesPerEntryByte);
  uint64_t bytes = 0;
  for (const LogTail& backlog : backlogs) bytes += backlog.bytes;
  // Segments can be much larger than their entries, because each write is padded to a block. They
  // are freed only some time after a cut, so their number counts only when it has just risen. If
  // the log consists mostly of tails, dropping backlogs would free next to nothing.
  const uint64_t segments_max = std::max(
      kUsualLogSegments,
      std::min(limits.segments, fitting.bytes * kFileBytesPerEntryByte / room.segment_bytes));
  const bool has_too_many_segments =
      room.has_grown && room.segments > segments_max && bytes >= room.entry_bytes / 4;
  if (room.is_disk_short || has_too_many_segments) {
    fitting.bytes = std::min(fitting.bytes, bytes / 2);
  }
  return groups_to_cut(fitting, std::move(backlogs));
}

}  // namespace multiraft::host
