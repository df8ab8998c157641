#include "backup/json_fields.h"

#include <boost/json/parse.hpp>
#include <charconv>

#include "base/base64.h"

namespace multiraft::backup {

json::value parse_document(std::string_view text) {
  boost::system::error_code error;
  json::value value = json::parse({text.data(), text.size()}, error);
  return error ? json::value() : value;
}

const json::value* field_of(const json::value& document, std::string_view name) {
  return document.is_object() ? document.as_object().if_contains({name.data(), name.size()})
                              : nullptr;
}

std::string text_of(const json::value& document, std::string_view name) {
  const json::value* value = field_of(document, name);
  return value != nullptr && value->is_string() ? std::string(value->as_string()) : std::string();
}

std::optional<uint64_t> number_of(const json::value& document, std::string_view name) {
  const json::value* value = field_of(document, name);
  if (value == nullptr) return std::nullopt;
  if (value->is_number()) return value->to_number<uint64_t>();
  const std::string digits = text_of(document, name);
  uint64_t out = 0;
  const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), out);
  if (digits.empty() || error != std::errc() || end != digits.data() + digits.size()) {
    return std::nullopt;
  }
  return out;
}

const json::array& items_of(const json::value& document, std::string_view name) {
  static const json::array kNone;
  const json::value* list = field_of(document, name);
  return list != nullptr && list->is_array() ? list->get_array() : kNone;
}

std::string bytes_of(const json::value& document, const std::string& name) {
  const std::string encoded = text_of(document, name + "_base64");
  if (encoded.empty()) return text_of(document, name);
  return decode_base64(encoded).value_or("");
}

}  // namespace multiraft::backup
