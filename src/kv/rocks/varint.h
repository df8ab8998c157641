#pragma once
// Numbers with seven bits per byte, the lowest first. The highest bit says that a byte follows.

#include <cstddef>
#include <cstdint>
#include <string>

#include "base/bytes.h"

namespace multiraft::kv {

inline constexpr size_t kVarintBytesMax = 10;

/// Returns the end of what it has written.
inline char* write_varint(uint64_t number, char* out) {
  for (; number >= 0x80; number >>= 7) *out++ = static_cast<char>(number | 0x80);
  *out++ = static_cast<char>(number);
  return out;
}

inline void append_varint(uint64_t number, std::string& out) {
  for (; number >= 0x80; number >>= 7) out.push_back(static_cast<char>(number | 0x80));
  out.push_back(static_cast<char>(number));
}

inline uint64_t read_varint(ByteReader& in) {
  uint64_t number = 0;
  for (int shift = 0; shift < 64; shift += 7) {
    const uint8_t byte = in.u8();
    number |= uint64_t{byte & 0x7fU} << shift;
    if (byte < 0x80) return number;
  }
  in.fail();
  return 0;
}

}  // namespace multiraft::kv
