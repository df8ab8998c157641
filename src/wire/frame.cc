#include "wire/frame.h"

#include <cstring>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/crc32c.h"
#include "wire/boot_record.h"

namespace multiraft::wire {
namespace {

constexpr uint32_t kMagic = 0x4657'524d;  // "MRWF"
constexpr size_t kCheckedHeaderBytes = 12;
constexpr size_t kSmallPayloadBytesMax = 4 * limits::kKiB;
/// Enough for thousands of members; no group has that many.
constexpr size_t kSnapshotHeaderBytesMax = 64 * limits::kKiB;

/// The bytes of the header as a struct, on a little-endian machine.
struct RawHeader {
  uint32_t magic;
  uint16_t version;
  uint8_t kind;
  uint8_t reserved;
  uint32_t payload_bytes;
  uint32_t header_checksum;
  uint32_t payload_checksum;
};
static_assert(sizeof(RawHeader) == kFrameHeaderBytes);
static_assert(offsetof(RawHeader, header_checksum) == kCheckedHeaderBytes);

struct KnownFrame {
  FrameKind kind;
  std::string_view name;
  size_t payload_bytes_max;
};
constexpr KnownFrame kKnownFrames[] = {
    {FrameKind::kBatch, "batch", kFramePayloadBytesMax},
    {FrameKind::kHello, "hello", kSmallPayloadBytesMax},
    {FrameKind::kHelloReply, "hello reply", kSmallPayloadBytesMax},
    {FrameKind::kReceived, "received", kSmallPayloadBytesMax},
    {FrameKind::kBootRecords, "boot records", kBootRecordsBytesMax},
    {FrameKind::kSnapshotHeader, "snapshot header", kSnapshotHeaderBytesMax},
    {FrameKind::kSnapshotChunk, "snapshot chunk", kFramePayloadBytesMax},
    {FrameKind::kSnapshotEnd, "snapshot end", kSmallPayloadBytesMax},
    {FrameKind::kSnapshotAck, "snapshot ack", kSmallPayloadBytesMax},
};

/// Null if there is no such kind.
const KnownFrame* known_frame(FrameKind kind) {
  for (const KnownFrame& known : kKnownFrames) {
    if (known.kind == kind) return &known;
  }
  return nullptr;
}

bool is_handshake(FrameKind kind) {
  return kind == FrameKind::kHello || kind == FrameKind::kHelloReply;
}

}  // namespace

std::string_view frame_kind_name(FrameKind kind) {
  const KnownFrame* const known = known_frame(kind);
  return known ? known->name : "unknown";
}

size_t payload_bytes_max(FrameKind kind) {
  const KnownFrame* const known = known_frame(kind);
  return known ? known->payload_bytes_max : 0;
}

Status decode_frame_header(std::string_view in, FrameHeader& header) {
  RawHeader raw;
  if (in.size() < sizeof raw) return {StatusCode::kCorruption, "a truncated frame header"};
  std::memcpy(&raw, in.data(), sizeof raw);
  if (raw.magic != kMagic) return {StatusCode::kCorruption, "not a frame of multiraft"};
  if (crc32c(in.substr(0, kCheckedHeaderBytes)) != raw.header_checksum) {
    return {StatusCode::kCorruption, "a frame header does not match its checksum"};
  }
  header.version = raw.version;
  header.kind = static_cast<FrameKind>(raw.kind);
  header.payload_bytes = raw.payload_bytes;
  header.header_checksum = raw.header_checksum;
  header.payload_checksum = raw.payload_checksum;
  if (raw.version != kProtocolVersion && !is_handshake(header.kind)) {
    return {StatusCode::kInvalidArgument,
            "a frame of protocol version " + std::to_string(raw.version) +
                "; this node speaks version " + std::to_string(kProtocolVersion)};
  }
  if (!known_frame(header.kind) || raw.reserved != 0) {
    return {StatusCode::kInvalidArgument, "a frame of unknown kind " + std::to_string(raw.kind)};
  }
  if (raw.payload_bytes > payload_bytes_max(header.kind)) {
    return {StatusCode::kTooLarge, "a " + std::string(frame_kind_name(header.kind)) + " frame of " +
                                       std::to_string(raw.payload_bytes) + " bytes"};
  }
  return Status::ok();
}

Status check_frame_payload(const FrameHeader& header, std::string_view payload) {
  MR_ASSERT(payload.size() == header.payload_bytes);
  if (crc32c(payload, header.header_checksum) == header.payload_checksum) return Status::ok();
  return {StatusCode::kCorruption,
          "a " + std::string(frame_kind_name(header.kind)) + " frame does not match its checksum"};
}

namespace internal {

uint32_t begin_frame_header(FrameKind kind, size_t payload_bytes, char* out) {
  MR_ASSERT(payload_bytes <= payload_bytes_max(kind));
  RawHeader raw{};
  raw.magic = kMagic;
  raw.version = kProtocolVersion;
  raw.kind = static_cast<uint8_t>(kind);
  raw.payload_bytes = static_cast<uint32_t>(payload_bytes);
  std::memcpy(out, &raw, kCheckedHeaderBytes);
  raw.header_checksum = crc32c({out, kCheckedHeaderBytes});
  std::memcpy(out, &raw, sizeof raw);
  return raw.header_checksum;
}

void finish_frame_header(uint32_t payload_checksum, char* out) {
  std::memcpy(out + offsetof(RawHeader, payload_checksum), &payload_checksum,
              sizeof payload_checksum);
}

}  // namespace internal

void encode_frame_header(FrameKind kind, std::string_view payload, std::string_view rest,
                         char* out) {
  const uint32_t seed = internal::begin_frame_header(kind, payload.size() + rest.size(), out);
  internal::finish_frame_header(crc32c(rest, crc32c(payload, seed)), out);
}

std::string make_frame(FrameKind kind, std::string_view payload, std::string_view rest) {
  std::string frame(kFrameHeaderBytes, '\0');
  encode_frame_header(kind, payload, rest, frame.data());
  frame.append(payload);
  return frame;
}

}  // namespace multiraft::wire
