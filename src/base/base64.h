#pragma once
// Base64 (RFC 4648) for the server and the tools. Long inputs use AVX2 if the CPU has it.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace multiraft {

enum class Base64 : uint8_t {
  kStandard,  ///< RFC 4648 section 4, padded.
  kUrl,       ///< Section 5, without padding.
};

/// The length of the text for this many bytes.
constexpr size_t base64_size(size_t bytes, Base64 alphabet = Base64::kStandard) {
  return alphabet == Base64::kUrl ? (bytes * 4 + 2) / 3 : (bytes + 2) / 3 * 4;
}
/// Writes exactly base64_size() characters, and returns their end.
char* write_base64(char* out, std::string_view bytes, Base64 alphabet = Base64::kStandard);
void append_base64(std::string& out, std::string_view bytes, Base64 alphabet = Base64::kStandard);
std::string encode_base64(std::string_view bytes, Base64 alphabet = Base64::kStandard);

/// Accepts both alphabets, with or without padding.
std::optional<std::string> decode_base64(std::string_view text);
/// For files that other programs have written. It also accepts white space, such as the line breaks
/// of PostgreSQL, dots as padding, and any unused bits in the last digit.
std::optional<std::string> decode_lenient_base64(std::string_view text);

}  // namespace multiraft
