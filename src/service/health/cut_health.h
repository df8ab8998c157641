#pragma once
// Reports checkpoints that have stopped, and ranges that refuse snapshots.

#include <vector>

#include "nodes/report_table.h"
#include "registry/view.h"
#include "service/health/problem.h"

namespace multiraft::service {

void add_cut_problems(const registry::RegistryView& view, const nodes::ReportTable& reports,
                      std::vector<Problem>& problems);

}  // namespace multiraft::service
