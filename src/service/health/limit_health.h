#pragma once
// Warns of the limits that a cluster approaches on its own, because its ranges split.

#include <vector>

#include "registry/view.h"
#include "service/health/problem.h"

namespace multiraft::service {

void add_limit_problems(const registry::RegistryView& view, std::vector<Problem>& problems);

}  // namespace multiraft::service
