#include "security/digest.h"

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>

#include <memory>

#include "base/assert.h"

namespace multiraft::security {

std::string hex_digits_of(const std::array<unsigned char, 32>& bytes) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::string text;
  text.reserve(2 * bytes.size());
  for (const unsigned char byte : bytes) text.append({kDigits[byte >> 4], kDigits[byte & 15]});
  return text;
}

std::string sha256_text(std::string_view bytes) {
  // Every request with a token comes here, and looking up the algorithm costs more than the hash.
  static const EVP_MD* const kAlgorithm = EVP_MD_fetch(nullptr, "SHA256", nullptr);
  std::array<unsigned char, 32> hash{};
  const int hashed =
      EVP_Digest(bytes.data(), bytes.size(), hash.data(), nullptr, kAlgorithm, nullptr);
  MR_ASSERT_MSG(hashed == 1, "OpenSSL does not compute SHA-256");
  return hex_digits_of(hash);
}

std::vector<std::string> certificate_hashes(std::string_view pem) {
  const std::unique_ptr<BIO, decltype(&BIO_free)> bio(
      BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())), BIO_free);
  const auto without_password = [](char*, int, int, void*) { return -1; };
  std::vector<std::string> hashes;
  unsigned char* bytes = nullptr;
  long size = 0;
  // parse_certificates() finds its blocks with the same function, so none can be hidden from this.
  while (bio && PEM_bytes_read_bio(&bytes, &size, nullptr, PEM_STRING_X509, bio.get(),
                                   without_password, nullptr) == 1) {
    hashes.push_back(
        sha256_text({reinterpret_cast<const char*>(bytes), static_cast<size_t>(size)}));
    OPENSSL_free(bytes);
  }
  ERR_clear_error();
  return hashes;
}

}  // namespace multiraft::security
