#include "responses/json_fields.h"

#include <algorithm>
#include <boost/json/parse.hpp>
#include <charconv>
#include <utility>

#include "base/base64.h"

namespace multiraft::responses {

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

std::optional<uint64_t> as_number(const json::value& value) {
  if (const json::string* digits = value.if_string()) {
    uint64_t number = 0;
    const auto [end, error] = std::from_chars(digits->begin(), digits->end(), number);
    return error == std::errc() && end == digits->end() ? std::optional(number) : std::nullopt;
  }
  boost::system::error_code error;
  const auto number = value.to_number<uint64_t>(error);
  return error ? std::nullopt : std::optional(number);
}

std::optional<std::string> find_bytes(const json::object& object, std::string_view name) {
  if (const json::value* text = object.if_contains(name); text != nullptr && text->is_string()) {
    return std::string(text->get_string());
  }
  const json::value* encoded = object.if_contains(std::string(name) + "_base64");
  // Empty bytes are UTF-8. Taken for the end of a span, they would include all later keys.
  if (encoded == nullptr || !encoded->is_string() || encoded->get_string().empty()) {
    return std::nullopt;
  }
  return decode_base64(encoded->get_string());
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

std::optional<uint64_t> number_in(const json::value& document, std::string_view path) {
  const json::value* field = find_field(document, path);
  return field != nullptr ? as_number(*field) : std::nullopt;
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

std::string bytes_in(const json::value& document, std::string_view name) {
  return document.is_object() ? find_bytes(document.get_object(), name).value_or("") : "";
}

}  // namespace multiraft::responses
