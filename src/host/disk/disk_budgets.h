#pragma once
// The one table that divides a node's disk, and the order in which its users give up space
// (docs/operate/disks.md). The data of the groups has no row, because it gets all that is left.

#include <algorithm>
#include <array>
#include <cstdint>

#include "base/limits.h"

namespace multiraft::host {

/// How scarce free space is. Each step includes the earlier ones. The order puts first what is
/// easiest to get back: a Raft snapshot replaces log entries, but nothing replaces saved values.
enum class DiskPressure : uint8_t {
  kNone,
  kShort,     ///< The logs shrink, until the space is back or they have their usual size.
  kTight,     ///< That is not enough, so snapshots and feeds lose most of their budget.
  kLow,       ///< Writes that make the state grow are refused.
  kCritical,  ///< The reserve is released, for the compactions that free space.
};

enum class DiskUse : uint8_t {
  kLogs,      ///< The files of the logs of all workers.
  kBacklogs,  ///< Within these, the entries that are kept only because a member lacks them.
  kHistory,   ///< The values that snapshots and feeds have saved, in all replicas.
  kRequests,  ///< The remembered requests that busy groups keep beyond their usual number.
  kReserve,   ///< The file `reserve`.
};

struct DiskShare {
  uint64_t divisor = 1;
  uint64_t bytes_max = UINT64_MAX;

  constexpr uint64_t of(uint64_t disk_bytes) const {
    return std::min(disk_bytes / divisor, bytes_max);
  }
};

/// The budget of a use from this pressure on, until a later row replaces it.
struct DiskBudgetRow {
  DiskUse use;
  DiskPressure from;
  DiskShare share;
};

/// The most history that a disk keeps once its space is tight.
inline constexpr uint64_t kTightHistoryBytesMax = 64 * limits::kMiB;
inline constexpr DiskShare kNoDiskShare{.bytes_max = 0};

inline constexpr std::array<DiskBudgetRow, 12> kDiskBudgets = {{
    {DiskUse::kLogs, DiskPressure::kNone, {4}},
    {DiskUse::kLogs, DiskPressure::kShort, kNoDiskShare},
    // Segments can be three times as large as their entries. Backlogs shrink with the logs.
    {DiskUse::kBacklogs, DiskPressure::kNone, {12}},
    {DiskUse::kBacklogs, DiskPressure::kLow, kNoDiskShare},
    {DiskUse::kHistory, DiskPressure::kNone, {10}},
    // A small disk can stay half full for years, so consumers that keep up must still work. Three
    // leaders that each use all of this cannot take a low disk to the critical state.
    {DiskUse::kHistory, DiskPressure::kTight, {32, kTightHistoryBytesMax}},
    {DiskUse::kHistory, DiskPressure::kLow, {1'000, kTightHistoryBytesMax}},
    {DiskUse::kRequests, DiskPressure::kNone, {32}},
    {DiskUse::kRequests, DiskPressure::kTight, {64}},
    {DiskUse::kRequests, DiskPressure::kLow, kNoDiskShare},
    {DiskUse::kReserve, DiskPressure::kNone, {16, limits::kDiskReserveBytesMax}},
    {DiskUse::kReserve, DiskPressure::kCritical, kNoDiskShare},
}};

/// For the whole node. `disk_bytes` is the largest number if the size of the disk is unknown.
constexpr uint64_t disk_budget(DiskUse use, uint64_t disk_bytes,
                               DiskPressure pressure = DiskPressure::kNone) {
  DiskShare share;
  for (const DiskBudgetRow& row : kDiskBudgets) {
    if (row.use == use && row.from <= pressure) share = row.share;
  }
  return share.of(disk_bytes);
}

}  // namespace multiraft::host
