// The fields of a row, and JSON Lines.

#include "cli/rows/row.h"

#include <absl/strings/escaping.h>
#include <absl/strings/numbers.h>
#include <absl/time/time.h>

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <utility>

#include "base/limits.h"
#include "base/typed_text.h"

namespace multiraft::cli {
namespace {

Status bad_row(std::string why) { return {StatusCode::kInvalidArgument, std::move(why)}; }

Status take_row_bytes(const std::string& name, std::optional<std::string>& text,
                      const std::optional<std::string>& base64, size_t bytes_max,
                      std::string& bytes) {
  if (!text && !base64) return bad_row("the row has no " + name);
  if (text) bytes = std::move(*text);
  if (base64 && !base64->empty()) {
    if (!bytes.empty()) return bad_row("the row has both " + name + " and " + name + "_base64");
    if (!absl::Base64Unescape(*base64, &bytes) && !absl::WebSafeBase64Unescape(*base64, &bytes)) {
      return bad_row(name + "_base64 is not valid base64");
    }
  }
  if (bytes.size() <= bytes_max) return Status::ok();
  return bad_row("the " + name + " has more than " + std::to_string(bytes_max) + " bytes");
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
      Result<Row> row = parse(trimmed);
      if (!row) return row.status();
      return std::optional<Row>(std::move(*row));
    }
  }

 private:
  static Result<Row> parse(std::string_view text) {
    boost::system::error_code error;
    const boost::json::value document = boost::json::parse(text, error);
    if (error || !document.is_object()) {
      return bad_row("this is not one JSON object" + (error ? " (" + error.message() + ")" : "") +
                     ". Write one {\"key\":...,\"value\":...} per line; `jq -c '.[]'` converts a "
                     "list. For a table, add --format csv");
    }
    RowFields fields;
    for (const auto& field : document.get_object()) {
      const std::string name(field.key());
      if (name == "etag") continue;  // As `scan -o json` prints it. The cluster gives a new one.
      std::optional<std::string>* place = fields.find(name);
      if (place == nullptr) {
        return bad_row("the field \"" + name.substr(0, 40) +
                       "\" is unknown; a row has key, value, and expires_at or ttl");
      }
      if (field.value().is_string()) {
        place->emplace(field.value().get_string());
      } else if (name == "ttl" && field.value().is_number()) {
        *place = boost::json::serialize(field.value());
      } else if (!field.value().is_null()) {
        return bad_row("\"" + name + "\" is not a string: put it in quotes");
      }
    }
    return std::move(fields).to_row();
  }

  LineReader& lines_;
};

}  // namespace

std::optional<std::string>* RowFields::find(std::string_view name) {
  if (name == "key") return &key;
  if (name == "key_base64") return &key_base64;
  if (name == "value") return &value;
  if (name == "value_base64") return &value_base64;
  if (name == "expires_at") return &expires_at;
  return name == "ttl" ? &ttl : nullptr;
}

Result<Row> RowFields::to_row() && {
  Row row;
  MR_RETURN_IF_ERROR(take_row_bytes("key", key, key_base64, limits::kKeyBytesMax, row.key));
  MR_RETURN_IF_ERROR(
      take_row_bytes("value", value, value_base64, limits::kValueBytesMax, row.value));
  if (row.key.empty()) return bad_row("the key is empty");
  if (const std::string text(trim_blanks(expires_at.value_or(""))); !text.empty()) {
    absl::Time time;
    if (!absl::ParseTime(absl::RFC3339_full, text, &time, nullptr) || text.starts_with("inf")) {
      return bad_row("expires_at is \"" + text.substr(0, 40) +
                     "\", and not a time with its zone such as 2031-01-31T12:00:00Z");
    }
    row.expires_unix_ms = absl::ToUnixMillis(time);
  }
  if (const std::string text(trim_blanks(ttl.value_or(""))); !text.empty()) {
    if (row.expires_unix_ms) return bad_row("the row has both expires_at and ttl");
    if (!absl::SimpleAtoi(text, &row.ttl_seconds) || row.ttl_seconds == 0 ||
        row.ttl_seconds > limits::kTtlSecondsMax) {
      return bad_row("ttl is \"" + text.substr(0, 40) +
                     "\", and not a number of seconds from 1 to " +
                     std::to_string(limits::kTtlSecondsMax));
    }
  }
  return row;
}

std::unique_ptr<RowReader> RowReader::create(RowFormat format, LineReader& lines) {
  if (format == RowFormat::kCsv) return make_csv_reader(lines);
  return std::make_unique<JsonLinesReader>(lines);
}

}  // namespace multiraft::cli
