#pragma once
// Problems that remain until an operator finishes a procedure.

#include <vector>

#include "nodes/report_table.h"
#include "registry/view.h"
#include "service/health/problem.h"

namespace multiraft::service {

/// Runs for every health request and every scrape of the metrics, so it must not visit all groups.
void add_procedure_problems(const registry::RegistryView& view, const nodes::ReportTable& reports,
                            std::vector<Problem>& problems);

}  // namespace multiraft::service
