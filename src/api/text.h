#pragma once
// Writes bytes as JSON: as a string if they are UTF-8, otherwise as base64.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace multiraft::api {

/// Appends "key":"..." for UTF-8, otherwise "key_base64":"...". `name` must need no escapes.
void append_bytes(std::string& out, std::string_view name, std::string_view bytes);
/// Appends "etag":"7". 64-bit numbers are strings, because a JSON number may lose digits.
void append_number(std::string& out, std::string_view name, uint64_t number);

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
