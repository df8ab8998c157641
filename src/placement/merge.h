#pragma once
// Merges neighbouring ranges that are small and have little load. This is the last step of a round.

#include <cstdint>
#include <string>

#include "placement/round.h"

namespace multiraft::placement {

/// True if the load is far from that at which a range is split.
bool is_cold(const Options& options, uint64_t load);

/// Checks a limited number of ranges, those after `cursor`, and advances it.
void merge_ranges(Round& round, RangeIndex& cursor);

/// Why the range is not merged with the one that follows it.
std::string explain_merge(const Round& round, RangeIndex index);

}  // namespace multiraft::placement
