#pragma once
// Puts JSON into requests, and reads it from answers. An answer may come from an older node or from
// a proxy, so a field of another type counts as absent.

#include <boost/json/value.hpp>
#include <string>
#include <string_view>

#include "multiraft/client.h"

namespace multiraft::cli {

namespace json = boost::json;

/// The request has no body if `body` is null.
client::Request make_request(std::string method, std::string target,
                             const json::value& body = nullptr);
/// A POST whose body is serialized already.
client::Request make_post(std::string target, std::string json_text);

/// The tree of a document can take 25 times the memory of its text, so its size has its own limit.
inline constexpr size_t kJsonValuesMax = 5'000'000;
bool has_too_many_values(std::string_view json_text);
/// Null if the text is not JSON, or has too many values.
json::value parse_json(std::string_view text);
/// Finds "disk.free_bytes" in {"disk":{"free_bytes":1}}. Null if it is absent.
const json::value* find_field(const json::value& document, std::string_view path);
const json::array* find_list(const json::value& document, std::string_view path);
json::array* find_list(json::value& document, std::string_view path);
/// These are empty if the field is absent.
const json::array& list_in(const json::value& document, std::string_view path);
std::string text_in(const json::value& document, std::string_view path);
/// The field `name` or, for bytes that are not text, `name`_base64.
std::string bytes_in(const json::value& document, const std::string& name);
/// Sets the field that bytes_in() reads.
void put_bytes(json::object& item, const std::string& name, std::string_view bytes);
/// The ids of the nodes that have a group or a range.
json::array member_ids(const json::value& group);

}  // namespace multiraft::cli
