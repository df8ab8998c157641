#include "backup/storage/cipher.h"

#include <openssl/core_names.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/kdf.h>
#include <openssl/params.h>

#include <array>
#include <cstring>

#include "base/assert.h"

namespace multiraft::storage {
namespace {

constexpr size_t kFileKeyBytes = 32;

bool hkdf_sha256(EncryptionKey key, std::string salt, std::span<unsigned char> out) {
  std::string digest = "SHA256";
  std::string info = "multiraft packed file 1";
  const std::array parameters = {
      OSSL_PARAM_construct_utf8_string(OSSL_KDF_PARAM_DIGEST, digest.data(), 0),
      OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_KEY, key.bytes.data(), key.bytes.size()),
      OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_SALT, salt.data(), salt.size()),
      OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_INFO, info.data(), info.size()),
      OSSL_PARAM_construct_end()};
  EVP_KDF* const kdf = EVP_KDF_fetch(nullptr, "HKDF", nullptr);
  EVP_KDF_CTX* const context = EVP_KDF_CTX_new(kdf);
  const bool is_derived =
      context != nullptr && EVP_KDF_derive(context, out.data(), out.size(), parameters.data()) == 1;
  EVP_KDF_CTX_free(context);
  EVP_KDF_free(kdf);
  return is_derived;
}

}  // namespace

Result<std::unique_ptr<FileCipher>> FileCipher::derive(const EncryptionKey& key,
                                                       std::string_view salt) {
  MR_ASSERT(salt.size() == kSaltBytes);
  auto cipher = std::make_unique<FileCipher>();
  cipher->context_ = EVP_CIPHER_CTX_new();
  std::array<unsigned char, kFileKeyBytes + kKeyCheckBytes> derived{};
  const bool is_ready =
      cipher->context_ != nullptr && hkdf_sha256(key, std::string(salt), derived) &&
      EVP_CipherInit_ex(cipher->context_, EVP_aes_256_gcm(), nullptr, derived.data(), nullptr, 1) ==
          1;
  cipher->key_check_.assign(derived.begin() + kFileKeyBytes, derived.end());
  OPENSSL_cleanse(derived.data(), derived.size());
  if (!is_ready) {
    return Status(StatusCode::kInternal,
                  "OpenSSL does not provide HKDF-SHA256 and AES-256-GCM; check its configuration");
  }
  return cipher;
}

FileCipher::~FileCipher() { EVP_CIPHER_CTX_free(context_); }

void FileCipher::transform(std::string_view header, std::span<char> payload, bool is_last,
                           bool encrypts) {
  // The counter detects reordered and missing frames, and the flag detects a truncated file.
  std::array<unsigned char, 12> nonce{};
  std::memcpy(nonce.data(), &frames_, sizeof frames_);
  nonce.back() = is_last ? 1 : 0;
  ++frames_;
  auto* const data = reinterpret_cast<unsigned char*>(payload.data());
  int size = 0;
  const bool is_done =
      EVP_CipherInit_ex(context_, nullptr, nullptr, nullptr, nonce.data(), encrypts ? 1 : 0) == 1 &&
      EVP_CipherUpdate(context_, nullptr, &size,
                       reinterpret_cast<const unsigned char*>(header.data()),
                       static_cast<int>(header.size())) == 1 &&
      (payload.empty() ||
       EVP_CipherUpdate(context_, data, &size, data, static_cast<int>(payload.size())) == 1);
  MR_ASSERT(is_done);
}

std::string FileCipher::seal(std::string_view header, std::span<char> payload, bool is_last) {
  transform(header, payload, is_last, true);
  std::string tag(kTagBytes, '\0');
  unsigned char unused = 0;
  int size = 0;
  const bool is_sealed =
      EVP_CipherFinal_ex(context_, &unused, &size) == 1 &&
      EVP_CIPHER_CTX_ctrl(context_, EVP_CTRL_AEAD_GET_TAG, kTagBytes, tag.data()) == 1;
  MR_ASSERT(is_sealed);
  return tag;
}

bool FileCipher::open(std::string_view header, std::span<char> payload, bool is_last,
                      std::string tag) {
  MR_ASSERT(tag.size() == kTagBytes);
  transform(header, payload, is_last, false);
  unsigned char unused = 0;
  int size = 0;
  return EVP_CIPHER_CTX_ctrl(context_, EVP_CTRL_AEAD_SET_TAG, kTagBytes, tag.data()) == 1 &&
         EVP_CipherFinal_ex(context_, &unused, &size) == 1;
}

}  // namespace multiraft::storage
