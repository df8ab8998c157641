#include "backup/agent/obsolete.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "backup/archive.h"
#include "backup/piece_plan.h"

namespace multiraft::agent {
namespace {

/// The bases and sets from which the points of the segments that stay take their groups. A group
/// that has not changed, or was unavailable, comes from an archive that is older than its point.
std::set<std::string> needed_archives(const Catalog& catalog, const RunId& oldest_segment) {
  std::set<std::string> directories;
  for (const Point& point : first_restore_points(catalog)) {
    if (point.segment < oldest_segment) continue;
    // Only one point of each base is planned, because a plan lists all changes since its base.
    if (directories.empty() || point.number == 0) directories.merge(catalog.archives_since(point));
  }
  return directories;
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
                const std::set<std::string>& needed, std::vector<Obsolete>& obsolete) {
  std::map<RunId, RunId> segment_of;  // By their bases.
  RunId oldest_base;
  for (const auto& [id, segment] : catalog.segments()) {
    if (!segment.start || !segment.start->base) continue;
    segment_of[*segment.start->base] = id;
    if (id == oldest_segment) oldest_base = *segment.start->base;
  }
  std::map<RunId, Obsolete> base_of;  // By their segments.
  for (const auto& [id, base] : catalog.bases()) {
    if (needed.contains(base_directory(id))) continue;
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
    } else if (!has_segment && id < oldest_base) {
      // It has outlived its segment because of a group, or the segment has lost its START.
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
                    const std::set<std::string>& needed, std::vector<Obsolete>& obsolete) {
  for (const auto& [id, groups] : catalog.group_sets()) {
    if (groups.has_manifest && (id >= oldest_segment || needed.contains(groups_directory(id)))) {
      continue;
    }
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
    // An agent that was replaced may have added later points to its segment. A time after that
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
  const std::set<std::string> needed = needed_archives(catalog, oldest_segment);
  add_chains(catalog, oldest_segment, needed, obsolete);
  add_group_sets(catalog, oldest_segment, needed, obsolete);
  return obsolete;
}

std::vector<Obsolete> find_surplus_sets(const Catalog& catalog, size_t kept) {
  std::set<RunId> surplus;
  for (const auto& [id, set] : catalog.group_sets()) {
    if (set.is_interim && set.state) surplus.insert(id);
  }
  for (size_t i = 0; i < kept && !surplus.empty(); ++i) surplus.erase(std::prev(surplus.end()));
  std::map<RunId, const SavedArchive*> archives;
  for (const auto* kind : {&catalog.bases(), &catalog.group_sets()}) {
    for (const auto& [id, saved] : *kind) {
      if (saved.state) archives.emplace(id, &saved);
    }
  }
  std::set<RunId> needed;
  std::map<GroupId, RunId> newest;  // The groups whose newest copy so far is in a surplus set.
  for (const auto& [id, saved] : archives) {
    if (surplus.contains(id)) {
      // The next group with the same id may be another one.
      const std::set<GroupId> known = saved->known_groups();
      for (const auto& [group, source] : newest) {
        if (!known.contains(group)) needed.insert(source);
      }
      for (const backup::ArchiveFile& file : saved->groups) newest[file.group] = id;
      continue;
    }
    for (const backup::ArchiveFile& file : saved->groups) newest.erase(file.group);
    for (const auto& [group, source] : std::exchange(newest, {})) needed.insert(source);
  }
  for (const auto& [group, source] : newest) needed.insert(source);
  std::vector<Obsolete> obsolete;
  for (const RunId& id : surplus) {
    if (needed.contains(id)) continue;
    obsolete.push_back({groups_directory(id), true, "", Obsolete::Kind::kInterim});
  }
  return obsolete;
}

Status remove_obsolete(storage::Storage& storage, const Obsolete& obsolete,
                       const std::function<Status()>& confirm_turn) {
  if (!obsolete.marker.empty()) MR_RETURN_IF_ERROR(storage.remove(obsolete.marker));
  if (obsolete.kind == Obsolete::Kind::kUnfinished) {
    // The plan goes first, so that no agent continues a base whose files are being removed.
    MR_RETURN_IF_ERROR(storage.remove_tree(obsolete.directory + "/" + backup::kPiecesDirectory));
    // If this agent was frozen before that, a successor may have read the plan and finished it.
    if (confirm_turn) MR_RETURN_IF_ERROR(confirm_turn());
  }
  if (obsolete.is_archive) {
    MR_RETURN_IF_ERROR(storage.remove(obsolete.directory + "/" + std::string(backup::kListName)));
  }
  return storage.remove_tree(obsolete.directory);
}

}  // namespace multiraft::agent
