#include "auth/token.h"

#include <openssl/evp.h>

#include "base/assert.h"

namespace multiraft::auth {
namespace {

constexpr std::string_view kHexDigits = "0123456789abcdef";
constexpr size_t kIdBytes = sizeof(uint64_t);

}  // namespace

std::string token_text(const std::array<uint64_t, 4>& random) {
  std::string text(kTokenPrefix);
  for (const uint64_t bits : random) text += id_text(bits);
  return text;
}

std::string hash_of(std::string_view text) {
  // Looking the algorithm up takes a lock, and longer than the hash itself.
  static const EVP_MD* const algorithm = EVP_MD_fetch(nullptr, "SHA256", nullptr);
  std::string hash(kHashBytes, '\0');
  auto* const out = reinterpret_cast<unsigned char*>(hash.data());
  const int hashed = EVP_Digest(text.data(), text.size(), out, nullptr, algorithm, nullptr);
  MR_ASSERT(hashed == 1);
  return hash;
}

uint64_t id_of(std::string_view hash) {
  uint64_t id = 0;
  for (const char byte : hash.substr(0, kIdBytes)) id = id << 8 | static_cast<unsigned char>(byte);
  return id;
}

std::string id_text(uint64_t id) {
  std::string text;
  for (int shift = 60; shift >= 0; shift -= 4) text += kHexDigits[id >> shift & 15];
  return text;
}

std::optional<uint64_t> parse_id(std::string_view text) {
  const std::optional<std::string> bytes = from_hex(text);
  if (!bytes || bytes->size() != kIdBytes) return std::nullopt;
  return id_of(*bytes);
}

std::string to_hex(std::string_view bytes) {
  std::string text;
  text.reserve(2 * bytes.size());
  for (const char c : bytes) {
    const auto byte = static_cast<unsigned char>(c);
    text += {kHexDigits[byte >> 4], kHexDigits[byte & 15]};
  }
  return text;
}

std::optional<std::string> from_hex(std::string_view text) {
  if (text.size() % 2 != 0 || text.find_first_not_of(kHexDigits) != std::string_view::npos) {
    return std::nullopt;
  }
  std::string bytes;
  for (size_t i = 0; i < text.size(); i += 2) {
    bytes += static_cast<char>(kHexDigits.find(text[i]) << 4 | kHexDigits.find(text[i + 1]));
  }
  return bytes;
}

std::string without_tokens(std::string_view text) {
  std::string out;
  for (size_t at; (at = text.find(kTokenPrefix)) != std::string_view::npos;) {
    out.append(text.substr(0, at)).append("(token)");
    const size_t end = text.find_first_not_of(kHexDigits, at + kTokenPrefix.size());
    text.remove_prefix(end == std::string_view::npos ? text.size() : end);
  }
  return out.append(text);
}

std::string key_of_user(std::string_view user, std::string_view idempotency_key) {
  // A name has no colon, so two different pairs never make the same text.
  const std::string hash = hash_of(std::string(user).append(":").append(idempotency_key));
  return to_hex(hash);
}

}  // namespace multiraft::auth
