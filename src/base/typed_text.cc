#include "base/typed_text.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <string>
#include <utility>

namespace multiraft {
namespace {

constexpr std::string_view kByteOrderMark = "\ufeff";
constexpr std::array<std::string_view, 10> kBlanks = {
    " ", "\t", "\r", "\n", "\u00a0", "\u2009", "\u200b", "\u202f", "\u3000", kByteOrderMark};
/// Word processors put these in place of quotes.
constexpr std::array<std::string_view, 7> kCurlyQuotes = {"\u201c", "\u201d", "\u201e", "\u2018",
                                                          "\u2019", "\u201a", "\u00ab"};

struct SizeUnit {
  std::string_view name;  ///< In lower case.
  uint64_t bytes;
};
constexpr std::array<SizeUnit, 10> kSizeUnits = {{{"", 1},
                                                  {"b", 1},
                                                  {"kib", uint64_t{1} << 10},
                                                  {"mib", uint64_t{1} << 20},
                                                  {"gib", uint64_t{1} << 30},
                                                  {"tib", uint64_t{1} << 40},
                                                  {"kb", 1'000},
                                                  {"mb", 1'000'000},
                                                  {"gb", 1'000'000'000},
                                                  {"tb", 1'000'000'000'000}}};

Status mistyped(std::string why) { return {StatusCode::kInvalidArgument, std::move(why)}; }

size_t blank_bytes_at_start(std::string_view text) {
  for (const std::string_view blank : kBlanks) {
    if (text.starts_with(blank)) return blank.size();
  }
  return 0;
}

size_t blank_bytes_at_end(std::string_view text) {
  for (const std::string_view blank : kBlanks) {
    if (text.ends_with(blank)) return blank.size();
  }
  return 0;
}

std::string_view without_comment(std::string_view text) {
  for (size_t at = text.find('#'); at != std::string_view::npos; at = text.find('#', at + 1)) {
    if (blank_bytes_at_end(text.substr(0, at)) > 0) return text.substr(0, at);
  }
  return text;
}

}  // namespace

Result<std::string_view> without_byte_order_mark(std::string_view bytes) {
  // Without a mark, the first character gives it away: in ASCII one of its bytes is zero.
  if (bytes.starts_with("\xff\xfe") || bytes.starts_with("\xfe\xff") ||
      bytes.substr(0, 2).find('\0') != std::string_view::npos) {
    return mistyped("the text seems to be in UTF-16 or UTF-32; save it as UTF-8");
  }
  if (bytes.starts_with(kByteOrderMark)) bytes.remove_prefix(kByteOrderMark.size());
  return bytes;
}

std::string_view trim_blanks(std::string_view text) {
  while (const size_t bytes = blank_bytes_at_start(text)) text.remove_prefix(bytes);
  while (const size_t bytes = blank_bytes_at_end(text)) text.remove_suffix(bytes);
  return text;
}

Result<std::vector<TypedLine>> typed_lines(std::string_view bytes) {
  const Result<std::string_view> text = without_byte_order_mark(bytes);
  if (!text) return text.status();
  std::vector<TypedLine> lines;
  std::string_view rest = *text;
  for (size_t number = 1; !rest.empty(); ++number) {
    const std::string_view line = rest.substr(0, rest.find_first_of("\r\n"));
    rest.remove_prefix(line.size());
    if (!rest.empty()) rest.remove_prefix(rest.starts_with("\r\n") ? 2 : 1);
    const std::string_view content = trim_blanks(line);
    if (content.empty() || content.starts_with('#')) continue;
    if (std::ranges::any_of(line, [](char c) {
          return (static_cast<unsigned char>(c) < ' ' && c != '\t') || c == '\x7f';
        })) {
      return mistyped("line " + std::to_string(number) + " contains a control character");
    }
    lines.push_back({number, line});
  }
  return lines;
}

Result<std::string_view> typed_value(std::string_view text) {
  const std::string_view value = trim_blanks(text);
  for (const std::string_view quote : kCurlyQuotes) {
    if (value.starts_with(quote)) return mistyped("the value has typographic quotes; use \"");
  }
  if (!value.starts_with('"') && !value.starts_with('\'')) {
    return trim_blanks(without_comment(text));
  }
  const size_t close = value.find(value.front(), 1);
  if (close == std::string_view::npos) return mistyped("the closing quote is missing");
  const std::string_view behind = trim_blanks(value.substr(close + 1));
  if (!behind.empty() && !behind.starts_with('#')) {
    return mistyped("only a comment may follow the closing quote");
  }
  return value.substr(1, close - 1);
}

std::vector<std::string_view> typed_list(std::string_view text) {
  std::vector<std::string_view> items;
  if (trim_blanks(text).empty()) return items;
  for (size_t begin = 0; begin <= text.size();) {
    const size_t comma = std::min(text.find(',', begin), text.size());
    items.push_back(trim_blanks(text.substr(begin, comma - begin)));
    begin = comma + 1;
  }
  return items;
}

Result<uint64_t> typed_size(std::string_view text) {
  uint64_t count = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), count);
  std::string name(trim_blanks(text.substr(static_cast<size_t>(end - text.data()))));
  for (char& c : name) {
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
  }
  const auto unit = std::ranges::find(kSizeUnits, std::string_view(name), &SizeUnit::name);
  if (error == std::errc::invalid_argument || unit == kSizeUnits.end()) {
    return mistyped(
        "a size is a whole number with an optional unit: KiB, MiB, GiB, TiB, kB, MB, GB or TB");
  }
  if (error != std::errc() || count > UINT64_MAX / unit->bytes) {
    return mistyped("a size must be less than 2^64 bytes");
  }
  return count * unit->bytes;
}

bool is_label_word(std::string_view text) {
  return !text.empty() && std::ranges::all_of(text, [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           std::string_view("._-/").find(c) != std::string_view::npos;
  });
}

}  // namespace multiraft
