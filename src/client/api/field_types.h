#pragma once
// Finds the fields that responses::from_json() would skip because of their type.

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "responses/reader.h"

namespace multiraft::client_api {

/// Unknown fields, missing fields and null pass, because they differ between releases.
class FieldTypes {
 public:
  /// The field `required` may be null only if its member is Nullable.
  template <responses::HasFields Response>
  static bool match(const boost::json::object& object, std::string_view required) {
    FieldTypes types(object, required);
    Response response{};
    Response::fields(types, response);
    return types.matches_;
  }

  template <class Form, class T>
  void operator()(Form form, std::string_view name, const T& member, std::string_view = {}) {
    const Value* field = object_.if_contains(name);
    if (field == nullptr || (field->is_null() && name != required_)) return;
    matches_ = matches_ && fits(form, *field, member);
  }
  template <class T>
  void operator()(responses::BytesForm, std::string_view name, const T&, std::string_view = {}) {
    (*this)(responses::kText, name, std::string());
    (*this)(responses::kText, std::string(name) + "_base64", std::string());
  }

 private:
  using Value = boost::json::value;

  FieldTypes(const boost::json::object& object, std::string_view required)
      : object_(object), required_(required) {}

  // The last argument only chooses the overload.
  static bool fits(responses::TextForm, const Value& value, const std::string&) {
    return value.is_string();
  }
  static bool fits(responses::FlagForm, const Value& value, bool) { return value.is_bool(); }
  static bool fits(responses::NumberForm, const Value& value, uint64_t) {
    return responses::as_number(value).has_value();
  }
  static bool fits(responses::RealForm, const Value& value, double) { return value.is_number(); }
  static bool fits(responses::LabelsForm, const Value& value, const responses::Labels&) {
    return value.is_object();
  }
  template <responses::HasFields T>
  static bool fits(responses::ObjectForm, const Value& value, const T&) {
    return value.is_object() && match<T>(value.get_object(), {});
  }
  template <class Form, class T>
  static bool fits(Form form, const Value& value, const std::optional<T>&) {
    return fits(form, value, T{});
  }
  template <class Form, class T>
  static bool fits(Form form, const Value& value, const responses::Nullable<T>&) {
    return value.is_null() || fits(form, value, T{});
  }
  template <class Form, class T>
  static bool fits(Form form, const Value& value, const std::vector<T>&) {
    const boost::json::array* items = value.if_array();
    if (items == nullptr) return false;
    if (responses::HasFields<T> && items->size() > responses::kListedObjectsMax) return false;
    return std::all_of(items->begin(), items->end(),
                       [&](const Value& item) { return fits(form, item, T{}); });
  }

  const boost::json::object& object_;
  const std::string_view required_;
  bool matches_ = true;
};

}  // namespace multiraft::client_api
