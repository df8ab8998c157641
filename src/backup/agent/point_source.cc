#include "backup/agent/point_source.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "backup/agent/damage.h"
#include "backup/agent/newest_registry.h"
#include "backup/agent/times.h"

namespace multiraft::agent {
namespace {

bool is_range_file(const backup::ArchiveFile& file) { return file.name.starts_with("range-"); }

}  // namespace

Result<PointSource::Part> PointSource::open_part(storage::Storage& storage,
                                                 const std::string& directory) {
  Part part{storage::subdirectory(storage, directory), nullptr};
  auto source = backup::open_archive(*part.storage);
  if (!source) return source.status();
  part.source = std::move(*source);
  return part;
}

void PointSource::set_base(Part base) {
  base_ = std::move(base);
  for (const backup::ArchiveFile& file : base_.source->archive().files)
    base_files_[file.name] = &file;
}

Result<std::unique_ptr<PointSource>> PointSource::open_saved(storage::Storage& storage) {
  Result<Part> base = open_part(storage, "");
  if (!base) return base.status();
  std::unique_ptr<PointSource> self(new PointSource());
  self->name_ = storage.describe("");
  self->set_base(std::move(*base));
  self->archive_ = self->base_.source->archive();
  return self;
}

Result<std::unique_ptr<PointSource>> PointSource::open(env::Environment& env,
                                                       storage::Storage& storage,
                                                       const RestorePlan& plan, const KeySpan& span,
                                                       const std::string& temporary_directory,
                                                       const backup::Progress& progress) {
  std::unique_ptr<PointSource> self(new PointSource());
  self->location_ = &storage;
  self->point_ = plan.point;
  self->name_ = storage.describe("") + " at " + time_text(plan.point.time_ms);
  Result<Part> base = open_part(storage, base_directory(plan.base));
  if (!base) return base.status();
  self->set_base(std::move(*base));
  MR_RETURN_IF_ERROR(self->open_groups(storage, plan));
  Result<ChangeSet> changes =
      ChangeSet::collect(env, storage, plan, span, temporary_directory, progress);
  if (!changes) return self->explain(changes.status());
  self->changes_ = std::move(*changes);

  backup::Archive& archive = self->archive_;
  for (backup::ArchiveFile file : self->base_.source->archive().files) {
    file.revision = std::max(file.revision, self->changes_->highest_revision());
    if (is_range_file(file)) archive.files.push_back(std::move(file));
  }
  // The cluster's record of a restore tells sources apart by this time.
  archive.taken_ms = plan.point.time_ms;
  self->edition_ = plan.edition();
  archive.snapshot_ms = plan.point.time_ms;
  archive.epoch = plan.epoch;
  return self;
}

Status PointSource::open_groups(storage::Storage& storage, const RestorePlan& plan) {
  const auto take = [&](GroupId group, const std::string& directory) -> Status {
    if (!archives_.contains(directory)) {
      Result<Part> part = open_part(storage, directory);
      if (!part) return part.status();
      archives_.emplace(directory, std::move(*part));
    }
    sources_[group] = archives_.at(directory).source.get();
    return Status::ok();
  };
  MR_RETURN_IF_ERROR(take(registry::kRegistryGroup, plan.registry_directory()));
  archive_ = source_of(registry::kRegistryGroup).archive();
  std::erase_if(archive_.files, [](const auto& file) { return !file.is_registry(); });
  archive_.missing = plan.missing;
  archive_.unchanged.clear();
  for (const auto& [group, copy] : plan.copies) {
    MR_RETURN_IF_ERROR(take(group, copy.directory));
    archive_.files.push_back(copy.file);
  }
  return Status::ok();
}

backup::Source& PointSource::source_of(GroupId group) {
  const auto found = sources_.find(group);
  return found != sources_.end() ? *found->second : *base_.source;
}

Status PointSource::explain(const Status& error) const {
  return location_ != nullptr ? note_damage(*location_, point_, error) : error;
}

Result<registry::RegistryView> PointSource::read_registry() {
  Result<registry::RegistryView> view = source_of(registry::kRegistryGroup).read_registry();
  if (!view) return explain(view.status());
  return view;
}

Result<std::vector<registry::RegistryView>> PointSource::read_later_registries(bool accepts_older) {
  if (location_ == nullptr) return Source::read_later_registries(accepts_older);
  return read_newest_registries(*location_, point_, accepts_older);
}

Result<KeySpan> PointSource::keys_of(const backup::ArchiveFile& file) {
  bool has_row = false;
  backup::StateReader reader([&](const kv::Record&) {
    has_row = true;
    return Status(StatusCode::kCancelled, "only the boundaries are needed");
  });
  const Status read = backup::read_stored(*base_.storage, file.name, reader);
  if (!read && !has_row) return explain(read);
  const kv::RangeDescriptor range = reader.summary().descriptor;
  return KeySpan{range.start, range.end};
}

Result<backup::StateSummary> PointSource::read(const backup::ArchiveFile& file,
                                               const backup::RecordSink& sink) {
  if (!is_range_file(file)) {
    Result<backup::StateSummary> summary = source_of(file.group).read(file, sink);
    if (!summary) return explain(summary.status());
    return summary;
  }
  const backup::ArchiveFile* const original = base_files_.at(file.name);
  const Result<KeySpan> span = keys_of(*original);
  if (!span) return span.status();

  uint64_t keys = 0;
  const auto emit = [&](std::string_view key, std::string_view row) {
    if (row.empty()) return Status::ok();
    ++keys;
    return sink ? sink({kv::Space::kData, key, row}) : Status::ok();
  };
  std::optional<ChangeSet::Cursor> changes;
  if (changes_) changes.emplace(*changes_, span->start);
  Result<backup::StateSummary> summary =
      base_.source->read(*original, [&](const kv::Record& record) -> Status {
        if (record.space != kv::Space::kData) return Status::ok();
        if (changes) {
          MR_RETURN_IF_ERROR(changes->advance_to(record.key, emit));
          const Result<bool> is_hidden = changes->hides(record.key);
          if (!is_hidden || *is_hidden) return is_hidden.status();
        }
        return emit(record.key, record.stored);
      });
  if (!summary) return explain(summary.status());
  if (changes) MR_RETURN_IF_ERROR(changes->advance_to(span->end, emit));
  summary->keys = keys;
  return summary;
}

Status PointSource::read_keys(const KeySpan& span, ChangeSink sink) {
  std::vector<backup::ArchiveFile> ranges = archive_.files;
  std::erase_if(ranges, [](const backup::ArchiveFile& file) { return !is_range_file(file); });
  size_t first = 0;
  for (size_t end = ranges.size(); end - first > 1;) {
    const size_t middle = first + (end - first) / 2;
    const Result<KeySpan> keys = keys_of(ranges[middle]);
    if (!keys) return keys.status();
    (keys->start <= span.start ? first : end) = middle;
  }
  std::string next_key = span.start;
  for (size_t i = first; i < ranges.size(); ++i) {
    const Result<KeySpan> keys = keys_of(ranges[i]);
    if (!keys) return keys.status();
    if (!keys->contains(next_key)) break;
    const auto summary = read(ranges[i], [&](const kv::Record& record) {
      return span.contains(record.key) ? sink(record.key, record.stored) : Status::ok();
    });
    if (!summary) return summary.status();
    next_key = keys->end;
    if (next_key.empty() || !span.contains(next_key)) return Status::ok();
  }
  return {StatusCode::kConflict, name_ +
                                     " lacks a range with some of these keys: choose other keys "
                                     "or another backup"};
}

}  // namespace multiraft::agent
