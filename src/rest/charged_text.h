#pragma once
// Makes JSON texts that contain keys and values. JSON spells a byte with up to six characters, so a
// large text is measured and counted in the budget before it exists, and is then written in place.

#include <absl/functional/function_ref.h>

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/memory_budget.h"
#include "http/body_stream.h"

namespace multiraft::rest {

class TextWriter;

/// Writes a text. It may be called twice, and must write the same both times.
using WriteText = absl::FunctionRef<void(TextWriter&)>;

/// The text, counted in `budget` unless it is small. nullopt if the budget has no space for it.
std::optional<http::BodyPiece> make_charged_text(const std::shared_ptr<MemoryBudget>& budget,
                                                 WriteText write);

class TextWriter {
 public:
  /// Only to append to, for everything except keys and values. It holds the end of the text.
  std::string& text() { return text_; }
  /// Like appending to text(), but a large text is copied only once.
  void append_text(std::string_view text);
  /// Like api::append_bytes().
  void append_bytes(std::string_view name, std::string_view bytes);
  /// A hint that saves copies: the whole text will have about this size.
  void expect(size_t bytes);

 private:
  friend std::optional<http::BodyPiece> make_charged_text(const std::shared_ptr<MemoryBudget>&,
                                                          WriteText);

  /// True while `text_` has everything.
  bool is_whole() const { return passed_bytes_ == 0 && target_.empty(); }
  void append_in_slices(std::string_view name, std::string_view bytes);
  /// Empties `text_` into the target. Without one its bytes are only counted.
  void pass_on();
  void pass_on(std::string_view text);

  MemoryBudget* budget_ = nullptr;  ///< Set in the first pass.
  bool is_refused_ = false;         ///< The budget has no space even for a part of the text.
  std::string text_;
  size_t passed_bytes_ = 0;
  SharedBytes target_;  ///< Empty in the first pass.
};

}  // namespace multiraft::rest
