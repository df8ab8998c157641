#pragma once
// Reads text as people type it and as editors save it: configuration, keys, labels and lists. A
// form is either understood or refused with its cause (kInvalidArgument), never guessed at.
// Views point into the argument.

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "multiraft/status.h"

namespace multiraft {

/// Removes a UTF-8 byte order mark. Refuses UTF-16 and UTF-32.
Result<std::string_view> without_byte_order_mark(std::string_view bytes);

/// Removes blanks at both ends, also the no-break and zero-width ones that are copied from pages.
std::string_view trim_blanks(std::string_view text);

struct TypedLine {
  size_t number = 0;      ///< From 1.
  std::string_view text;  ///< Without its line end, but with its blanks.
};
/// The lines of a file that are neither blank nor a comment (#). They end with LF, CR LF or CR.
Result<std::vector<TypedLine>> typed_lines(std::string_view bytes);

/// A value without the blanks and the quotes around it, and without a comment behind it. A comment
/// begins with # after a blank. Within quotes every character stands for itself.
Result<std::string_view> typed_value(std::string_view text);

/// The trimmed items between commas, including empty ones. A blank text has none.
std::vector<std::string_view> typed_list(std::string_view text);

/// The bytes of a size such as "4096", "8GiB" or "500 MB". The case of the unit does not matter.
/// "8G" is refused, because programs disagree on whether it means GB or GiB.
Result<uint64_t> typed_size(std::string_view text);

/// True for the name or the value of a label: letters, digits and . _ - /
bool is_label_word(std::string_view text);

}  // namespace multiraft
