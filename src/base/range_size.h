#pragma once
// The size above which a range is split (docs/adr/0076-large-clusters.md).

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "base/limits.h"

namespace multiraft {

inline constexpr uint64_t kUsualRangeBytes = 128 * limits::kMiB;
inline constexpr uint64_t kGrownRangeBytesMax = 4'096 * uint64_t{limits::kMiB};
/// A keyspace with more ranges than this has enough of them for all nodes and cores.
inline constexpr size_t kRangesBeforeGrowth = 1'024;

/// Only the default limit grows with the number of ranges, so that number follows the square root
/// of the data.
constexpr uint64_t range_bytes_max_for(uint64_t configured, size_t ranges) {
  if (configured != kUsualRangeBytes) return configured;
  return std::clamp(kUsualRangeBytes / kRangesBeforeGrowth * ranges, kUsualRangeBytes,
                    kGrownRangeBytesMax);
}

}  // namespace multiraft
