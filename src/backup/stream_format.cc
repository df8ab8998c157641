#include "backup/stream_format.h"

#include "base/assert.h"
#include "base/bytes.h"
#include "base/crc32c.h"
#include "base/field_codec.h"
#include "base/limits.h"

namespace multiraft::backup {
namespace {

constexpr uint64_t kMagic = 0x4b434142544d524d;  // "MRMTBACK"
constexpr uint32_t kVersion = 1;
/// Adds the record of a store to the header. Other groups keep the version that older programs
/// read.
constexpr uint32_t kStoreVersion = 2;
/// The same for a store with its own limits, whose values older programs may be unable to read.
constexpr uint32_t kStoreLimitsVersion = 3;
constexpr size_t kPreambleBytes = 8 + 4 + 4 + 4;  // Magic, version, length and checksum of a body.
constexpr size_t kHeaderBytesMax = 4 * limits::kKiB + registry::StoreSettings::kClientCaBytesMax;
constexpr size_t kFrameBytes = 4 + 4;  // Length and checksum.
constexpr size_t kEndBytes = 8 + 8;
/// A chunk is filled up to its target, and one more value may go beyond it.
constexpr size_t kPieceBytesMax = 16 * limits::kMiB;
static_assert(limits::kSnapshotChunkBytes + limits::kProposalBytesMax < kPieceBytesMax);
/// etcdctl wants a snapshot to end with zeros up to a multiple of the first, and then a SHA-256.
constexpr size_t kSectorBytes = 512;
constexpr size_t kDigestBytes = 32;
/// What was taken is dropped once it is so much.
constexpr size_t kTakenBytesMax = 1 * limits::kMiB;

Status at_offset(uint64_t offset, const Status& status) {
  return {status.code(), "offset " + std::to_string(offset) + ": " + status.message()};
}

Status corrupt_at(uint64_t offset, std::string what) {
  return at_offset(offset, {StatusCode::kCorruption, std::move(what)});
}

uint32_t format_version_of(const StreamHeader& header) {
  if (!header.store) return kVersion;
  return header.store->settings.chosen_limits ? kStoreLimitsVersion : kStoreVersion;
}

/// A piece, or with the length 0 the end.
void append_frame(size_t length, std::string_view body, std::string& out) {
  out += encode_fields(static_cast<uint32_t>(length), crc32c(body));
  out += body;
}

}  // namespace

void StreamWriter::header(const StreamHeader& header, std::string& out) const {
  std::string body = encode_fields(header.cluster, header.group, header.index, header.term);
  if (header.store) body += encode_fields(*header.store);
  const uint32_t version = format_version_of(header);
  const std::string preamble = encode_fields(kMagic, version, static_cast<uint32_t>(body.size()));
  out += preamble + encode_fields(crc32c(body, crc32c(preamble))) + body;
}

void StreamWriter::piece(std::string_view piece, std::string& out) {
  MR_ASSERT(!piece.empty() && piece.size() <= kPieceBytesMax);
  append_frame(piece.size(), piece, out);
  ++pieces_;
  bytes_ += piece.size();
}

void StreamWriter::end(std::string& out) const {
  append_frame(0, encode_fields(pieces_, bytes_), out);
}

Status StreamReader::append(std::string_view bytes, const Sink& sink) {
  MR_RETURN_IF_ERROR(error_);
  buffer_ += bytes;
  error_ = take(sink);
  if (at_ > kTakenBytesMax || at_ == buffer_.size()) {
    offset_ += at_;
    buffer_.erase(0, at_);
    at_ = 0;
  }
  return error_;
}

Status StreamReader::take(const Sink& sink) {
  if (!header_) MR_RETURN_IF_ERROR(take_header());
  while (header_ && has(1)) {
    const uint64_t offset = offset_ + at_;
    if (ended_ && has(trailer_bytes() + 1)) return corrupt_at(offset, "bytes after the end");
    if (ended_ || !has(kFrameBytes)) return Status::ok();
    ByteReader frame(std::string_view(buffer_).substr(at_, kFrameBytes));
    const size_t size = frame.u32();
    const uint32_t crc = frame.u32();
    if (size > kPieceBytesMax) return corrupt_at(offset, "a piece has an impossible length");
    const size_t body_size = size == 0 ? kEndBytes : size;
    if (!has(kFrameBytes + body_size)) return Status::ok();
    const auto body = std::string_view(buffer_).substr(at_ + kFrameBytes, body_size);
    if (crc32c(body) != crc) return corrupt_at(offset, "a piece fails its checksum");
    if (size == 0) {
      if (Status status = take_end(body); !status) return at_offset(offset, status);
    } else {
      ++pieces_;
      bytes_ += size;
      if (Status status = sink(body); !status) return at_offset(offset, status);
    }
    at_ += kFrameBytes + body_size;
  }
  return Status::ok();
}

Status StreamReader::take_header() {
  if (!has(kPreambleBytes)) return Status::ok();
  ByteReader in(buffer_);
  if (in.u64() != kMagic) return corrupt_at(0, "this is not a backup of a group");
  const uint32_t version = in.u32();
  const size_t size = in.u32();
  const uint32_t crc = in.u32();
  if (size > kHeaderBytesMax) return corrupt_at(12, "the header has an impossible length");
  if (!has(kPreambleBytes + size)) return Status::ok();
  const std::string_view all(buffer_);
  if (crc32c(all.substr(kPreambleBytes, size), crc32c(all.substr(0, kPreambleBytes - 4))) != crc) {
    return corrupt_at(0, "the header fails its checksum");
  }
  if (version < kVersion || version > kStoreLimitsVersion) {
    return at_offset(8, Status(StatusCode::kUnsupported,
                               "version " + std::to_string(version) +
                                   " of the format was written by a newer version of multiraft"));
  }
  ByteReader body(all.substr(kPreambleBytes, size));
  StreamHeader header;
  FieldDecoder io{body};
  io(header.cluster, header.group, header.index, header.term);
  if (version >= kStoreVersion) io(header.store.emplace());
  io.require(version == format_version_of(header));
  if (!body.complete()) return corrupt_at(kPreambleBytes, "the header is malformed");
  header_ = header;
  at_ = kPreambleBytes + size;
  return Status::ok();
}

Status StreamReader::take_end(std::string_view body) {
  ByteReader in(body);
  const uint64_t pieces = in.u64();
  const uint64_t bytes = in.u64();
  if (pieces != pieces_ || bytes != bytes_) {
    return {StatusCode::kCorruption, std::to_string(pieces_) + " of " + std::to_string(pieces) +
                                         " pieces, " + std::to_string(bytes_) + " of " +
                                         std::to_string(bytes) + " bytes"};
  }
  ended_ = true;
  return Status::ok();
}

/// The checksums of the pieces cover all that is used, so the trailer only has to have its length.
size_t StreamReader::trailer_bytes() const {
  if (!header_->store) return 0;
  return (kSectorBytes - (offset_ + at_) % kSectorBytes) % kSectorBytes + kDigestBytes;
}

Status StreamReader::finish() const {
  MR_RETURN_IF_ERROR(error_);
  if (ended_ && (!has(1) || has(trailer_bytes()))) return Status::ok();
  return corrupt_at(offset_ + buffer_.size(), "the backup is truncated here");
}

bool has_backup_format(std::string_view start) { return start.starts_with(encode_fields(kMagic)); }

}  // namespace multiraft::backup
