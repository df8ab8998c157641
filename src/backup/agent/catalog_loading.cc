// Reads the listings and manifests of a location into a Catalog.

#include <absl/strings/numbers.h>

#include <algorithm>
#include <limits>
#include <utility>

#include "backup/agent/catalog.h"
#include "backup/agent/change_file.h"
#include "backup/agent/change_set.h"
#include "backup/agent/histories.h"
#include "backup/source.h"
#include "backup/workers.h"

namespace multiraft::agent {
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
  if (previous.number == 0) {
    const auto start = read_and_decode(storage, previous.path(), decode_start);
    return start ? check_link(storage, *header, position_checksum(start->position))
                 : start.status();
  }
  const Result<ChangeFileHeader> before = check_change_file(storage, previous);
  return before ? check_link(storage, *header, before->until()) : before.status();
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
  saved.epoch = archive.epoch;
  saved.files = listing->files.size();
  saved.is_interim = std::ranges::binary_search(listing->files, kInterimFile);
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

Status load_archives(env::Environment* env, storage::Storage& storage, const Suspects& suspects,
                     const std::string& directory, std::map<RunId, SavedArchive>& archives) {
  const auto ids = list_runs(storage, directory);
  if (!ids) return ids.status();
  std::vector<SavedArchive> loaded(ids->size());
  const auto load = [&](size_t i) -> Status {
    Result<SavedArchive> saved =
        load_archive(storage, suspects, directory + "/" + (*ids)[i].text());
    if (saved) loaded[i] = std::move(*saved);
    return saved.status();
  };
  // Each takes two requests, and a few are not worth any threads.
  constexpr size_t kArchivesAtOnce = 16;
  if (env != nullptr && ids->size() > kArchivesAtOnce) {
    MR_RETURN_IF_ERROR(backup::run_parallel(*env, kArchivesAtOnce, ids->size(), load));
  } else {
    for (size_t i = 0; i < ids->size(); ++i) MR_RETURN_IF_ERROR(load(i));
  }
  for (size_t i = 0; i < ids->size(); ++i) archives.emplace((*ids)[i], std::move(loaded[i]));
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
    if (uint64_t number = 0;
        name.starts_with(kGapPrefix) && absl::SimpleAtoi(name.substr(kGapPrefix.size()), &number)) {
      segment.after_gaps.insert(number);
    }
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

Status read_segments(storage::Storage& storage, const Suspects& suspects, Segments& segments) {
  const auto ids = list_segments(storage);
  if (!ids) return ids.status();
  for (const RunId& id : *ids) {
    Result<Segment> segment = load_segment(storage, suspects, id);
    if (!segment) return segment.status();
    segments.emplace(id, std::move(*segment));
  }
  return Status::ok();
}

}  // namespace

Result<std::vector<RunId>> list_segments(storage::Storage& storage) {
  return list_runs(storage, kChangesDirectory);
}

Result<std::vector<Point>> list_points(storage::Storage& storage, const RunId& segment) {
  const Result<storage::Listing> listing = storage.list(segment_directory(segment));
  if (!listing) return listing.status();
  std::vector<Point> points;
  for (const std::string& name : listing->files) {
    if (const std::optional<Point> point = Point::parse(segment, name)) points.push_back(*point);
  }
  return points;
}

Result<Segments> load_segments(storage::Storage& storage, const std::string& adopted) {
  Segments segments;
  MR_RETURN_IF_ERROR(read_segments(storage, {}, segments));
  assign_histories(segments, adopted);
  return segments;
}

std::string last_history(const Segments& segments) {
  std::string history = backup::kFirstEpoch;
  for (const auto& [id, segment] : segments) {
    if (segment.start && segment.start->lineage) history = segment.start->lineage->history;
  }
  return history;
}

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
/// refers to was written before it, so an agent that writes meanwhile cannot make a file look
/// missing.
Result<Catalog> Catalog::load(storage::Storage& storage, const std::set<std::string>& suspects,
                              env::Environment* env) {
  const auto identity = read_identity(storage);
  if (!identity && identity.status().code() != StatusCode::kCorruption) return identity.status();
  Catalog catalog(storage);
  MR_RETURN_IF_ERROR(read_segments(storage, suspects, catalog.segments_));
  MR_RETURN_IF_ERROR(load_archives(env, storage, suspects, kGroupsDirectory, catalog.group_sets_));
  MR_RETURN_IF_ERROR(load_archives(env, storage, suspects, kBasesDirectory, catalog.bases_));
  catalog.sort_into_histories(identity && *identity ? &**identity : nullptr);
  for (auto& [id, segment] : catalog.segments_) catalog.link(id, segment);
  return catalog;
}

}  // namespace multiraft::agent
