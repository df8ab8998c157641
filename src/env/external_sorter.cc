#include "env/external_sorter.h"

#include <algorithm>
#include <optional>
#include <queue>
#include <span>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/limits.h"
#include "env/unnamed_file.h"

namespace multiraft::env {
namespace {

/// A record is the size of its key, the size of its value, the key and the value.
constexpr size_t kSizesBytes = sizeof(uint16_t) + sizeof(uint32_t);
static_assert(ExternalSorter::kOverheadBytes == kSizesBytes + sizeof(uint32_t));
constexpr size_t kRunBufferBytes = 32 * limits::kKiB;
constexpr size_t kMergedRunsMin = 16;

struct SortedRecord {
  std::string_view key;
  std::string_view value;
};

void append_head(std::string_view key, std::string_view value, std::string& out) {
  ByteWriter writer(out);
  writer.u16(static_cast<uint16_t>(key.size()));
  writer.u32(static_cast<uint32_t>(value.size()));
  writer.bytes(key);
}

SortedRecord record_at(std::string_view bytes, size_t offset) {
  ByteReader in(bytes.substr(offset));
  const size_t key_bytes = in.u16();
  const size_t value_bytes = in.u32();
  return {in.bytes(key_bytes), in.bytes(value_bytes)};
}

/// Reads one run of the temporary file. It reads a large value only when that is asked for, because
/// one such value for each run would not fit into memory.
class RunCursor {
 public:
  RunCursor(File& file, uint64_t begin, uint64_t end) : file_(&file), next_(begin), end_(end) {}

  bool has_more() const { return next_ < end_; }
  Status advance() {
    const uint64_t key_end_max = std::min(next_ + kSizesBytes + ExternalSorter::kKeyBytesMax, end_);
    if (key_end_max > buffer_offset_ + buffer_.size()) {
      buffer_offset_ = next_;
      MR_RETURN_IF_ERROR(read(next_, std::min<uint64_t>(kRunBufferBytes, end_ - next_), buffer_));
    }
    ByteReader in(std::string_view(buffer_).substr(next_ - buffer_offset_));
    const size_t key_bytes = in.u16();
    value_bytes_ = in.u32();
    key_ = in.bytes(key_bytes);
    next_ += kSizesBytes + key_bytes + value_bytes_;
    return in.failed() || next_ > end_ ? damaged() : Status::ok();
  }
  std::string_view key() const { return key_; }
  /// The result may refer to `space`.
  Result<std::string_view> value(std::string& space) const {
    const uint64_t offset = next_ - value_bytes_;
    if (next_ <= buffer_offset_ + buffer_.size()) {
      return std::string_view(buffer_).substr(offset - buffer_offset_, value_bytes_);
    }
    MR_RETURN_IF_ERROR(read(offset, value_bytes_, space));
    return std::string_view(space);
  }

 private:
  static Status damaged() { return {StatusCode::kCorruption, "the temporary file is damaged"}; }
  Status read(uint64_t offset, size_t size, std::string& bytes) const {
    bytes.resize(size);
    const Result<size_t> count = file_->read_at(offset, std::span(bytes));
    if (!count) return count.status();
    return *count == size ? Status::ok() : damaged();
  }

  File* file_;
  uint64_t next_;  ///< In the file, of the record after the current one.
  uint64_t end_;
  std::string buffer_;
  uint64_t buffer_offset_ = 0;
  std::string_view key_;
  size_t value_bytes_ = 0;
};

}  // namespace

ExternalSorter::ExternalSorter(Environment& env, std::string directory, size_t buffer_bytes,
                               Duplicates duplicates)
    : create_file_([&env, directory] { return create_unnamed_file(env, directory); }),
      merged_runs_max_(std::max(buffer_bytes / kRunBufferBytes, kMergedRunsMin)),
      directory_(std::move(directory)),
      buffer_bytes_(buffer_bytes),
      duplicates_(duplicates) {}

Status ExternalSorter::add(std::string_view key, std::string_view value) {
  MR_ASSERT(key.size() <= kKeyBytesMax);
  MR_ASSERT(value.size() <= kValueBytesMax);
  const size_t used_bytes = buffer_.size() + offsets_.size() * sizeof(uint32_t);
  if (used_bytes + kOverheadBytes + key.size() + value.size() > buffer_bytes_) {
    MR_RETURN_IF_ERROR(spill());
  }
  buffer_.reserve(buffer_bytes_);
  MR_ASSERT(buffer_.size() <= UINT32_MAX);
  offsets_.push_back(static_cast<uint32_t>(buffer_.size()));
  append_head(key, value, buffer_);
  buffer_ += value;
  return Status::ok();
}

Status ExternalSorter::add_run(ExternalSorter& other) {
  MR_ASSERT(other.duplicates_ == duplicates_);
  MR_RETURN_IF_ERROR(spill());
  return append_run(runs_, [&](Visit visit) { return other.for_each(visit); });
}

Status ExternalSorter::finish() {
  if (!runs_.file) return Status::ok();
  MR_RETURN_IF_ERROR(spill());
  buffer_.shrink_to_fit();
  offsets_.shrink_to_fit();
  while (runs_.count() > merged_runs_max_) {
    Runs merged;
    for (size_t first = 0; first < runs_.count(); first += merged_runs_max_) {
      const size_t end = std::min(first + merged_runs_max_, runs_.count());
      MR_RETURN_IF_ERROR(append_run(merged, [&](Visit visit) { return merge(first, end, visit); }));
    }
    runs_ = std::move(merged);
  }
  return Status::ok();
}

Status ExternalSorter::for_each(Visit visit) {
  MR_RETURN_IF_ERROR(finish());
  return runs_.file ? merge(0, runs_.count(), visit) : visit_buffer(visit);
}

/// If only the last record of a key is kept, it comes first, and the others are skipped.
bool ExternalSorter::comes_first(int key_order, size_t position, size_t other_position) const {
  if (key_order != 0) return key_order < 0;
  return duplicates_ == Duplicates::kKeepAll ? position < other_position
                                             : position > other_position;
}

Status ExternalSorter::visit_buffer(Visit visit) {
  std::sort(offsets_.begin(), offsets_.end(), [this](uint32_t a, uint32_t b) {
    return comes_first(record_at(buffer_, a).key.compare(record_at(buffer_, b).key), a, b);
  });
  std::optional<std::string_view> previous;
  for (const uint32_t offset : offsets_) {
    const SortedRecord record = record_at(buffer_, offset);
    if (previous != record.key) MR_RETURN_IF_ERROR(visit(record.key, record.value));
    if (duplicates_ == Duplicates::kKeepLast) previous = record.key;
  }
  return Status::ok();
}

Status ExternalSorter::append_run(Runs& runs, absl::FunctionRef<Status(Visit)> produce) {
  if (!runs.file) {
    auto opened = create_file_();
    if (!opened) return explain(opened.status());
    runs.file = std::move(*opened);
  }
  uint64_t end = runs.bounds.back();
  std::string piece;
  const auto flush = [&](std::string_view tail) -> Status {
    const std::string_view parts[] = {piece, tail};
    MR_RETURN_IF_ERROR(explain(runs.file->write_at(end, parts)));
    end += piece.size() + tail.size();
    piece.clear();
    return Status::ok();
  };
  const auto append = [&](std::string_view key, std::string_view value) -> Status {
    append_head(key, value, piece);
    if (piece.size() + value.size() >= limits::kMiB) return flush(value);
    piece += value;
    return Status::ok();
  };
  MR_RETURN_IF_ERROR(produce(append));
  if (!piece.empty()) MR_RETURN_IF_ERROR(flush({}));
  runs.bounds.push_back(end);
  return Status::ok();
}

Status ExternalSorter::spill() {
  if (offsets_.empty()) return Status::ok();
  MR_RETURN_IF_ERROR(append_run(runs_, [this](Visit visit) { return visit_buffer(visit); }));
  buffer_.clear();
  offsets_.clear();
  return Status::ok();
}

Status ExternalSorter::merge(size_t first_run, size_t end_run, Visit visit) {
  std::vector<RunCursor> cursors;
  for (size_t run = first_run; run < end_run; ++run) {
    cursors.emplace_back(*runs_.file, runs_.bounds[run], runs_.bounds[run + 1]);
  }
  const auto comes_later = [&](size_t a, size_t b) {
    return comes_first(cursors[b].key().compare(cursors[a].key()), b, a);
  };
  std::priority_queue<size_t, std::vector<size_t>, decltype(comes_later)> queue(comes_later);
  const auto advance = [&](size_t run) -> Status {
    if (!cursors[run].has_more()) return Status::ok();
    MR_RETURN_IF_ERROR(explain(cursors[run].advance()));
    queue.push(run);
    return Status::ok();
  };
  for (size_t run = 0; run < cursors.size(); ++run) MR_RETURN_IF_ERROR(advance(run));
  std::string previous;
  std::string large_value;
  for (bool is_first = true; !queue.empty(); is_first = false) {
    const size_t run = queue.top();
    queue.pop();
    const RunCursor& cursor = cursors[run];
    if (is_first || duplicates_ == Duplicates::kKeepAll || previous != cursor.key()) {
      const Result<std::string_view> value = cursor.value(large_value);
      if (!value) return explain(value.status());
      MR_RETURN_IF_ERROR(visit(cursor.key(), *value));
    }
    previous = cursor.key();
    MR_RETURN_IF_ERROR(advance(run));
  }
  return Status::ok();
}

Status ExternalSorter::explain(const Status& error) const {
  if (error.is_ok() || !directory_) return error;
  return {StatusCode::kIoError, "cannot sort the keys in " + *directory_ + ": " + error.message() +
                                    "; set TMPDIR to a directory with enough free space"};
}

}  // namespace multiraft::env
