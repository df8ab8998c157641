// Rows as CSV (RFC 4180), and as spreadsheets save it.

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>
#include <absl/strings/str_replace.h>

#include <algorithm>
#include <utility>

#include "base/typed_text.h"
#include "cli/output.h"
#include "cli/rows/row.h"

namespace multiraft::cli {
namespace {

constexpr std::string_view kCsvDelimiters = ",;\t|";
constexpr uint64_t kLinesBeforeHeaderMax = 20;
constexpr size_t kCellsMax = 16'384;

Status bad_csv(std::string why) { return {StatusCode::kInvalidArgument, std::move(why)}; }

/// True if a spreadsheet would take the text for a formula, once apostrophes are removed. Export
/// puts one apostrophe before such a text, and import takes one away.
bool is_like_formula(std::string_view text) {
  text.remove_prefix(std::min(text.size(), text.find_first_not_of('\'')));
  if (text.starts_with('\t')) return true;
  text = trim_blanks(text);
  const bool is_number = text.size() > 1 && text[0] == '-' &&
                         text.find_first_not_of("0123456789.", 1) == std::string_view::npos;
  // Some spreadsheets also accept the signs of full width.
  constexpr std::string_view kSigns[] = {"=",      "+",      "-",      "@",
                                         "\uff1d", "\uff0b", "\uff0d", "\uff20"};
  return !is_number && std::ranges::any_of(kSigns, [&](auto s) { return text.starts_with(s); });
}

/// A spreadsheet that expects semicolons ends its cells within ours.
bool hides_formula(std::string_view text) {
  for (size_t at = 0; (at = text.find_first_of(";\n\t", at)) != std::string_view::npos;) {
    const std::string_view rest = text.substr(++at, 16);
    const bool is_list_item = rest.starts_with("- ") && text[at - 1] != ';';
    if (!rest.starts_with('\t') && !is_list_item && is_like_formula(rest)) return true;
  }
  return false;
}

struct Cell {
  std::string text;
  bool is_quoted = false;
};

/// Splits a row, line by line.
class CellSplitter {
 public:
  /// `is_padded`: blanks around the delimiters are layout.
  CellSplitter(char delimiter, bool is_padded) : delimiter_(delimiter), is_padded_(is_padded) {}

  Status feed(std::string_view line) {
    if (is_open()) cells.back().text += '\n';
    for (const char c : line) {
      Cell& cell = cells.back();
      if (state_ == State::kInQuotes) {
        if (c == '"') state_ = State::kAfterQuote;
        if (c != '"') cell.text += c;
      } else if (c == delimiter_) {
        if (cells.size() == kCellsMax) return bad_csv("the row has too many cells");
        cells.emplace_back();
        state_ = State::kPlain;
      } else if (state_ == State::kAfterQuote && c == '"') {
        cell.text += c;
        state_ = State::kInQuotes;
      } else if (state_ == State::kAfterQuote) {
        if (c != ' ') return bad_csv("text follows a closing quote; write a quote in a cell twice");
      } else if (c == '"' && cell.text.find_first_not_of(' ') == std::string::npos) {
        cell = {"", true};
        state_ = State::kInQuotes;
      } else {
        cell.text += c;
      }
    }
    bytes_ += line.size() + 1;
    if (bytes_ > LineReader::kLineBytesMax) return bad_csv("a quote is not closed");
    if (!is_padded_ || is_open()) return Status::ok();
    for (Cell& cell : cells) {
      if (!cell.is_quoted) cell.text = std::string(trim_blanks(cell.text));
    }
    return Status::ok();
  }
  /// The row goes on in the next line.
  bool is_open() const { return state_ == State::kInQuotes; }

  std::vector<Cell> cells{1};

 private:
  enum class State { kPlain, kInQuotes, kAfterQuote };
  const char delimiter_;
  const bool is_padded_;
  State state_ = State::kPlain;
  size_t bytes_ = 0;
};

std::string column_name(const Cell& cell) {
  std::string name = absl::AsciiStrToLower(std::string(trim_blanks(cell.text)));
  std::replace(name.begin(), name.end(), ' ', '_');
  return name;
}

class CsvReader final : public RowReader {
 public:
  explicit CsvReader(LineReader& lines) : lines_(lines) {}

  Result<std::optional<Row>> next() override {
    if (columns_.empty()) MR_RETURN_IF_ERROR(find_header());
    for (;;) {
      CellSplitter splitter(delimiter_, is_padded_);
      line = lines_.number() + 1;
      do {
        const auto text = lines_.next();
        if (!text) return text.status();
        if (!*text && splitter.is_open()) return bad_csv("a quote is not closed");
        if (!*text) return std::optional<Row>();
        MR_RETURN_IF_ERROR(splitter.feed(**text));
      } while (splitter.is_open());
      const auto is_blank = [](const Cell& cell) {
        return cell.is_quoted ? cell.text.empty() : trim_blanks(cell.text).empty();
      };
      if (std::ranges::all_of(splitter.cells, is_blank)) continue;
      Result<Row> row = to_row(splitter.cells);
      if (!row) return row.status();
      return std::optional<Row>(std::move(*row));
    }
  }

 private:
  Status find_header() {
    uint64_t titles = 0;
    while (lines_.number() < kLinesBeforeHeaderMax) {
      const auto text = lines_.next();
      line = lines_.number();
      if (!text) return text.status();
      if (!*text) break;
      for (const char delimiter : kCsvDelimiters) {
        CellSplitter splitter(delimiter, false);
        if (!splitter.feed(**text) || !is_header(splitter.cells)) continue;
        delimiter_ = delimiter;
        if (titles > 0)
          notes.push_back("the text above line " + std::to_string(line) + " is skipped");
        return take_header(splitter.cells);
      }
      const bool is_blank = (*text)->find_first_not_of(",;\t| \"") == std::string::npos;
      titles += is_blank || (*text)->starts_with("sep=") ? 0 : 1;
    }
    line = 1;
    return bad_csv("no line names the columns; put the line key,value above the rows");
  }

  static bool is_header(const std::vector<Cell>& cells) {
    const auto has = [&](const std::string& name) {
      return std::ranges::any_of(cells, [&](const Cell& cell) {
        return column_name(cell) == name || column_name(cell) == name + "_base64";
      });
    };
    return has("key") && has("value");
  }

  Status take_header(const std::vector<Cell>& cells) {
    RowFields seen;
    for (const Cell& cell : cells) {
      const std::string& name = columns_.emplace_back(column_name(cell));
      is_padded_ |= &cell != cells.data() && !cell.is_quoted && cell.text.starts_with(' ');
      std::optional<std::string>* field = seen.find(name);
      if (field != nullptr && *field) return bad_csv("the column " + name + " comes twice");
      if (field != nullptr) field->emplace();
      if (field == nullptr && !name.empty() && name != "etag" && notes.size() < 10) {
        notes.push_back("the column \"" + cell.text.substr(0, 40) + "\" is skipped");
      }
    }
    // Spreadsheets write the empty cells beside a table too.
    while (columns_.back().empty()) columns_.pop_back();
    return Status::ok();
  }

  Result<Row> to_row(std::vector<Cell>& cells) const {
    if (is_header(cells) && std::ranges::none_of(cells, &Cell::is_quoted)) {
      return bad_csv("the names of the columns come again: remove the line, or quote it as data");
    }
    RowFields fields;
    for (size_t i = 0; i < cells.size(); ++i) {
      std::string& text = cells[i].text;
      if (i >= columns_.size()) {
        if (text.empty()) continue;
        return bad_csv("the row has more cells than the header; put quotes around a cell with \"" +
                       std::string(1, delimiter_) + "\" in it");
      }
      if (text.starts_with('\'') && is_like_formula(text)) text.erase(0, 1);
      if (auto* field = fields.find(columns_[i])) *field = std::move(text);
    }
    return std::move(fields).to_row();
  }

  LineReader& lines_;
  std::vector<std::string> columns_;
  char delimiter_ = ',';
  bool is_padded_ = false;
};

/// A cell of text and one of base64, of which one is empty.
std::pair<std::string, std::string> csv_cells(const std::optional<std::string>& text,
                                              const std::optional<std::string>& base64) {
  const auto guarded = [](const std::string& cell) {
    return (is_like_formula(cell) ? "\"'" : "\"") + absl::StrReplaceAll(cell, {{"\"", "\"\""}}) +
           "\"";
  };
  if (!text) return {"", guarded(base64.value_or(""))};
  // Control characters would not survive an editor, and a reader changes carriage returns.
  const bool is_safe = printable_lines(*text) == *text && !hides_formula(*text);
  if (is_safe) return {guarded(*text), ""};
  return {"", guarded(absl::Base64Escape(*text))};
}

}  // namespace

std::unique_ptr<RowReader> make_csv_reader(LineReader& lines) {
  return std::make_unique<CsvReader>(lines);
}

std::string_view csv_header() { return "key,value,expires_at,key_base64,value_base64\n"; }

std::string csv_text(const RowFields& fields) {
  const auto [key, key_base64] = csv_cells(fields.key, fields.key_base64);
  const auto [value, value_base64] = csv_cells(fields.value, fields.value_base64);
  return key + "," + value + "," + fields.expires_at.value_or("") + "," + key_base64 + "," +
         value_base64 + "\n";
}

}  // namespace multiraft::cli
