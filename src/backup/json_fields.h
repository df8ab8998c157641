#pragma once
// Reads the JSON of responses. A response may come from an older node or from a proxy, so a field
// of another type counts as absent.

#include <boost/json/value.hpp>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace multiraft::backup {

namespace json = boost::json;

/// Null if the text is not JSON.
json::value parse_document(std::string_view text);
const json::value* field_of(const json::value& document, std::string_view name);
/// Numbers of 64 bits come as texts.
std::optional<uint64_t> number_of(const json::value& document, std::string_view name);
/// These are empty if the field is absent.
std::string text_of(const json::value& document, std::string_view name);
const json::array& items_of(const json::value& document, std::string_view name);
/// The field `name` or, for bytes that are not UTF-8, `name`_base64.
std::string bytes_of(const json::value& document, const std::string& name);

}  // namespace multiraft::backup
