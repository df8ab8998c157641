#pragma once
// Makes JSON texts that contain keys and values. JSON spells a byte with up to six characters, so a
// text is measured and counted in the budget before it exists, and is then written in place.

#include <absl/functional/function_ref.h>

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/memory_budget.h"
#include "http/body_stream.h"
#include "responses/bytes_text.h"

namespace multiraft::rest {

class TextWriter;

using WriteText = absl::FunctionRef<void(TextWriter&)>;

/// The text, counted in `budget` unless it is small. nullopt if the budget has no space for it.
std::optional<http::BodyPiece> make_charged_text(const std::shared_ptr<MemoryBudget>& budget,
                                                 WriteText write);

/// Collects the framing of a text, and only refers to the keys and values within it. The arguments
/// of append_text() and append_bytes() must therefore last until make_charged_text() returns.
class TextWriter {
 public:
  /// Only to append to, for everything except keys and values.
  std::string& text() { return framing_; }
  /// Like appending to text(), but without a copy.
  void append_text(std::string_view text);
  /// Like api::append_bytes().
  void append_bytes(std::string_view name, std::string_view bytes);
  /// A hint that saves allocations: the text will have this many keys with their values.
  void expect_items(size_t count);

 private:
  friend std::optional<http::BodyPiece> make_charged_text(const std::shared_ptr<MemoryBudget>&,
                                                          WriteText);

  struct Insertion {
    size_t at;  ///< Its position in `framing_`.
    responses::BytesText text;
  };

  explicit TextWriter(MemoryBudget* budget) : budget_(budget) {}
  size_t size() const { return framing_.size() + inserted_bytes_; }
  void insert(const responses::BytesText& text);
  void write(char* out) const;

  MemoryBudget* budget_;
  bool is_refused_ = false;  ///< The budget has no space even for a part of the text.
  std::string framing_;
  std::vector<Insertion> insertions_;
  size_t inserted_bytes_ = 0;
};

}  // namespace multiraft::rest
