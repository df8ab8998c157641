#include "backup/source_check.h"

#include <optional>
#include <string>
#include <utility>

#include "backup/workers.h"

namespace multiraft::backup {
namespace {

constexpr size_t kFilesAtOnce = 4;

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

Result<std::vector<StateSummary>> check_source(env::Environment& env, Source& source,
                                               const Progress& progress,
                                               const RowObserver& on_row) {
  const Archive& archive = source.archive();
  const Result<registry::RegistryView> registry = source.read_registry();
  if (!registry) return registry.status();
  Result<std::vector<StateSummary>> summaries =
      check_files(env, source, archive.files, progress, on_row);
  if (!summaries) return summaries;
  bool has_hole = false;
  std::optional<std::string> next_key;  // Where the next range must begin, if there must be one.
  if (registry->ranges().size() > 0) next_key = "";
  for (size_t i = 0; i < archive.files.size(); ++i) {
    if (!archive.files[i].name.starts_with("range-")) continue;
    const kv::RangeDescriptor& borders = (*summaries)[i].descriptor;
    has_hole |= next_key != borders.start;
    next_key = borders.end.empty() ? std::nullopt : std::optional(borders.end);
  }
  if ((has_hole || next_key) && archive.missing.empty()) {
    return Status(StatusCode::kCorruption,
                  source.describe() + ": the ranges do not cover the keyspace");
  }
  return summaries;
}

}  // namespace multiraft::backup
