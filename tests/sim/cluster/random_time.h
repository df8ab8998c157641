#pragma once
// Durations of faults and of the pauses between them.

#include <cstdint>

#include "base/prng.h"
#include "settings.h"

namespace multiraft::sim {

/// A random duration in ns, of up to `most` election timeouts.
inline int64_t draw_elections(Prng& random, const Settings& settings, double most) {
  const double part = static_cast<double>(1 + random.below(1000)) / 1000;
  return static_cast<int64_t>(most * part * static_cast<double>(settings.election_ns()));
}

/// A random duration between these two.
inline int64_t draw_ns(Prng& random, int64_t least_ns, int64_t most_ns) {
  return least_ns + static_cast<int64_t>(random.below(static_cast<uint64_t>(most_ns - least_ns)));
}

}  // namespace multiraft::sim
