#pragma once
// Parses JSON, and finds fields by name in the responses that have no struct. A response may come
// from an older node or from a proxy, so a field of another type counts as absent.

#include <boost/json/value.hpp>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace multiraft::responses {

namespace json = boost::json;

/// The tree of a document can take 25 times the memory of its text, so its size has its own limit.
inline constexpr size_t kJsonValuesMax = 5'000'000;
bool has_too_many_values(std::string_view json_text);
/// Null if the text is not JSON, or has too many values.
json::value parse_json(std::string_view text);

/// A whole number that is not negative. Numbers of 64 bits come as strings.
std::optional<uint64_t> as_number(const json::value& value);
/// The field `name` or, for bytes that are not UTF-8, `name`_base64.
std::optional<std::string> find_bytes(const json::object& object, std::string_view name);

/// Finds "disk.free_bytes" in {"disk":{"free_bytes":1}}. Null if it is absent.
const json::value* find_field(const json::value& document, std::string_view path);
const json::array* find_list(const json::value& document, std::string_view path);
json::array* find_list(json::value& document, std::string_view path);
/// These are empty if the field is absent.
std::optional<uint64_t> number_in(const json::value& document, std::string_view path);
const json::array& list_in(const json::value& document, std::string_view path);
std::string text_in(const json::value& document, std::string_view path);
std::string bytes_in(const json::value& document, std::string_view name);

}  // namespace multiraft::responses
