#include "backup/agent/change_set.h"

#include <algorithm>
#include <utility>

#include "backup/workers.h"
#include "base/limits.h"
#include "base/mutex.h"
#include "base/span.h"
#include "env/external_sorter.h"
#include "kv/stored_value.h"

namespace multiraft::agent {
namespace {

constexpr size_t kMergeBufferBytes = 8 * limits::kMiB;
/// Most change files are small, so the time goes into waiting for the storage.
constexpr size_t kChangeFilesAtOnce = 8;

/// Adds the changes of the plan's files to `sorter` and `deleted`. The files take turns from 1 on.
/// Each value in `sorter` is the turn of its file and the row.
Status sort_changes(env::Environment& env, storage::Storage& storage, const RestorePlan& plan,
                    const KeySpan& span, const backup::Progress& progress,
                    env::ExternalSorter& sorter, DeletedSpans& deleted) {
  backup::Meter meter(env, progress, "reading changes", "files", plan.changes.size());
  Mutex mutex;
  std::vector<ChangeFileHeader> headers(plan.changes.size());
  std::vector<uint64_t> ends(plan.changes.size());
  const auto read = [&](size_t index) -> Status {
    const uint64_t turn = index + 1;
    const auto add_span = [&](const KeySpan& keys) {
      if (!span.contains(keys.start) && !keys.contains(span.start)) return Status::ok();
      const MutexLock lock(mutex);
      return deleted.add(keys, turn);
    };
    const auto add = [&](std::string_view key, std::string_view row) {
      meter.add_bytes(key.size() + row.size());
      if (!span.contains(key)) return Status::ok();
      const MutexLock lock(mutex);
      return sorter.add(key, encode_fields(turn).append(row));
    };
    const Result<ChangeFileHeader> header =
        read_change_file(storage, plan.changes[index], add_span, add);
    if (!header) return header.status();
    headers[index] = {header->point, header->from};
    ends[index] = header->until();
    meter.add_done();
    return Status::ok();
  };
  MR_RETURN_IF_ERROR(backup::run_parallel(env, kChangeFilesAtOnce, plan.changes.size(), read));
  for (size_t i = 0; i < headers.size(); ++i) {
    const uint64_t position = i == 0 ? plan.from : ends[i - 1];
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
                                     const RestorePlan& plan, const KeySpan& span,
                                     const std::string& temporary_directory,
                                     const backup::Progress& progress) {
  ChangeSet set(env, temporary_directory);
  env::ExternalSorter sorter(env, temporary_directory, kMergeBufferBytes,
                             env::ExternalSorter::Duplicates::kKeepAll);
  if (!plan.changes.empty()) {
    MR_RETURN_IF_ERROR(sort_changes(env, storage, plan, span, progress, sorter, set.spans_));
  }
  MR_RETURN_IF_ERROR(set.spans_.finish());
  MR_RETURN_IF_ERROR(set.keep_last_rows(sorter));
  return set;
}

Status ChangeSet::keep_last_rows(env::ExternalSorter& sorter) {
  DeletedSpans::Cursor deletions(spans_, "");
  std::string key;
  std::string row;
  uint64_t row_turn = 0;
  const auto keep = [&]() -> Status {
    if (key.empty()) return Status::ok();
    if (const auto value = kv::decode_stored(row)) highest_ = std::max(highest_, value->revision);
    const Result<uint64_t> deleted_in = deletions.turn_of(key);
    if (!deleted_in) return deleted_in.status();
    // The rows of a file are newer than its own spans.
    return row_turn >= *deleted_in ? rows_.add(key, row) : Status::ok();
  };
  const auto take = [&](std::string_view next, std::string_view value) -> Status {
    const uint64_t turn = ByteReader(value).u64();
    if (next == key && turn < row_turn) return Status::ok();
    if (next != key) MR_RETURN_IF_ERROR(keep());
    key = next;
    row = value.substr(sizeof turn);
    row_turn = turn;
    return Status::ok();
  };
  MR_RETURN_IF_ERROR(sorter.for_each(take));
  return keep();
}

ChangeSet::Cursor::Cursor(const ChangeSet& set, std::string start)
    : start_(std::move(start)), rows_(set.rows_, start_), spans_(set.spans_, start_) {}

Status ChangeSet::Cursor::advance_to(std::string_view end, ChangeSink sink) {
  for (;; rows_.pop()) {
    const auto next = rows_.peek();
    if (!next || !*next) return next.status();
    const SortedRecords::Record& row = **next;
    if (row.key < start_) continue;
    if (!Span(start_, end).ends_after(row.key)) return Status::ok();
    MR_RETURN_IF_ERROR(sink(row.key, row.value));
  }
}

Result<bool> ChangeSet::Cursor::hides(std::string_view key) {
  const auto next = rows_.peek();
  if (!next) return next.status();
  if (*next && (*next)->key == key) return true;
  const Result<uint64_t> deleted_in = spans_.turn_of(key);
  if (!deleted_in) return deleted_in.status();
  return *deleted_in > 0;
}

}  // namespace multiraft::agent
