#include "etcd_snapshot/external_sorter.h"

#include <algorithm>
#include <optional>
#include <queue>
#include <span>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/limits.h"
#include "etcd_snapshot/unnamed_file.h"

namespace multiraft::etcd_snapshot {
namespace {

constexpr size_t kSizesBytes = 2 * sizeof(uint16_t);
constexpr size_t kRunBufferBytes = 32 * limits::kKiB;

struct SortedRecord {
  std::string_view key;
  std::string_view value;
};

void append_record(std::string_view key, std::string_view value, std::string& out) {
  ByteWriter writer(out);
  writer.u16(static_cast<uint16_t>(key.size()));
  writer.u16(static_cast<uint16_t>(value.size()));
  out.append(key).append(value);
}

SortedRecord record_at(std::string_view bytes, size_t offset) {
  ByteReader in(bytes.substr(offset));
  const size_t key_bytes = in.u16();
  const size_t value_bytes = in.u16();
  return {in.bytes(key_bytes), in.bytes(value_bytes)};
}

/// Reads one run of the temporary file.
struct RunCursor {
  uint64_t offset = 0;  ///< In the file, of the first byte of `buffer`.
  uint64_t end = 0;
  std::string buffer = {};
  size_t taken = 0;
  SortedRecord record = {};

  bool has_more() const { return offset + taken < end; }
  Status advance(env::File& file) {
    if (taken + kSizesBytes + ExternalSorter::kRecordBytesMax > buffer.size()) {
      offset += std::exchange(taken, 0);
      buffer.resize(kRunBufferBytes);
      MR_RETURN_IF_ERROR(file.read_at(offset, std::span(buffer)).status());
    }
    record = record_at(buffer, taken);
    taken += kSizesBytes + record.key.size() + record.value.size();
    return Status::ok();
  }
};

}  // namespace

Status ExternalSorter::add(std::string_view key, std::string_view value) {
  MR_ASSERT(key.size() + value.size() <= kRecordBytesMax);
  buffer_.reserve(buffer_bytes_ + kSizesBytes + kRecordBytesMax);
  offsets_.push_back(static_cast<uint32_t>(buffer_.size()));
  append_record(key, value, buffer_);
  const bool is_full = buffer_.size() + offsets_.size() * sizeof(uint32_t) >= buffer_bytes_;
  return is_full ? explain(write_run()) : Status::ok();
}

Status ExternalSorter::for_each(Visit visit) {
  if (!file_) return visit_buffer(visit);
  if (!offsets_.empty()) MR_RETURN_IF_ERROR(explain(write_run()));
  buffer_.shrink_to_fit();
  offsets_.shrink_to_fit();
  return merge_runs(visit);
}

Status ExternalSorter::visit_buffer(Visit visit) {
  // Among records with the same key, the one that was added last comes first.
  std::sort(offsets_.begin(), offsets_.end(), [this](uint32_t a, uint32_t b) {
    const int order = record_at(buffer_, a).key.compare(record_at(buffer_, b).key);
    return order != 0 ? order < 0 : a > b;
  });
  std::optional<std::string_view> previous;
  for (const uint32_t offset : offsets_) {
    const SortedRecord record = record_at(buffer_, offset);
    if (previous != record.key) MR_RETURN_IF_ERROR(visit(record.key, record.value));
    previous = record.key;
  }
  return Status::ok();
}

Status ExternalSorter::write_run() {
  if (!file_) {
    auto opened = create_unnamed_file(env_, directory_);
    if (!opened) return opened.status();
    file_ = std::move(*opened);
  }
  uint64_t end = run_ends_.empty() ? 0 : run_ends_.back();
  std::string piece;
  const auto flush = [&]() -> Status {
    const std::string_view parts[] = {piece};
    MR_RETURN_IF_ERROR(file_->write_at(end, parts));
    end += piece.size();
    piece.clear();
    return Status::ok();
  };
  const auto append = [&](std::string_view key, std::string_view value) -> Status {
    if (piece.size() >= limits::kMiB) MR_RETURN_IF_ERROR(flush());
    append_record(key, value, piece);
    return Status::ok();
  };
  MR_RETURN_IF_ERROR(visit_buffer(append));
  MR_RETURN_IF_ERROR(flush());
  run_ends_.push_back(end);
  buffer_.clear();
  offsets_.clear();
  return Status::ok();
}

Status ExternalSorter::merge_runs(Visit visit) {
  std::vector<RunCursor> runs;
  for (const uint64_t end : run_ends_) runs.push_back({runs.empty() ? 0 : runs.back().end, end});
  const auto comes_later = [&runs](size_t a, size_t b) {
    const int order = runs[a].record.key.compare(runs[b].record.key);
    return order != 0 ? order > 0 : a < b;
  };
  std::priority_queue<size_t, std::vector<size_t>, decltype(comes_later)> queue(comes_later);
  const auto advance = [&](size_t run) -> Status {
    if (!runs[run].has_more()) return Status::ok();
    MR_RETURN_IF_ERROR(explain(runs[run].advance(*file_)));
    queue.push(run);
    return Status::ok();
  };
  for (size_t run = 0; run < runs.size(); ++run) MR_RETURN_IF_ERROR(advance(run));
  std::string previous;
  for (bool is_first = true; !queue.empty(); is_first = false) {
    const size_t run = queue.top();
    queue.pop();
    const SortedRecord& record = runs[run].record;
    if (is_first || previous != record.key) MR_RETURN_IF_ERROR(visit(record.key, record.value));
    previous = record.key;
    MR_RETURN_IF_ERROR(advance(run));
  }
  return Status::ok();
}

Status ExternalSorter::explain(const Status& error) const {
  if (error.is_ok()) return error;
  return {StatusCode::kIoError, "cannot sort the keys in " + directory_ + ": " + error.message() +
                                    "; set TMPDIR to a directory with enough free space"};
}

}  // namespace multiraft::etcd_snapshot
