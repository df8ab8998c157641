#include "base/base64.h"

#include <algorithm>
#include <array>

#if defined(__x86_64__)
#include <immintrin.h>
#endif

namespace multiraft {
namespace {

constexpr std::string_view kStandardDigits =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
constexpr std::string_view kUrlDigits =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

constexpr uint8_t kNoDigit = 0xff;
constexpr std::array<uint8_t, 256> make_digit_values() {
  std::array<uint8_t, 256> values{};
  values.fill(kNoDigit);
  for (uint8_t i = 0; i < 64; ++i) {
    values[static_cast<uint8_t>(kStandardDigits[i])] = i;
    values[static_cast<uint8_t>(kUrlDigits[i])] = i;
  }
  return values;
}
constexpr std::array<uint8_t, 256> kDigitValues = make_digit_values();

/// Encodes one to three bytes as two to four digits.
inline char* encode_group(char* out, const char* in, size_t bytes, std::string_view digits) {
  const auto byte = [&](size_t i) { return i < bytes ? uint32_t{static_cast<uint8_t>(in[i])} : 0; };
  const uint32_t group = byte(0) << 16 | byte(1) << 8 | byte(2);
  *out++ = digits[group >> 18];
  *out++ = digits[(group >> 12) & 63];
  if (bytes > 1) *out++ = digits[(group >> 6) & 63];
  if (bytes > 2) *out++ = digits[group & 63];
  return out;
}

/// Decodes two to four digits as one to three bytes. Returns null if a character is not a digit.
inline char* decode_group(char* out, const char* in, size_t digits) {
  const auto value = [&](size_t i) {
    return i < digits ? uint32_t{kDigitValues[static_cast<uint8_t>(in[i])]} : 0;
  };
  if ((value(0) | value(1) | value(2) | value(3)) == kNoDigit) return nullptr;
  const uint32_t group = value(0) << 18 | value(1) << 12 | value(2) << 6 | value(3);
  *out++ = static_cast<char>(group >> 16);
  if (digits > 2) *out++ = static_cast<char>(group >> 8);
  if (digits > 3) *out++ = static_cast<char>(group);
  return out;
}

#if defined(__x86_64__)

// The method is that of Wojciech Muła and Daniel Lemire. Both functions take whole blocks from the
// front of their input, and leave the rest to the portable code.

__attribute__((target("avx2"))) char* encode_blocks(char* out, std::string_view& input,
                                                    std::string_view digits) {
  const __m256i spread =
      _mm256_broadcastsi128_si256(_mm_setr_epi8(1, 0, 2, 1, 4, 3, 5, 4, 7, 6, 8, 7, 10, 9, 11, 10));
  // The distance from a value to its digit, by the class that the loop computes.
  constexpr char kToNumeral = '0' - 52;
  const __m256i distances = _mm256_broadcastsi128_si256(_mm_setr_epi8(
      'a' - 26, kToNumeral, kToNumeral, kToNumeral, kToNumeral, kToNumeral, kToNumeral, kToNumeral,
      kToNumeral, kToNumeral, kToNumeral, static_cast<char>(digits[62] - 62),
      static_cast<char>(digits[63] - 63), 'A', 0, 0));
  std::string_view bytes = input;
  // A block has 24 bytes, but the load of its second half reads four more.
  for (; bytes.size() >= 28; bytes.remove_prefix(24), out += 32) {
    const __m256i groups =
        _mm256_shuffle_epi8(_mm256_loadu2_m128i(reinterpret_cast<const __m128i*>(bytes.data() + 12),
                                                reinterpret_cast<const __m128i*>(bytes.data())),
                            spread);
    // The multiplications shift each six bits into a byte of their own.
    const __m256i values =
        _mm256_or_si256(_mm256_mulhi_epu16(_mm256_and_si256(groups, _mm256_set1_epi32(0x0fc0fc00)),
                                           _mm256_set1_epi32(0x04000040)),
                        _mm256_mullo_epi16(_mm256_and_si256(groups, _mm256_set1_epi32(0x003f03f0)),
                                           _mm256_set1_epi32(0x01000010)));
    // The class is 13 for capital letters, 0 for small letters, and 1 to 12 for the other digits.
    const __m256i is_capital = _mm256_cmpgt_epi8(_mm256_set1_epi8(26), values);
    const __m256i classes = _mm256_or_si256(_mm256_subs_epu8(values, _mm256_set1_epi8(51)),
                                            _mm256_and_si256(is_capital, _mm256_set1_epi8(13)));
    _mm256_storeu_si256(reinterpret_cast<__m256i*>(out),
                        _mm256_add_epi8(values, _mm256_shuffle_epi8(distances, classes)));
  }
  input = bytes;
  return out;
}

/// One more than the value of each character from `first` to `last`, and zero for all others.
__attribute__((target("avx2"))) inline __m256i ranks_within(__m256i text, char first, char last,
                                                            int first_value) {
  const __m256i is_within =
      _mm256_andnot_si256(_mm256_cmpgt_epi8(text, _mm256_set1_epi8(last)),
                          _mm256_cmpgt_epi8(text, _mm256_set1_epi8(static_cast<char>(first - 1))));
  return _mm256_and_si256(
      is_within,
      _mm256_add_epi8(text, _mm256_set1_epi8(static_cast<char>(first_value + 1 - first))));
}

/// The same for the two characters that the alphabets have for one value.
__attribute__((target("avx2"))) inline __m256i ranks_of(__m256i text, size_t value) {
  return _mm256_and_si256(
      _mm256_or_si256(_mm256_cmpeq_epi8(text, _mm256_set1_epi8(kStandardDigits[value])),
                      _mm256_cmpeq_epi8(text, _mm256_set1_epi8(kUrlDigits[value]))),
      _mm256_set1_epi8(static_cast<char>(value + 1)));
}

/// Stops before a block with a character that is not a digit.
__attribute__((target("avx2"))) char* decode_blocks(char* out, std::string_view& input) {
  const __m256i gather = _mm256_broadcastsi128_si256(
      _mm_setr_epi8(2, 1, 0, 6, 5, 4, 10, 9, 8, 14, 13, 12, -1, -1, -1, -1));
  std::string_view text = input;
  // A block yields 24 bytes, but its store writes 32. The next twelve digits have space for those.
  for (; text.size() >= 32 + 12; text.remove_prefix(32), out += 24) {
    const __m256i block = _mm256_loadu_si256(reinterpret_cast<const __m256i*>(text.data()));
    const __m256i ranks = ranks_within(block, 'A', 'Z', 0) | ranks_within(block, 'a', 'z', 26) |
                          ranks_within(block, '0', '9', 52) | ranks_of(block, 62) |
                          ranks_of(block, 63);
    const __m256i values = _mm256_sub_epi8(ranks, _mm256_set1_epi8(1));
    if (_mm256_movemask_epi8(values) != 0) break;
    // The multiplications join two values to 12 bits, and then two of those to 24 bits.
    const __m256i groups = _mm256_madd_epi16(
        _mm256_maddubs_epi16(values, _mm256_set1_epi32(0x01400140)), _mm256_set1_epi32(0x00011000));
    _mm256_storeu_si256(reinterpret_cast<__m256i*>(out),
                        _mm256_permutevar8x32_epi32(_mm256_shuffle_epi8(groups, gather),
                                                    _mm256_setr_epi32(0, 1, 2, 4, 5, 6, 3, 7)));
  }
  input = text;
  return out;
}

#endif

enum class UnusedBits : uint8_t { kZero, kAny };

std::optional<std::string> decode_digits(std::string_view text, UnusedBits unused) {
  size_t padding = 0;
  for (; padding < 2 && text.ends_with('='); ++padding) text.remove_suffix(1);
  // A single remaining digit has less than a byte, and padding must complete a group of four.
  const size_t remaining = text.size() % 4;
  if (remaining == 1 || (padding > 0 && remaining + padding != 4)) return std::nullopt;
  if (unused == UnusedBits::kZero && remaining > 0 &&
      (kDigitValues[static_cast<uint8_t>(text.back())] & (remaining == 2 ? 15 : 3)) != 0) {
    return std::nullopt;
  }
  std::string bytes(text.size() * 3 / 4, '\0');
  char* out = bytes.data();
#if defined(__x86_64__)
  if (__builtin_cpu_supports("avx2")) out = decode_blocks(out, text);
#endif
  for (; text.size() >= 4 && out != nullptr; text.remove_prefix(4)) {
    out = decode_group(out, text.data(), 4);
  }
  if (out != nullptr && !text.empty()) out = decode_group(out, text.data(), text.size());
  if (out == nullptr) return std::nullopt;
  return bytes;
}

}  // namespace

char* write_base64(char* out, std::string_view bytes, Base64 alphabet) {
  const std::string_view digits = alphabet == Base64::kUrl ? kUrlDigits : kStandardDigits;
#if defined(__x86_64__)
  if (__builtin_cpu_supports("avx2")) out = encode_blocks(out, bytes, digits);
#endif
  for (; bytes.size() >= 3; bytes.remove_prefix(3))
    out = encode_group(out, bytes.data(), 3, digits);
  if (bytes.empty()) return out;
  out = encode_group(out, bytes.data(), bytes.size(), digits);
  return alphabet == Base64::kUrl ? out : std::fill_n(out, 3 - bytes.size(), '=');
}

void append_base64(std::string& out, std::string_view bytes, Base64 alphabet) {
  const size_t at = out.size();
  out.resize(at + base64_size(bytes.size(), alphabet));
  write_base64(out.data() + at, bytes, alphabet);
}

std::string encode_base64(std::string_view bytes, Base64 alphabet) {
  std::string text;
  append_base64(text, bytes, alphabet);
  return text;
}

std::optional<std::string> decode_base64(std::string_view text) {
  // The unused bits of the last digit must be zero, or two texts could mean the same bytes.
  return decode_digits(text, UnusedBits::kZero);
}

std::optional<std::string> decode_lenient_base64(std::string_view text) {
  if (std::optional<std::string> bytes = decode_digits(text, UnusedBits::kAny)) return bytes;
  std::string digits(text);
  std::erase_if(digits, [](char c) { return c == ' ' || (c >= '\t' && c <= '\r'); });
  std::ranges::replace(digits, '.', '=');
  return decode_digits(digits, UnusedBits::kAny);
}

}  // namespace multiraft
