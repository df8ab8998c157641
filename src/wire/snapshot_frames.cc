#include "wire/snapshot_frames.h"

#include "base/assert.h"
#include "base/field_codec.h"
#include "raft/encoding.h"
#include "wire/status_code.h"

namespace multiraft::wire {
namespace {

Status malformed_snapshot(std::string_view what) {
  return {StatusCode::kCorruption, "a malformed snapshot " + std::string(what)};
}

bool has_possible_sizes(const SnapshotChunk& chunk) {
  if (chunk.content_bytes == 0 || chunk.content_bytes > SnapshotChunk::kContentBytesMax)
    return false;
  return chunk.compression == Compression::kNone ? chunk.data.size() == chunk.content_bytes
                                                 : chunk.data.size() < chunk.content_bytes;
}

}  // namespace

constexpr Compression last_of(Compression) { return Compression::kZstd; }

std::string encode(const SnapshotHeader& header) {
  std::string payload =
      encode_fields(header.group, header.from, header.to, header.term, header.stream);
  ByteWriter out(payload);
  raft::encode(header.snapshot, out);
  return make_frame(FrameKind::kSnapshotHeader, payload);
}

Status decode(std::string_view payload, SnapshotHeader& header) {
  ByteReader in(payload);
  FieldDecoder{in}(header.group, header.from, header.to, header.term, header.stream);
  const bool ok = raft::decode(in, header.snapshot);
  return ok && in.complete() ? Status::ok() : malformed_snapshot("header");
}

std::string encode_head(const SnapshotChunk& chunk) {
  MR_ASSERT(has_possible_sizes(chunk));
  const std::string head =
      encode_fields(chunk.number, chunk.content_bytes, chunk.content_checksum, chunk.compression,
                    uint8_t{0}, uint16_t{0}, static_cast<uint32_t>(chunk.data.size()));
  MR_ASSERT(head.size() == SnapshotChunk::kHeadBytes);
  return make_frame(FrameKind::kSnapshotChunk, head, chunk.data);
}

Status decode(std::string_view payload, SnapshotChunk& chunk) {
  uint8_t zero8 = 0;
  uint16_t zero16 = 0;
  const bool ok = decode_fields(payload, chunk.number, chunk.content_bytes, chunk.content_checksum,
                                chunk.compression, zero8, zero16, chunk.data);
  if (ok && zero8 == 0 && zero16 == 0 && has_possible_sizes(chunk)) return Status::ok();
  return malformed_snapshot("chunk");
}

std::string encode(const SnapshotEnd& end) {
  return make_frame(FrameKind::kSnapshotEnd,
                    encode_fields(end.chunks, end.content_bytes, end.content_checksum));
}

Status decode(std::string_view payload, SnapshotEnd& end) {
  const bool ok = decode_fields(payload, end.chunks, end.content_bytes, end.content_checksum);
  return ok ? Status::ok() : malformed_snapshot("end");
}

std::string encode(const SnapshotAck& ack) {
  const auto text = std::string_view(ack.text).substr(0, SnapshotAck::kTextBytesMax);
  return make_frame(FrameKind::kSnapshotAck,
                    encode_fields(ack.chunks, ack.last, ack.code, uint16_t{0}, text));
}

Status decode(std::string_view payload, SnapshotAck& ack) {
  uint8_t code = 0;
  uint16_t zero = 0;
  if (!decode_fields(payload, ack.chunks, ack.last, code, zero, ack.text) || zero != 0 ||
      !is_status_code(code) || ack.text.size() > SnapshotAck::kTextBytesMax) {
    return malformed_snapshot("ack");
  }
  ack.code = static_cast<StatusCode>(code);
  if (!ack.last && ack.code != StatusCode::kOk && ack.code != StatusCode::kOverloaded) {
    return malformed_snapshot("ack");
  }
  return Status::ok();
}

}  // namespace multiraft::wire
