#pragma once
// Derives the state of the change feeds from the reports of the nodes, which lag by a few seconds.
// A node that does not report adds nothing until other nodes lead its ranges.

#include <vector>

#include "nodes/report_table.h"
#include "registry/view.h"
#include "service/health/health.h"

namespace multiraft::service {

/// One for each feed of the view, in the same order.
std::vector<FeedHealth> assess_feeds(const registry::RegistryView& view,
                                     const nodes::ReportTable& reports);

void add_feed_problems(const std::vector<FeedHealth>& feeds, std::vector<Problem>& problems);

/// Warns of the nodes that are about to lose most of their room for snapshots and feeds.
void add_short_disks(const registry::RegistryView& view, const nodes::ReportTable& reports,
                     const std::vector<FeedHealth>& feeds, std::vector<Problem>& problems);

}  // namespace multiraft::service
