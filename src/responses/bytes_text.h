#pragma once
// Spells keys and values in JSON: as a string if they are UTF-8, otherwise as base64.

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace multiraft::responses {

/// The text between the quotes, whose size is known before it is written. It refers to the bytes,
/// which must outlive it.
class BytesText {
 public:
  /// Chooses the spelling. Plain ASCII is read once, and binary data only up to its first invalid
  /// character.
  explicit BytesText(std::string_view bytes);
  /// Always a string, even if `text` is not UTF-8.
  static BytesText escaped(std::string_view text);
  /// For a text that needs no encoding, such as finished JSON.
  static BytesText verbatim(std::string_view text) { return {text, text.size()}; }

  size_t size() const { return size_; }
  /// Writes exactly size() characters, and returns their end.
  char* write(char* out) const;
  void append_to(std::string& out) const;
  /// Appends "key":" or "key_base64":". `name` must need no escapes.
  void open_field(std::string& out, std::string_view name) const;

 private:
  BytesText(std::string_view text, size_t size) : bytes_(text), size_(size) {}

  std::string_view bytes_;
  size_t size_;
  bool is_base64_ = false;
};

}  // namespace multiraft::responses
