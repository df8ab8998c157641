#include "continuous/catalog.h"

#include <algorithm>
#include <limits>
#include <tuple>
#include <utility>

#include "backup/source.h"
#include "continuous/change_file.h"
#include "continuous/change_set.h"
#include "continuous/times.h"

namespace multiraft::continuous {
namespace {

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

using Suspects = std::set<std::string>;

bool is_suspect(const storage::Listing& listing, const Suspects& suspects,
                const std::string& directory, const std::string& name) {
  return std::ranges::binary_search(listing.files, name + kSuspectSuffix) ||
         (!suspects.empty() && suspects.contains(directory + "/" + name));
}

/// An intact file is useless if it does not begin where `previous` ends.
Status check_suspect(storage::Storage& storage, const Point& previous, const Point& point) {
  const Result<ChangeFileHeader> header = check_change_file(storage, point);
  if (!header) return header.status();
  const auto link_to = [&](const auto& before) {
    if (before) return check_link(storage, *header, position_checksum(before->position));
    return before.status();
  };
  return previous.number == 0 ? link_to(read_and_decode(storage, previous.path(), decode_start))
                              : link_to(check_change_file(storage, previous));
}

Result<SavedArchive> load_archive(storage::Storage& storage, const Suspects& suspects,
                                  const std::string& directory) {
  const auto inner = storage::subdirectory(storage, directory);
  const auto source = backup::open_archive(*inner);
  if (!source && !is_damage(source.status())) return source.status();
  if (!source)
    return SavedArchive{source.status(), source.status().code() != StatusCode::kNotFound};
  const backup::Archive& archive = (*source)->archive();
  const Result<storage::Listing> listing = inner->list("");
  if (!listing) return listing.status();
  SavedArchive saved{Status::ok(), true, archive.taken_ms, 0, archive.missing};
  saved.unchanged = archive.unchanged;
  saved.files = listing->files.size();
  for (const backup::ArchiveFile& file : archive.files) {
    saved.bytes += file.bytes;
    Status state;
    if (!std::ranges::binary_search(listing->files, file.name)) {
      state = Status(StatusCode::kCorruption, inner->describe(file.name) + " is missing");
    } else if (saved.state && is_suspect(*listing, suspects, directory, file.name)) {
      const Status read = (*source)->read(file, nullptr).status();
      if (!read && !is_damage(read)) return read;
      if (!read) state = Status(StatusCode::kCorruption, read.message());
    }
    const bool is_group = file.name.starts_with("group-");
    if (is_group) saved.copied.push_back(file.group);
    if (state) {
      if (is_group) saved.groups.push_back(file);
    } else if (file.name.starts_with("range-")) {
      saved.state = state;
    } else {
      saved.losses.push_back(state);
      if (is_group) saved.unchanged.push_back({file.group, file.revision});
      saved.lacks_registry |= !is_group;
    }
  }
  return saved;
}

Status load_archives(storage::Storage& storage, const Suspects& suspects,
                     const std::string& directory, std::map<RunId, SavedArchive>& archives) {
  const auto ids = list_runs(storage, directory);
  if (!ids) return ids.status();
  for (const RunId& id : *ids) {
    Result<SavedArchive> saved = load_archive(storage, suspects, directory + "/" + id.text());
    if (!saved) return saved.status();
    archives.emplace(id, std::move(*saved));
  }
  return Status::ok();
}

/// Lists the change files up to `number_max`.
Status list_changes(storage::Storage& storage, const Suspects& suspects, const RunId& id,
                    uint64_t number_max, Segment& segment) {
  const std::string directory = segment_directory(id);
  const Result<storage::Listing> listing = storage.list(directory);
  if (!listing) return listing.status();
  segment.changes.clear();
  segment.files = listing->files.size();
  segment.unbroken = 0;
  segment.damage = Status::ok();
  segment.is_marked_saved = std::ranges::binary_search(listing->files, kSavedFile);
  segment.is_marked_last = std::ranges::binary_search(listing->files, kLastFile);
  for (const std::string& name : listing->files) {
    const std::optional<Point> point = Point::parse(id, name);
    if (!point || point->number > number_max) continue;
    if (segment.unbroken == segment.changes.size() && segment.unbroken + 1 == point->number) {
      const Status read = is_suspect(*listing, suspects, directory, name)
                              ? check_suspect(storage, last_point(id, segment), *point)
                              : Status::ok();
      if (!read && !is_damage(read)) return read;
      if (read) ++segment.unbroken;
      if (!read) segment.damage = Status(StatusCode::kCorruption, read.message());
    }
    segment.changes.push_back(*point);
    segment.written = point->number;
  }
  return Status::ok();
}

Result<Segment> load_segment(storage::Storage& storage, const Suspects& suspects, const RunId& id) {
  Segment segment{SegmentStart()};
  MR_RETURN_IF_ERROR(
      list_changes(storage, suspects, id, std::numeric_limits<uint64_t>::max(), segment));
  // Of two files that were created while a directory was read, its listing may show only the later.
  if (segment.unbroken < segment.written) {
    MR_RETURN_IF_ERROR(list_changes(storage, suspects, id, segment.written, segment));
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

void mark_suspect(storage::Storage& storage, const std::string& path) {
  (void)storage::write_small(storage, path + kSuspectSuffix, "");
}

Result<uint64_t> read_last_sequence(storage::Storage& storage) {
  uint64_t last = 0;
  for (const std::string& directory : {kChangesDirectory, kBasesDirectory, kGroupsDirectory}) {
    const auto ids = list_runs(storage, directory);
    if (!ids) return ids.status();
    for (const RunId& id : *ids) last = std::max(last, id.sequence);
  }
  return last;
}

Point last_point(const RunId& id, const Segment& segment) {
  return segment.changes.empty() ? Point{id, 0, id.time_ms} : segment.changes.back();
}

/// Segments are read in their order, then the sets, and then the bases. Whatever a segment or a set
/// refers to was written before it, so a follower that writes meanwhile cannot make a file look
/// missing.
Result<Catalog> Catalog::load(storage::Storage& storage, const std::set<std::string>& suspects) {
  const auto identity = read_identity(storage);
  if (!identity && identity.status().code() != StatusCode::kCorruption) return identity.status();
  Catalog catalog(storage);
  const auto ids = list_runs(storage, kChangesDirectory);
  if (!ids) return ids.status();
  for (const RunId& id : *ids) {
    Result<Segment> segment = load_segment(storage, suspects, id);
    if (!segment) return segment.status();
    catalog.segments_.emplace(id, std::move(*segment));
  }
  MR_RETURN_IF_ERROR(load_archives(storage, suspects, kGroupsDirectory, catalog.group_sets_));
  MR_RETURN_IF_ERROR(load_archives(storage, suspects, kBasesDirectory, catalog.bases_));
  catalog.count_eras();
  for (auto& [id, segment] : catalog.segments_) catalog.link(id, segment);
  return catalog;
}

/// A follower that was replaced can add points to its segment after the next one has begun. So a
/// segment is compared with the point that it continues, and only without one with the last point.
void Catalog::count_eras() {
  constexpr uint64_t kFirstEra = 1;
  uint64_t era = kFirstEra;
  uint64_t latest_ms = 0;
  for (auto& [id, segment] : segments_) {
    segment.era = era;
    if (!segment.start && segment.changes.empty()) continue;
    const bool has_previous = segment.start && segment.start->previous;
    if (id.sequence > 0 &&
        id.time_ms <= (has_previous ? segment.start->previous->time_ms : latest_ms)) {
      segment.era = ++era;
      latest_ms = 0;
    }
    latest_ms = std::max(latest_ms, last_point(id, segment).time_ms);
  }
  for (auto* archives : {&bases_, &group_sets_}) {
    for (auto& [id, saved] : *archives) {
      const auto later = segments_.upper_bound(id);
      if (later != segments_.begin()) {
        saved.era = std::prev(later)->second.era;
      } else if (later != segments_.end() && id.time_ms <= later->first.time_ms) {
        // It has outlived its segments. With a later time, it would be from before a fall.
        saved.era = later->second.era;
      }
    }
  }
}

/// Earlier segments are already linked.
void Catalog::link(const RunId& id, Segment& segment) {
  // An interrupted retention leaves segments that are older than all bases, with any files missing.
  const auto oldest_base =
      std::ranges::find_if(bases_, [](const auto& base) { return base.second.has_manifest; });
  segment.lacks_any_base = oldest_base != bases_.end() && id < oldest_base->first;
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
  MR_RETURN_IF_ERROR(segments_.at(segment).damage);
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

bool Catalog::is_before(const Point& a, const Point& b) const {
  return std::tie(segments_.at(a.segment).era, a.time_ms) <
         std::tie(segments_.at(b.segment).era, b.time_ms);
}

std::vector<Point> Catalog::restore_points() const {
  std::vector<Point> points;
  for (const auto& [id, segment] : segments_) {
    if (!segment.foundation) continue;
    if (segment.has_base) points.push_back({id, 0, id.time_ms});
    std::copy_n(segment.changes.begin(), segment.unbroken, std::back_inserter(points));
  }
  std::ranges::stable_sort(points,
                           [this](const Point& a, const Point& b) { return is_before(a, b); });
  return points;
}

bool Catalog::has_loss_between(const RunId& earlier, const RunId& later) const {
  for (auto each = segments_.find(earlier); each->first < later;) {
    const bool is_empty = !each->second.start && each->second.changes.empty();
    if (!is_empty && !check_chain({each->first, each->second.written})) return true;
    const Result<SegmentStart>& next = (++each)->second.start;
    if (next && next->previous && !segments_.contains(next->previous->segment)) return true;
  }
  return false;
}

std::vector<Period> Catalog::periods() const {
  std::vector<Period> periods;
  RunId last_segment;
  for (const Point& point : restore_points()) {
    const Segment& segment = segments_.at(point.segment);
    const SegmentStart& start = *segment.start;
    const bool was_running = segment.is_marked_last && start.previous && start.previous->number > 0;
    // Before the first point of a follower or of a chain, nobody saw whether the keys changed.
    const bool is_first =
        start.base ? point.number == 0 && !start.previous : point.number == 1 && !was_running;
    const uint64_t pause_ms = 2 * start.every_ms + (is_first ? 0 : kIdlePauseMs);
    if (periods.empty() || point.time_ms < periods.back().last_ms ||
        point.time_ms - periods.back().last_ms > pause_ms ||
        has_loss_between(last_segment, point.segment)) {
      periods.push_back({point.time_ms});
    }
    last_segment = point.segment;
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
    if (!tip || !is_before(last, *tip)) tip = last;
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
      for (const Status& loss : saved.losses) add(loss);
    }
  }
  const std::vector<Point> points = restore_points();
  if (points.empty()) return problems;
  const RestorePlan newest = plan_for(points.back(), UINT64_MAX);
  for (const auto& [group, copy] : newest.copies) {
    if (!copy.is_outdated) continue;
    add({StatusCode::kCorruption, "the newest copy of group " + to_string(group) +
                                      " is lost, so a restore takes the one of " +
                                      time_text(copy.current_ms)});
  }
  return problems;
}

}  // namespace multiraft::continuous
