#include "backup/storage/packed_format.h"

#include <zstd.h>

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/crc32c.h"

namespace multiraft::storage {
namespace {

constexpr uint16_t kPackedVersion = 1;
constexpr uint16_t kNoCipher = 0;
constexpr uint16_t kAesGcm = 1;
constexpr size_t kPackedHeaderBytes = 64;
constexpr size_t kChecksumBytes = 4;
constexpr size_t kFrameHeaderBytes = 5;
constexpr uint8_t kLastFrame = 1;
constexpr uint8_t kCompressedFrame = 2;
constexpr int kCompressionLevel = 1;

}  // namespace

bool looks_packed(std::string_view beginning) {
  if (beginning.size() < kPackedMagic.size()) {
    return !beginning.empty() && kPackedMagic.starts_with(beginning);
  }
  size_t differences = 0;
  for (size_t i = 0; i < kPackedMagic.size(); ++i) {
    if (beginning[i] != kPackedMagic[i]) ++differences;
  }
  return differences <= 1;
}

Result<std::unique_ptr<Packer>> Packer::start(const Packing& packing, std::string_view salt) {
  auto packer = std::make_unique<Packer>();
  ByteWriter header(packer->header_);
  header.bytes(kPackedMagic);
  header.u16(kPackedVersion);
  header.u16(packing.key ? kAesGcm : kNoCipher);
  if (packing.key) {
    auto cipher = FileCipher::derive(*packing.key, salt);
    if (!cipher) return cipher.status();
    packer->cipher_ = std::move(*cipher);
    header.bytes(salt);
    header.bytes(packer->cipher_->key_check());
  }
  packer->header_.resize(kPackedHeaderBytes - kChecksumBytes);
  packer->checksum_ = crc32c(packer->header_);
  header.u32(packer->checksum_);
  if (packing.compresses) {
    packer->compressor_ = ZSTD_createCCtx();
    MR_ASSERT(packer->compressor_ != nullptr);
  }
  return packer;
}

Packer::~Packer() { ZSTD_freeCCtx(compressor_); }

std::string_view Packer::pack(std::string_view content, bool is_last) {
  MR_ASSERT(content.size() <= kFrameContentBytesMax);
  frame_.reserve(kFrameHeaderBytes + content.size() + FileCipher::kTagBytes);
  frame_.resize(kFrameHeaderBytes + content.size());
  char* const payload = frame_.data() + kFrameHeaderBytes;
  size_t size = content.size();
  if (compressor_ != nullptr) {
    // This fails if the result would be larger than the content, which is then stored as it is.
    const size_t result = ZSTD_compressCCtx(compressor_, payload, content.size(), content.data(),
                                            content.size(), kCompressionLevel);
    if (ZSTD_isError(result) == 0) size = result;
  }
  const bool is_compressed = size < content.size();
  if (!is_compressed) std::ranges::copy(content, payload);
  frame_.resize(kFrameHeaderBytes + size);
  ByteWriter frame(frame_);
  frame.patch_u32(0, static_cast<uint32_t>(size));
  frame_[kFrameHeaderBytes - 1] =
      static_cast<char>((is_last ? kLastFrame : 0) | (is_compressed ? kCompressedFrame : 0));
  if (cipher_) {
    frame.bytes(cipher_->seal({frame_.data(), kFrameHeaderBytes}, {payload, size}, is_last));
  } else {
    checksum_ = crc32c(frame_, checksum_);
    frame.u32(checksum_);
  }
  return frame_;
}

Unpacker::Unpacker(std::string path, const std::optional<EncryptionKey>& key)
    : path_(std::move(path)), key_(key) {}

Unpacker::~Unpacker() { ZSTD_freeDCtx(decompressor_); }

Status Unpacker::feed(std::string_view bytes, ByteSink sink) {
  while (!bytes.empty()) {
    if (state_ == State::kNotPacked) return sink(bytes);
    if (state_ == State::kEnd) return damaged("there are bytes after the last frame");
    const size_t size = std::min(bytes.size(), needed_ - buffer_.size());
    buffer_.append(bytes.substr(0, size));
    bytes.remove_prefix(size);
    if (buffer_.size() == needed_) MR_RETURN_IF_ERROR(advance(sink));
  }
  return Status::ok();
}

Status Unpacker::finish(ByteSink sink) {
  if (state_ == State::kEnd || state_ == State::kNotPacked) return Status::ok();
  if (state_ == State::kMagic && !looks_packed(buffer_)) {
    if (!buffer_.empty()) return take_unpacked(sink);
    if (!key_) return Status::ok();
  }
  return {StatusCode::kCorruption, path_ + " is truncated: it ends after " +
                                       std::to_string(offset_ + buffer_.size()) + " bytes"};
}

Status Unpacker::advance(ByteSink sink) {
  if (state_ == State::kHeader) return take_header();
  if (state_ == State::kFrameHeader) return take_frame_header();
  if (state_ == State::kFrame) return take_frame(sink);
  MR_ASSERT(state_ == State::kMagic);
  if (!looks_packed(buffer_)) return take_unpacked(sink);
  state_ = State::kHeader;
  needed_ = kPackedHeaderBytes;
  return Status::ok();
}

Status Unpacker::take_unpacked(ByteSink sink) {
  if (key_) return not_encrypted();
  state_ = State::kNotPacked;
  return sink(buffer_);
}

Status Unpacker::take_header() {
  ByteReader header(buffer_);
  const std::string_view magic = header.bytes(kPackedMagic.size());
  const uint16_t version = header.u16();
  const uint16_t cipher_id = header.u16();
  const std::string_view salt = header.bytes(FileCipher::kSaltBytes);
  const std::string_view key_check = header.bytes(FileCipher::kKeyCheckBytes);
  checksum_ = crc32c(std::string_view(buffer_).substr(0, header.position()));
  if (header.u32() != checksum_ || magic != kPackedMagic) {
    return damaged("the header fails its checksum");
  }
  if (version != kPackedVersion || cipher_id > kAesGcm) {
    return {StatusCode::kUnsupported, path_ + ": a newer version of multiraft has written it"};
  }
  if (cipher_id == kNoCipher && key_) return not_encrypted();
  if (cipher_id == kAesGcm) {
    if (!key_) {
      return {StatusCode::kInvalidArgument,
              path_ + " is encrypted; give its key to multiraftctl with --key-file"};
    }
    auto cipher = FileCipher::derive(*key_, salt);
    if (!cipher) return cipher.status();
    cipher_ = std::move(*cipher);
    if (cipher_->key_check() != key_check) {
      return {StatusCode::kInvalidArgument,
              path_ + " is encrypted with another key; give the key file that it was saved with"};
    }
  }
  expect_next(State::kFrameHeader, kFrameHeaderBytes);
  return Status::ok();
}

Status Unpacker::take_frame_header() {
  ByteReader header(buffer_);
  const uint32_t size = header.u32();
  if (size > kFrameContentBytesMax || header.u8() > (kLastFrame | kCompressedFrame)) {
    return damaged("a frame has an invalid header");
  }
  state_ = State::kFrame;
  needed_ = kFrameHeaderBytes + size + (cipher_ ? FileCipher::kTagBytes : kChecksumBytes);
  buffer_.reserve(needed_);
  return Status::ok();
}

Status Unpacker::take_frame(ByteSink sink) {
  ByteReader frame(buffer_);
  const uint32_t size = frame.u32();
  const uint8_t flags = frame.u8();
  const bool is_last = (flags & kLastFrame) != 0;
  std::string_view content = frame.bytes(size);
  if (cipher_) {
    if (!cipher_->open({buffer_.data(), kFrameHeaderBytes},
                       {buffer_.data() + kFrameHeaderBytes, size}, is_last,
                       std::string(frame.bytes(FileCipher::kTagBytes)))) {
      return damaged("a frame fails authentication");
    }
  } else {
    checksum_ = crc32c({buffer_.data(), frame.position()}, checksum_);
    if (frame.u32() != checksum_) return damaged("a frame fails its checksum");
  }
  if ((flags & kCompressedFrame) != 0) {
    const uint64_t expected = ZSTD_getFrameContentSize(content.data(), content.size());
    if (expected > kFrameContentBytesMax) return damaged("a frame has an invalid size");
    if (decompressor_ == nullptr) decompressor_ = ZSTD_createDCtx();
    MR_ASSERT(decompressor_ != nullptr);
    content_.resize(expected);
    if (ZSTD_decompressDCtx(decompressor_, content_.data(), content_.size(), content.data(),
                            content.size()) != expected) {
      return damaged("a frame cannot be decompressed");
    }
    content = content_;
  }
  if (!content.empty()) MR_RETURN_IF_ERROR(sink(content));
  expect_next(is_last ? State::kEnd : State::kFrameHeader, kFrameHeaderBytes);
  return Status::ok();
}

void Unpacker::expect_next(State state, size_t bytes) {
  offset_ += buffer_.size();
  buffer_.clear();
  state_ = state;
  needed_ = bytes;
}

Status Unpacker::damaged(const std::string& why) const {
  return {StatusCode::kCorruption,
          path_ + " is damaged at offset " + std::to_string(offset_) + ": " + why};
}

Status Unpacker::not_encrypted() const {
  return {StatusCode::kInvalidArgument,
          path_ +
              " is not encrypted, so the key cannot authenticate it; if the backup was saved "
              "without a key, leave out --key-file"};
}

}  // namespace multiraft::storage
