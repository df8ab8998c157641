#include "service/health/limit_health.h"

#include <string>
#include <utility>

#include "base/limits.h"

namespace multiraft::service {
namespace {

/// A notice from half of the limit on. A rolling restart waits for `ok`, so the cluster counts as
/// degraded only when little is left.
void add_if_near(size_t used, size_t limit, Problem problem, std::vector<Problem>& problems) {
  if (used <= limit / 2) return;
  problem.is_notice = used <= limit - limit / 10;
  problems.push_back(std::move(problem));
}

}  // namespace

void add_limit_problems(const registry::RegistryView& view, std::vector<Problem>& problems) {
  add_if_near(view.group_count(), limits::kGroupsMax,
              {"limit_near",
               "the cluster has " + std::to_string(view.group_count()) + " of at most " +
                   std::to_string(limits::kGroupsMax) +
                   " groups and ranges. At that limit, ranges no longer split",
               "Raise -range_max_mb on all nodes, so that ranges merge, release the boundaries "
               "that were set by hand, or delete unused groups. To see the ranges",
               "multiraftctl range list"},
              problems);
  const size_t bytes = view.ranges().boundary_bytes();
  add_if_near(bytes, limits::kBoundariesBytesMax,
              {"limit_near",
               "the boundaries of the ranges have " + std::to_string(bytes / limits::kMiB) +
                   " of at most " + std::to_string(limits::kBoundariesBytesMax / limits::kMiB) +
                   " MiB. Beyond that limit, backups and feeds of all keys may fail",
               "Merge the ranges that have long boundaries, or raise -range_max_mb on all nodes. "
               "To see the boundaries",
               "multiraftctl range list"},
              problems);
}

}  // namespace multiraft::service
