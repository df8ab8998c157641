#pragma once
// Runs one seed of multiraft_sim: founds a cluster, lets clients use it during faults, then ends
// the faults and checks that everything recovers.

#include <cstdint>
#include <string>

#include "machines.h"
#include "settings.h"

namespace multiraft::sim {

struct RunResult {
  std::string violation;  ///< Empty if there was none.
  uint64_t violation_step = 0;
  uint64_t steps = 0;  ///< Tasks and timers that have run.
  double seconds = 0;  ///< Simulated time.
  uint64_t requests = 0;
  uint64_t trace_hash = 0;  ///< Equal runs give equal values.
};

/// The result depends only on the settings. `trace` may be null.
RunResult run_seed(const Settings& settings, Trace trace);
/// The step that run_seed() has reached, for the report of a failed assertion.
uint64_t current_step();

}  // namespace multiraft::sim
