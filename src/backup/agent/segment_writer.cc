#include "backup/agent/segment_writer.h"

#include <absl/strings/numbers.h>

#include <utility>

#include "backup/agent/change_file.h"
#include "backup/agent/position_patch.h"
#include "backup/agent/times.h"
#include "base/limits.h"
#include "kv/stored_value.h"

namespace multiraft::agent {
namespace {

constexpr size_t kCheckpointBufferBytes = 8 * limits::kMiB;
/// The rows grow by less than half of this between two checks of the free space.
constexpr uint64_t kSpareRoomBytes = 6 * kCheckpointBufferBytes;
/// So many bytes of spans need no file.
constexpr uint64_t kSpanBytesInMemory = 64 * limits::kKiB;

Result<std::string> row_of(const backup::KeyChange& change) {
  if (change.kind == backup::KeyChange::Kind::kDelete) return std::string();
  kv::Revision revision;
  const Result<uint64_t> expiry_ms =
      change.expires_at.empty() ? Result<uint64_t>(0) : typed_time(change.expires_at);
  if (!absl::SimpleAtoi(change.etag, &revision.value) || !expiry_ms) {
    return Status(StatusCode::kInternal,
                  "a change has no valid ETag or expiry time; check the "
                  "endpoint and any proxy before it");
  }
  return std::string(kv::ValueHead(revision, kv::WallTime(*expiry_ms)).view()) + change.value;
}

}  // namespace

SegmentWriter::Changes::Changes(const SegmentWriter& owner)
    : owner_(owner),
      spans_(owner.env_, owner.temporary_directory_),
      span_bytes_checked_(kSpanBytesInMemory) {
  begin_rows();
}

void SegmentWriter::Changes::begin_rows() {
  rows_.emplace(owner_.env_, owner_.temporary_directory_, kCheckpointBufferBytes);
  row_bytes_ = 0;
  row_bytes_checked_ = kCheckpointBufferBytes;
}

Status SegmentWriter::Changes::add(const backup::KeyChange& change) {
  const bool is_span = change.kind == backup::KeyChange::Kind::kDeleteSpan;
  if (change.key.size() > (is_span ? kBoundaryBytesMax : limits::kKeyBytesMax) ||
      change.end.size() > kBoundaryBytesMax) {
    return {StatusCode::kInternal,
            "a change has a key that is too long; check the endpoint and any proxy before it"};
  }
  if (is_span) return add_span({change.key, change.end});
  const Result<std::string> row = row_of(change);
  return row ? add_row(change.key, encode_fields(turn_) + *row) : row.status();
}

bool SegmentWriter::Changes::has_room(uint64_t bytes) const {
  const auto space = owner_.env_.file_system().space(owner_.temporary_directory_);
  return !space || space->total_bytes == 0 || space->free_bytes >= bytes;
}

Status SegmentWriter::Changes::add_span(const KeySpan& span) {
  span_bytes_ +=
      env::ExternalSorter::kOverheadBytes + sizeof turn_ + span.start.size() + span.end.size();
  if (span_bytes_ > span_bytes_checked_) {
    span_bytes_checked_ = 2 * span_bytes_;
    // The spans are first sorted, and then stored once more, with a record for each boundary.
    if (!has_room(3 * span_bytes_checked_)) {
      return {StatusCode::kNoSpace, "the deleted spans do not fit into " +
                                        owner_.temporary_directory_ +
                                        "; set TMPDIR to a directory with more free space"};
    }
  }
  return spans_.add(span, ++turn_);
}

/// The rows leave as much space free as they take, because the sorter may have to merge its runs,
/// and a node may keep its state on the same disk. Without any room, they never leave the sorter's
/// buffer before they move on.
Status SegmentWriter::Changes::add_row(std::string_view key, std::string_view value) {
  const uint64_t bytes = env::ExternalSorter::kOverheadBytes + key.size() + value.size();
  if (row_bytes_ > 0 && row_bytes_ + bytes > row_bytes_checked_) {
    row_bytes_checked_ = row_bytes_ + bytes + kCheckpointBufferBytes;
    if (!has_room(row_bytes_ + kSpareRoomBytes)) MR_RETURN_IF_ERROR(move_rows_to_overflow());
  }
  row_bytes_ += bytes;
  return rows_->add(key, value);
}

Status SegmentWriter::Changes::move_rows_to_overflow() {
  if (!overflow_) {
    overflow_.emplace(
        [this] { return create_overflow_file(owner_.env_, owner_.storage_, owner_.retry_); },
        kOverflowReadersMax);
  }
  MR_RETURN_IF_ERROR(overflow_->add_run(*rows_));
  begin_rows();
  return Status::ok();
}

Status SegmentWriter::Changes::finish() {
  if (overflow_ && row_bytes_ > 0) MR_RETURN_IF_ERROR(move_rows_to_overflow());
  MR_RETURN_IF_ERROR((overflow_ ? overflow_ : rows_)->finish());
  return spans_.finish();
}

Status SegmentWriter::Changes::for_each_key(ChangeSink sink) {
  DeletedSpans::Cursor deletions(spans_, "");
  return (overflow_ ? overflow_ : rows_)
      ->for_each([&](std::string_view key, std::string_view value) {
        const Result<uint64_t> deleted_in = deletions.turn_of(key);
        if (!deleted_in || *deleted_in > ByteReader(value).u64()) return deleted_in.status();
        return sink(key, value.substr(sizeof turn_));
      });
}

SegmentWriter::SegmentWriter(env::Environment& env, storage::Storage& storage,
                             std::string temporary_directory, const SegmentStart& start,
                             RetryRequest retry)
    : env_(env),
      storage_(storage),
      temporary_directory_(std::move(temporary_directory)),
      retry_(std::move(retry)) {
  move_to(start);
}

void SegmentWriter::move_to(const SegmentStart& start) {
  last_ = {start.id, 0, start.id.time_ms};
  position_ = start.position;
  anchor_ = start.lineage ? std::optional(Anchor{last_, position_}) : std::nullopt;
}

/// Patches grow as more ranges change. A new anchor follows once they have taken as much space as
/// it does, so anchors at most double the space that the changed ranges need.
ChangeFileHeader SegmentWriter::header_of(const Point& point, const std::string& position) const {
  const uint64_t from = position_checksum(position_);
  std::optional<std::string> patch;
  if (anchor_ && anchor_->patch_bytes < position.size()) {
    patch = make_position_patch(anchor_->position, position);
  }
  if (!patch) return {point, from, position};
  return {point,
          from,
          {},
          PatchedPosition{anchor_->point.number, anchor_->point.time_ms,
                          position_checksum(position), std::move(*patch)}};
}

Status SegmentWriter::add(std::span<const backup::KeyChange> changes) {
  for (const backup::KeyChange& change : changes) {
    if (!changes_) changes_ = std::make_unique<Changes>(*this);
    MR_RETURN_IF_ERROR(changes_->add(change));
  }
  return Status::ok();
}

Status SegmentWriter::write_checkpoint(const std::string& position, uint64_t time_ms,
                                       const std::function<void()>& on_progress) {
  MR_ASSERT(time_ms > last_.time_ms);
  MR_ASSERT(!has_lost_changes_);
  const Point point{last_.segment, last_.number + 1, time_ms};
  Status stored;
  size_t bytes = 0;
  const auto note_stored = [&](Status status, size_t more_bytes) {
    stored = std::move(status);
    bytes += more_bytes;
    if (bytes >= limits::kMiB && on_progress) on_progress();
    bytes %= limits::kMiB;
    return stored;
  };
  const auto note_read = [&](Status status) {
    has_lost_changes_ |= !status && stored;
    return status;
  };
  const auto produce_spans = [&](SpanSink sink) {
    if (!changes_) return Status::ok();
    return note_read(changes_->for_each_span([&](const KeySpan& span) {
      return note_stored(sink(span), span.start.size() + span.end.size());
    }));
  };
  const auto produce_keys = [&](ChangeSink sink) {
    if (!changes_) return Status::ok();
    return note_read(changes_->for_each_key([&](std::string_view key, std::string_view row) {
      return note_stored(sink(key, row), key.size() + row.size());
    }));
  };
  if (changes_) MR_RETURN_IF_ERROR(note_read(changes_->finish()));
  const ChangeFileHeader header = header_of(point, position);
  MR_RETURN_IF_ERROR(write_change_file(storage_, header, produce_spans, produce_keys));
  if (header.patched) {
    anchor_->patch_bytes += header.patched->patch.size();
  } else if (anchor_) {
    anchor_ = {point, position};
  }
  changes_.reset();
  last_ = point;
  position_ = position;
  return Status::ok();
}

}  // namespace multiraft::agent
