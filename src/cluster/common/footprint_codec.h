#pragma once
// Footprints in messages between nodes (docs/formats/meta.md).

#include <algorithm>
#include <cstdint>

#include "base/field_codec.h"
#include "base/footprint.h"

namespace multiraft::cluster {

/// More than any range has, and little enough that sums over all ranges do not overflow.
inline constexpr uint64_t kMeasurementMax = uint64_t{1} << 46;

/// The size of the data is left out, because the message has it already.
template <class Io, MaybeConst<Footprint> F>
void footprint_fields(Io& io, F& footprint, uint64_t data_bytes) {
  if constexpr (Io::kDecodes) footprint.data_bytes = data_bytes;
  io(footprint.history_bytes, footprint.request_bytes, footprint.pin_percent);
  io.require(std::max(footprint.history_bytes, footprint.request_bytes) <= kMeasurementMax &&
             footprint.pin_percent <= UINT16_MAX);
}

}  // namespace multiraft::cluster
