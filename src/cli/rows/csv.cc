// Rows as CSV (RFC 4180), and as spreadsheets save it.

#include <absl/strings/ascii.h>
#include <absl/strings/str_join.h>
#include <absl/strings/str_replace.h>

#include <algorithm>
#include <set>
#include <utility>

#include "base/base64.h"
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
/// puts one apostrophe before such a text, and import takes one away below export's header.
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

/// True for text such as 7, -1.5, 1/2/2031, 12:30, 50% and 02-Jan, and for TRUE and FALSE.
bool is_like_number_or_date(std::string_view text) {
  if (text == "TRUE" || text == "FALSE") return true;
  for (const std::string_view month : {"Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug",
                                       "Sep", "Oct", "Nov", "Dec", "AM", "PM"}) {
    if (text.starts_with(month)) text.remove_prefix(month.size());
    if (text.ends_with(month)) text.remove_suffix(month.size());
  }
  return text.find_first_not_of("0123456789.,-/:% ") == std::string_view::npos &&
         text.find_first_of("0123456789") != std::string_view::npos;
}

/// True for what a spreadsheet leaves of a long number, a formula or a long text.
bool is_spreadsheet_damage(std::string_view text) {
  constexpr int64_t kExcelCellCharactersMax = 32'767;
  constexpr std::string_view kErrors[] = {"#NAME?", "#VALUE!", "#REF!",  "#DIV/0!",
                                          "#N/A",   "#NUM!",   "#ERROR!"};
  const bool is_rounded = text.find_first_not_of("0123456789.,E+-") == std::string_view::npos &&
                          text.find("E+") != std::string_view::npos;
  const auto begins_character = [](char c) { return (static_cast<uint8_t>(c) & 0xc0U) != 0x80; };
  const bool is_cut = std::ssize(text) >= kExcelCellCharactersMax &&
                      std::ranges::count_if(text, begins_character) == kExcelCellCharactersMax;
  return is_rounded || is_cut || std::ranges::count(kErrors, text) > 0;
}

struct Cell {
  std::string text;
  bool is_quoted = false;
  bool has_spaces_outside_quotes = false;
  /// A later line of the cell has the delimiter, so that it could be a row of its own.
  bool may_hide_rows = false;
};

/// Splits a row, line by line.
class CellSplitter {
 public:
  explicit CellSplitter(char delimiter) : delimiter_(delimiter) {}

  Status feed(std::string_view line) {
    if (is_open()) {
      cells.back().text += '\n';
      cells.back().may_hide_rows |= line.substr(0, line.find('"')).find(delimiter_) != line.npos;
    }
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
        cell.has_spaces_outside_quotes = true;
      } else if (c == '"' && cell.text.find_first_not_of(' ') == std::string::npos) {
        cell = {"", true, !cell.text.empty()};
        state_ = State::kInQuotes;
      } else {
        cell.text += c;
      }
    }
    bytes_ += line.size() + 1;
    if (bytes_ > LineReader::kLineBytesMax) return bad_csv("a quote is not closed");
    return Status::ok();
  }
  /// The row goes on in the next line.
  bool is_open() const { return state_ == State::kInQuotes; }

  std::vector<Cell> cells{1};

 private:
  enum class State { kPlain, kInQuotes, kAfterQuote };
  const char delimiter_;
  State state_ = State::kPlain;
  size_t bytes_ = 0;
};

std::string column_name(const Cell& cell) {
  // No column that matters has a longer name, and a cell of data may have megabytes.
  constexpr size_t kNameBytesMax = 64;
  std::string name(trim_blanks(cell.text).substr(0, kNameBytesMax));
  absl::AsciiStrToLower(&name);
  std::replace(name.begin(), name.end(), ' ', '_');
  return name;
}

bool is_blank_cell(const Cell& cell) {
  return cell.is_quoted ? cell.text.empty() : trim_blanks(cell.text).empty();
}

bool is_header(const std::vector<Cell>& cells) {
  const auto has = [&](const std::string& name) {
    return std::ranges::any_of(cells, [&](const Cell& cell) {
      return column_name(cell) == name || column_name(cell) == name + "_base64";
    });
  };
  return has("key") && has("value");
}

/// True for a line such as |---|:-:|, which a drawn table has below its header.
bool is_ruler(const std::vector<Cell>& cells) {
  return std::ranges::all_of(cells, [](const Cell& cell) {
    return !cell.is_quoted && cell.text.find_first_not_of("-=:+_ ") == std::string::npos;
  });
}

/// `export` quotes every cell with text, except expires_at. Spreadsheets and people rarely do.
bool has_quotes_of_export(const std::vector<Cell>& cells) {
  constexpr size_t kExpiresAt = 2;
  for (size_t i = 0; i < cells.size(); ++i) {
    const bool needs_quotes = i != kExpiresAt && !cells[i].text.empty();
    if ((needs_quotes && !cells[i].is_quoted) || cells[i].has_spaces_outside_quotes) return false;
  }
  return true;
}

/// CSV has no single definition. Where a file can be read in two ways, this reader either refuses
/// it, or takes the usual way and says so in a note, with a risk if that may lose data. The rows
/// that `export` writes never need one.
class CsvReader final : public RowReader {
 public:
  explicit CsvReader(LineReader& lines) : lines_(lines) {}

  Result<std::optional<Row>> next() override {
    if (columns_.empty()) MR_RETURN_IF_ERROR(find_header());
    for (;;) {
      Result<std::vector<Cell>> cells = read_cells();
      if (!cells) return cells.status();
      if (cells->empty() && short_row_line_ != 0) {
        line = short_row_line_;
        return cut_off_export();
      }
      if (cells->empty()) return std::optional<Row>();
      if (is_export_ && !lines_.was_complete() && lacks_its_end(*cells)) return cut_off_export();
      // A filter such as grep adds a line end to a row that was cut off.
      const bool is_short = is_export_ && cells->size() < columns_.size();
      if (std::ranges::all_of(*cells, is_blank_cell)) {
        if (is_short && cells->size() > 1) return cut_off_export();
        continue;
      }
      const bool is_unedited = is_export_ && has_quotes_of_export(*cells);
      short_row_line_ = is_short && is_unedited ? line : 0;
      is_export_row_ = is_unedited && !is_short;
      MR_RETURN_IF_ERROR(check_empty_value(*cells));
      MR_RETURN_IF_ERROR(check_that_it_is_data(*cells));
      if (!lines_.was_complete() && !is_export_row_ && !cells->back().is_quoted) {
        note("the last row has no line end; if the file was cut off, that row is incomplete",
             risks::kNoLineEnd);
      }
      Result<Row> row = to_row(*cells);
      if (!row) return row.status();
      return std::optional<Row>(std::move(*row));
    }
  }

 private:
  /// Notes each kind of guess once, with the first line that needs it.
  void note(const std::string& guess, std::string_view risk = {}) {
    if (!noted_.insert(guess).second) return;
    notes.push_back({"line " + std::to_string(line) + ", and any like it: " + guess, risk});
  }

  /// None at the end of the file.
  Result<std::vector<Cell>> read_cells() {
    CellSplitter splitter(delimiter_);
    line = lines_.number() + 1;
    do {
      const auto text = lines_.next();
      if (!text) return text.status();
      if (!*text && !splitter.is_open()) return std::vector<Cell>();
      if (!*text) return is_export_ ? cut_off_export() : bad_csv("a quote is not closed");
      if (!splitter.is_open() && (*text)->starts_with("\ufeff")) {
        return bad_csv(
            "a byte order mark shows that another file begins here: import it separately");
      }
      MR_RETURN_IF_ERROR(splitter.feed(**text));
      if (splitter.is_open() && lines_.line_end().starts_with('\r')) {
        note("the line end within a cell is stored as a line feed, without its carriage return");
      } else if (lines_.line_end() == "\r" && !ends_lines_with_return_) {
        note("a carriage return is read as the end of the row", risks::kUnclearRows);
      }
    } while (splitter.is_open());
    return std::move(splitter.cells);
  }

  /// For a last line without a line end. `export` writes all cells, and quotes even an empty value.
  bool lacks_its_end(const std::vector<Cell>& cells) const {
    const auto is_missing = [](const Cell& cell) { return cell.text.empty() && !cell.is_quoted; };
    return cells.size() < columns_.size() || (is_missing(cells[1]) && is_missing(cells.back()));
  }

  bool has_column(std::string_view name) const { return std::ranges::count(columns_, name) > 0; }

  /// An export has each value in one of the cells value and value_base64, and leaves the other
  /// empty. If a column or cell is lost, the row would erase the value.
  Status check_empty_value(const std::vector<Cell>& cells) {
    const bool has_text = has_column("value");
    const std::string_view name = has_text ? "value" : "value_base64";
    const auto at = static_cast<size_t>(std::ranges::find(columns_, name) - columns_.begin());
    if (at >= cells.size()) return Status::ok();
    // Spaces are not part of base64, nor of the cells of a padded table.
    const Cell& cell = cells[at];
    const bool ignores_spaces = !has_text || (is_padded_ && !cell.is_quoted);
    if (!(ignores_spaces ? trim_blanks(cell.text) : std::string_view(cell.text)).empty()) {
      return Status::ok();
    }
    // Quotes mark an empty value, unless a program has put them around all cells.
    if (cell.is_quoted && !header_[at].is_quoted) return Status::ok();
    if (!has_text) {
      return bad_csv(
          "value_base64 is empty, and the column value, where an export has its text, is missing; "
          "restore that column, or add an empty one to store empty values");
    }
    if (has_column("value_base64")) {
      if (is_export_row_ && cells.back().text.empty()) {
        note("value and value_base64 are both empty, so an empty value is stored");
      }
    } else if (has_column("key_base64") || has_column("expires_at")) {
      return bad_csv(
          "the value is empty, and the column value_base64, where an export has such values, is "
          "missing; restore that column, or add an empty one to store empty values");
    } else {
      note("an empty value is stored; if this is an export, it has lost the column value_base64");
    }
    return Status::ok();
  }

  Status find_header() {
    uint64_t titles = 0;
    bool is_like_json = false;
    while (lines_.number() < kLinesBeforeHeaderMax) {
      const auto text = lines_.next();
      line = lines_.number();
      if (!text) return text.status();
      if (!*text) break;
      is_like_json |= (*text)->starts_with('{') || (*text)->starts_with('[');
      for (const char delimiter : kCsvDelimiters) {
        CellSplitter splitter(delimiter);
        if (!splitter.feed(**text) || !is_header(splitter.cells)) continue;
        delimiter_ = delimiter;
        ends_lines_with_return_ = lines_.line_end() == "\r";
        is_export_ = **text + "\n" == csv_header();
        if (titles > 0) {
          notes.push_back(
              {"the text above line " + std::to_string(line) + " is skipped", risks::kSkippedText});
        }
        return take_header(std::move(splitter.cells));
      }
      const bool is_blank = (*text)->find_first_not_of(",;\t| \"") == std::string::npos;
      const bool names_delimiter = (*text)->starts_with("sep=") && (*text)->size() == 5;
      titles += is_blank || names_delimiter ? 0 : 1;
    }
    line = 1;
    if (is_like_json) return bad_csv("this looks like JSON Lines, not CSV; add --format jsonl");
    return bad_csv("no line names the columns; put the line key,value above the rows");
  }

  Status take_header(std::vector<Cell> cells) {
    constexpr size_t kNamedColumnsMax = 10;
    RowFields seen;
    size_t skipped = 0;
    for (const Cell& cell : cells) {
      const std::string& name = columns_.emplace_back(column_name(cell));
      is_padded_ |= &cell != cells.data() && !cell.is_quoted && cell.text.starts_with(' ');
      std::optional<std::string>* field = seen.find(name);
      if (field != nullptr && *field) return bad_csv("the column " + name + " appears twice");
      if (field != nullptr) field->emplace();
      if (field == nullptr && !name.empty() && ++skipped <= kNamedColumnsMax) {
        notes.push_back(
            {"the column \"" + cell.text.substr(0, 40) + "\" is skipped", risks::kSkippedText});
      }
    }
    if (skipped > kNamedColumnsMax) {
      notes.push_back(
          {"further columns that are skipped: " + std::to_string(skipped - kNamedColumnsMax)});
    }
    if (seen.value && !seen.value_base64 && (has_column("flags") || has_column("mod_revision"))) {
      notes.push_back(
          {"values are stored as text; if they are base64 from Consul or etcd, import the JSON "
           "export instead",
           risks::kBase64AsText});
    }
    if (seen.value && seen.value_base64 && !seen.expires_at && !seen.ttl) {
      notes.push_back({"the column expires_at is missing, so the imported keys do not expire",
                       risks::kNoExpiry});
    }
    header_ = std::move(cells);
    // Spreadsheets write the empty cells beside a table too.
    while (columns_.back().empty()) columns_.pop_back();
    has_export_columns_ = absl::StrJoin(columns_, ",") + "\n" == csv_header();
    return Status::ok();
  }

  Status check_that_it_is_data(const std::vector<Cell>& cells) {
    const Cell& first = cells.front();
    if (is_header(cells)) {
      const bool is_copy = std::ranges::equal(cells, header_, [](const Cell& a, const Cell& b) {
        return a.is_quoted == b.is_quoted && column_name(a) == column_name(b);
      });
      if (is_copy || std::ranges::none_of(cells, &Cell::is_quoted)) {
        return bad_csv(
            "the header is repeated: remove the line, or write it as JSON Lines if it is data");
      }
      if (!is_export_row_) note("the row looks like a header, but is imported as data");
    }
    if (is_ruler(cells)) {
      const auto is_drawn = [](const Cell& cell) { return trim_blanks(cell.text).size() >= 3; };
      if (std::ranges::any_of(cells, is_drawn)) {
        return bad_csv("the line is a ruler: remove it, or quote its cells if it is data");
      }
      note("the row looks like a ruler, but is imported as data");
    }
    const std::string_view start = first.is_quoted ? "" : trim_blanks(first.text);
    if (start.starts_with("# ")) {
      return bad_csv("the line is a comment: remove it, or quote its first cell if it is data");
    }
    for (const std::string_view mark : {"#", "//", "/*", "--", ";", "%", "!", "<!--"}) {
      if (start.starts_with(mark)) note("the row looks like a comment, but is imported as data");
    }
    // Even an empty cell too many shows that a delimiter within a cell has shifted the others.
    const bool has_more =
        cells.size() > header_.size() ||
        (cells.size() > columns_.size() &&
         !std::all_of(cells.begin() + std::ssize(columns_), cells.end(), is_blank_cell));
    if (has_more) {
      return bad_csv("the row has more cells than the header; put quotes around a cell with \"" +
                     std::string(1, delimiter_) + "\" in it");
    }
    return Status::ok();
  }

  Result<Row> to_row(std::vector<Cell>& cells) {
    RowFields fields;
    for (size_t i = 0; i < std::min(cells.size(), columns_.size()); ++i) {
      if (cells[i].may_hide_rows && !is_export_row_) {
        note("a quote makes one cell of several lines, although they look like rows",
             risks::kUnclearRows);
      }
      if (auto* field = fields.find(columns_[i])) {
        if (!is_export_row_ && (field == &fields.key || field == &fields.value)) {
          note_changes_by_other_programs(cells[i]);
        }
        *field = text_of(std::move(cells[i]));
      } else if (columns_[i].empty() && !is_blank_cell(cells[i])) {
        note("a cell is skipped, because its column has no name", risks::kSkippedText);
      }
    }
    Result<Row> row = std::move(fields).to_row();
    // In such a file, a row with one delimiter too many can look complete.
    if (row && cells.size() < columns_.size()) {
      note("the row has fewer cells than the header, so the last ones count as empty");
    }
    return row;
  }

  /// Odd text is the user's own, unless it is in an export that another program has saved again.
  void note_changes_by_other_programs(const Cell& cell) {
    const std::string& text = cell.text;
    const std::string_view damage = has_export_columns_ ? risks::kDamagedCells : "";
    if (is_spreadsheet_damage(text)) {
      note("the cell looks as if a spreadsheet has rounded, cut or replaced it", damage);
    } else if (has_export_columns_ && !cell.is_quoted && is_like_number_or_date(text)) {
      note(
          "a number, date or Boolean is stored as it is written here; a spreadsheet may have "
          "reformatted it, such as 007 to 7");
    }
    if (!cell.is_quoted && (text == "\\N" || text == "NULL")) {
      note("the cell looks like a database's null, but is stored as text");
    }
    if (text.find("\ufffd") != std::string::npos) {
      note("the cell has U+FFFD, which programs put in place of bytes that they cannot decode",
           damage);
    }
  }

  std::string text_of(Cell cell) {
    std::string& text = cell.text;
    // Many programs write such tables without quoting, so there a quote may belong to the text.
    if (cell.is_quoted && (delimiter_ == '\t' || delimiter_ == '|')) {
      note("the quotes around a cell are removed; to keep them, use JSON Lines");
    }
    const bool has_spaces = !cell.is_quoted && trim_blanks(text).size() < text.size();
    if (cell.has_spaces_outside_quotes || (has_spaces && is_padded_)) {
      note("the spaces around a cell are removed; to keep them, put them in quotes");
    } else if (has_spaces) {
      note("the spaces around a cell are stored with it");
    }
    if (has_spaces && is_padded_) text = std::string(trim_blanks(text));
    if (!text.starts_with('\'') || !is_like_formula(text)) return std::move(text);
    if (!has_export_columns_) {
      note("the apostrophe at the start of a cell is stored with it");
      return std::move(text);
    }
    // Another program has saved this file again, and may have handled the apostrophe itself.
    if (!is_export_row_) note("the apostrophe that export has added is removed");
    return text.substr(1);
  }

  LineReader& lines_;
  std::vector<Cell> header_;
  std::vector<std::string> columns_;  ///< Up to the last one that has a name.
  char delimiter_ = ',';
  bool is_padded_ = false;  ///< Spaces around the delimiters are layout.
  bool ends_lines_with_return_ = false;
  bool has_export_columns_ = false;
  bool is_export_ = false;       ///< The header is exactly the line that `export` writes.
  bool is_export_row_ = false;   ///< The current row too is as `export` writes it.
  uint64_t short_row_line_ = 0;  ///< Of the last row, if it is the beginning of such a row.
  std::set<std::string> noted_;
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
  return {"", guarded(encode_base64(*text))};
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
