#pragma once
// How much a range may keep for snapshots and feeds right after a merge. A range that exceeds its
// own limits drops pins, so a merge must stay far below them.
//
// Each result is a share of the limit, rounded up. A merge is allowed at 100 percent or less.

#include <cstdint>
#include <span>

#include "kv/pins/pin.h"

namespace multiraft::kv {

/// Higher shares are reported as this one.
inline constexpr uint32_t kMergePercentMax = 1'000;

/// `kept_bytes` are the saved rows that pins need, before compression. A merged range may have a
/// quarter of `history_bytes_max`, which is the limit of a range.
uint32_t merge_percent_of_history(uint64_t kept_bytes, uint64_t history_bytes_max);

/// A merged range may have half of kPinBytesMax, which leaves room for the pins that arrive during
/// the merge. It may have as many snapshots as any other range.
uint32_t merge_percent_of_pins(std::span<const Pin> parts);

}  // namespace multiraft::kv
