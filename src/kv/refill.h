#pragma once
// A refill is a load that gives a new range the keys of a lost one. A range accepts it only before
// its claim, so no client sees a part of the keys, and a late piece cannot undo a deletion.

#include <cstdint>

#include "kv/command.h"

namespace multiraft::kv {

/// The Stamp::fingerprint that makes a load a refill.
inline constexpr uint64_t kRefillFingerprint = 1;

/// Needs Feature::kRefills. All keys must lie within the boundaries that the range is going to
/// claim. The result is kNotInRange once it has claimed them.
inline SharedBytes encode_refill(const Load& load) {
  return with_stamp(encode_load(load), {WallTime(), kRefillFingerprint});
}

inline bool is_refill(const CommandView& load) {
  return load.stamp && load.stamp->fingerprint == kRefillFingerprint;
}

}  // namespace multiraft::kv
