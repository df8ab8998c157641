#include "rest/charged_text.h"

#include <algorithm>

#include "admission/meter.h"
#include "base/assert.h"
#include "base/limits.h"

namespace multiraft::rest {
namespace {

/// A text of up to this size takes no more space in the framing than a reference to it would.
constexpr size_t kCopiedTextBytesMax = 40;
/// Longer values are measured only if the budget has space for at least their own size.
constexpr size_t kAlwaysMeasuredBytesMax = 48 * limits::kKiB;
/// Escaping takes a few times as long as copying.
constexpr admission::Cost kCostPerTextByte = 4;

bool has_space(MemoryBudget& budget, size_t bytes) {
  if (!budget.take(bytes)) return false;
  budget.give_back(bytes);
  return true;
}

}  // namespace

std::optional<http::BodyPiece> make_charged_text(const std::shared_ptr<MemoryBudget>& budget,
                                                 WriteText write) {
  TextWriter writer(budget.get());
  write(writer);
  const size_t size = writer.size();
  admission::Meter::count(kCostPerTextByte * size);
  if (writer.is_refused_) return std::nullopt;
  http::BodyPiece piece;
  if (size >= kChargedBytesMin) {
    piece.charge = MemoryCharge::take(budget, size);
    if (!piece.charge) return std::nullopt;
  }
  piece.bytes = SharedBytes::make(size, [&writer](char* out) { writer.write(out); });
  return piece;
}

void TextWriter::expect_items(size_t count) {
  constexpr size_t kItemBytes = 96;
  framing_.reserve((count + 2) * kItemBytes);
  insertions_.reserve(count);
}

void TextWriter::append_text(std::string_view text) {
  insert(responses::BytesText::verbatim(text));
}

void TextWriter::append_bytes(std::string_view name, std::string_view bytes) {
  // Measuring reads every byte. Hundreds of watches that wait for memory would stall the worker.
  if (bytes.size() > kAlwaysMeasuredBytesMax && !is_refused_) {
    is_refused_ = !has_space(*budget_, size() + bytes.size());
  }
  if (is_refused_) return;
  const responses::BytesText text(bytes);
  text.open_field(framing_, name);
  insert(text);
  framing_ += '"';
}

void TextWriter::insert(const responses::BytesText& text) {
  if (text.size() <= kCopiedTextBytesMax) return text.append_to(framing_);
  insertions_.push_back({framing_.size(), text});
  inserted_bytes_ += text.size();
}

void TextWriter::write(char* out) const {
  const char* const end = out + size();
  size_t done = 0;
  for (const Insertion& insertion : insertions_) {
    out = insertion.text.write(std::copy_n(framing_.data() + done, insertion.at - done, out));
    done = insertion.at;
  }
  out = std::copy_n(framing_.data() + done, framing_.size() - done, out);
  MR_ASSERT(out == end);
}

}  // namespace multiraft::rest
