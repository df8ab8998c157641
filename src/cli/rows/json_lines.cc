// Rows as JSON Lines.

#include <boost/json/basic_parser_impl.hpp>
#include <set>
#include <utility>

#include "base/typed_text.h"
#include "cli/rows/row.h"

namespace multiraft::cli {
namespace {

using JsonError = boost::system::error_code;
using JsonText = boost::json::string_view;

/// Takes the fields of one flat object from Boost's parser, and stops it at the first fault. A tree
/// of the whole line could need 25 times its size, and would hide a field that comes twice.
class JsonRowHandler {
 public:
  // NOLINTBEGIN(readability-identifier-naming): the parser requires these names.
  static constexpr size_t max_object_size = SIZE_MAX;
  static constexpr size_t max_array_size = SIZE_MAX;
  static constexpr size_t max_key_size = SIZE_MAX;
  static constexpr size_t max_string_size = SIZE_MAX;
  // NOLINTEND(readability-identifier-naming)

  bool on_object_begin(JsonError& error) {
    return !std::exchange(is_in_row_, true) || refuse_type(error);
  }
  bool on_key(JsonText last, size_t, JsonError& error) {
    name_ = take_text(last);
    if (name_ != "etag" && fields.find(name_) == nullptr) {
      return refuse("the field \"" + name_.substr(0, 40) +
                        "\" is unknown; a row has key, value, and expires_at or ttl",
                    error);
    }
    return seen_.insert(name_).second || refuse("the field \"" + name_ + "\" appears twice", error);
  }
  bool on_string(JsonText last, size_t, JsonError& error) {
    return is_in_row_ ? store(last) : refuse_type(error);
  }
  bool on_int64(int64_t, JsonText last, JsonError& error) { return on_number(last, error); }
  bool on_uint64(uint64_t, JsonText last, JsonError& error) { return on_number(last, error); }
  bool on_double(double, JsonText last, JsonError& error) { return on_number(last, error); }
  bool on_null(JsonError& error) { return is_in_row_ || refuse_type(error); }
  bool on_bool(bool, JsonError& error) { return refuse_type(error); }
  bool on_array_begin(JsonError& error) { return refuse_type(error); }

  bool on_key_part(JsonText part, size_t, JsonError&) { return append(part); }
  bool on_string_part(JsonText part, size_t, JsonError&) { return append(part); }
  bool on_number_part(JsonText part, JsonError&) { return append(part); }

  static bool on_document_begin(JsonError&) { return true; }
  static bool on_document_end(JsonError&) { return true; }
  static bool on_object_end(size_t, JsonError&) { return true; }
  static bool on_array_end(size_t, JsonError&) { return true; }
  static bool on_comment_part(JsonText, JsonError&) { return true; }
  static bool on_comment(JsonText, JsonError&) { return true; }

  RowFields fields;
  std::string fault;  ///< Why a field was refused; empty for any other error.

 private:
  bool append(JsonText part) {
    text_.append(part.data(), part.size());
    return true;
  }
  std::string take_text(JsonText last) {
    append(last);
    return std::exchange(text_, {});
  }
  /// An etag, as `scan -o json` prints it, is dropped, because the cluster assigns a new one.
  bool store(JsonText last) {
    std::string text = take_text(last);
    if (auto* field = fields.find(name_)) *field = std::move(text);
    return true;
  }
  bool on_number(JsonText last, JsonError& error) {
    return name_ == "ttl" || name_ == "etag" ? store(last) : refuse_type(error);
  }
  bool refuse_type(JsonError& error) {
    return refuse(is_in_row_ ? "\"" + name_ + "\" is not a string: put it in quotes" : "", error);
  }
  bool refuse(std::string why, JsonError& error) {
    fault = std::move(why);
    error = boost::json::error::syntax;
    return false;
  }

  bool is_in_row_ = false;
  std::string name_;
  std::string text_;
  std::set<std::string> seen_;
};

Result<Row> parse_json_row(std::string_view text) {
  boost::json::basic_parser<JsonRowHandler> parser{boost::json::parse_options()};
  JsonError error;
  const size_t used = parser.write_some(false, text.data(), text.size(), error);
  if (!error && used < text.size()) error = boost::json::error::extra_data;
  JsonRowHandler& handler = parser.handler();
  if (!error) return std::move(handler.fields).to_row();
  if (!handler.fault.empty()) return Status(StatusCode::kInvalidArgument, handler.fault);
  return Status(StatusCode::kInvalidArgument,
                "this is not one JSON object (" + error.message() +
                    "). Write one {\"key\":...,\"value\":...} per line; `jq -c '.[]'` converts a "
                    "list. For a table, add --format csv");
}

class JsonLinesReader final : public RowReader {
 public:
  explicit JsonLinesReader(LineReader& lines) : lines_(lines) {}

  Result<std::optional<Row>> next() override {
    for (;;) {
      const auto text = lines_.next();
      line = lines_.number();
      if (!text) return text.status();
      if (!*text) return std::optional<Row>();
      // This also removes the byte order marks within files that were joined.
      const std::string_view trimmed = trim_blanks(**text);
      if (trimmed.empty()) continue;
      if (trimmed == "{" && !lines_.was_complete()) return cut_off_export();
      Result<Row> row = parse_json_row(trimmed);
      if (!row) return row.status();
      return std::optional<Row>(std::move(*row));
    }
  }

 private:
  LineReader& lines_;
};

}  // namespace

std::unique_ptr<RowReader> make_json_lines_reader(LineReader& lines) {
  return std::make_unique<JsonLinesReader>(lines);
}

}  // namespace multiraft::cli
