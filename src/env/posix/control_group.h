#pragma once
// The limits of the process's control group, in version 1 or 2 of the interface (cgroups(7)).

#include <cstdint>

namespace multiraft::env {

/// Each is the lowest limit of the process's group and of all groups above it.
struct ControlGroupLimits {
  /// Above it the process is ended, or slowed down to a crawl.
  uint64_t memory_bytes = UINT64_MAX;
  /// The quota of CPU time, in processors, rounded up.
  uint64_t processors = UINT64_MAX;
};

/// Reads a few files. What is missing or unreadable is no limit.
ControlGroupLimits control_group_limits();

}  // namespace multiraft::env
