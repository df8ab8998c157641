#include "continuous/change_set.h"

#include <algorithm>
#include <utility>

#include "backup/workers.h"
#include "base/limits.h"
#include "base/mutex.h"
#include "env/external_sorter.h"
#include "env/unnamed_file.h"
#include "kv/stored_value.h"

namespace multiraft::continuous {
namespace {

constexpr size_t kMergeBufferBytes = 8 * limits::kMiB;
constexpr size_t kChangeBlockBytes = 256 * limits::kKiB;
/// Most change files are small, so the time goes into waiting for the storage.
constexpr size_t kChangeFilesAtOnce = 8;

/// Adds the changes of the plan's files to `sorter`. Each value is the index of its file and the
/// row.
Status sort_changes(env::Environment& env, storage::Storage& storage, const RestorePlan& plan,
                    const backup::KeySpan& span, const backup::Progress& progress,
                    env::ExternalSorter& sorter) {
  backup::Meter meter(env, progress, "reading changes", "files", plan.changes.size());
  Mutex mutex;
  std::vector<ChangeFileHeader> headers(plan.changes.size());
  std::vector<uint64_t> ends(plan.changes.size());
  const auto read = [&](size_t index) -> Status {
    const auto add = [&](std::string_view key, std::string_view row) {
      meter.add_bytes(key.size() + row.size());
      if (!span.contains(key)) return Status::ok();
      const MutexLock lock(mutex);
      return sorter.add(key, encode_fields(uint64_t{index}).append(row));
    };
    const Result<ChangeFileHeader> header = read_change_file(storage, plan.changes[index], add);
    if (!header) return header.status();
    headers[index] = {header->point, header->from};
    ends[index] = position_checksum(header->position);
    meter.add_done();
    return Status::ok();
  };
  MR_RETURN_IF_ERROR(backup::run_parallel(env, kChangeFilesAtOnce, plan.changes.size(), read));
  for (size_t i = 0; i < headers.size(); ++i) {
    const uint64_t position = i == 0 ? position_checksum(plan.position) : ends[i - 1];
    MR_RETURN_IF_ERROR(check_link(storage, headers[i], position));
  }
  return Status::ok();
}

}  // namespace

Status check_link(storage::Storage& storage, const ChangeFileHeader& header, uint64_t position) {
  if (header.from == position) return Status::ok();
  return {StatusCode::kCorruption,
          storage.describe(header.point.path()) + " does not begin where the file before it ends"};
}

Result<ChangeSet> ChangeSet::collect(env::Environment& env, storage::Storage& storage,
                                     const RestorePlan& plan, const backup::KeySpan& span,
                                     const std::string& temporary_directory,
                                     const backup::Progress& progress) {
  ChangeSet set;
  if (plan.changes.empty()) return set;
  const auto in_temporary = [&](const Status& error) {
    return Status(StatusCode::kIoError, "cannot merge the changes in " + temporary_directory +
                                            ": " + error.message() +
                                            ". Set TMPDIR to another directory");
  };
  auto file = env::create_unnamed_file(env, temporary_directory);
  if (!file) return in_temporary(file.status());
  set.file_ = std::move(*file);
  env::ExternalSorter sorter(env, temporary_directory, kMergeBufferBytes,
                             env::ExternalSorter::Duplicates::kKeepAll);
  MR_RETURN_IF_ERROR(sort_changes(env, storage, plan, span, progress, sorter));

  std::string key;
  std::string row;
  uint64_t file_index = 0;
  Status merged = sorter.for_each([&](std::string_view next_key, std::string_view value) -> Status {
    const uint64_t index = ByteReader(value).u64();
    if (next_key == key && index < file_index) return Status::ok();
    if (next_key != key && !key.empty()) MR_RETURN_IF_ERROR(set.add(key, row));
    key = next_key;
    row = value.substr(sizeof index);
    file_index = index;
    return Status::ok();
  });
  if (merged && !key.empty()) merged = set.add(key, row);
  if (merged) merged = set.write_block();
  if (!merged) return in_temporary(merged);
  return set;
}

Status ChangeSet::add(std::string_view key, std::string_view row) {
  if (const auto value = kv::decode_stored(row)) highest_ = std::max(highest_, value->revision);
  if (unwritten_.empty()) blocks_.push_back({std::string(key), file_bytes_});
  unwritten_ += encode_fields(key, row);
  return unwritten_.size() >= kChangeBlockBytes ? write_block() : Status::ok();
}

Status ChangeSet::write_block() {
  if (unwritten_.empty()) return Status::ok();
  const std::string block = std::exchange(unwritten_, {});
  const std::string_view bytes = block;
  blocks_.back().bytes = bytes.size();
  return file_->write_at(std::exchange(file_bytes_, file_bytes_ + bytes.size()), {&bytes, 1});
}

ChangeSet::Cursor::Cursor(const ChangeSet& set, std::string start)
    : set_(set), start_(std::move(start)) {
  const auto later = std::ranges::upper_bound(set.blocks_, start_, {}, &Block::first_key);
  next_block_ = static_cast<size_t>(std::max<std::ptrdiff_t>(later - set.blocks_.begin() - 1, 0));
}

Status ChangeSet::Cursor::advance_to(std::string_view end, ChangeSink sink) {
  for (;;) {
    if (offset_ == block_.size()) {
      if (next_block_ == set_.blocks_.size()) return Status::ok();
      const Block& block = set_.blocks_[next_block_++];
      block_.resize(block.bytes);
      offset_ = 0;
      const Result<size_t> bytes = set_.file_->read_at(block.offset, block_);
      if (!bytes) return bytes.status();
      block_.resize(*bytes);
    }
    ByteReader in(std::string_view(block_).substr(offset_));
    const std::string_view key = in.sized();
    const std::string_view row = in.sized();
    if (in.failed()) return {StatusCode::kIoError, "a temporary file has been damaged"};
    if (key >= start_) {
      if (!end.empty() && key >= end) return Status::ok();
      MR_RETURN_IF_ERROR(sink(key, row));
    }
    offset_ = block_.size() - in.remaining();
  }
}

bool ChangeSet::Cursor::is_at(std::string_view key) const {
  return offset_ < block_.size() &&
         ByteReader(std::string_view(block_).substr(offset_)).sized() == key;
}

}  // namespace multiraft::continuous
