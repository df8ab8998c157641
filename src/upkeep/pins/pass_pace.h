#pragma once
// Decides when a range may have its next pass over its saved rows. A pass reads all of them, also
// those that it must keep, so passes over a large history must be rare.

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "base/limits.h"
#include "env/clock.h"

namespace multiraft::upkeep {

/// The last passes of all ranges that are not settled.
struct PassLoad {
  int64_t wasted_ns = 0;
  int64_t ranges = 0;
};

struct PassPace {
  static constexpr int64_t kRestNsMax = 60 * env::kSecond;
  /// How many times as long as it has read in vain a range rests.
  enum class Need : uint8_t {
    kEnforce = 1,   ///< A limit may be near.
    kTrim = 9,      ///< A pin has moved or gone, so there is garbage.
    kMeasure = 49,  ///< Only more rows have been saved.
  };

  // -- Of the last pass.
  env::MonotonicTime ended_at{};
  int64_t wasted_ns = 0;
  uint64_t stored_bytes = 0;

  /// A range counts the time of the others too, so that the share of a thread that passes take is
  /// limited for the whole node. A small history counts them as if they were equally small.
  bool has_rested(Need need, const PassLoad& load, env::MonotonicTime now) const {
    const int64_t cost_ns = std::max(wasted_ns, std::min(load.wasted_ns, wasted_ns * load.ranges));
    return cost_ns == 0 ||
           now - ended_at >= std::min(cost_ns * static_cast<int64_t>(need), kRestNsMax);
  }
  /// True if the history may have passed its limit since the last pass, or has doubled.
  bool has_outgrown(uint64_t kept_bytes, uint64_t stored_bytes_now, uint64_t bytes_max) const {
    const uint64_t growth = stored_bytes_now - std::min(stored_bytes_now, stored_bytes);
    return kept_bytes + growth > bytes_max || growth > std::max<uint64_t>(kept_bytes, limits::kMiB);
  }
};

}  // namespace multiraft::upkeep
