#include "backup/source_check.h"

#include <string>
#include <utility>

#include "backup/workers.h"

namespace multiraft::backup {
namespace {

constexpr size_t kFilesAtOnce = 4;
constexpr size_t kBeginningsAtOnce = 16;

Status hole_error(const Source& source) {
  return {StatusCode::kCorruption, source.describe() + ": the ranges do not cover the keyspace"};
}

}  // namespace

Status HoleFinder::add(size_t file, const kv::RangeDescriptor& range) {
  const Archive& archive = source_.archive();
  if (!archive.files[file].name.starts_with("range-") || !archive.missing.empty()) {
    return Status::ok();
  }
  const MutexLock lock(mutex_);
  spans_[file] = {range.start, range.end};
  const auto previous = spans_.find(file - 1);
  const auto next = spans_.find(file + 1);
  const bool is_first = file == 0 || !archive.files[file - 1].name.starts_with("range-");
  const bool has_hole = (previous != spans_.end() && previous->second.end != range.start) ||
                        (next != spans_.end() && next->second.start != range.end) ||
                        range.start.empty() != is_first ||
                        range.end.empty() != (file + 1 == archive.files.size());
  return has_hole ? hole_error(source_) : Status::ok();
}

Result<std::vector<StateSummary>> check_files(env::Environment& env, Source& source,
                                              const std::vector<ArchiveFile>& files,
                                              const Progress& progress, const RowObserver& on_row) {
  std::vector<StateSummary> summaries(files.size());
  Meter meter(env, progress, "checking", "files", files.size());
  MR_RETURN_IF_ERROR(run_parallel(env, kFilesAtOnce, files.size(), [&](size_t index) {
    if (!files[index].is_registry()) {
      const RecordSink report = reporting_sink([&](size_t bytes) { meter.add_bytes(bytes); });
      Result<StateSummary> summary = source.read(files[index], [&](const kv::Record& row) {
        if (on_row) on_row(files[index], row);
        return report(row);
      });
      if (!summary) return summary.status();
      summaries[index] = std::move(*summary);
    }
    meter.add_done();
    return Status::ok();
  }));
  return summaries;
}

Status check_beginnings(env::Environment& env, Source& source, std::span<const ArchiveFile> files,
                        const Progress& progress) {
  Meter meter(env, progress, "looking for", "files", files.size());
  return run_parallel(env, kBeginningsAtOnce, files.size(), [&](size_t index) {
    bool has_row = false;
    const Result<StateSummary> read = source.read(files[index], [&](const kv::Record&) {
      has_row = true;
      return Status(StatusCode::kCancelled, "one row is enough");
    });
    meter.add_done();
    return has_row ? Status::ok() : read.status();
  });
}

Result<std::vector<StateSummary>> check_run_of_files(env::Environment& env, Source& source,
                                                     size_t first, size_t end,
                                                     const Progress& progress,
                                                     const RowObserver& on_row) {
  const Archive& archive = source.archive();
  const Result<registry::RegistryView> registry = source.read_registry();
  if (!registry) return registry.status();
  const bool is_last = end == archive.files.size();
  const size_t before = first > 0 ? 1 : 0;
  const std::vector<ArchiveFile> files(
      archive.files.begin() + static_cast<ptrdiff_t>(first - before),
      archive.files.begin() + static_cast<ptrdiff_t>(is_last ? end : end + 1));
  const RowObserver on_own_row = [&](const ArchiveFile& file, const kv::Record& row) {
    const bool is_neighbour =
        (first > 0 && &file == &files.front()) || (!is_last && &file == &files.back());
    if (on_row && !is_neighbour) on_row(file, row);
  };
  Result<std::vector<StateSummary>> summaries =
      check_files(env, source, files, progress, on_own_row);
  if (!summaries) return summaries;
  const bool lacks_ranges = registry->ranges().size() > 0 && archive.missing.empty() &&
                            !archive.files.back().name.starts_with("range-");
  if (lacks_ranges) return hole_error(source);
  HoleFinder holes(source);
  for (size_t i = 0; i < files.size(); ++i) {
    MR_RETURN_IF_ERROR(holes.add(first - before + i, (*summaries)[i].descriptor));
  }
  summaries->erase(summaries->begin(), summaries->begin() + static_cast<ptrdiff_t>(before));
  summaries->resize(end - first);
  return summaries;
}

Result<std::vector<StateSummary>> check_source(env::Environment& env, Source& source,
                                               const Progress& progress,
                                               const RowObserver& on_row) {
  return check_run_of_files(env, source, 0, source.archive().files.size(), progress, on_row);
}

}  // namespace multiraft::backup
