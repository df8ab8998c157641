#pragma once
// After the faults, writers overwrite one common home together with keys of their own in another
// range. One transaction locks that home. Their rate must then recover.

#include <cstdint>

#include "operators.h"

namespace multiraft::sim {

void run_busy_home_drill(Machines& machines, Operators& operators, int64_t limit_ns);

}  // namespace multiraft::sim
