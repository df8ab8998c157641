#pragma once
// What follows from the reports that nodes give about themselves.

#include <optional>
#include <string>
#include <vector>

#include "nodes/report_table.h"
#include "registry/view.h"

namespace multiraft::service {

/// Whether the group has a leader, according to its voters. nullopt: too few have reported.
std::optional<bool> is_reported_as_led(const nodes::ReportTable& reports,
                                       const registry::RegistryView& view,
                                       const registry::GroupRecord& group);

/// One reason of the health report for each kind of trouble that nodes have, with what to do.
std::vector<std::string> reported_problems(const nodes::ReportTable& reports,
                                           const registry::RegistryView& view);

}  // namespace multiraft::service
