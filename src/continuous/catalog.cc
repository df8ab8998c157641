#include "continuous/catalog.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "backup/source.h"
#include "continuous/times.h"
#include "kv/snapshot_format.h"

namespace multiraft::continuous {
namespace {

/// While nothing changes, a follower adds a point after at most this time.
constexpr uint64_t kIdlePauseMs = 35'000;

/// One file that cannot be read, for whatever reason, must not keep the others from being restored.
bool is_damage(const Status& error) {
  return error.code() != StatusCode::kUnavailable && error.code() != StatusCode::kUnsupported;
}

template <class Decode>
auto read_and_decode(storage::Storage& storage, const std::string& path, Decode decode)
    -> decltype(decode("")) {
  const Result<std::string> bytes = storage::read_small(storage, path, kSmallFileBytesMax);
  if (!bytes) return bytes.status();
  auto record = decode(*bytes);
  if (record) return record;
  return Status(record.status().code(), storage.describe(path) + ": " + record.status().message());
}

/// Other names are not ours, so they are neither read nor deleted.
Result<std::vector<RunId>> list_runs(storage::Storage& storage, const std::string& directory) {
  const Result<storage::Listing> listing = storage.list(directory);
  if (!listing) return listing.status();
  std::vector<RunId> ids;
  for (const std::string& name : listing->directories) {
    if (const std::optional<RunId> id = RunId::parse(name)) ids.push_back(*id);
  }
  return ids;
}

Result<SavedArchive> load_archive(storage::Storage& storage, const std::string& directory) {
  const auto inner = storage::subdirectory(storage, directory);
  const auto source = backup::open_archive(*inner);
  if (!source && !is_damage(source.status())) return source.status();
  if (!source)
    return SavedArchive{source.status(), source.status().code() != StatusCode::kNotFound};
  const backup::Archive& archive = (*source)->archive();
  const Result<storage::Listing> listing = inner->list("");
  if (!listing) return listing.status();
  SavedArchive saved{Status::ok(), true, archive.taken_ms, 0, archive.missing};
  for (const backup::ArchiveFile& file : archive.files) {
    saved.bytes += file.bytes;
    if (std::ranges::binary_search(listing->files, file.name)) continue;
    saved.state = Status(StatusCode::kCorruption, inner->describe(file.name) + " is missing");
  }
  return saved;
}

Status load_archives(storage::Storage& storage, const std::string& directory,
                     std::map<RunId, SavedArchive>& archives) {
  const auto ids = list_runs(storage, directory);
  if (!ids) return ids.status();
  for (const RunId& id : *ids) {
    Result<SavedArchive> saved = load_archive(storage, directory + "/" + id.text());
    if (!saved) return saved.status();
    archives.emplace(id, std::move(*saved));
  }
  return Status::ok();
}

/// Lists the change files up to `number_max`.
Status list_changes(storage::Storage& storage, const RunId& id, uint64_t number_max,
                    Segment& segment) {
  const Result<storage::Listing> listing = storage.list(segment_directory(id));
  if (!listing) return listing.status();
  segment.changes.clear();
  segment.unbroken = 0;
  segment.is_marked_saved = std::ranges::binary_search(listing->files, kSavedFile);
  for (const std::string& name : listing->files) {
    const std::optional<Point> point = Point::parse(id, name);
    if (!point || point->number > number_max) continue;
    if (segment.unbroken == segment.changes.size() && segment.unbroken + 1 == point->number) {
      ++segment.unbroken;
    }
    segment.changes.push_back(*point);
    segment.written = point->number;
  }
  return Status::ok();
}

Result<Segment> load_segment(storage::Storage& storage, const RunId& id) {
  Segment segment{SegmentStart()};
  MR_RETURN_IF_ERROR(list_changes(storage, id, std::numeric_limits<uint64_t>::max(), segment));
  // Of two files that were created while a directory was read, its listing may show only the later.
  if (segment.unbroken < segment.written) {
    MR_RETURN_IF_ERROR(list_changes(storage, id, segment.written, segment));
  }
  const std::string start_path = Point{id}.path();
  segment.start = read_and_decode(storage, start_path, decode_start);
  if (!segment.start && !is_damage(segment.start.status())) return segment.start.status();
  if (segment.start && segment.start->id != id) {
    segment.start = Status(StatusCode::kCorruption,
                           storage.describe(start_path) + " belongs to another directory");
  }
  return segment;
}

bool is_usable(const RunId& id, const SavedArchive& groups, const RestorePlan& plan,
               uint64_t by_ms) {
  return groups.state && groups.missing.empty() && id > plan.base && groups.taken_ms <= by_ms;
}

void use_groups(const RunId& id, const SavedArchive& groups, RestorePlan& plan) {
  plan.groups = id;
  plan.groups_from_ms = id.time_ms;
  plan.groups_until_ms = groups.taken_ms;
  plan.missing.clear();
}

}  // namespace

Result<std::optional<Identity>> read_identity(storage::Storage& storage) {
  Result<Identity> identity = read_and_decode(storage, kIdentityFile, decode_identity);
  if (identity) return std::optional(std::move(*identity));
  if (identity.status().code() == StatusCode::kNotFound) return std::optional<Identity>();
  return identity.status();
}

Result<bool> is_continuous(storage::Storage& storage) {
  const Result<storage::Listing> top = storage.list("");
  if (!top) return top.status();
  if (std::ranges::binary_search(top->files, kIdentityFile)) return true;
  if (!std::ranges::binary_search(top->directories, kChangesDirectory)) return false;
  const auto segments = list_runs(storage, kChangesDirectory);
  if (!segments) return segments.status();
  return !segments->empty();
}

Point last_point(const RunId& id, const Segment& segment) {
  return segment.changes.empty() ? Point{id, 0, id.time_ms} : segment.changes.back();
}

/// Segments are read before bases, and in the order of their times. Whatever a segment refers to
/// was written before it, so a follower that writes meanwhile cannot make a file look missing.
Result<Catalog> Catalog::load(storage::Storage& storage) {
  const auto identity = read_identity(storage);
  if (!identity && identity.status().code() != StatusCode::kCorruption) return identity.status();
  Catalog catalog(storage);
  const auto ids = list_runs(storage, kChangesDirectory);
  if (!ids) return ids.status();
  for (const RunId& id : *ids) {
    Result<Segment> segment = load_segment(storage, id);
    if (!segment) return segment.status();
    catalog.segments_.emplace(id, std::move(*segment));
  }
  MR_RETURN_IF_ERROR(load_archives(storage, kBasesDirectory, catalog.bases_));
  MR_RETURN_IF_ERROR(load_archives(storage, kGroupsDirectory, catalog.group_sets_));
  for (auto& [id, segment] : catalog.segments_) catalog.link(id, segment);
  return catalog;
}

/// Earlier segments are already linked.
void Catalog::link(const RunId& id, Segment& segment) {
  // An interrupted retention leaves segments that are older than all bases, with any files missing.
  const auto oldest_base =
      std::ranges::find_if(bases_, [](const auto& base) { return base.second.has_manifest; });
  segment.lacks_any_base = oldest_base != bases_.end() && id.time_ms < oldest_base->first.time_ms;
  if (!segment.start) {
    const bool is_missing = segment.start.status().code() == StatusCode::kNotFound;
    segment.foundation = Status(StatusCode::kCorruption,
                                is_missing ? storage_->describe(Point{id}.path()) + " is missing"
                                           : segment.start.status().message());
    return;
  }
  const SegmentStart& start = *segment.start;
  const auto earlier = start.previous ? segments_.find(start.previous->segment) : segments_.end();
  if (earlier != segments_.end()) {
    earlier->second.written = std::max(earlier->second.written, start.previous->number);
    segment.foundation = check_chain(*start.previous);
    segment.lacks_any_base = earlier->second.lacks_any_base;
  } else if (start.previous) {
    segment.foundation =
        Status(StatusCode::kCorruption,
               storage_->describe(segment_directory(start.previous->segment)) + " is missing");
  }
  if (!start.base) return;
  const auto base = bases_.find(*start.base);
  const bool has_manifest = base != bases_.end() && base->second.has_manifest;
  segment.has_base = has_manifest && base->second.state.is_ok();
  if (segment.has_base) {
    segment.foundation = Status::ok();
    segment.lacks_any_base = false;
  } else if (has_manifest && (!start.previous || !segment.foundation)) {
    segment.foundation = Status(StatusCode::kCorruption, base->second.state.message());
    segment.lacks_any_base = false;
  } else if (segment.is_marked_saved && (!start.previous || !segment.foundation)) {
    segment.foundation = missing_base(*start.base);
    segment.lacks_any_base = false;
  } else if (!start.previous) {
    segment.foundation = Status(StatusCode::kNotFound,
                                "its base " + storage_->describe(base_directory(*start.base)) +
                                    " has no MANIFEST, so it is unfinished or was deleted");
    segment.lacks_any_base = true;
  }
}

Status Catalog::missing_base(const RunId& base) const {
  const auto found = bases_.find(base);
  if (found != bases_.end() && found->second.has_manifest) return found->second.state;
  return {StatusCode::kCorruption,
          storage_->describe(base_directory(base) + "/MANIFEST") + " is missing"};
}

Status Catalog::missing_file(const RunId& segment, uint64_t number) const {
  return {StatusCode::kCorruption, "change file " + std::to_string(number) + " of " +
                                       storage_->describe(segment_directory(segment)) +
                                       " is missing"};
}

Status Catalog::check_chain(const Point& point) const {
  const auto found = segments_.find(point.segment);
  if (found == segments_.end()) {
    return {StatusCode::kCorruption,
            storage_->describe(segment_directory(point.segment)) + " is missing"};
  }
  const Segment& segment = found->second;
  MR_RETURN_IF_ERROR(segment.foundation);
  return point.number <= segment.unbroken ? Status::ok()
                                          : missing_file(point.segment, segment.unbroken + 1);
}

std::vector<Point> Catalog::restore_points() const {
  std::vector<Point> points;
  for (const auto& [id, segment] : segments_) {
    if (!segment.foundation) continue;
    if (segment.has_base) points.push_back({id, 0, id.time_ms});
    std::copy_n(segment.changes.begin(), segment.unbroken, std::back_inserter(points));
  }
  std::ranges::stable_sort(points, {}, &Point::time_ms);
  return points;
}

std::vector<Period> Catalog::periods() const {
  std::vector<Period> periods;
  for (const Point& point : restore_points()) {
    const SegmentStart& start = *segments_.at(point.segment).start;
    // Before the first point of a follower or of a chain, nobody saw whether the keys changed.
    const bool is_first = start.base ? point.number == 0 && !start.previous : point.number == 1;
    const uint64_t pause_ms_max = 2 * start.every_ms + (is_first ? 0 : kIdlePauseMs);
    if (periods.empty() || point.time_ms - periods.back().last_ms > pause_ms_max) {
      periods.push_back({point.time_ms});
    }
    periods.back().last_ms = point.time_ms;
    periods.back().next_due_ms = point.time_ms + 2 * start.every_ms + kIdlePauseMs;
    ++periods.back().points;
  }
  return periods;
}

std::optional<Point> Catalog::tip() const {
  std::optional<Point> tip;
  for (const auto& [id, segment] : segments_) {
    if (!segment.start && segment.changes.empty()) continue;
    const Point last = last_point(id, segment);
    if (!tip || last.time_ms >= tip->time_ms) tip = last;
  }
  return tip;
}

std::vector<Status> Catalog::problems() const {
  std::vector<Status> problems;
  const auto add = [&](const Status& problem) {
    const auto is_same = [&](const Status& other) { return other.message() == problem.message(); };
    if (!problem && std::ranges::none_of(problems, is_same)) problems.push_back(problem);
  };
  for (const auto& [id, segment] : segments_) {
    if (segment.is_marked_saved && !segment.has_base && segment.start && segment.start->base) {
      add(missing_base(*segment.start->base));
    }
    // A follower that was killed while it wrote START has left an empty directory.
    const bool is_empty = !segment.start && segment.changes.empty();
    if (is_empty || (!segment.foundation && segment.lacks_any_base)) continue;
    add(check_chain({id, segment.written}));
    // Retention removes only the oldest segments.
    const std::optional<Point> previous = segment.start ? segment.start->previous : std::nullopt;
    if (previous && previous->segment > segments_.begin()->first &&
        !segments_.contains(previous->segment)) {
      add(check_chain(*previous));
    }
  }
  for (const auto* archives : {&bases_, &group_sets_}) {
    for (const auto& [id, saved] : *archives) {
      if (saved.has_manifest) add(saved.state);
    }
  }
  return problems;
}

Status Catalog::check_nothing_later(const std::optional<Point>& chosen, uint64_t at_ms) const {
  const uint64_t chosen_ms = chosen ? chosen->time_ms : 0;
  const auto is_skipped = [&](uint64_t time_ms) { return time_ms > chosen_ms && time_ms <= at_ms; };
  for (const auto& [id, segment] : segments_) {
    for (const Point& point : segment.changes) {
      if (is_skipped(point.time_ms)) return check_chain(point);
    }
    if (!segment.start) continue;
    if (segment.start->base && !segment.foundation && is_skipped(id.time_ms)) {
      return segment.foundation;
    }
    if (!chosen) continue;
    // The time of a missing file is unknown, so any moment after its predecessor may be after it.
    const uint64_t intact_ms =
        segment.unbroken == 0 ? id.time_ms : segment.changes[segment.unbroken - 1].time_ms;
    if (segment.written > segment.unbroken && intact_ms >= chosen_ms && intact_ms < at_ms) {
      return missing_file(id, segment.unbroken + 1);
    }
    const std::optional<Point>& previous = segment.start->previous;
    if (previous && !segments_.contains(previous->segment) && previous->time_ms > chosen_ms &&
        previous->segment.time_ms <= at_ms) {
      return check_chain(*previous);
    }
  }
  return Status::ok();
}

Result<RestorePlan> Catalog::plan(std::optional<uint64_t> at_ms) const {
  const uint64_t limit_ms = at_ms.value_or(std::numeric_limits<uint64_t>::max());
  const std::vector<Point> points = restore_points();
  const auto later = std::ranges::upper_bound(points, limit_ms, {}, &Point::time_ms);
  std::optional<Point> chosen;
  if (later != points.begin()) chosen = *std::prev(later);

  const Status skipped = check_nothing_later(chosen, limit_ms);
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
  if (chosen) return plan_for(*chosen, limit_ms);
  return Status(
      StatusCode::kNotFound,
      storage_->describe("") +
          (points.empty() ? " has no restore point yet: wait until the follower has saved a base"
                          : " has no restore point that early: the oldest is " +
                                time_text(points.front().time_ms)));
}

uint64_t RestorePlan::edition() const {
  return std::max<uint64_t>(kv::crc64(encode_fields(base, groups)), 1);
}

RestorePlan Catalog::plan_for(const Point& point, uint64_t groups_by_ms) const {
  return *plan_past(0, point, groups_by_ms);
}

std::optional<RestorePlan> Catalog::find_plan(
    const Point& point, uint64_t groups_by_ms,
    absl::FunctionRef<bool(uint64_t edition)> is_wanted) const {
  constexpr size_t kBasesMax = 3;
  for (size_t bases = 0; bases < kBasesMax; ++bases) {
    std::optional<RestorePlan> plan = plan_past(bases, point, 0);
    if (!plan) break;
    for (auto at = group_sets_.rbegin(); at != group_sets_.rend(); ++at) {
      const auto& [id, saved] = *at;
      if (!is_usable(id, saved, *plan, groups_by_ms)) continue;
      if (!is_wanted(RestorePlan{.base = plan->base, .groups = id}.edition())) continue;
      use_groups(id, saved, *plan);
      return plan;
    }
    if (is_wanted(plan->edition())) return plan;
  }
  return std::nullopt;
}

std::optional<RestorePlan> Catalog::plan_past(size_t bases, const Point& point,
                                              uint64_t groups_by_ms) const {
  RestorePlan plan{point};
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
    plan.position = segment.start->position;
    break;
  }
  std::ranges::reverse(plan.changes);
  plan.groups_from_ms = std::min(plan.base.time_ms, plan.base_ms);
  plan.groups_until_ms = plan.base_ms;
  plan.missing = bases_.at(plan.base).missing;
  for (const auto& [id, saved] : group_sets_) {
    if (is_usable(id, saved, plan, groups_by_ms)) use_groups(id, saved, plan);
  }
  return plan;
}

}  // namespace multiraft::continuous
