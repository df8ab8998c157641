// The part of Restorer that loads the keys of the files.

#include <algorithm>

#include "backup/answers.h"
#include "backup/key_loader.h"
#include "backup/restore.h"
#include "base/cluster_version.h"
#include "base/limits.h"
#include "base/range_groups.h"
#include "kv/snapshot_format.h"

namespace multiraft::backup {
namespace {

/// Each record of progress is a write to the registry. A resumed run repeats at most so many
/// pieces.
constexpr uint64_t kPiecesPerRecord = 8;

/// Never 0.
Result<uint64_t> checksum_of_rows(const RowSource& rows, const Progress& progress) {
  const RecordSink report =
      reporting_sink([&](size_t) { progress("computing the checksum of a store"); });
  uint64_t checksum = 0;
  MR_RETURN_IF_ERROR(rows([&](const kv::Record& record) {
    checksum = kv::crc64(record.stored, kv::crc64(record.key, checksum));
    return report(record);
  }));
  return std::max<uint64_t>(checksum, 1);
}

}  // namespace

RowSource Restorer::rows_of(const ArchiveFile& file) const {
  return [source = options_.source, file](const RecordSink& sink) {
    return source->read(file, sink).status();
  };
}

Status Restorer::load_files() {
  MR_RETURN_IF_ERROR(journal_.advance({1, 0}));
  for (const ArchiveFile& file : archive_.files) {
    const uint64_t number = file_numbers_.at(file.name);
    if (file.name == kRegistryFile || number < resumed_at_.file) continue;
    const GroupId group = is_range_group(file.group) ? GroupId() : file.group;
    MR_RETURN_IF_ERROR(load(group, chosen_keys_[file.name], number, rows_of(file)));
  }
  return journal_.advance({file_numbers_.size(), 0});
}

Status Restorer::load(GroupId group, const Span& keys, uint64_t file_number,
                      const RowSource& rows) {
  KeyLoader loader(client_, env_, floor_);
  if (stores_.contains(group)) {
    const auto version = ask_cluster_version(client_);
    if (!version) return version.status();
    if (has_feature(*version, Feature::kRestoreMarks)) {
      const Result<uint64_t> checksum = checksum_of_rows(rows, options_.progress);
      if (!checksum) return checksum.status();
      loader.set_file(*checksum);
      // Even a file without rows must not open a store that another command is filling.
      MR_RETURN_IF_ERROR(loader.raise_group(group));
    }
  }
  registry::RestorePosition position{file_number, 0};
  const auto send = [&]() -> Status {
    if (loader.gathered_bytes() == 0) return Status::ok();
    bytes_loaded_ += loader.gathered_bytes();
    if (!journal_.is_recorded() && !stores_.contains(group)) {
      MR_RETURN_IF_ERROR(loader.drop_existing(group));
    }
    MR_RETURN_IF_ERROR(loader.send(group));
    options_.progress(std::to_string(bytes_loaded_ / limits::kMiB) + " MiB loaded");
    return ++pieces_loaded_ % kPiecesPerRecord == 0 ? journal_.advance(position) : Status::ok();
  };
  const RecordSink skip = reporting_sink(
      [this](size_t) { options_.progress("skipping the keys that are already loaded"); });
  MR_RETURN_IF_ERROR(rows([&](const kv::Record& record) -> Status {
    if (record.space != kv::Space::kData) return Status::ok();  // Follows from the keys, or ends.
    ++position.row;
    if (position <= resumed_at_) return skip(record);
    if (record.key < keys.start || (!keys.end.empty() && record.key >= keys.end)) {
      return Status::ok();
    }
    return loader.add(record) ? send() : Status::ok();
  }));
  return send();
}

}  // namespace multiraft::backup
