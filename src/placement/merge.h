#pragma once
// Merges neighbouring ranges that are small and have little load. This is the last step of a round.

#include <cstdint>
#include <string>

#include "placement/round.h"

namespace multiraft::placement {

/// True if the load is far from that at which a range is split.
bool is_cold(const Options& options, uint64_t load);
/// True if the range reads and writes half of the bytes per second at which it would be split.
bool moves_many_bytes(const Options& options, const Load& load);
/// True if the range is known to have so small a footprint that moving it for a merge costs little.
bool is_tiny(const Options& options, const RangeState& range);

/// Checks a limited number of ranges, those after `cursor`, and advances it.
void merge_ranges(Round& round, RangeIndex& cursor);

/// Why the range is not merged with the one that follows it.
std::string explain_merge(const Round& round, RangeIndex index);

}  // namespace multiraft::placement
