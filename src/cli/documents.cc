#include "cli/documents.h"

#include <algorithm>
#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <utility>

#include "base/base64.h"
#include "base/utf8.h"

namespace multiraft::cli {

client::Request make_request(std::string method, std::string target, const json::value& body) {
  if (body.is_null()) return {std::move(method), std::move(target), {}, {}, {}};
  return {std::move(method), std::move(target), {}, json::serialize(body), "application/json"};
}

client::Request make_post(std::string target, std::string json_text) {
  return {"POST", std::move(target), {}, std::move(json_text), "application/json"};
}

bool has_too_many_values(std::string_view json_text) {
  if (json_text.size() <= kJsonValuesMax) return false;
  size_t values = 0;
  bool is_in_string = false;
  for (size_t i = 0; i < json_text.size() && values <= kJsonValuesMax; ++i) {
    const char c = json_text[i];
    if (c == '\\') ++i;
    if (c == '"') is_in_string = !is_in_string;
    if (!is_in_string && (c == ',' || c == ':' || c == '[' || c == '{')) ++values;
  }
  return values > kJsonValuesMax;
}

json::value parse_json(std::string_view text) {
  if (has_too_many_values(text)) return nullptr;
  boost::system::error_code error;
  json::value value = json::parse(text, error);
  if (error) return nullptr;
  return value;
}

const json::value* find_field(const json::value& document, std::string_view path) {
  const json::value* at = &document;
  while (at != nullptr && !path.empty()) {
    const size_t dot = std::min(path.find('.'), path.size());
    at = at->is_object() ? at->get_object().if_contains(path.substr(0, dot)) : nullptr;
    path.remove_prefix(std::min(dot + 1, path.size()));
  }
  return at;
}

const json::array* find_list(const json::value& document, std::string_view path) {
  const json::value* field = find_field(document, path);
  return field != nullptr ? field->if_array() : nullptr;
}

json::array* find_list(json::value& document, std::string_view path) {
  return const_cast<json::array*>(find_list(std::as_const(document), path));
}

const json::array& list_in(const json::value& document, std::string_view path) {
  static const json::array kEmpty;
  const json::array* list = find_list(document, path);
  return list != nullptr ? *list : kEmpty;
}

std::string text_in(const json::value& document, std::string_view path) {
  const json::value* field = find_field(document, path);
  return field != nullptr && field->is_string() ? std::string(field->get_string()) : std::string();
}

std::string bytes_in(const json::value& document, const std::string& name) {
  std::string bytes = text_in(document, name);
  if (bytes.empty()) bytes = decode_base64(text_in(document, name + "_base64")).value_or("");
  return bytes;
}

void put_bytes(json::object& item, const std::string& name, std::string_view bytes) {
  if (is_utf8(bytes)) {
    item[name] = bytes;
  } else {
    item[name + "_base64"] = encode_base64(bytes);
  }
}

json::array member_ids(const json::value& group) {
  json::array ids;
  for (const json::value& member : list_in(group, "members")) ids.push_back(member.at("id"));
  return ids;
}

}  // namespace multiraft::cli
