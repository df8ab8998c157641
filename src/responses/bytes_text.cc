#include "responses/bytes_text.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>

#include "base/base64.h"
#include "base/utf8.h"

namespace multiraft::responses {
namespace {

/// The compiler maps this to the vector instructions that every x86-64 and ARM64 CPU has. A
/// comparison yields -1 for each byte that matches, and 0 for the others.
using TextBlock = signed char __attribute__((vector_size(16)));
constexpr size_t kTextBlockBytes = sizeof(TextBlock);

TextBlock load_block(const char* at) {
  TextBlock block;
  std::memcpy(&block, at, sizeof block);
  return block;
}

std::array<uint64_t, 2> words_of(TextBlock block) {
  return std::bit_cast<std::array<uint64_t, 2>>(block);
}

bool has_match(TextBlock matches) {
  const auto [low, high] = words_of(matches);
  return (low | high) != 0;
}

/// The index of the first match, or the size of the block.
size_t first_match(TextBlock matches) {
  static_assert(std::endian::native == std::endian::little);
  const auto [low, high] = words_of(matches);
  return static_cast<size_t>(low != 0 ? std::countr_zero(low) : 64 + std::countr_zero(high)) / 8;
}

TextBlock match_controls(TextBlock block) { return (block & -0x20) == 0; }
TextBlock match_quotes(TextBlock block) { return (block == '"') | (block == '\\'); }
/// Bytes beyond ASCII are negative, so one comparison finds them and the control characters.
TextBlock match_not_plain(TextBlock block) { return (block < 0x20) | match_quotes(block); }

/// How many characters the escape of this byte adds: five for \u001f, one for \" and \\.
size_t added_by_escape(char c) {
  return static_cast<uint8_t>(c) < 0x20 ? 5 : (c == '"' || c == '\\' ? 1 : 0);
}

/// The length of a prefix that is ASCII and needs no escapes. It is the whole size if all bytes are
/// like that, and may otherwise be shorter than possible.
size_t plain_prefix(std::string_view bytes) {
  const char* const data = bytes.data();
  if (bytes.size() < kTextBlockBytes) {
    const auto is_plain = [](char c) {
      return static_cast<uint8_t>(c) < 0x80 && added_by_escape(c) == 0;
    };
    return std::ranges::all_of(bytes, is_plain) ? bytes.size() : 0;
  }
  const auto matches = [data](size_t at) { return match_not_plain(load_block(data + at)); };
  size_t at = 0;
  for (; at + 4 * kTextBlockBytes <= bytes.size(); at += 4 * kTextBlockBytes) {
    if (has_match(matches(at) | matches(at + kTextBlockBytes) | matches(at + 2 * kTextBlockBytes) |
                  matches(at + 3 * kTextBlockBytes))) {
      return at;
    }
  }
  // The last block overlaps the one before it.
  TextBlock found = matches(bytes.size() - kTextBlockBytes);
  for (size_t i = at; i + kTextBlockBytes < bytes.size(); i += kTextBlockBytes) found |= matches(i);
  return has_match(found) ? at : bytes.size();
}

size_t added_by_escapes(std::string_view text) {
  size_t added = 0;
  for (; text.size() >= kTextBlockBytes; text.remove_prefix(kTextBlockBytes)) {
    const TextBlock block = load_block(text.data());
    const auto [low, high] = words_of((match_controls(block) & 5) | (match_quotes(block) & 1));
    // The product has the sum of all bytes, which is at most 80, in its highest byte.
    added += ((low + high) * 0x0101'0101'0101'0101U) >> 56;
  }
  for (const char c : text) added += added_by_escape(c);
  return added;
}

char* write_character(char* out, char c) {
  constexpr std::string_view kHexDigits = "0123456789abcdef";
  const auto code = static_cast<uint8_t>(c);
  if (code < 0x20) {
    out = std::copy_n(code < 0x10 ? "\\u000" : "\\u001", 5, out);
    c = kHexDigits[code % 16];
  } else if (added_by_escape(c) > 0) {
    *out++ = '\\';
  }
  *out++ = c;
  return out;
}

char* write_escaped(char* out, std::string_view text) {
  while (text.size() >= kTextBlockBytes) {
    // The whole block fits, because the remaining output is no shorter than the remaining text.
    const TextBlock block = load_block(text.data());
    std::memcpy(out, &block, sizeof block);
    const TextBlock matches = match_controls(block) | match_quotes(block);
    if (!has_match(matches)) {
      out += kTextBlockBytes;
      text.remove_prefix(kTextBlockBytes);
      continue;
    }
    const size_t plain = first_match(matches);
    out += plain;
    text.remove_prefix(plain);
    // Escapes often come in runs.
    for (; !text.empty() && added_by_escape(text.front()) > 0; text.remove_prefix(1)) {
      out = write_character(out, text.front());
    }
  }
  for (const char c : text) out = write_character(out, c);
  return out;
}

}  // namespace

BytesText::BytesText(std::string_view bytes) : bytes_(bytes), size_(bytes.size()) {
  const std::string_view rest = bytes.substr(plain_prefix(bytes));
  if (rest.empty()) return;
  is_base64_ = !is_utf8(rest);
  size_ = is_base64_ ? base64_size(bytes.size()) : bytes.size() + added_by_escapes(rest);
}

BytesText BytesText::escaped(std::string_view text) {
  return {text, text.size() + added_by_escapes(text)};
}

char* BytesText::write(char* out) const {
  if (is_base64_) return write_base64(out, bytes_);
  return size_ == bytes_.size() ? std::copy_n(bytes_.data(), size_, out)
                                : write_escaped(out, bytes_);
}

void BytesText::append_to(std::string& out) const {
  if (size_ == bytes_.size()) {
    out += bytes_;
    return;
  }
  const size_t at = out.size();
  out.resize(at + size_);
  write(out.data() + at);
}

void BytesText::open_field(std::string& out, std::string_view name) const {
  using namespace std::string_view_literals;
  (out += '"').append(name).append(is_base64_ ? "_base64\":\""sv : "\":\""sv);
}

}  // namespace multiraft::responses
