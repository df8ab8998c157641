#include "api/query.h"

#include <algorithm>

#include "api/text.h"
#include "base/base64.h"
#include "http/uri.h"

namespace multiraft::api {
namespace {

bool lists(std::string_view names, std::string_view name) {
  while (!names.empty()) {
    const size_t end = names.find(' ');
    if (names.substr(0, end) == name) return true;
    names.remove_prefix(end == std::string_view::npos ? names.size() : end + 1);
  }
  return false;
}

}  // namespace

std::string Query::parse(std::string_view query, std::string_view names, bool skips_unknown) {
  parameters_.clear();
  http::QueryParameter parameter;
  while (http::next_parameter(query, parameter)) {
    if (!lists(names, parameter.name)) {
      if (skips_unknown) continue;
      return quoted_name(parameter.name) + " is not a query parameter of this path" +
             (names.empty() ? "" : "; the known ones are: " + std::string(names));
    }
    if (parameter.name == "page_token" && parameter.value.empty()) continue;
    if (find(parameter.name) != nullptr) {
      return "the query parameter " + quoted_name(parameter.name) + " appears twice";
    }
    std::string encoded(parameter.value);
    std::replace(encoded.begin(), encoded.end(), '+', ' ');
    std::string value;
    if (!http::percent_decode(encoded, value)) {
      return "a % in the query is not followed by two hex digits; write a percent sign as %25";
    }
    parameters_.push_back({std::string(parameter.name), std::move(value)});
  }
  return {};
}

const std::string* Query::find(std::string_view name) const {
  for (const Parameter& parameter : parameters_) {
    if (parameter.name == name) return &parameter.value;
  }
  return nullptr;
}

std::string Query::take_bytes(std::string_view name, std::optional<std::string>& value) const {
  const std::string encoded_name = std::string(name) + "_base64";
  const std::string* const plain = find(name);
  const std::string* const encoded = find(encoded_name);
  if (plain != nullptr && encoded != nullptr) {
    return quoted_name(name) + " and " + quoted_name(encoded_name) +
           " mean the same: send only one of them";
  }
  if (plain != nullptr) value = *plain;
  if (encoded == nullptr) return {};
  // A plus sign that was not encoded arrives as a space.
  std::string text = *encoded;
  std::replace(text.begin(), text.end(), ' ', '+');
  value = decode_base64(text);
  return value ? std::string() : quoted_name(encoded_name) + " is not base64";
}

std::string Query::take_number(std::string_view name, uint64_t min, uint64_t max,
                               uint64_t& value) const {
  const std::string* const text = find(name);
  if (text == nullptr) return {};
  if (parse_number(*text, value) && value >= min && value <= max) return {};
  return quoted_name(name) + " is not a number from " + std::to_string(min) + " to " +
         std::to_string(max);
}

std::string Query::take_flag(std::string_view name, bool& value) const {
  const std::string* const text = find(name);
  if (text == nullptr) return {};
  value = text->empty() || *text == "true";
  return value || *text == "false" ? std::string() : quoted_name(name) + " must be true or false";
}

}  // namespace multiraft::api
