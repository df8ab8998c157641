#pragma once
// The bytes of a compressed or encrypted file (docs/formats/backup-storage.md).

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "backup/storage/cipher.h"
#include "backup/storage/packing.h"

struct ZSTD_CCtx_s;
struct ZSTD_DCtx_s;

namespace multiraft::storage {

inline constexpr std::string_view kPackedMagic = "\x89MRPACK\n";
inline constexpr size_t kFrameContentBytesMax = size_t{1} << 20;

/// Whether a file is packed. `beginning` is the whole file, or at least as long as the magic. A
/// truncated magic and one with a changed byte also count, so that the damage is reported.
bool looks_packed(std::string_view beginning);

class Packer {
 public:
  /// `salt` is used only with a key.
  static Result<std::unique_ptr<Packer>> start(const Packing& packing, std::string_view salt);
  Packer() = default;
  Packer(const Packer&) = delete;
  Packer& operator=(const Packer&) = delete;
  ~Packer();

  const std::string& header() const { return header_; }
  /// Returns the next frame, which is valid until the next call.
  std::string_view pack(std::string_view content, bool is_last);

 private:
  std::string header_;
  std::string frame_;
  uint32_t checksum_ = 0;
  std::unique_ptr<FileCipher> cipher_;
  ZSTD_CCtx_s* compressor_ = nullptr;
};

/// Turns the bytes of a file, in pieces of any size, into its content. Without a key, a file that
/// is not packed is its own content. Do not use it after an error.
class Unpacker {
 public:
  /// `path` is for messages.
  Unpacker(std::string path, const std::optional<EncryptionKey>& key);
  Unpacker(const Unpacker&) = delete;
  Unpacker& operator=(const Unpacker&) = delete;
  ~Unpacker();

  Status feed(std::string_view bytes, ByteSink sink);
  /// Call this at the end of the file.
  Status finish(ByteSink sink);

 private:
  enum class State : uint8_t { kMagic, kHeader, kFrameHeader, kFrame, kEnd, kNotPacked };

  /// Handles `buffer_`, which has reached the size that the state needs.
  Status advance(ByteSink sink);
  Status take_unpacked(ByteSink sink);
  Status take_header();
  Status take_frame_header();
  Status take_frame(ByteSink sink);
  void expect_next(State state, size_t bytes);
  Status damaged(const std::string& why) const;
  Status not_encrypted() const;

  const std::string path_;
  const std::optional<EncryptionKey> key_;
  State state_ = State::kMagic;
  size_t needed_ = kPackedMagic.size();
  uint64_t offset_ = 0;  ///< Of `buffer_` in the file.
  std::string buffer_;
  std::string content_;
  uint32_t checksum_ = 0;
  std::unique_ptr<FileCipher> cipher_;
  ZSTD_DCtx_s* decompressor_ = nullptr;
};

}  // namespace multiraft::storage
