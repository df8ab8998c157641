#include "cli/tuple_text.h"

#include <absl/strings/escaping.h>

#include <algorithm>
#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <charconv>
#include <format>
#include <optional>
#include <string>
#include <utility>

namespace multiraft::cli {
namespace {
namespace tuple_text {

namespace json = boost::json;

/// Above the limit of Subspace::pack(), whose error names the real limit.
constexpr size_t kDepthMax = 64;

template <class T>
std::optional<TupleElement> parse_number_as(std::string_view text) {
  T number{};
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return TupleElement(number);
}

std::optional<TupleElement> parse_typed(std::string_view type, std::string text) {
  if (type == "float") return parse_number_as<double>(text);
  if (type == "int") {
    return text.starts_with('-') ? parse_number_as<int64_t>(text) : parse_number_as<uint64_t>(text);
  }
  if (type == "uuid") std::erase(text, '-');
  if (text.size() % 2 != 0) return std::nullopt;
  std::string bytes;
  for (const char* at = text.data(); at != text.data() + text.size(); at += 2) {
    uint8_t byte = 0;
    if (std::from_chars(at, at + 2, byte, 16).ptr != at + 2) return std::nullopt;
    bytes += static_cast<char>(byte);
  }
  if (type == "bytes") return TupleElement(TupleBytes{std::move(bytes)});
  TupleUuid uuid;
  if (type != "uuid" || bytes.size() != uuid.bytes.size()) return std::nullopt;
  std::ranges::copy(bytes, uuid.bytes.begin());
  return TupleElement(uuid);
}

/// A plain floating-point number is refused, because JSON also turns too large an integer into one.
std::optional<TupleElement> parse_scalar(const json::value& value) {
  if (value.is_null()) return TupleElement();
  if (value.is_bool()) return TupleElement(value.get_bool());
  if (value.is_int64()) return TupleElement(value.get_int64());
  if (value.is_uint64()) return TupleElement(value.get_uint64());
  if (value.is_string()) return TupleElement(std::string(value.get_string()));
  if (!value.is_object() || value.get_object().size() != 1) return std::nullopt;
  const json::key_value_pair& typed = *value.get_object().begin();
  if (!typed.value().is_string()) return std::nullopt;
  return parse_typed(typed.key(), std::string(typed.value().get_string()));
}

Result<Tuple> parse_elements(const json::array& values) {
  Tuple tuple;
  for (const json::value& value : values) {
    if (value.is_array()) {
      Result<Tuple> nested = parse_elements(value.get_array());
      if (!nested) return nested;
      tuple.emplace_back(NestedTuple{std::move(*nested)});
    } else if (std::optional<TupleElement> element = parse_scalar(value)) {
      tuple.push_back(std::move(*element));
    } else {
      return Status(StatusCode::kInvalidArgument,
                    "--tuple cannot contain " + json::serialize(value) +
                        R"(: use text, 64-bit integers, true, false, null, arrays, )"
                        R"({"float":"1.5"}, {"bytes":"HEX"} or {"uuid":"UUID"})");
    }
  }
  return tuple;
}

json::value typed_json(std::string_view type, const std::string& text) {
  json::object typed;
  typed[type] = text;
  return typed;
}

json::value element_to_json(const TupleElement& element) {
  if (const auto* truth = element.get_if<bool>()) return *truth;
  if (const auto* number = element.get_if<int64_t>()) return *number;
  if (const auto* number = element.get_if<uint64_t>()) return *number;
  if (const auto* text = element.get_if<std::string>()) return json::string(*text);
  if (const auto* nested = element.get_if<NestedTuple>()) return tuple_to_json(nested->elements);
  if (const auto* number = element.get_if<double>()) {
    return typed_json("float", std::format("{}", *number));
  }
  if (const auto* bytes = element.get_if<TupleBytes>()) {
    return typed_json("bytes", absl::BytesToHexString(bytes->bytes));
  }
  if (const auto* uuid = element.get_if<TupleUuid>()) {
    std::string text = absl::BytesToHexString(std::string(uuid->bytes.begin(), uuid->bytes.end()));
    for (const size_t dash : {8U, 13U, 18U, 23U}) text.insert(dash, "-");
    return typed_json("uuid", text);
  }
  return nullptr;
}

}  // namespace tuple_text
}  // namespace

Result<Tuple> parse_tuple(std::string_view text) {
  boost::system::error_code error;
  boost::json::parse_options options;
  options.max_depth = tuple_text::kDepthMax;
  const boost::json::value value = boost::json::parse(text, error, {}, options);
  if (error || !value.is_array()) {
    return Status(StatusCode::kInvalidArgument,
                  R"(--tuple must be a JSON array, such as '[17,"ada"]')");
  }
  return tuple_text::parse_elements(value.get_array());
}

boost::json::array tuple_to_json(const Tuple& tuple) {
  boost::json::array values;
  for (const TupleElement& element : tuple) values.push_back(tuple_text::element_to_json(element));
  return values;
}

}  // namespace multiraft::cli
