#include "rest/charged_text.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "admission/meter.h"
#include "api/text.h"
#include "base/assert.h"
#include "base/coverage.h"
#include "base/limits.h"

namespace multiraft::rest {
namespace {

/// A text of up to this size, such as a full page of ordinary values, is written only once.
constexpr size_t kWholeTextBytesMax = 6 * limits::kMiB;
/// A multiple of three, so that base64 pads only the last slice.
constexpr size_t kTextSliceBytes = 48 * limits::kKiB;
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
  TextWriter first;
  first.budget_ = budget.get();
  write(first);
  const size_t size = first.passed_bytes_ + first.text_.size();
  admission::Meter::count(kCostPerTextByte * size);
  if (first.is_refused_) return std::nullopt;
  http::BodyPiece piece;
  if (size >= kChargedBytesMin) {
    piece.charge = MemoryCharge::take(budget, size);
    if (!piece.charge) return std::nullopt;
  }
  if (first.is_whole()) {
    piece.bytes = SharedBytes::copy_of(first.text_);
    return piece;
  }
  MR_COVERAGE("rest: a large text is written in place");
  TextWriter second;
  second.target_ = SharedBytes::allocate(size);
  write(second);
  second.pass_on();
  MR_ASSERT(second.passed_bytes_ == size);
  piece.bytes = std::move(second.target_);
  return piece;
}

void TextWriter::expect(size_t bytes) {
  if (is_whole() && bytes <= kWholeTextBytesMax) text_.reserve(bytes);
}

void TextWriter::append_text(std::string_view text) {
  if (text.size() <= kTextSliceBytes) {
    text_ += text;
    return;
  }
  pass_on();
  pass_on(text);
}

void TextWriter::append_bytes(std::string_view name, std::string_view bytes) {
  if (bytes.size() <= kTextSliceBytes) {
    api::append_bytes(text_, name, bytes);
  } else if (!target_.empty()) {
    append_in_slices(name, bytes);
  } else if (is_refused_ || !has_space(*budget_, passed_bytes_ + text_.size() + bytes.size())) {
    // Measuring reads every byte. Hundreds of watches that wait for memory would stall the worker.
    is_refused_ = true;
  } else if (const size_t size = api::bytes_text_size(name, bytes);
             is_whole() && text_.size() + size <= kWholeTextBytesMax) {
    text_.reserve(text_.size() + size + limits::kKiB);
    api::append_bytes(text_, name, bytes);
  } else {
    passed_bytes_ += size;
  }
  if (text_.size() > (is_whole() ? kWholeTextBytesMax : kTextSliceBytes)) pass_on();
}

void TextWriter::append_in_slices(std::string_view name, std::string_view bytes) {
  const bool is_text = api::is_utf8(bytes);
  text_.append("\"").append(name).append(is_text ? "\":\"" : "_base64\":\"");
  for (size_t at = 0; at < bytes.size(); at += kTextSliceBytes) {
    const std::string_view slice = bytes.substr(at, kTextSliceBytes);
    is_text ? api::append_escaped(text_, slice) : api::append_base64(text_, slice);
    pass_on();
  }
  text_ += '"';
}

void TextWriter::pass_on() {
  pass_on(text_);
  text_.clear();
}

void TextWriter::pass_on(std::string_view text) {
  if (!target_.empty()) {
    MR_ASSERT(passed_bytes_ + text.size() <= target_.size());
    std::memcpy(target_.mutable_data() + passed_bytes_, text.data(), text.size());
  }
  passed_bytes_ += text.size();
}

}  // namespace multiraft::rest
