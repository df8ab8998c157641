// Chooses the point for a time, and the files that make it up.

#include <algorithm>
#include <tuple>
#include <utility>

#include "backup/agent/catalog.h"
#include "backup/agent/change_file.h"
#include "backup/agent/times.h"
#include "kv/snapshot_format.h"

namespace multiraft::agent {
namespace {

/// A base or a set, as a source of groups.
struct GroupSource {
  RunId id;
  const SavedArchive* saved = nullptr;
  bool is_base = false;

  std::string directory() const { return is_base ? base_directory(id) : groups_directory(id); }
};

/// Finds a copy for each group that `head` knows. `sources` are in descending order.
void find_copies(const std::vector<GroupSource>& sources, const GroupSource& head,
                 RestorePlan& plan) {
  struct Confirmation {
    const GroupSource* source = nullptr;
    kv::Revision revision;
  };
  std::set<GroupId> wanted = head.saved->known_groups();
  std::set<GroupId> missing = wanted;
  std::map<GroupId, Confirmation> confirmations;
  for (auto source = sources.begin(); source != sources.end() && !wanted.empty(); ++source) {
    // A copy from before a time in which the group did not exist is that of another group.
    const std::set<GroupId> known = source->saved->known_groups();
    std::erase_if(wanted, [&](GroupId group) { return !known.contains(group); });
    for (const backup::UnchangedGroup& same : source->saved->unchanged) {
      confirmations.emplace(same.group, Confirmation{&*source, same.revision});
    }
    for (const backup::ArchiveFile& file : source->saved->groups) {
      if (wanted.erase(file.group) == 0) continue;
      missing.erase(file.group);
      GroupCopy& copy = plan.copies[file.group] = {source->directory(), file, source->id.time_ms};
      const auto confirmed = confirmations.find(file.group);
      if (confirmed == confirmations.end()) continue;
      copy.is_outdated = file.revision < confirmed->second.revision;
      if (copy.is_outdated) continue;
      copy.current_ms = confirmed->second.source->id.time_ms;
      copy.confirmed_in = confirmed->second.source->directory();
    }
  }
  plan.missing.assign(missing.begin(), missing.end());
}

}  // namespace

std::set<GroupId> SavedArchive::known_groups() const {
  std::set<GroupId> known(missing.begin(), missing.end());
  for (const backup::ArchiveFile& file : groups) known.insert(file.group);
  for (const backup::UnchangedGroup& same : unchanged) known.insert(same.group);
  return known;
}

std::string RestorePlan::registry_directory() const {
  return groups ? groups_directory(*groups) : base_directory(base);
}

std::set<std::string> RestorePlan::archives() const {
  std::set<std::string> directories = {base_directory(base), registry_directory()};
  for (const auto& [group, copy] : copies) {
    directories.insert(copy.directory);
    if (!copy.confirmed_in.empty()) directories.insert(copy.confirmed_in);
  }
  return directories;
}

/// A plan of 0.4.0 has all groups beside the registry, and keeps its edition.
uint64_t RestorePlan::edition() const {
  std::string bytes = encode_fields(base, groups);
  const std::string usual = registry_directory();
  for (const auto& [group, copy] : copies) {
    if (copy.directory != usual) bytes += encode_fields(group, copy.directory);
  }
  return std::max<uint64_t>(kv::crc64(bytes), 1);
}

/// Nothing tells which of two readings of a clock was right, so the earlier state is the safe one.
/// The exception is a clock that has leapt over `at_ms` and has come back to about where it
/// was: it never showed that time in between.
std::optional<Point> Catalog::choose(const std::vector<Point>& points, uint64_t at_ms) const {
  std::optional<Point> chosen;
  constexpr uint64_t kLeapPerMiss = 100;
  uint64_t leap_ms = 0;
  for (const Point& point : points) {
    if (point.time_ms > at_ms) {
      const Result<SegmentStart>& start = segments_.at(point.segment).start;
      const uint64_t pause_ms = 2 * (start ? start->every_ms : 0) + kIdlePauseMs;
      if (chosen && point.time_ms - chosen->time_ms <= pause_ms) break;
      if (chosen && leap_ms == 0) leap_ms = point.time_ms - chosen->time_ms;
    } else if (!chosen || point.time_ms >= chosen->time_ms) {
      chosen = point;
      leap_ms = 0;
    } else if (leap_ms > 0 && chosen->time_ms - point.time_ms > leap_ms / kLeapPerMiss) {
      break;
    }
  }
  return chosen;
}

Status Catalog::check_nothing_later(const std::optional<Point>& chosen,
                                    std::optional<uint64_t> at_ms, bool is_ambiguous) const {
  const uint64_t limit_ms = at_ms.value_or(UINT64_MAX);
  const uint64_t era = chosen ? segments_.at(chosen->segment).era : 0;
  std::vector<Point> earlier;
  for (const auto& [id, segment] : segments_) {
    if (!is_selected(segment)) continue;
    if (segment.era < era) {
      if (at_ms) earlier.insert(earlier.end(), segment.changes.begin(), segment.changes.end());
      continue;
    }
    if (segment.era > era && is_ambiguous) break;
    const uint64_t chosen_ms = chosen && (at_ms || segment.era == era) ? chosen->time_ms : 0;
    const auto is_skipped = [&](uint64_t time_ms) {
      return time_ms > chosen_ms && time_ms <= limit_ms;
    };
    for (const Point& point : segment.changes) {
      if (is_skipped(point.time_ms)) MR_RETURN_IF_ERROR(check_chain(point));
    }
    if (!segment.start) continue;
    if (segment.start->base && !segment.foundation && is_skipped(id.time_ms)) {
      return segment.foundation;
    }
    if (!chosen) continue;
    // The time of a missing file is unknown, so any moment after its predecessor may be after it.
    const uint64_t intact_ms =
        segment.unbroken == 0 ? id.time_ms : segment.changes[segment.unbroken - 1].time_ms;
    if (segment.written > segment.unbroken && intact_ms >= chosen_ms && intact_ms < limit_ms) {
      return missing_file(id, segment.unbroken + 1);
    }
    const std::optional<Point>& previous = segment.start->previous;
    if (previous && !segments_.contains(previous->segment) && previous->time_ms > chosen_ms &&
        previous->time_ms < id.time_ms && previous->segment.time_ms <= limit_ms) {
      return check_chain(*previous);
    }
  }
  if (earlier.empty()) return Status::ok();
  // The clock may have shown this time before, at a point that cannot be restored any more.
  earlier.push_back(*chosen);
  const Point first = *choose(earlier, limit_ms);
  return check_chain(first);
}

Result<RestorePlan> Catalog::plan(std::optional<uint64_t> at_ms) const {
  const std::vector<Point> points = restore_points();
  std::optional<Point> chosen;
  if (!points.empty()) chosen = at_ms ? choose(points, *at_ms) : points.back();
  const auto is_rival = [&](const Point& point) {
    return point.time_ms <= *at_ms && is_before(*chosen, point);
  };
  const bool is_ambiguous = at_ms && chosen && std::ranges::any_of(points, is_rival);

  const Status skipped = check_nothing_later(chosen, at_ms, is_ambiguous);
  // While the first base of a chain is being saved, the newest restore point is an earlier one.
  const bool is_acceptable = !at_ms && chosen && skipped.code() == StatusCode::kNotFound;
  if (!skipped && !is_acceptable) {
    const std::string subject =
        at_ms ? "the state at " + time_text(*at_ms) : std::string("the newest state");
    const std::string remedy =
        chosen ? "The last intact restore point before it is --at " + time_text(chosen->time_ms)
               : "backup inspect lists the times that can be restored";
    return Status(skipped.code(),
                  subject + " cannot be restored: " + skipped.message() + ". " + remedy);
  }
  if (chosen) {
    RestorePlan plan = plan_for(*chosen, at_ms.value_or(UINT64_MAX));
    plan.is_ambiguous = is_ambiguous;
    return plan;
  }
  return Status(StatusCode::kNotFound,
                storage_->describe("") +
                    (points.empty()
                         ? " has no restore point yet: wait until the backup agent has saved a base"
                         : " has no restore point that early: the oldest is " +
                               time_text(points.front().time_ms)));
}

std::optional<Point> Catalog::find_point(uint64_t time_ms) const {
  const std::vector<Point> points = restore_points();
  const auto found = std::ranges::find(points.rbegin(), points.rend(), time_ms, &Point::time_ms);
  return found == points.rend() ? std::nullopt : std::optional(*found);
}

bool Catalog::has_ended_by(const SavedArchive& set, const Point& point, uint64_t by_ms) const {
  return by_ms == UINT64_MAX ||
         std::tie(set.era, set.taken_ms) <= std::tie(segments_.at(point.segment).era, by_ms);
}

RestorePlan Catalog::plan_for(const Point& point, uint64_t groups_by_ms) const {
  RestorePlan plan = *plan_keys(0, point);
  plan_groups(plan, [&](const RunId& id, const SavedArchive& saved) {
    return bases_.contains(id) || has_ended_by(saved, point, groups_by_ms);
  });
  return plan;
}

std::optional<RestorePlan> Catalog::find_plan(
    const Point& point, uint64_t groups_by_ms,
    absl::FunctionRef<bool(uint64_t edition)> is_wanted) const {
  constexpr size_t kBasesMax = 3;
  // The plan has changed whenever a set has ended.
  std::set<std::pair<uint64_t, uint64_t>, std::greater<>> ends = {{0, 0}};
  for (const auto& [id, set] : group_sets_) {
    if (has_ended_by(set, point, groups_by_ms)) ends.emplace(set.era, set.taken_ms);
  }
  for (size_t bases = 0; bases < kBasesMax; ++bases) {
    std::optional<RestorePlan> plan = plan_keys(bases, point);
    if (!plan) break;
    for (const auto& end : ends) {
      plan_groups(*plan, [&](const RunId& id, const SavedArchive& saved) {
        return bases_.contains(id) || std::pair(saved.era, saved.taken_ms) <= end;
      });
      if (is_wanted(plan->edition())) return plan;
    }
    // 0.4.0 does not look elsewhere for the groups that its base lacks.
    plan_groups(*plan, [](const RunId&, const SavedArchive&) { return false; });
    if (is_wanted(plan->edition())) return plan;
  }
  return std::nullopt;
}

/// A later moment takes each group either from the same copy, or from an archive that ended later.
std::set<std::string> Catalog::archives_since(const Point& oldest) const {
  const RestorePlan plan = plan_for(oldest, oldest.time_ms);
  const bool is_base_whole =
      bases_.at(plan.base).missing.empty() && bases_.at(plan.base).losses.empty();
  std::set<std::string> directories = plan.archives();
  // A copy that counts as lost may only be unreadable for now, or be repaired.
  const auto keep_last_copy = [&](GroupId group) {
    const RunId head = std::max(plan.base, plan.groups.value_or(RunId()));
    std::optional<GroupSource> last;
    for (const auto* archives : {&bases_, &group_sets_}) {
      for (const auto& [id, saved] : *archives) {
        if (id <= head && (!last || id > last->id) && std::ranges::count(saved.copied, group) > 0) {
          last = GroupSource{id, &saved, archives == &bases_};
        }
      }
    }
    if (last) directories.insert(last->directory());
  };
  for (const GroupId group : plan.missing) keep_last_copy(group);
  for (const auto& [group, copy] : plan.copies) {
    if (copy.is_outdated) keep_last_copy(group);
  }
  for (const auto& [id, set] : group_sets_) {
    // Whatever its time says, a set from before a whole base is never chosen.
    if (!set.has_manifest || (is_base_whole && id < plan.base)) continue;
    if (!has_ended_by(set, oldest, oldest.time_ms)) directories.insert(groups_directory(id));
  }
  return directories;
}

std::optional<RestorePlan> Catalog::plan_keys(size_t bases, const Point& point) const {
  RestorePlan plan{.point = point, .epoch = epoch_of(point)};
  for (Point at = point;;) {
    const Segment& segment = segments_.at(at.segment);
    for (uint64_t number = at.number; number > 0; --number) {
      plan.changes.push_back(segment.changes.at(number - 1));
    }
    if (!segment.has_base || bases > 0) {
      if (segment.has_base) --bases;
      const std::optional<Point>& previous = segment.start->previous;
      if (!previous || !check_chain(*previous) ||
          (at == point && at.number == 0 && segment.has_base)) {
        return std::nullopt;
      }
      at = *previous;
      continue;
    }
    plan.base = *segment.start->base;
    plan.base_ms = at.segment.time_ms;
    plan.from = position_checksum(segment.start->position);
    break;
  }
  std::ranges::reverse(plan.changes);
  return plan;
}

void Catalog::plan_groups(
    RestorePlan& plan,
    absl::FunctionRef<bool(const RunId&, const SavedArchive&)> is_eligible) const {
  std::vector<GroupSource> sources = {{plan.base, &bases_.at(plan.base), true}};
  const auto is_usable = [&](const RunId& id, const SavedArchive& saved) {
    // A fork shares what is older than its base with the history of that base.
    const std::string& history =
        id < plan.base ? bases_.at(plan.base).history : segments_.at(plan.point.segment).history;
    return saved.state && saved.history == history && is_eligible(id, saved);
  };
  for (const auto& [id, base] : bases_) {
    if (id < plan.base && is_usable(id, base)) sources.push_back({id, &base, true});
  }
  for (const auto& [id, set] : group_sets_) {
    if (is_usable(id, set)) sources.push_back({id, &set});
  }
  std::ranges::sort(sources, std::greater(), &GroupSource::id);
  auto head = std::ranges::find_if(sources, [&](const GroupSource& source) {
    return !source.saved->lacks_registry && (!source.is_base || source.id == plan.base);
  });
  // Without any registry, the keys can still be rolled back.
  if (head == sources.end()) head = std::ranges::find(sources, plan.base, &GroupSource::id);
  const GroupSource& newest = *head;
  plan.groups = newest.is_base ? std::nullopt : std::optional(newest.id);
  plan.users_ms = newest.is_base ? std::min(plan.base.time_ms, plan.base_ms) : newest.id.time_ms;
  plan.groups_from_ms = plan.users_ms;
  plan.groups_until_ms = newest.is_base ? plan.base_ms : newest.saved->taken_ms;
  plan.copies.clear();
  if (newest.saved->lacks_registry) plan.users_ms = 0;
  find_copies(sources, newest, plan);
  const std::set<std::string> used = plan.archives();
  const uint64_t era = newest.saved->era;
  for (const GroupSource& source : sources) {
    if (source.is_base || source.saved->era != era || !used.contains(source.directory())) continue;
    plan.groups_until_ms = std::max(plan.groups_until_ms, source.saved->taken_ms);
  }
  for (const auto& [group, copy] : plan.copies) {
    plan.groups_from_ms = std::min(plan.groups_from_ms, copy.current_ms);
  }
}

}  // namespace multiraft::agent
