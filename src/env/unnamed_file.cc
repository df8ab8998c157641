#include "env/unnamed_file.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>

#include <algorithm>
#include <array>

#include "base/assert.h"
#include "base/limits.h"

namespace multiraft::env {
namespace {

/// AES-256 in counter mode, which keeps sizes and offsets. It is safe because no offset is written
/// twice with one key. It does not detect changes, which only the file's owner could make.
class EncryptedFile final : public AppendOnlyFile {
 public:
  EncryptedFile(Environment& env, std::unique_ptr<File> file)
      : AppendOnlyFile(file->path()), file_(std::move(file)) {
    for (uint64_t& word : key_) word = env.random_u64();
  }
  ~EncryptedFile() override { OPENSSL_cleanse(key_.data(), sizeof key_); }

  Result<size_t> read_at(uint64_t offset, std::span<char> buffer) override {
    Result<size_t> count = file_->read_at(offset, buffer);
    if (count) MR_RETURN_IF_ERROR(transform(offset, buffer.first(*count)));
    return count;
  }

 private:
  static constexpr size_t kBlockBytes = 16;
  /// Limits the copy that a write needs.
  static constexpr size_t kSliceBytes = 2 * limits::kMiB;

  Status append(uint64_t offset, std::span<const std::string_view> parts) override {
    std::string slice;
    const auto flush = [&]() -> Status {
      MR_RETURN_IF_ERROR(transform(offset, slice));
      const std::string_view bytes = slice;
      MR_RETURN_IF_ERROR(file_->write_at(offset, {&bytes, 1}));
      offset += slice.size();
      slice.clear();
      return Status::ok();
    };
    for (std::string_view part : parts) {
      while (!part.empty()) {
        if (slice.size() == kSliceBytes) MR_RETURN_IF_ERROR(flush());
        const size_t bytes = std::min(part.size(), kSliceBytes - slice.size());
        slice += part.substr(0, bytes);
        part.remove_prefix(bytes);
      }
    }
    return flush();
  }

  /// Encrypts or decrypts in place.
  Status transform(uint64_t offset, std::span<char> bytes) const {
    std::array<unsigned char, kBlockBytes> counter{};  // Big-endian.
    for (size_t i = 0; i < sizeof offset; ++i) {
      counter[kBlockBytes - 1 - i] = static_cast<unsigned char>((offset / kBlockBytes) >> (8 * i));
    }
    const std::unique_ptr<EVP_CIPHER_CTX, decltype(&EVP_CIPHER_CTX_free)> context(
        EVP_CIPHER_CTX_new(), EVP_CIPHER_CTX_free);
    const auto update = [&](char* data, size_t size) {
      auto* const in_place = reinterpret_cast<unsigned char*>(data);
      int done = 0;
      return EVP_EncryptUpdate(context.get(), in_place, &done, in_place, static_cast<int>(size)) ==
             1;
    };
    std::array<char, kBlockBytes> before{};
    bool is_done = context != nullptr &&
                   EVP_EncryptInit_ex(context.get(), EVP_aes_256_ctr(), nullptr,
                                      reinterpret_cast<const unsigned char*>(key_.data()),
                                      counter.data()) == 1 &&
                   update(before.data(), offset % kBlockBytes);
    for (size_t at = 0; is_done && at < bytes.size(); at += kSliceBytes) {
      is_done = update(bytes.data() + at, std::min(kSliceBytes, bytes.size() - at));
    }
    if (is_done) return Status::ok();
    return {StatusCode::kInternal, "OpenSSL does not provide AES-256-CTR; check its configuration"};
  }

  const std::unique_ptr<File> file_;
  std::array<uint64_t, 4> key_{};
};

}  // namespace

Status AppendOnlyFile::write_at(uint64_t offset, std::span<const std::string_view> parts) {
  if (!failure_) return failure_;
  MR_ASSERT(offset == size_);
  failure_ = append(offset, parts);
  if (!failure_) return failure_;
  for (const std::string_view part : parts) size_ += part.size();
  return Status::ok();
}

Status AppendOnlyFile::refuse() const {
  return {StatusCode::kUnsupported, "the temporary file " + path_ + " can only be appended to"};
}

Result<std::unique_ptr<File>> create_unnamed_file(Environment& env, const std::string& directory) {
  const std::string path = directory + "/multiraft-" + std::to_string(env.random_u64());
  auto file = env.file_system().open(path, OpenMode::kCreateNew);
  if (!file) return file.status();
  MR_RETURN_IF_ERROR(env.file_system().remove(path));
  return std::unique_ptr<File>(std::make_unique<EncryptedFile>(env, std::move(*file)));
}

}  // namespace multiraft::env
