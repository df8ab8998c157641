#pragma once
// Which groups are ranges: parts of the sharded keyspace.

#include <cstdint>

#include "multiraft/types.h"

namespace multiraft {

/// Groups with this number or a higher one are ranges, which the cluster creates and splits itself.
/// All others have a keyspace of their own, and users address them by number.
inline constexpr GroupId kFirstRangeGroup{uint64_t{1} << 62};

constexpr bool is_range_group(GroupId group) { return group >= kFirstRangeGroup; }

/// The versions of the borders that a merge gives two ranges, from those that they had before. For
/// every key the version of its range grows.
constexpr uint64_t frozen_version(uint64_t right) { return right + 1; }
constexpr uint64_t thawed_version(uint64_t right) { return right + 2; }
constexpr uint64_t cancelled_version(uint64_t left) { return left + 1; }
constexpr uint64_t merged_version(uint64_t left, uint64_t right) {
  return (left > frozen_version(right) ? left : frozen_version(right)) + 1;
}

}  // namespace multiraft
