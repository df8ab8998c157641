#include "continuous/retention.h"

#include <algorithm>
#include <limits>
#include <map>
#include <set>

#include "backup/archive.h"

namespace multiraft::continuous {
namespace {

/// The time of the oldest restore point that must stay, or 0 if all must.
uint64_t oldest_needed_ms(const Catalog& catalog, uint64_t now_ms, uint64_t keep_ms) {
  const std::vector<Point> points = catalog.restore_points();
  if (points.empty()) return 0;
  const uint64_t newest_ms = std::min(now_ms, points.back().time_ms);
  if (newest_ms < keep_ms) return 0;
  const auto later = std::ranges::upper_bound(points, newest_ms - keep_ms, {}, &Point::time_ms);
  return later == points.begin() ? 0 : std::prev(later)->time_ms;
}

/// The bases with the last copies of the groups that the newest base lacks.
std::set<RunId> bases_with_last_copies(const Catalog& catalog) {
  std::set<RunId> bases;
  std::optional<std::vector<GroupId>> wanted;
  for (auto at = catalog.bases().rbegin(); at != catalog.bases().rend(); ++at) {
    const auto& [id, base] = *at;
    if (!base.state) continue;
    if (!wanted) wanted = base.missing;
    const auto has_copy = [&missing = base.missing](GroupId group) {
      return std::ranges::count(missing, group) == 0;
    };
    if (std::erase_if(*wanted, has_copy) > 0) bases.insert(id);
  }
  return bases;
}

}  // namespace

std::vector<Obsolete> find_obsolete(const Catalog& catalog, uint64_t now_ms, uint64_t keep_ms) {
  const uint64_t oldest_ms = oldest_needed_ms(catalog, now_ms, keep_ms);
  // Only the oldest segments are removed, so that a missing one among the others is damage.
  RunId oldest_segment{std::numeric_limits<uint64_t>::max()};
  for (const auto& [id, segment] : catalog.segments()) {
    if (last_point(id, segment).time_ms >= oldest_ms) oldest_segment = std::min(oldest_segment, id);
  }
  std::set<RunId> needed_bases = bases_with_last_copies(catalog);
  std::map<RunId, std::string> markers;  // By their bases.
  for (auto at = catalog.segments().rbegin(); at != catalog.segments().rend(); ++at) {
    const auto& [id, segment] = *at;
    if (segment.is_marked_saved && segment.start && segment.start->base) {
      markers[*segment.start->base] = segment_directory(id) + "/" + kSavedFile;
    }
    if (id < oldest_segment || !segment.start) continue;
    if (segment.start->base) needed_bases.insert(*segment.start->base);
    if (!segment.has_base && segment.start->previous) {
      oldest_segment = std::min(oldest_segment, segment.start->previous->segment);
    }
  }

  // Bases go first. Their segments then are no restore points while they lose their files.
  std::vector<Obsolete> obsolete;
  for (const auto& [id, base] : catalog.bases()) {
    if (base.has_manifest && (needed_bases.contains(id) || id.time_ms >= oldest_ms)) continue;
    // The marker of a lost base remains with its segment, so that verify keeps reporting the loss.
    const bool is_unmarked = !needed_bases.contains(id) && markers.contains(id);
    obsolete.push_back({base_directory(id), true, is_unmarked ? markers.at(id) : ""});
  }
  RunId oldest_groups;
  for (const auto& [id, groups] : catalog.group_sets()) {
    if (groups.state && groups.missing.empty() && groups.taken_ms <= oldest_ms) oldest_groups = id;
  }
  for (const auto& [id, groups] : catalog.group_sets()) {
    if (!groups.has_manifest || id < oldest_groups)
      obsolete.push_back({groups_directory(id), true});
  }
  for (const auto& [id, segment] : catalog.segments()) {
    if (id < oldest_segment) obsolete.push_back({segment_directory(id)});
  }
  return obsolete;
}

Status remove_obsolete(storage::Storage& storage, const Obsolete& obsolete) {
  if (!obsolete.marker.empty()) MR_RETURN_IF_ERROR(storage.remove(obsolete.marker));
  if (obsolete.is_archive) {
    MR_RETURN_IF_ERROR(storage.remove(obsolete.directory + "/" + std::string(backup::kListName)));
  }
  return storage.remove_tree(obsolete.directory);
}

}  // namespace multiraft::continuous
