#pragma once
// Tokens: their text, which only the client keeps, and what the cluster stores instead. Any thread.

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/field_codec.h"

namespace multiraft::auth {

inline constexpr std::string_view kTokenPrefix = "mrt_";
inline constexpr size_t kHashBytes = 32;

/// A token has 256 random bits, so a plain hash cannot be reversed by guessing.
struct Token {
  std::string hash;         ///< SHA-256 of its text.
  uint64_t created_ms = 0;  ///< Since 1970.
  uint64_t expires_ms = 0;  ///< 0: never.

  bool has_expired(uint64_t now_ms) const { return expires_ms != 0 && now_ms >= expires_ms; }

  static constexpr size_t kEncodedBytesMin = 20;
  friend bool operator==(const Token&, const Token&) = default;
};

template <class Io, MaybeConst<Token> T>
void fields(Io& io, T& token) {
  io(token.hash, token.created_ms, token.expires_ms);
}

/// "mrt_" and 64 hexadecimal digits.
std::string token_text(const std::array<uint64_t, 4>& random);
/// SHA-256.
std::string hash_of(std::string_view text);

/// The id of a token is the first 8 bytes of its hash. It is not a secret.
uint64_t id_of(std::string_view hash);
/// 16 hexadecimal digits.
std::string id_text(uint64_t id);
std::optional<uint64_t> parse_id(std::string_view text);

std::string to_hex(std::string_view bytes);
/// Accepts only lower case.
std::optional<std::string> from_hex(std::string_view text);

/// Replaces everything that looks like a token, so that the text may be logged.
std::string without_tokens(std::string_view text);

/// The idempotency key under which a user's request is remembered. Different users never get the
/// same one. It is visible ASCII, and no longer than such a key may be.
std::string key_of_user(std::string_view user, std::string_view idempotency_key);

}  // namespace multiraft::auth
