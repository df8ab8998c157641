#pragma once
// Makes a response in which every field is present, and differs from the other ones of its form.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "responses/fields.h"

namespace multiraft::responses {

struct Filler {
  std::string_view bytes;  ///< The beginning of each field of the form kBytes.
  uint64_t count = 0;

  template <class Form, class T>
  void operator()(Form form, std::string_view, T& member, std::string_view = {}) {
    fill(form, member);
  }

  void fill(TextForm, std::string& text) { text = "\\\t\u00e9" + std::to_string(++count); }
  void fill(BytesForm, std::string& text) { text = std::string(bytes) + std::to_string(++count); }
  void fill(NumberForm, uint64_t& number) { number = UINT64_MAX - ++count; }
  void fill(RealForm, double& number) { number = static_cast<double>(++count) + 0.5; }
  void fill(LabelsForm, Labels& labels) {
    labels.pairs = {{"a\"", "b"}, {"c", std::to_string(++count)}};
  }
  static void fill(FlagForm, bool& flag) { flag = true; }
  template <HasFields T>
  void fill(ObjectForm, T& object) {
    T::fields(*this, object);
  }
  template <class Form, class T>
  void fill(Form form, std::optional<T>& member) {
    fill(form, member.emplace());
  }
  template <class Form, class T>
  void fill(Form form, Nullable<T>& member) {
    fill(form, member.value);
  }
  template <class Form, class T>
  void fill(Form form, std::vector<T>& items) {
    items.resize(2);
    for (T& item : items) fill(form, item);
  }
};

template <class Response>
Response filled(std::string_view bytes) {
  Response response{};
  Filler{bytes}.fill(kObject, response);
  return response;
}

}  // namespace multiraft::responses
