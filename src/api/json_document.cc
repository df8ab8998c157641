#include "api/json_document.h"

#include <algorithm>
#include <boost/json/basic_parser_impl.hpp>
#include <boost/json/parse.hpp>

#include "base/typed_text.h"

namespace multiraft::api {
namespace {

namespace json = boost::json;
using Error = boost::system::error_code;

/// Counts what a text contains, and stops at the limits.
struct ContentCounter {
  static constexpr size_t max_object_size = static_cast<size_t>(-1);
  static constexpr size_t max_array_size = static_cast<size_t>(-1);
  static constexpr size_t max_key_size = static_cast<size_t>(-1);
  static constexpr size_t max_string_size = static_cast<size_t>(-1);

  explicit ContentCounter(DocumentLimits& given) : limits(given) {}

  bool count(size_t more_values, size_t more_bytes, Error& error) {
    values += more_values;
    text_bytes += more_bytes;
    limits.exceeded = values > limits.values_max || text_bytes > limits.text_bytes_max;
    if (limits.exceeded) error = json::error::syntax;
    return !limits.exceeded;
  }

  DocumentLimits& limits;
  size_t values = 0;
  size_t text_bytes = 0;
  size_t fields = 0;  ///< Of all objects. The document has fewer if a field was repeated.

  bool on_document_begin(Error&) { return true; }
  bool on_document_end(Error&) { return true; }
  bool on_object_begin(Error& e) { return count(1, 0, e); }
  bool on_object_end(size_t, Error&) { return true; }
  bool on_array_begin(Error& e) { return count(1, 0, e); }
  bool on_array_end(size_t, Error&) { return true; }
  bool on_key_part(json::string_view text, size_t, Error& e) { return count(0, text.size(), e); }
  bool on_key(json::string_view text, size_t, Error& e) {
    ++fields;
    return count(0, text.size(), e);
  }
  bool on_string_part(json::string_view text, size_t, Error& e) { return count(0, text.size(), e); }
  bool on_string(json::string_view text, size_t, Error& e) { return count(1, text.size(), e); }
  bool on_number_part(json::string_view, Error&) { return true; }
  bool on_int64(int64_t, json::string_view, Error& e) { return count(1, 0, e); }
  bool on_uint64(uint64_t, json::string_view, Error& e) { return count(1, 0, e); }
  bool on_double(double, json::string_view, Error& e) { return count(1, 0, e); }
  bool on_bool(bool, Error& e) { return count(1, 0, e); }
  bool on_null(Error& e) { return count(1, 0, e); }
  bool on_comment_part(json::string_view, Error&) { return true; }
  bool on_comment(json::string_view, Error&) { return true; }
};

size_t fields_of(const json::value& value) {
  size_t fields = 0;
  if (value.is_object()) {
    fields = value.get_object().size();
    for (const auto& field : value.get_object()) fields += fields_of(field.value());
  } else if (value.is_array()) {
    for (const json::value& element : value.get_array()) fields += fields_of(element);
  }
  return fields;
}

}  // namespace

std::string parse_document(std::string_view body, json::value& out) {
  DocumentLimits limits;
  return parse_document(body, out, limits);
}

std::string parse_document(std::string_view body, json::value& out, DocumentLimits& limits) {
  const Result<std::string_view> text = without_byte_order_mark(body);
  if (!text) return "the body is not valid JSON: " + text.status().message();
  Error error;
  json::basic_parser<ContentCounter> counter(json::parse_options(), limits);
  const size_t used = counter.write_some(false, text->data(), text->size(), error);
  if (limits.exceeded) {
    return "the body has more than " + std::to_string(limits.values_max) + " JSON values or " +
           std::to_string(limits.text_bytes_max) + " bytes of strings: send it in parts";
  }
  if (!error) out = json::parse({text->data(), text->size()}, error, out.storage());
  if (error) {
    const std::string_view before = text->substr(0, used);
    const size_t line = 1 + static_cast<size_t>(std::ranges::count(before, '\n'));
    const size_t column = used - (before.rfind('\n') + 1) + 1;
    return "the body is not valid JSON: " + error.message() + " near line " + std::to_string(line) +
           ", column " + std::to_string(column);
  }
  if (counter.handler().fields != fields_of(out)) return "a field of the body appears twice";
  return {};
}

std::optional<uint64_t> whole_number(const json::value& value) {
  if (!value.is_uint64() && !(value.is_int64() && value.get_int64() >= 0)) return std::nullopt;
  return value.to_number<uint64_t>();
}

}  // namespace multiraft::api
