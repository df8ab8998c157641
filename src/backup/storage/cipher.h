#pragma once
// The encryption of one file: HKDF-SHA256, and AES-256-GCM in the STREAM construction.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "backup/storage/packing.h"

struct evp_cipher_ctx_st;

namespace multiraft::storage {

/// Encrypts or decrypts the frames of one file, in their order.
class FileCipher {
 public:
  static constexpr size_t kSaltBytes = 32;
  static constexpr size_t kKeyCheckBytes = 16;
  static constexpr size_t kTagBytes = 16;

  /// `salt` must be random, and differ for each file that is written.
  static Result<std::unique_ptr<FileCipher>> derive(const EncryptionKey& key,
                                                    std::string_view salt);
  FileCipher() = default;
  FileCipher(const FileCipher&) = delete;
  FileCipher& operator=(const FileCipher&) = delete;
  ~FileCipher();

  /// Identifies the key without revealing it, which distinguishes a wrong key from damage.
  const std::string& key_check() const { return key_check_; }
  /// Encrypts `payload` in place, and returns the tag that authenticates it and `header`.
  std::string seal(std::string_view header, std::span<char> payload, bool is_last);
  /// Decrypts `payload` in place. If this returns false, the payload must not be used.
  bool open(std::string_view header, std::span<char> payload, bool is_last, std::string tag);

 private:
  void transform(std::string_view header, std::span<char> payload, bool is_last, bool encrypts);

  evp_cipher_ctx_st* context_ = nullptr;
  std::string key_check_;
  uint64_t frames_ = 0;
};

}  // namespace multiraft::storage
