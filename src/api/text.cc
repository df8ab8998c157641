#include "api/text.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>
#include <cstdio>
#include <cstring>

#include "base/typed_duration.h"

namespace multiraft::api {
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

/// Length of the character that begins with this byte; 0 if none does.
size_t character_bytes(uint8_t first) {
  if (first >= 0xc2 && first <= 0xdf) return 2;
  if (first >= 0xe0 && first <= 0xef) return 3;
  if (first >= 0xf0 && first <= 0xf4) return 4;
  return 0;
}

/// True if the second byte makes the character overlong, a surrogate or larger than U+10FFFF.
bool is_out_of_range(uint8_t first, uint8_t second) {
  return (first == 0xe0 && second < 0xa0) || (first == 0xed && second > 0x9f) ||
         (first == 0xf0 && second < 0x90) || (first == 0xf4 && second > 0x8f);
}

uint8_t needs_escape(char c) {
  return static_cast<uint8_t>((static_cast<uint8_t>(c) < 0x20) | (c == '"') | (c == '\\'));
}

/// The position of the first character from `at` on that needs an escape, or the size of the text.
size_t next_escape(std::string_view text, size_t at) {
  // Blocks of a fixed size and without a branch, so that the compiler uses vector instructions.
  constexpr size_t kBlockBytes = 32;
  if (at < text.size() && needs_escape(text[at])) return at;  // They often come in runs.
  for (; at + kBlockBytes <= text.size(); at += kBlockBytes) {
    uint8_t found = 0;
    for (size_t i = 0; i < kBlockBytes; ++i) found |= needs_escape(text[at + i]);
    if (found != 0) break;
  }
  while (at < text.size() && !needs_escape(text[at])) ++at;
  return at;
}

}  // namespace

bool is_utf8(std::string_view bytes) {
  size_t at = 0;
  while (at < bytes.size()) {
    // Check eight ASCII characters at a time.
    uint64_t word = 0;
    if (at + sizeof word <= bytes.size()) {
      std::memcpy(&word, bytes.data() + at, sizeof word);
      if ((word & 0x8080'8080'8080'8080U) == 0) {
        at += sizeof word;
        continue;
      }
    }
    const auto first = static_cast<uint8_t>(bytes[at]);
    if (first < 0x80) {
      ++at;
      continue;
    }
    const size_t size = character_bytes(first);
    if (size == 0 || size > bytes.size() - at) return false;
    for (size_t i = 1; i < size; ++i) {
      if ((static_cast<uint8_t>(bytes[at + i]) & 0xc0) != 0x80) return false;
    }
    if (is_out_of_range(first, static_cast<uint8_t>(bytes[at + 1]))) return false;
    at += size;
  }
  return true;
}

void append_quoted(std::string& out, std::string_view text) {
  out += '"';
  append_escaped(out, text);
  out += '"';
}

void append_escaped(std::string& out, std::string_view text) {
  constexpr std::string_view kHexDigits = "0123456789abcdef";
  constexpr size_t kEscapeBytesMax = 6;
  for (size_t at = 0; at < text.size();) {
    const size_t plain_end = next_escape(text, at);
    out.append(text, at, plain_end - at);
    // Escapes often come in runs, which are appended together.
    std::array<char, 64 * kEscapeBytesMax> run;
    char* end = run.data();
    for (at = plain_end; at < text.size() && needs_escape(text[at]) &&
                         end + kEscapeBytesMax <= run.data() + run.size();
         ++at) {
      const auto code = static_cast<uint8_t>(text[at]);
      *end++ = '\\';
      if (code >= 0x20) {
        *end++ = text[at];
        continue;
      }
      end = std::copy_n(code < 0x10 ? "u000" : "u001", 4, end);
      *end++ = kHexDigits[code % 16];
    }
    out.append(run.data(), static_cast<size_t>(end - run.data()));
  }
}

size_t bytes_text_size(std::string_view name, std::string_view bytes) {
  constexpr size_t kFramingBytes = std::string_view(R"("":"")").size();
  constexpr size_t kSuffixBytes = std::string_view("_base64").size();
  size_t size = kFramingBytes + name.size();
  if (!is_utf8(bytes)) return size + kSuffixBytes + (bytes.size() + 2) / 3 * 4;
  for (const char c : bytes) {
    size += static_cast<uint8_t>(c) < 0x20 ? 6U : (c == '"' || c == '\\' ? 2U : 1U);
  }
  return size;
}

void append_bytes(std::string& out, std::string_view name, std::string_view bytes) {
  out += '"';
  out += name;
  if (is_utf8(bytes)) {
    out += "\":";
    return append_quoted(out, bytes);
  }
  out += "_base64\":\"";
  append_base64(out, bytes);
  out += '"';
}

void append_number(std::string& out, std::string_view name, uint64_t number) {
  char digits[20];
  const auto end = std::to_chars(digits, digits + sizeof digits, number).ptr;
  out.append("\"").append(name).append("\":\"").append(digits, end).append("\"");
}

void append_base64(std::string& out, std::string_view bytes, Base64 alphabet) {
  const std::string_view digits = alphabet == Base64::kUrl ? kUrlDigits : kStandardDigits;
  uint32_t group = 0;
  int bits = 0;
  for (const char c : bytes) {
    group = (group << 8) | static_cast<uint8_t>(c);
    for (bits += 8; bits >= 6; bits -= 6) out += digits[(group >> (bits - 6)) & 63];
  }
  if (bits > 0) out += digits[(group << (6 - bits)) & 63];
  if (alphabet == Base64::kUrl) return;
  if (bits > 0) out.append(bits == 2 ? "==" : "=");
}

std::optional<std::string> decode_base64(std::string_view text) {
  size_t padding = 0;
  for (; padding < 2 && !text.empty() && text.back() == '='; ++padding) text.remove_suffix(1);
  // A single remaining digit has less than a byte, and padding must complete a group of four.
  if (text.size() % 4 == 1 || (padding > 0 && (text.size() + padding) % 4 != 0))
    return std::nullopt;
  std::string bytes;
  bytes.reserve(text.size() / 4 * 3 + 2);
  uint32_t group = 0;
  int bits = 0;
  for (const char c : text) {
    const uint8_t value = kDigitValues[static_cast<uint8_t>(c)];
    if (value == kNoDigit) return std::nullopt;
    group = (group << 6) | value;
    bits += 6;
    if (bits < 8) continue;
    bits -= 8;
    bytes += static_cast<char>((group >> bits) & 0xff);
  }
  // The unused bits of the last digit must be zero, or two texts could mean the same bytes.
  if ((group & ((1U << bits) - 1)) != 0) return std::nullopt;
  return bytes;
}

std::string quoted_name(std::string_view name) {
  std::string out = "\"";
  for (const char c : name.substr(0, 40)) out += c >= ' ' && c < 0x7f && c != '"' ? c : '?';
  return out + "\"";
}

std::string time_text(uint64_t unix_ms) {
  namespace chrono = std::chrono;
  const chrono::sys_time<chrono::milliseconds> moment{
      chrono::milliseconds(static_cast<int64_t>(unix_ms))};
  const auto midnight = chrono::floor<chrono::days>(moment);
  const chrono::year_month_day date(midnight);
  const chrono::hh_mm_ss clock(moment - midnight);
  char text[64];
  const int n = std::snprintf(
      text, sizeof text, "%04d-%02u-%02uT%02d:%02d:%02d.%03dZ", static_cast<int>(date.year()),
      static_cast<unsigned>(date.month()), static_cast<unsigned>(date.day()),
      static_cast<int>(clock.hours().count()), static_cast<int>(clock.minutes().count()),
      static_cast<int>(clock.seconds().count()), static_cast<int>(clock.subseconds().count()));
  return {text, static_cast<size_t>(n)};
}

std::optional<uint64_t> parse_time(std::string_view text) {
  namespace chrono = std::chrono;
  if (text.size() != std::string_view("1970-01-01T00:00:00.000Z").size()) return std::nullopt;
  const auto field = [text](size_t at, size_t digits) {
    uint64_t number = 0;
    return parse_number(text.substr(at, digits), number) ? static_cast<unsigned>(number) : 0U;
  };
  const chrono::year_month_day date(chrono::year(static_cast<int>(field(0, 4))),
                                    chrono::month(field(5, 2)), chrono::day(field(8, 2)));
  if (!date.ok() || date.year() < chrono::year(1970)) return std::nullopt;
  const chrono::milliseconds moment = chrono::sys_days(date).time_since_epoch() +
                                      chrono::hours(field(11, 2)) + chrono::minutes(field(14, 2)) +
                                      chrono::seconds(field(17, 2)) +
                                      chrono::milliseconds(field(20, 3));
  const auto unix_ms = static_cast<uint64_t>(moment.count());
  // This also checks the separators and the time of day.
  return time_text(unix_ms) == text ? std::optional(unix_ms) : std::nullopt;
}

std::optional<int64_t> parse_duration(std::string_view text) {
  const Result<int64_t> ns = typed_duration(text);
  return ns ? std::optional(*ns) : std::nullopt;
}

bool parse_number(std::string_view text, uint64_t& number) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  return error == std::errc() && end == text.data() + text.size();
}

}  // namespace multiraft::api
