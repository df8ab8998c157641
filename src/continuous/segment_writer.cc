#include "continuous/segment_writer.h"

#include <absl/strings/numbers.h>

#include <utility>

#include "base/limits.h"
#include "continuous/change_file.h"
#include "continuous/times.h"
#include "kv/stored_value.h"

namespace multiraft::continuous {
namespace {

constexpr size_t kCheckpointBufferBytes = 8 * limits::kMiB;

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

SegmentWriter::Changes::Changes(env::Environment& env, const std::string& temporary_directory)
    : rows(env, temporary_directory, kCheckpointBufferBytes), spans(env, temporary_directory) {}

Status SegmentWriter::Changes::add(const backup::KeyChange& change) {
  const bool is_span = change.kind == backup::KeyChange::Kind::kDeleteSpan;
  if (change.key.size() > (is_span ? kBoundaryBytesMax : limits::kKeyBytesMax) ||
      change.end.size() > kBoundaryBytesMax) {
    return {StatusCode::kInternal,
            "a change has a key that is too long; check the endpoint and any proxy before it"};
  }
  if (is_span) return spans.add({change.key, change.end}, ++turn);
  const Result<std::string> row = row_of(change);
  return row ? rows.add(change.key, encode_fields(turn) + *row) : row.status();
}

Status SegmentWriter::Changes::for_each_key(ChangeSink sink) {
  DeletedSpans::Cursor deletions(spans, "");
  return rows.for_each([&](std::string_view key, std::string_view value) {
    const Result<uint64_t> deleted_in = deletions.turn_of(key);
    if (!deleted_in || *deleted_in > ByteReader(value).u64()) return deleted_in.status();
    return sink(key, value.substr(sizeof turn));
  });
}

SegmentWriter::SegmentWriter(env::Environment& env, storage::Storage& storage,
                             std::string temporary_directory, const SegmentStart& start)
    : env_(env), storage_(storage), temporary_directory_(std::move(temporary_directory)) {
  move_to(start);
}

void SegmentWriter::move_to(const SegmentStart& start) {
  last_ = {start.id, 0, start.id.time_ms};
  position_ = start.position;
}

Status SegmentWriter::add(std::span<const backup::KeyChange> changes) {
  for (const backup::KeyChange& change : changes) {
    if (!changes_) changes_ = std::make_unique<Changes>(env_, temporary_directory_);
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
    return note_read(changes_->spans.for_each([&](const backup::KeySpan& span) {
      return note_stored(sink(span), span.start.size() + span.end.size());
    }));
  };
  const auto produce_keys = [&](ChangeSink sink) {
    if (!changes_) return Status::ok();
    return note_read(changes_->for_each_key([&](std::string_view key, std::string_view row) {
      return note_stored(sink(key, row), key.size() + row.size());
    }));
  };
  if (changes_) MR_RETURN_IF_ERROR(note_read(changes_->spans.finish()));
  MR_RETURN_IF_ERROR(write_change_file(storage_, {point, position_checksum(position_), position},
                                       produce_spans, produce_keys));
  changes_.reset();
  last_ = point;
  position_ = position;
  return Status::ok();
}

}  // namespace multiraft::continuous
