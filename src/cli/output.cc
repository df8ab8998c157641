#include "cli/output.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <array>
#include <boost/json/serialize.hpp>
#include <charconv>
#include <cmath>
#include <cstdio>

#include "base/utf8.h"
#include "cli/documents.h"

namespace multiraft::cli {
namespace {

struct Character {
  uint32_t code = 0;
  size_t bytes = 0;  ///< 0: the text does not begin with valid UTF-8.
};

Character first_character(std::string_view text) {
  const auto lead = static_cast<unsigned char>(text.front());
  if (lead < 0x80) return {lead, 1};
  const size_t bytes = utf8_character_bytes(text);
  if (bytes == 0) return {};
  uint32_t code = lead & (0x7fu >> bytes);
  for (const char c : text.substr(1, bytes - 1)) {
    code = code << 6 | (static_cast<unsigned char>(c) & 0x3fu);
  }
  return {code, bytes};
}

/// True for characters that control a terminal, end a line, reverse the direction of the text, or
/// may not appear in YAML.
bool is_control(uint32_t code) {
  return code < 0x20 || (code >= 0x7f && code <= 0x9f) || (code >= 0x2028 && code <= 0x202e) ||
         (code >= 0x2066 && code <= 0x2069) || code == 0xfeff || code == 0xfffe || code == 0xffff;
}

void append_hex(std::string& out, std::string_view prefix, uint32_t number, int digits) {
  constexpr std::string_view kHex = "0123456789abcdef";
  out += prefix;
  while (digits-- > 0) out += kHex[(number >> (4 * digits)) & 15];
}

/// Moves the printable ASCII characters before the first backslash or other byte to `out`. They
/// make up most texts, and decoding them one by one would take several times as long.
void move_plain_run(std::string_view& text, std::string& out) {
  const auto is_plain = [](char c) { return c >= ' ' && c <= '~' && c != '\\'; };
  const auto bytes = static_cast<size_t>(std::ranges::find_if_not(text, is_plain) - text.begin());
  out += text.substr(0, bytes);
  text.remove_prefix(bytes);
}

/// Escapes backslashes, control characters and bytes that are not UTF-8, except those in `kept`.
std::string escaped(std::string_view text, std::string_view kept) {
  std::string out;
  out.reserve(text.size());
  for (move_plain_run(text, out); !text.empty(); move_plain_run(text, out)) {
    const Character next = first_character(text);
    const std::string_view bytes = text.substr(0, std::max<size_t>(next.bytes, 1));
    text.remove_prefix(bytes.size());
    const bool is_special = next.bytes == 0 || is_control(next.code) || next.code == '\\';
    if (!is_special || kept.find(bytes) != std::string_view::npos) {
      out += bytes;
    } else if (next.code == '\n') {
      out += "\\n";
    } else if (next.code == '\t') {
      out += "\\t";
    } else if (next.code == '\\') {
      out += "\\\\";
    } else {
      for (const char c : bytes) append_hex(out, "\\x", static_cast<unsigned char>(c), 2);
    }
  }
  return out;
}

/// Boost.JSON only escapes the control characters below the space.
std::string serialize_safely(const json::value& value) {
  const std::string serialized = json::serialize(value);
  std::string out;
  out.reserve(serialized.size() + 1);  // Most callers add a newline.
  std::string_view rest = serialized;
  for (move_plain_run(rest, out); !rest.empty(); move_plain_run(rest, out)) {
    const Character next = first_character(rest);
    if (next.bytes == 0 || is_control(next.code)) {
      append_hex(out, "\\u", next.bytes == 0 ? 0xfffd : next.code, 4);
    } else {
      out += rest.substr(0, next.bytes);
    }
    rest.remove_prefix(std::max<size_t>(next.bytes, 1));
  }
  return out;
}

/// Sentences may contain commas, so `between_sentences` separates them.
std::string list_text(const json::array& items, std::string_view between_sentences) {
  std::string list;
  for (const json::value& item : items) {
    const std::string text =
        item.is_string() ? printable(std::string_view(item.as_string())) : serialize_safely(item);
    if (!list.empty()) list += text.find(' ') == std::string::npos ? "," : between_sentences;
    list += text;
  }
  return list.empty() ? "-" : list;
}

std::string cell(const json::value& row, const Column& column, std::string_view between_sentences) {
  const json::value* value = responses::find_field(row, column.field);
  if (value == nullptr || value->is_null()) return "-";
  if (value->is_string()) {
    const std::string text = printable(std::string_view(value->as_string()));
    return text.empty() ? "-" : text;
  }
  if (value->is_array()) return list_text(value->as_array(), between_sentences);
  if (column.field.ends_with("bytes") && value->is_number()) {
    return byte_size(value->to_number<uint64_t>());
  }
  if (value->is_bool()) return value->as_bool() ? "yes" : "no";
  if (value->is_double()) {
    std::array<char, 32> text{};  // Boost.JSON would write 12.5 as 1.25E1.
    const int digits = std::abs(value->as_double()) < 1 ? 3 : 10;
    std::snprintf(text.data(), text.size(), "%.*g", digits, value->as_double());
    return text.data();
  }
  return serialize_safely(*value);
}

/// Number of characters on a terminal: continuation bytes of UTF-8 do not count.
size_t width(std::string_view text) {
  return static_cast<size_t>(std::count_if(text.begin(), text.end(), [](char c) {
    return (static_cast<unsigned char>(c) & 0xc0) != 0x80;
  }));
}

bool is_number(std::string_view text) {
  return !text.empty() && text.find_first_not_of("0123456789.") == std::string_view::npos;
}

std::string without_trailing_blanks(std::string line) {
  line.erase(line.find_last_not_of(' ') + 1);
  return line + "\n";
}

/// True if YAML reads the text without quotes as the same string.
bool is_plain(std::string_view text) {
  constexpr std::string_view kSafe =
      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-./";
  constexpr std::array<std::string_view, 9> kWords = {"true", "false", "null", "yes", "no",
                                                      "on",   "off",   "y",    "n"};
  if (text.empty() || text.find_first_not_of(kSafe) != std::string_view::npos) return false;
  const auto first = static_cast<unsigned char>(text.front());
  if (!absl::ascii_isalpha(first) && first != '/') return false;
  const std::string lower = absl::AsciiStrToLower(std::string(text));
  return std::find(kWords.begin(), kWords.end(), lower) == kWords.end();
}

/// YAML 1.1 takes a number for a string unless it has a point, and a sign in its exponent.
std::string yaml_number(double number) {
  std::array<char, 32> digits{};
  std::string text(digits.data(),
                   std::to_chars(digits.data(), digits.data() + digits.size(), number).ptr);
  if (text.find('.') == std::string::npos) text.insert(std::min(text.find('e'), text.size()), ".0");
  return text;
}

std::string yaml_scalar(const json::value& value) {
  if (value.is_string() && is_plain(std::string_view(value.as_string()))) {
    return std::string(value.as_string());
  }
  if (value.is_double()) return yaml_number(value.as_double());
  return serialize_safely(value);  // A JSON string is also a YAML string.
}

bool is_nested(const json::value& value) {
  return (value.is_object() && !value.as_object().empty()) ||
         (value.is_array() && !value.as_array().empty());
}

void write_yaml(const json::value& value, size_t indent, std::string& out) {
  if (value.is_object()) {
    for (const auto& member : value.as_object()) {
      out.append(indent, ' ');
      out += yaml_scalar(json::string(member.key())) + ":";
      if (is_nested(member.value())) {
        out += '\n';
        write_yaml(member.value(), indent + 2, out);
      } else {
        out += ' ' + yaml_scalar(member.value()) + '\n';
      }
    }
    return;
  }
  for (const json::value& item : value.as_array()) {
    out.append(indent, ' ');
    out += "- ";
    if (!is_nested(item)) {
      out += yaml_scalar(item) + '\n';
      continue;
    }
    // The first line follows the dash, in place of its indentation.
    std::string lines;
    write_yaml(item, indent + 2, lines);
    out.append(lines, indent + 2);
  }
}

}  // namespace

std::string to_table(const std::vector<Column>& columns, const json::array& rows) {
  std::vector<size_t> widths;
  std::vector<bool> numbers(columns.size(), !rows.empty());
  std::vector<std::vector<std::string>> cells;
  for (const Column& column : columns) widths.push_back(width(column.title));
  for (const json::value& row : rows) {
    std::vector<std::string>& line = cells.emplace_back();
    for (size_t i = 0; i < columns.size(); ++i) {
      line.push_back(cell(row, columns[i], "; "));
      widths[i] = std::max(widths[i], width(line[i]));
      if (line[i] != "-" && !is_number(line[i])) numbers[i] = false;
    }
  }
  const auto write_line = [&](const auto& text_of) {
    std::string line;
    for (size_t i = 0; i < columns.size(); ++i) {
      const std::string text(text_of(i));
      const std::string padding(widths[i] - width(text), ' ');
      line += (i == 0 ? "" : "  ") + (numbers[i] ? padding + text : text + padding);
    }
    return without_trailing_blanks(std::move(line));
  };
  std::string out = write_line([&](size_t i) { return columns[i].title; });
  for (const auto& line : cells) {
    out += write_line([&](size_t i) -> const std::string& { return line[i]; });
  }
  return out;
}

std::string to_card(const std::vector<Column>& columns, const json::value& row) {
  size_t widest = 0;
  for (const Column& column : columns) widest = std::max(widest, width(column.title));
  std::string out;
  for (const Column& column : columns) {
    out += std::string(column.title) + std::string(widest + 2 - width(column.title), ' ') +
           cell(row, column, "\n" + std::string(widest + 2, ' ')) + "\n";
  }
  return out;
}

std::string to_json(const json::value& value) { return serialize_safely(value) + "\n"; }

std::string to_yaml(const json::value& value) {
  if (!is_nested(value)) return yaml_scalar(value) + "\n";
  std::string out;
  write_yaml(value, 0, out);
  return out;
}

std::string printable(std::string_view bytes) { return escaped(bytes, ""); }
std::string printable_message(std::string_view text) { return escaped(text, "\\"); }
std::string printable_lines(std::string_view text) { return escaped(text, "\\\n\t"); }

std::string byte_size(uint64_t bytes) {
  constexpr std::array<const char*, 5> kUnits = {"B", "KiB", "MiB", "GiB", "TiB"};
  if (bytes < 1024) return std::to_string(bytes) + " B";
  double amount = static_cast<double>(bytes);
  size_t unit = 0;
  while (amount >= 1024 && unit + 1 < kUnits.size()) {
    amount /= 1024;
    ++unit;
  }
  std::array<char, 32> text{};
  std::snprintf(text.data(), text.size(), "%.1f %s", amount, kUnits[unit]);
  return text.data();
}

}  // namespace multiraft::cli
