#include "backup/source_check.h"

#include <optional>
#include <string>
#include <utility>

#include "backup/workers.h"

namespace multiraft::backup {
namespace {

constexpr size_t kFilesAtOnce = 4;
constexpr size_t kBeginningsAtOnce = 16;

}  // namespace

Result<std::vector<StateSummary>> check_files(env::Environment& env, Source& source,
                                              const std::vector<ArchiveFile>& files,
                                              const Progress& progress, const RowObserver& on_row) {
  std::vector<StateSummary> summaries(files.size());
  Meter meter(env, progress, "checking", "files", files.size());
  MR_RETURN_IF_ERROR(run_parallel(env, kFilesAtOnce, files.size(), [&](size_t index) {
    if (files[index].name != kRegistryFile) {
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
  const std::vector<ArchiveFile> files(
      archive.files.begin() + static_cast<ptrdiff_t>(first),
      archive.files.begin() + static_cast<ptrdiff_t>(is_last ? end : end + 1));
  const RowObserver on_own_row = [&](const ArchiveFile& file, const kv::Record& row) {
    if (on_row && (is_last || &file != &files.back())) on_row(file, row);
  };
  Result<std::vector<StateSummary>> summaries =
      check_files(env, source, files, progress, on_own_row);
  if (!summaries) return summaries;
  bool has_hole = false;
  std::optional<std::string> next_key;  // Where the next range must begin, if there must be one.
  if (first == 0 && registry->ranges().size() > 0) next_key = "";
  if (first > 0 && !files.empty()) next_key = summaries->front().descriptor.start;
  for (size_t i = 0; i < files.size(); ++i) {
    if (!files[i].name.starts_with("range-")) continue;
    const kv::RangeDescriptor& borders = (*summaries)[i].descriptor;
    has_hole |= next_key != borders.start;
    next_key = borders.end.empty() ? std::nullopt : std::optional(borders.end);
  }
  if ((has_hole || (is_last && next_key)) && archive.missing.empty()) {
    return Status(StatusCode::kCorruption,
                  source.describe() + ": the ranges do not cover the keyspace");
  }
  summaries->resize(end - first);
  return summaries;
}

Result<std::vector<StateSummary>> check_source(env::Environment& env, Source& source,
                                               const Progress& progress,
                                               const RowObserver& on_row) {
  return check_run_of_files(env, source, 0, source.archive().files.size(), progress, on_row);
}

}  // namespace multiraft::backup
