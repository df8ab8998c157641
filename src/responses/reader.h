#pragma once
// Reads a response from JSON. It may come from a node of any release or from a proxy, so reading
// never fails: unknown fields are ignored, and a member keeps its default if its field is missing
// or has another type. The caller checks the members that it cannot do without.

#include <boost/json/value.hpp>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "responses/fields.h"
#include "responses/json_fields.h"

namespace multiraft::responses {

/// A struct can take a hundred times the memory of an empty object, so a longer list counts as
/// missing. Nodes send at most 10,000 items in a page.
inline constexpr size_t kListedObjectsMax = 100'000;

class FieldReader {
 public:
  explicit FieldReader(const json::object& object) : object_(object) {}

  template <class Form, class T>
  void operator()(Form form, std::string_view name, T& member, std::string_view = {}) const {
    if (const json::value* field = object_.if_contains(name)) take(form, *field, member);
  }
  template <class T>
  void operator()(BytesForm, std::string_view name, T& member, std::string_view = {}) const {
    if (std::optional<std::string> bytes = find_bytes(object_, name)) member = std::move(*bytes);
  }

 private:
  // These return false, and leave `out` as it is, if the value has another type.
  static bool take(TextForm, const json::value& value, std::string& out) {
    if (value.is_string()) out = std::string_view(value.get_string());
    return value.is_string();
  }
  static bool take(FlagForm, const json::value& value, bool& out) {
    if (value.is_bool()) out = value.get_bool();
    return value.is_bool();
  }
  static bool take(NumberForm, const json::value& value, uint64_t& out) {
    const std::optional<uint64_t> number = as_number(value);
    if (number) out = *number;
    return number.has_value();
  }
  static bool take(RealForm, const json::value& value, double& out) {
    if (!value.is_number() || !std::isfinite(value.to_number<double>())) return false;
    out = value.to_number<double>();
    return true;
  }
  static bool take(LabelsForm, const json::value& value, Labels& out) {
    if (!value.is_object()) return false;
    for (const auto& field : value.get_object()) {
      const json::string* text = field.value().if_string();
      if (text != nullptr) out.pairs.emplace_back(field.key(), std::string_view(*text));
    }
    return true;
  }
  template <HasFields T>
  static bool take(ObjectForm, const json::value& value, T& out) {
    if (!value.is_object()) return false;
    const FieldReader reader(value.get_object());
    T::fields(reader, out);
    return true;
  }
  template <class Form, class T>
  static bool take(Form form, const json::value& value, std::optional<T>& out) {
    T taken{};
    if (!take(form, value, taken)) return false;
    out = std::move(taken);
    return true;
  }
  template <class Form, class T>
  static bool take(Form form, const json::value& value, Nullable<T>& out) {
    return value.is_null() || take(form, value, out.value);
  }
  /// An item of another type keeps its place, because positions in a list can have a meaning.
  template <class Form, class T>
  static bool take(Form form, const json::value& value, std::vector<T>& out) {
    if (!value.is_array()) return false;
    if (HasFields<T> && value.get_array().size() > kListedObjectsMax) return false;
    out.reserve(value.get_array().size());
    for (const json::value& item : value.get_array()) take(form, item, out.emplace_back());
    return true;
  }

  const json::object& object_;
};

template <HasFields Response>
Response from_json(const json::value& document) {
  Response response{};
  if (document.is_object()) {
    const FieldReader reader(document.get_object());
    Response::fields(reader, response);
  }
  return response;
}

template <HasFields Response>
Response from_text(std::string_view text) {
  return from_json<Response>(parse_json(text));
}

}  // namespace multiraft::responses
