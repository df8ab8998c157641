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

}  // namespace multiraft::sim
