#pragma once
// The variants of a stamped load, which are bits of its Stamp::fingerprint.
//
// A refill gives a new range the keys of a lost one. A range accepts it only before its claim, so
// no client sees a part of the keys, and a late piece cannot undo a deletion.
//
// A rising load gives its keys the revision of its entry instead of those that they had. The group
// may have had these keys before, and the ETags of a key must only grow.

#include <cstdint>
#include <optional>

#include "kv/command.h"

namespace multiraft::kv {

inline constexpr uint64_t kRefillBit = 1;
/// Needs Feature::kRisingLoads.
inline constexpr uint64_t kRisingLoadBit = 2;

/// Needs Feature::kRefills. All keys must lie within the boundaries that the range is going to
/// claim. The result is kNotInRange once it has claimed them.
inline SharedBytes encode_refill(const Load& load, bool is_rising = false) {
  return with_stamp(encode_load(load), {WallTime(), kRefillBit | (is_rising ? kRisingLoadBit : 0)});
}

inline bool is_refill(const CommandView& load) {
  return load.stamp && (load.stamp->fingerprint & kRefillBit) != 0;
}

/// For the stamp of a load.
inline bool is_rising_load(const std::optional<Stamp>& stamp) {
  return stamp && (stamp->fingerprint & kRisingLoadBit) != 0;
}

}  // namespace multiraft::kv
