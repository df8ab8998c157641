#pragma once
// Writes a response as JSON, in the order of its fields and without a tree in between.

#include <charconv>
#include <cstdint>
#include <cstring>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/range_groups.h"
#include "responses/bytes_text.h"
#include "responses/fields.h"

namespace multiraft::responses {

std::string real_text(RealForm form, double number);

/// The simplest output. rest::TextWriter is another one, which does not copy keys and values.
struct StringOutput {
  std::string json;

  std::string& text() { return json; }
  void append_bytes(std::string_view name, std::string_view bytes) {
    const BytesText spelled(bytes);
    spelled.open_field(json, name);
    spelled.append_to(json);
    json += '"';
  }
};

/// Names, numbers and punctuation are collected in a buffer, because appending each of them to a
/// string would take twice as long. Inlining lets the compiler copy them with their known sizes.
template <class Output>
class FieldWriter {
 public:
  template <class Response>
  static void write(Output& output, const Response& response) {
    FieldWriter writer(output);
    writer.value(kObject, response);
    writer.flush();
  }

  template <class Form, class T>
  [[gnu::always_inline]] void operator()(Form form, std::string_view name, const T& member,
                                         std::string_view = {}) {
    if (!std::exchange(is_first_field_, false)) put(",");
    if constexpr (std::is_same_v<Form, BytesForm>) {
      flush();
      output_.append_bytes(name, member);
    } else {
      put("\"");
      put(name);
      put("\":");
      value(form, member);
    }
  }
  template <class Form, class T>
  [[gnu::always_inline]] void operator()(Form form, std::string_view name,
                                         const std::optional<T>& member, std::string_view = {}) {
    if (member) (*this)(form, name, *member);
  }

 private:
  static constexpr size_t kBufferBytes = 256;
  static constexpr size_t kDigitsMax = 20;

  explicit FieldWriter(Output& output) : output_(output) {}

  [[gnu::always_inline]] void flush() {
    if (size_ != 1) return append_buffer();
    output_.text() += buffer_[0];
    size_ = 0;
  }
  void append_buffer() { output_.text().append(buffer_, std::exchange(size_, 0)); }
  /// Only for names and other constants, which are shorter than the buffer.
  [[gnu::always_inline]] void put(std::string_view text) {
    MR_ASSERT(text.size() <= kBufferBytes);
    if (size_ + text.size() > kBufferBytes) [[unlikely]]
      append_buffer();
    const size_t at = size_;
    std::memcpy(buffer_ + at, text.data(), text.size());
    size_ = at + text.size();
  }

  void value(TextForm, std::string_view text) {
    put("\"");
    flush();
    BytesText::escaped(text).append_to(output_.text());
    put("\"");
  }
  void value(RealForm form, double number) {
    flush();
    output_.text() += real_text(form, number);
  }
  void value(LabelsForm, const Labels& labels) {
    put("{");
    for (const auto& label : labels.pairs) {
      if (&label != labels.pairs.data()) put(",");
      value(kText, label.first);
      put(":");
      value(kText, label.second);
    }
    put("}");
  }
  void value(FlagForm, bool flag) { flag ? put("true") : put("false"); }
  [[gnu::always_inline]] void value(NumberForm form, uint64_t number) {
    const bool is_quoted =
        form.quotes == NumberForm::Quotes::kAlways ||
        (form.quotes == NumberForm::Quotes::kForRanges && is_range_group(GroupId(number)));
    if (is_quoted) put("\"");
    if (size_ + kDigitsMax > kBufferBytes) append_buffer();
    const char* end = std::to_chars(buffer_ + size_, buffer_ + kBufferBytes, number).ptr;
    size_ = static_cast<size_t>(end - buffer_);
    if (is_quoted) put("\"");
  }
  template <HasFields T>
  void value(ObjectForm, const T& object) {
    put("{");
    is_first_field_ = true;
    T::fields(*this, object);
    is_first_field_ = false;
    put("}");
  }
  template <class Form, class T>
  void value(Form form, const Nullable<T>& member) {
    member.value ? value(form, *member.value) : put("null");
  }
  template <class Form, class T>
  void value(Form form, const std::vector<T>& items) {
    list(form, items.size(), [&items](size_t i) -> const T& { return items[i]; });
  }
  template <class Form, class T>
  void value(Form form, const LazyList<T>& items) {
    list(form, items.size, items.item);
  }
  template <class Form, class ItemAt>
  void list(Form form, size_t size, const ItemAt& item_at) {
    put("[");
    for (size_t i = 0; i < size; ++i) {
      if (i > 0) put(",");
      value(form, item_at(i));
    }
    put("]");
  }

  Output& output_;
  bool is_first_field_ = true;
  size_t size_ = 0;
  char buffer_[kBufferBytes];
};

/// Appends one object. The output may keep referring to the fields of the form kBytes.
template <class Output, class Response>
void write_json(Output& output, const Response& response) {
  FieldWriter<Output>::write(output, response);
}

/// One object, without a line feed.
template <class Response>
std::string json_text(const Response& response) {
  StringOutput output;
  write_json(output, response);
  return std::move(output.json);
}

/// The body of a response, which ends with a line feed.
template <class Response>
std::string body_text(const Response& response) {
  return json_text(response) + '\n';
}

}  // namespace multiraft::responses
