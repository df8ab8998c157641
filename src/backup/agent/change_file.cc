#include "backup/agent/change_file.h"

#include <algorithm>
#include <utility>

#include "backup/agent/position_patch.h"
#include "base/span.h"
#include "kv/snapshot_format.h"
#include "kv/stored_value.h"

namespace multiraft::agent {
namespace {

constexpr std::string_view kChangeFileMagic = "MRMTCHNG";
constexpr uint32_t kVersionWithSpans = 2;
constexpr uint32_t kVersionWithPatch = 3;
constexpr size_t kFrameBytesMax = limits::kValueBytesMax + kSmallFileBytesMax;

template <class... T>
std::string frame_of(const T&... values) {
  return encode_fields(encode_fields(values...));
}

Status malformed_changes(std::string why) { return {StatusCode::kCorruption, std::move(why)}; }

}  // namespace

uint64_t position_checksum(std::string_view position) { return kv::crc64(position); }

uint64_t ChangeFileHeader::until() const {
  return patched ? patched->checksum : position_checksum(position);
}

/// A file without spans keeps the first version, so that older versions of multiraftctl can read
/// it.
Status write_change_file(storage::Storage& storage, const ChangeFileHeader& header,
                         absl::FunctionRef<Status(SpanSink)> produce_spans,
                         absl::FunctionRef<Status(ChangeSink)> produce_keys) {
  auto file = storage.create(header.point.path());
  if (!file) return file.status();
  storage::FileWriter& out = **file;
  const std::string head = frame_of(header.point, header.from, header.position);
  bool has_spans = header.patched.has_value();  // That version always has their section.
  if (const std::optional<PatchedPosition>& patched = header.patched) {
    MR_RETURN_IF_ERROR(out.append(preamble(kChangeFileMagic, kVersionWithPatch) +
                                  frame_of(header.point, header.from, patched->anchor_number,
                                           patched->anchor_ms, patched->checksum, patched->patch)));
  }
  const auto write_span = [&](const KeySpan& span) -> Status {
    if (!std::exchange(has_spans, true)) {
      MR_RETURN_IF_ERROR(out.append(preamble(kChangeFileMagic, kVersionWithSpans) + head));
    }
    return out.append(frame_of(span.start, span.end));
  };
  MR_RETURN_IF_ERROR(produce_spans(write_span));
  MR_RETURN_IF_ERROR(out.append(has_spans ? frame_of() : preamble(kChangeFileMagic) + head));
  MR_RETURN_IF_ERROR(produce_keys(
      [&](std::string_view key, std::string_view row) { return out.append(frame_of(key, row)); }));
  MR_RETURN_IF_ERROR(out.append(frame_of()));
  return out.finish();
}

Result<ChangeFileHeader> read_change_file(storage::Storage& storage, const Point& point,
                                          SpanSink spans, ChangeSink keys) {
  const std::string path = point.path();
  const auto in_file = [&](const Status& error) {
    return Status(error.code(), storage.describe(path) + ": " + error.message());
  };
  ChangeFileParser parser;
  MR_RETURN_IF_ERROR(storage.read(path, [&](std::string_view bytes) {
    const Status parsed = parser.append(bytes, spans, keys);
    return parsed ? parsed : in_file(parsed);
  }));
  Result<ChangeFileHeader> header = parser.finish();
  if (!header) return in_file(header.status());
  header->point.segment.sequence = point.segment.sequence;
  if (header->point == point) return header;
  return in_file(malformed_changes("it was saved under the name " + header->point.path()));
}

Result<ChangeFileHeader> check_change_file(storage::Storage& storage, const Point& point) {
  return read_change_file(
      storage, point, [](const KeySpan&) { return Status::ok(); },
      [](std::string_view, std::string_view) { return Status::ok(); });
}

Result<std::string> read_position(storage::Storage& storage, const Point& point) {
  Result<ChangeFileHeader> header = check_change_file(storage, point);
  if (!header) return header.status();
  if (!header->patched) return std::move(header->position);
  const PatchedPosition& patched = *header->patched;
  const Point anchor{point.segment, patched.anchor_number, patched.anchor_ms};
  std::string earlier;
  if (anchor.number == 0) {
    const Result<std::string> bytes =
        storage::read_small(storage, anchor.path(), kSmallFileBytesMax);
    Result<SegmentStart> start = bytes ? decode_start(*bytes) : bytes.status();
    if (!start) return start.status();
    earlier = std::move(start->position);
  } else {
    Result<ChangeFileHeader> whole = check_change_file(storage, anchor);
    if (!whole) return whole.status();
    earlier = std::move(whole->position);
  }
  std::optional<std::string> position = apply_position_patch(earlier, patched.patch);
  if (position && position_checksum(*position) == patched.checksum) return std::move(*position);
  return malformed_changes(storage.describe(point.path()) + ": its position does not follow from " +
                           anchor.path());
}

Status ChangeFileParser::append(std::string_view bytes, SpanSink spans, ChangeSink keys) {
  buffer_ += bytes;
  std::string_view rest = buffer_;
  if (part_ == Part::kPreamble) {
    if (rest.size() < kPreambleBytes) return Status::ok();
    is_patched_ = rest.starts_with(preamble(kChangeFileMagic, kVersionWithPatch));
    has_spans_ = is_patched_ || rest.starts_with(preamble(kChangeFileMagic, kVersionWithSpans));
    if (!has_spans_) MR_RETURN_IF_ERROR(check_preamble(rest, kChangeFileMagic));
    part_ = Part::kHeader;
    rest.remove_prefix(kPreambleBytes);
  }
  while (part_ != Part::kEnd && rest.size() >= sizeof(uint32_t)) {
    const size_t size = ByteReader(rest).u32();
    if (size > kFrameBytesMax) return malformed_changes("a change is too large");
    if (rest.size() < sizeof(uint32_t) + size) break;
    const std::string_view frame = rest.substr(sizeof(uint32_t), size);
    if (part_ == Part::kHeader) {
      MR_RETURN_IF_ERROR(take_header(frame));
    } else if (frame.empty()) {
      part_ = part_ == Part::kSpans ? Part::kKeys : Part::kEnd;
    } else {
      MR_RETURN_IF_ERROR(part_ == Part::kSpans ? take_span(frame, spans) : take_key(frame, keys));
    }
    rest.remove_prefix(sizeof(uint32_t) + size);
  }
  if (part_ == Part::kEnd && !rest.empty()) return malformed_changes("bytes follow its end");
  buffer_.erase(0, buffer_.size() - rest.size());
  return Status::ok();
}

Status ChangeFileParser::take_header(std::string_view frame) {
  part_ = has_spans_ ? Part::kSpans : Part::kKeys;
  bool is_valid = false;
  if (is_patched_) {
    PatchedPosition& patched = header_.patched.emplace();
    is_valid = decode_fields(frame, header_.point, header_.from, patched.anchor_number,
                             patched.anchor_ms, patched.checksum, patched.patch) &&
               patched.anchor_number < header_.point.number;
  } else {
    is_valid = decode_fields(frame, header_.point, header_.from, header_.position);
  }
  return is_valid ? Status::ok() : malformed_changes("its header is malformed");
}

Status ChangeFileParser::take_span(std::string_view frame, SpanSink sink) {
  KeySpan span;
  if (!decode_fields(frame, span.start, span.end) || Span(span).is_empty() ||
      std::max(span.start.size(), span.end.size()) > kBoundaryBytesMax) {
    return malformed_changes("a deleted span is malformed");
  }
  if (last_span_ && Span(*last_span_).ends_after(span.start)) {
    return malformed_changes("its deleted spans are out of order");
  }
  last_span_ = std::move(span);
  return sink(*last_span_);
}

Status ChangeFileParser::take_key(std::string_view frame, ChangeSink sink) {
  std::string_view key;
  std::string_view row;
  if (!decode_fields(frame, key, row) || key.size() > limits::kKeyBytesMax ||
      (!row.empty() && !kv::decode_stored(row))) {
    return malformed_changes("a change is malformed");
  }
  if (key <= last_key_) return malformed_changes("its keys are out of order");
  last_key_ = key;
  return sink(key, row);
}

Result<ChangeFileHeader> ChangeFileParser::finish() const {
  if (part_ != Part::kEnd) return malformed_changes("it is truncated");
  return header_;
}

}  // namespace multiraft::agent
