#pragma once
// Writes bytes as JSON: as a string if they are UTF-8, otherwise as base64.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace multiraft::api {

bool is_utf8(std::string_view bytes);

/// Appends a JSON string. `text` must be UTF-8.
void append_quoted(std::string& out, std::string_view text);
/// The same without the quotes. `text` may be any part of a UTF-8 text.
void append_escaped(std::string& out, std::string_view text);
/// Appends "key":"..." for UTF-8, otherwise "key_base64":"...". `name` must need no escapes.
void append_bytes(std::string& out, std::string_view name, std::string_view bytes);
/// The number of bytes that append_bytes() appends.
size_t bytes_text_size(std::string_view name, std::string_view bytes);
/// Appends "etag":"7". 64-bit numbers are strings, because a JSON number may lose digits.
void append_number(std::string& out, std::string_view name, uint64_t number);

enum class Base64 : uint8_t {
  kStandard,  ///< RFC 4648 section 4, padded.
  kUrl,       ///< Section 5, without padding.
};
void append_base64(std::string& out, std::string_view bytes, Base64 alphabet = Base64::kStandard);
/// Accepts both alphabets, with or without padding.
std::optional<std::string> decode_base64(std::string_view text);

/// A name that a client has sent, for use in a message: printable ASCII, quoted, of limited length.
std::string quoted_name(std::string_view name);

/// "2026-12-17T21:04:05.678Z"
std::string time_text(uint64_t unix_ms);
/// The opposite of time_text(), for the years 1970 to 9999.
std::optional<uint64_t> parse_time(std::string_view text);
/// Parses "30s", "500ms", "2m" or "1h"; without a unit it means seconds. Returns nanoseconds.
std::optional<int64_t> parse_duration(std::string_view text);

/// Parses a decimal 64-bit number that consists of digits only.
bool parse_number(std::string_view text, uint64_t& number);

}  // namespace multiraft::api
