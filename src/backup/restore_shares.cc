// The part of Restorer with which several processes share a full restore. Each share is a run of
// files. The record has only one position, so a process that has loaded its share waits until the
// position reaches its first file, and then moves it past its last one. The first process skips
// the files before the position. It relies on no other process, because it loads all files that
// are still missing when it gets there.

#include <algorithm>
#include <utility>

#include "backup/restore.h"
#include "base/range_groups.h"

namespace multiraft::backup {
namespace {

constexpr int64_t kSharePollNs = 200 * env::kMillisecond;

}  // namespace

uint64_t Restorer::first_file_of(uint64_t share) const {
  // A range without keys costs a few requests too.
  constexpr double kFileBytes = 64 * 1'024;
  const std::vector<ArchiveFile>& files = options_.source->archive().files;
  if (share == 1) return 0;
  double left = 0;
  for (const ArchiveFile& file : files) left += kFileBytes + static_cast<double>(file.bytes);
  left *= static_cast<double>(share - 1) / static_cast<double>(options_.share.count);
  size_t first = 0;
  // Explicit groups and stores stay with the first share, which knows what they need.
  for (; first < files.size() && (left > 0 || !is_range_group(files[first].group)); ++first) {
    left -= kFileBytes + static_cast<double>(files[first].bytes);
  }
  return share > options_.share.count ? files.size() : first;
}

std::vector<ArchiveFile> Restorer::files_of_share() const {
  const auto at = [this](uint64_t share) {
    return options_.source->archive().files.begin() + static_cast<ptrdiff_t>(first_file_of(share));
  };
  return {at(options_.share.number), at(options_.share.number + 1)};
}

Result<const registry::RestoreRecord*> Restorer::await_file(uint64_t file, const std::string& why) {
  for (;; (void)clients_.pause(kSharePollNs)) {
    MR_RETURN_IF_ERROR(journal_.read());
    const registry::RestoreRecord* const record = journal_.latest_of(source_);
    if (record != nullptr && record->state == registry::RestoreState::kFinished) return nullptr;
    if (record != nullptr && record->state == registry::RestoreState::kAbandoned) {
      return Status(
          StatusCode::kConflict,
          "this restore was abandoned. Run its first share with --again before the others");
    }
    if (const registry::RestoreRecord* const other = journal_.unfinished();
        other != nullptr && (other != record || !has_edition(*other, options_.source->edition()))) {
      return Status(StatusCode::kConflict,
                    "the cluster is restoring another backup, or other files of this one: give all "
                    "shares the same location and the same --at");
    }
    if (record != nullptr && record->position.file >= file) return record;
    options_.progress(why);
  }
}

Status Restorer::load_share() {
  const uint64_t first = first_file_of(options_.share.number);
  const uint64_t end = first_file_of(options_.share.number + 1);
  for (;;) {
    auto record = await_file(1, "waiting until the first share has prepared the cluster");
    if (!record || *record == nullptr || (*record)->position.file >= end) return record.status();
    const uint64_t run = (*record)->run;
    journal_.join(run);
    floor_ = kv::Revision(run);
    resumed_at_ = (*record)->position;
    connect_to_nodes();
    std::vector<LoadPipeline::File> files;
    for (const ArchiveFile& file : files_of_share()) {
      const uint64_t number = file_numbers_.at(file.name);
      if (number >= resumed_at_.file) files.push_back({number, GroupId(), rows_of(file)});
    }
    Status loaded = load(std::move(files), /*records_progress=*/false);
    if (loaded) loaded = await_file(first, "waiting for the earlier shares").status();
    if (loaded) loaded = journal_.advance({end, 0});
    if (loaded.code() != StatusCode::kConflict) return loaded;
    // Another run may have begun because keys were lost, so nothing counts as loaded any more.
    record = await_file(0, "");
    if (!record || *record == nullptr) return record.status();
    if ((*record)->run == run) return loaded;
    options_.warn("the first share has begun another run, so this share is loaded again");
  }
}

}  // namespace multiraft::backup
