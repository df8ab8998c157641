#include "cli/rows/json_entry.h"

#include <boost/json/basic_parser_impl.hpp>
#include <utility>

namespace multiraft::cli {
namespace {

using JsonError = boost::system::error_code;
using JsonText = boost::json::string_view;

/// Takes the fields of one object from Boost's parser, and skips what is nested in them. A tree of
/// the whole text could need 25 times its size, and would hide a field that comes twice.
class JsonEntryHandler {
 public:
  // NOLINTBEGIN(readability-identifier-naming): the parser requires these names.
  static constexpr size_t max_object_size = SIZE_MAX;
  static constexpr size_t max_array_size = SIZE_MAX;
  static constexpr size_t max_key_size = SIZE_MAX;
  static constexpr size_t max_string_size = SIZE_MAX;
  // NOLINTEND(readability-identifier-naming)

  bool on_object_begin(JsonError&) {
    ++depth_;
    return true;
  }
  bool on_array_begin(JsonError& error) { return depth_++ > 0 || refuse("", error); }
  bool on_object_end(size_t, JsonError&) { return leave(); }
  bool on_array_end(size_t, JsonError&) { return leave(); }

  bool on_key(JsonText last, size_t, JsonError& error) {
    constexpr size_t kFieldsMax = 64;
    std::string name = take_text(last);
    if (depth_ > 1) return true;
    if (entry.size() == kFieldsMax) {
      return refuse("the object has too many fields; write one with key and value for each key",
                    error);
    }
    const auto [place, is_new] = entry.try_emplace(std::move(name));
    field_ = &place->second;
    return is_new ||
           refuse("the field \"" + place->first.substr(0, 40) + "\" appears twice", error);
  }
  bool on_string(JsonText last, size_t, JsonError& error) {
    return store(Kind::kString, last, error);
  }
  bool on_int64(int64_t, JsonText last, JsonError& error) { return on_number(last, error); }
  bool on_uint64(uint64_t, JsonText last, JsonError& error) { return on_number(last, error); }
  bool on_double(double, JsonText last, JsonError& error) { return on_number(last, error); }
  bool on_null(JsonError& error) { return store(Kind::kNull, "", error); }
  bool on_bool(bool, JsonError& error) { return store(Kind::kOther, "", error); }

  bool on_key_part(JsonText part, size_t, JsonError&) { return append(part); }
  bool on_string_part(JsonText part, size_t, JsonError&) { return append(part); }
  bool on_number_part(JsonText part, JsonError&) { return append(part); }

  static bool on_document_begin(JsonError&) { return true; }
  static bool on_document_end(JsonError&) { return true; }
  static bool on_comment_part(JsonText, JsonError&) { return true; }
  static bool on_comment(JsonText, JsonError&) { return true; }

  JsonEntry entry;
  std::string fault;  ///< Why a field was refused; empty for any other error.

 private:
  using Kind = JsonField::Kind;

  bool leave() {
    --depth_;
    return true;
  }
  bool append(JsonText part) {
    text_.append(part.data(), part.size());
    return true;
  }
  std::string take_text(JsonText last) {
    append(last);
    return std::exchange(text_, {});
  }
  bool store(Kind kind, JsonText last, JsonError& error) {
    std::string text = take_text(last);
    if (depth_ == 1) *field_ = {kind, std::move(text)};
    return depth_ > 0 || refuse("", error);
  }
  bool on_number(JsonText last, JsonError& error) { return store(Kind::kNumber, last, error); }
  bool refuse(std::string why, JsonError& error) {
    fault = std::move(why);
    error = boost::json::error::syntax;
    return false;
  }

  size_t depth_ = 0;
  JsonField* field_ = nullptr;  ///< The one whose name was read last.
  std::string text_;
};

}  // namespace

Result<JsonEntry> parse_json_entry(std::string_view text) {
  boost::json::basic_parser<JsonEntryHandler> parser{boost::json::parse_options()};
  JsonError error;
  const size_t used = parser.write_some(false, text.data(), text.size(), error);
  if (!error && used < text.size()) error = boost::json::error::extra_data;
  JsonEntryHandler& handler = parser.handler();
  if (!error) return std::move(handler.entry);
  if (!handler.fault.empty()) return Status(StatusCode::kInvalidArgument, handler.fault);
  return Status(StatusCode::kInvalidArgument,
                "this is not one JSON object (" + error.message() +
                    "). Write one {\"key\":...,\"value\":...} per line, as `jq -c` does. For a "
                    "table, add --format csv");
}

}  // namespace multiraft::cli
