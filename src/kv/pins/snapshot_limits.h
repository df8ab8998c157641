#pragma once
// How many snapshots a range accepts. The limits themselves are in pin.h.

#include <span>

#include "kv/pins/pin.h"
#include "kv/range_descriptor.h"

namespace multiraft::kv {

/// `parts` are all pins of a range, including those of the snapshot `added`.
bool exceeds_snapshot_limits(const Pin& added, std::span<const Pin> parts);
/// True if the range would refuse a snapshot of all its keys to every user, except for a backup.
bool has_no_room_for_snapshots(const RangeDescriptor& range);

}  // namespace multiraft::kv
