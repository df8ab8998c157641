#include "backup/agent/recovery_search.h"

#include <algorithm>
#include <vector>

#include "backup/range_recovery.h"
#include "backup/source.h"

namespace multiraft::agent {
namespace {

Result<registry::RegistryView> registry_of_base(storage::Storage& storage, const Catalog& catalog,
                                                const Point& point) {
  const auto base = storage::subdirectory(storage, base_directory(catalog.plan_for(point, 0).base));
  const auto source = backup::open_archive(*base);
  if (!source) return source.status();
  return (*source)->read_registry();
}

/// True if the changes between these neighbors among the restore points are not in the backup.
bool is_chain_broken(const Catalog& catalog, const Point& earlier, const Point& later) {
  for (RunId id = later.segment; id != earlier.segment;) {
    const auto segment = catalog.segments().find(id);
    if (segment == catalog.segments().end() || !segment->second.start) return true;
    const std::optional<Point>& previous = segment->second.start->previous;
    if (!previous || previous->segment >= id) return true;
    id = previous->segment;
  }
  return false;
}

}  // namespace

/// A recovered range has lost the history of the feed, so a recovery always breaks the chain.
Result<std::optional<Point>> last_point_before_recovery(storage::Storage& storage,
                                                        const Catalog& catalog,
                                                        const Point& chosen) {
  const std::vector<Point> points = catalog.restore_points();
  auto later = std::ranges::find(points, chosen);
  for (; later != points.end() && later != points.begin(); --later) {
    const Point& earlier = *std::prev(later);
    if (!is_chain_broken(catalog, earlier, *later)) continue;
    const Result<registry::RegistryView> before = registry_of_base(storage, catalog, earlier);
    const Result<registry::RegistryView> after = registry_of_base(storage, catalog, *later);
    for (const Status& read : {before.status(), after.status()}) {
      if (read.code() == StatusCode::kUnavailable) return read;
    }
    // Damage in a base that the restore does not need must not stop it.
    if (before && after && backup::has_range_recovery(*before, *after)) {
      return std::optional(earlier);
    }
  }
  return std::optional<Point>();
}

}  // namespace multiraft::agent
