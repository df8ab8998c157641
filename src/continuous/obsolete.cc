#include "continuous/obsolete.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>

#include "backup/archive.h"

namespace multiraft::continuous {
namespace {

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

/// Goes back to the base of each chain that has a segment at or after `oldest`.
RunId with_foundations(const Catalog& catalog, RunId oldest) {
  for (auto at = catalog.segments().rbegin(); at != catalog.segments().rend(); ++at) {
    const auto& [id, segment] = *at;
    if (id < oldest) break;
    if (segment.start && !segment.has_base && segment.start->previous) {
      oldest = std::min(oldest, segment.start->previous->segment);
    }
  }
  return oldest;
}

/// Only the oldest segments are removed, so that a missing one among the others is damage. A base
/// goes just before its segment, which then has no restore points while it loses its files. A
/// storage that protects young files therefore lets us remove a whole prefix of this list.
void add_chains(const Catalog& catalog, const RunId& oldest_segment,
                std::vector<Obsolete>& obsolete) {
  const std::set<RunId> last_copies = bases_with_last_copies(catalog);
  std::map<RunId, RunId> segment_of;  // By their bases.
  std::optional<RunId> oldest_base;
  for (const auto& [id, segment] : catalog.segments()) {
    if (!segment.start || !segment.start->base) continue;
    segment_of[*segment.start->base] = id;
    if (id >= oldest_segment && !oldest_base) oldest_base = segment.start->base;
  }
  const bool removes_segments =
      !catalog.segments().empty() && catalog.segments().begin()->first < oldest_segment;
  std::map<RunId, Obsolete> base_of;  // By their segments.
  for (const auto& [id, base] : catalog.bases()) {
    if (last_copies.contains(id)) continue;
    Obsolete entry{base_directory(id), true, "", Obsolete::Kind::kChain, base.has_manifest};
    const auto owner = segment_of.find(id);
    const bool has_segment = owner != segment_of.end();
    const bool is_marked = has_segment && catalog.segments().at(owner->second).is_marked_saved;
    if (has_segment && owner->second < oldest_segment) {
      if (is_marked) entry.marker = segment_directory(owner->second) + "/" + kSavedFile;
      base_of.emplace(owner->second, std::move(entry));
    } else if (!base.has_manifest && !is_marked) {
      entry.kind = Obsolete::Kind::kUnfinished;
      obsolete.push_back(std::move(entry));
    } else if (!has_segment && oldest_base && id < *oldest_base &&
               (removes_segments || id < catalog.segments().begin()->first)) {
      // It has outlived its segment because of a last copy, or the segment has lost its START.
      obsolete.push_back(std::move(entry));
    }
  }
  for (const auto& [id, segment] : catalog.segments()) {
    if (id >= oldest_segment) break;
    if (const auto base = base_of.find(id); base != base_of.end()) obsolete.push_back(base->second);
    obsolete.push_back({segment_directory(id)});
  }
}

void add_group_sets(const Catalog& catalog, const RunId& oldest_segment,
                    std::vector<Obsolete>& obsolete) {
  // The base of the oldest segment replaces the sets that began before it.
  const auto oldest = catalog.segments().find(oldest_segment);
  const bool has_base = oldest != catalog.segments().end() && oldest->second.has_base;
  const RunId base = has_base ? *oldest->second.start->base : RunId();
  const bool is_whole = has_base && catalog.bases().at(base).missing.empty();
  for (const auto& [id, groups] : catalog.group_sets()) {
    if (groups.has_manifest && !(is_whole && id < base)) continue;
    obsolete.push_back(
        {groups_directory(id), true, "",
         groups.has_manifest ? Obsolete::Kind::kGroups : Obsolete::Kind::kUnfinished});
  }
}

}  // namespace

std::vector<Point> first_restore_points(const Catalog& catalog) {
  std::vector<Point> points;
  for (const auto& [id, segment] : catalog.segments()) {
    if (segment.has_base) {
      points.push_back({id, 0, id.time_ms});
    } else if (segment.foundation && segment.unbroken > 0) {
      points.push_back(segment.changes.front());
    }
  }
  return points;
}

RunId oldest_needed_segment(const Catalog& catalog, uint64_t now_ms, uint64_t keep_ms,
                            absl::FunctionRef<bool(const Point&)> is_old) {
  const std::vector<Point> points = catalog.restore_points();
  if (points.empty()) return {};
  const uint64_t newest_ms = points.back().time_ms;
  const uint64_t end_ms = std::min(now_ms, newest_ms);
  if (end_ms < keep_ms) return {};
  std::optional<Point> before_period;
  for (const Point& point : first_restore_points(catalog)) {
    if (point.time_ms <= end_ms - keep_ms && is_old(point)) before_period = point;
  }
  if (!before_period) return {};
  for (const auto& [id, segment] : catalog.segments()) {
    if (id == before_period->segment) break;
    // A follower that was replaced may have added later points to its segment. A time after that
    // of the newest point comes from a wrong clock, and must not stop retention until that date.
    const Point last = last_point(id, segment);
    const bool is_later = last.time_ms >= before_period->time_ms && last.time_ms <= newest_ms;
    if (is_later || !is_old(last)) return id;
  }
  return before_period->segment;
}

std::vector<Obsolete> find_obsolete(const Catalog& catalog, RunId oldest_segment) {
  oldest_segment = with_foundations(catalog, oldest_segment);
  std::vector<Obsolete> obsolete;
  add_chains(catalog, oldest_segment, obsolete);
  add_group_sets(catalog, oldest_segment, obsolete);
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
