#include "kv/pins/merge_limits.h"

#include <algorithm>
#include <map>
#include <set>

#include "base/small_limits.h"

namespace multiraft::kv {
namespace {

uint32_t percent_of_limit(uint64_t used, uint64_t limit) {
  if (used == 0) return 0;
  const uint64_t percent = (100 * used - 1) / std::max<uint64_t>(limit, 1) + 1;
  return static_cast<uint32_t>(std::min<uint64_t>(percent, kMergePercentMax));
}

struct SnapshotUse {
  void add(const Pin& part) {
    ids.insert(part.id);
    bytes += encoded_bytes(part);
  }
  uint32_t percent(size_t count_max, size_t bytes_max) const {
    return std::max(percent_of_limit(ids.size(), count_max), percent_of_limit(bytes, bytes_max));
  }

  std::set<uint64_t> ids;
  size_t bytes = 0;
};

}  // namespace

uint32_t merge_percent_of_history(uint64_t kept_bytes, uint64_t history_bytes_max) {
  return percent_of_limit(kept_bytes, history_bytes_max / 4);
}

uint32_t merge_percent_of_pins(std::span<const Pin> parts) {
  size_t bytes = 0;
  SnapshotUse all;
  std::map<uint64_t, SnapshotUse> by_owner;
  for (const Pin& part : parts) {
    bytes += encoded_bytes(part);
    if (part.is_feed()) continue;
    all.add(part);
    if (part.owner != 0) by_owner[part.owner].add(part);
  }
  uint32_t percent =
      std::max(percent_of_limit(bytes, kPinBytesMax / 2),
               all.percent(limit_of("snapshots per range", kSnapshotsMax), kSnapshotBytesMax));
  for (const auto& [owner, own] : by_owner) {
    percent = std::max(percent, own.percent(kSnapshotsPerOwnerMax, kSnapshotBytesPerOwnerMax));
  }
  return percent;
}

}  // namespace multiraft::kv
