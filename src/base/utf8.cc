#include "base/utf8.h"

#include <array>
#include <cstdint>
#include <cstring>

#if defined(__x86_64__)
#include <immintrin.h>
#endif

namespace multiraft {
namespace {

/// True if the second byte makes the character overlong, a surrogate or larger than U+10FFFF.
bool is_out_of_range(uint8_t first, uint8_t second) {
  return (first == 0xe0 && second < 0xa0) || (first == 0xed && second > 0x9f) ||
         (first == 0xf0 && second < 0x90) || (first == 0xf4 && second > 0x8f);
}

#if defined(__x86_64__)

// The method is that of John Keiser and Daniel Lemire. Nearly every error shows in three nibbles of
// two adjacent bytes, so three table lookups find the errors of 32 bytes at once.

/// A kind of pair of bytes. Each field is a set of nibbles, with one bit for each.
struct BytePair {
  uint16_t first_high, first_low, second_high;
};
constexpr uint16_t nibbles(unsigned from, unsigned to) {
  return static_cast<uint16_t>((2U << to) - (1U << from));
}
constexpr uint16_t kAnyNibble = nibbles(0, 15);
constexpr uint16_t kContinuation = nibbles(8, 11);
constexpr std::array<BytePair, 8> kSuspectPairs = {{
    {nibbles(12, 15), kAnyNibble, kAnyNibble ^ kContinuation},         // A character is cut short.
    {nibbles(0, 7), kAnyNibble, kContinuation},                        // ASCII is continued.
    {nibbles(12, 12), nibbles(0, 1), kContinuation},                   // Overlong, two bytes.
    {nibbles(14, 14), nibbles(0, 0), nibbles(8, 9)},                   // Overlong, three bytes.
    {nibbles(14, 14), nibbles(13, 13), nibbles(10, 11)},               // A surrogate.
    {nibbles(15, 15), nibbles(4, 15), nibbles(9, 11)},                 // Above U+10FFFF.
    {nibbles(15, 15), nibbles(0, 0) | nibbles(5, 15), nibbles(8, 8)},  // Overlong, or above it.
    {kContinuation, kAnyNibble, kContinuation},  // Valid only as a third or fourth byte.
}};

/// For each nibble, the kinds of pairs that may have it in this field, with one bit for each.
constexpr std::array<uint8_t, 16> pairs_by_nibble(uint16_t BytePair::*field) {
  std::array<uint8_t, 16> table{};
  for (size_t nibble = 0; nibble < table.size(); ++nibble) {
    for (size_t kind = 0; kind < kSuspectPairs.size(); ++kind) {
      const unsigned set = kSuspectPairs[kind].*field;
      table[nibble] = static_cast<uint8_t>(table[nibble] | ((set >> nibble) & 1U) << kind);
    }
  }
  return table;
}
constexpr std::array<uint8_t, 16> kByFirstHigh = pairs_by_nibble(&BytePair::first_high);
constexpr std::array<uint8_t, 16> kByFirstLow = pairs_by_nibble(&BytePair::first_low);
constexpr std::array<uint8_t, 16> kBySecondHigh = pairs_by_nibble(&BytePair::second_high);

/// Looks up the low nibble of each byte.
__attribute__((target("avx2"))) inline __m256i look_up(const std::array<uint8_t, 16>& table,
                                                       __m256i bytes) {
  return _mm256_shuffle_epi8(
      _mm256_broadcastsi128_si256(_mm_loadu_si128(reinterpret_cast<const __m128i*>(table.data()))),
      bytes & _mm256_set1_epi8(15));
}

/// False if a byte of `block` may not follow the three bytes before it.
__attribute__((target("avx2"))) inline bool may_follow(__m256i previous, __m256i block) {
  if (_mm256_movemask_epi8(previous | block) == 0) return true;
  const __m256i middle = _mm256_permute2x128_si256(previous, block, 0x21);
  const __m256i one_before = _mm256_alignr_epi8(block, middle, 15);
  const __m256i suspects = look_up(kByFirstHigh, _mm256_srli_epi16(one_before, 4)) &
                           look_up(kByFirstLow, one_before) &
                           look_up(kBySecondHigh, _mm256_srli_epi16(block, 4));
  // The highest bit says that a byte must be the third or fourth of its character. The last kind of
  // pair has the same bit, so the two cancel out.
  const __m256i late_bytes =
      _mm256_subs_epu8(_mm256_alignr_epi8(block, middle, 14), _mm256_set1_epi8(0xe0 - 0x80)) |
      _mm256_subs_epu8(_mm256_alignr_epi8(block, middle, 13), _mm256_set1_epi8(0xf0 - 0x80));
  const __m256i errors = suspects ^ (late_bytes & _mm256_set1_epi8(-0x80));
  return _mm256_testz_si256(errors, errors) != 0;
}

__attribute__((target("avx2"))) bool are_utf8_blocks(std::string_view bytes) {
  __m256i previous = _mm256_setzero_si256();
  for (; bytes.size() >= sizeof(__m256i); bytes.remove_prefix(sizeof(__m256i))) {
    const __m256i block = _mm256_loadu_si256(reinterpret_cast<const __m256i*>(bytes.data()));
    if (!may_follow(previous, block)) return false;
    previous = block;
  }
  // At least one zero follows the rest, which exposes a last character that is incomplete.
  __m256i rest = _mm256_setzero_si256();
  std::memcpy(&rest, bytes.data(), bytes.size());
  return may_follow(previous, rest);
}

#endif

}  // namespace

size_t utf8_character_bytes(std::string_view bytes) {
  if (bytes.empty()) return 0;
  const auto first = static_cast<uint8_t>(bytes[0]);
  if (first < 0x80) return 1;
  const size_t size = first >= 0xf0 ? 4 : first >= 0xe0 ? 3 : 2;
  if (first < 0xc2 || first > 0xf4 || size > bytes.size()) return 0;
  for (size_t i = 1; i < size; ++i) {
    if ((static_cast<uint8_t>(bytes[i]) & 0xc0) != 0x80) return 0;
  }
  return is_out_of_range(first, static_cast<uint8_t>(bytes[1])) ? 0 : size;
}

bool is_utf8(std::string_view bytes) {
#if defined(__x86_64__)
  if (bytes.size() >= sizeof(__m256i) && __builtin_cpu_supports("avx2")) {
    return are_utf8_blocks(bytes);
  }
#endif
  while (!bytes.empty()) {
    // Check eight ASCII characters at a time.
    if (uint64_t word = 0; bytes.size() >= sizeof word) {
      std::memcpy(&word, bytes.data(), sizeof word);
      if ((word & 0x8080'8080'8080'8080U) == 0) {
        bytes.remove_prefix(sizeof word);
        continue;
      }
    }
    const size_t size = utf8_character_bytes(bytes);
    if (size == 0) return false;
    bytes.remove_prefix(size);
  }
  return true;
}

}  // namespace multiraft
