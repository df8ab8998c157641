#pragma once
// Inputs and a plain reference for the property tests of text encodings.

#include <cstdint>
#include <string>
#include <string_view>

#include "base/prng.h"

namespace multiraft {

/// Encodes any number below 2^21 in `size` bytes, even if the result is not valid UTF-8.
inline std::string utf8_pattern(uint64_t code, size_t size) {
  std::string bytes(size, static_cast<char>(code));
  for (size_t i = size - 1; i > 0; --i, code >>= 6) {
    bytes[i] = static_cast<char>(0x80 | (code & 63));
  }
  if (size > 1) bytes[0] = static_cast<char>((0xff00U >> size) | code);
  return bytes;
}

inline size_t shortest_utf8_size(uint64_t code) {
  return code < 0x80 ? 1 : code < 0x800 ? 2 : code < 0x10000 ? 3 : 4;
}

/// Follows the definition: each character is the shortest encoding of a Unicode scalar value.
inline bool is_utf8_by_definition(std::string_view bytes) {
  while (!bytes.empty()) {
    const auto first = static_cast<uint8_t>(bytes[0]);
    const size_t size = first < 0x80 ? 1 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
    uint64_t code = size == 1 ? first : first & (0x7fU >> size);
    for (const char c : bytes.substr(1, size - 1))
      code = code << 6 | (static_cast<uint8_t>(c) & 63U);
    if (code > 0x10ffff || (code >= 0xd800 && code <= 0xdfff)) return false;
    if (bytes.substr(0, size) != utf8_pattern(code, shortest_utf8_size(code))) return false;
    bytes.remove_prefix(size);
  }
  return true;
}

/// Letters with a varying share of control characters, quotes and long characters. About half of
/// the results have a changed byte, or end within a character.
inline std::string random_text(Prng& random) {
  const uint64_t size = random.below(random.chance(0.5) ? 40 : 300);
  const double share = random.chance(0.5) ? 0.02 : random.chance(0.5) ? 0.3 : 1;
  std::string text;
  while (text.size() < size) {
    uint64_t code = random.between('a', 'z');
    if (random.chance(share)) code = random.below(uint64_t{1} << random.between(5, 20));
    if (random.chance(share / 4)) code = random.chance(0.5) ? '"' : '\\';
    text += utf8_pattern(code, shortest_utf8_size(code));
  }
  if (size > 0 && random.chance(0.4)) text[random.below(size)] = static_cast<char>(random.next());
  if (random.chance(0.2)) text.resize(size);
  return text;
}

}  // namespace multiraft
