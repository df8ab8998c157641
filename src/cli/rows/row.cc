// The fields of a row.

#include "cli/rows/row.h"

#include <absl/strings/numbers.h>
#include <absl/time/time.h>

#include <utility>

#include "base/base64.h"
#include "base/limits.h"
#include "base/typed_duration.h"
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
    if (!bytes.empty()) {
      return bad_row("the row has both " + name + " and " + name + "_base64; to use the text in " +
                     name + ", empty " + name + "_base64, and otherwise empty " + name);
    }
    std::optional<std::string> decoded = decode_lenient_base64(*base64);
    if (!decoded) return bad_row(name + "_base64 is not valid base64");
    bytes = std::move(*decoded);
  }
  if (bytes.size() <= bytes_max) return Status::ok();
  return bad_row("the " + name + " has more than " + std::to_string(bytes_max) + " bytes");
}

/// Accepts RFC 3339, and the spaces that PostgreSQL and others write: "2031-01-31 12:00:00+00".
std::optional<int64_t> parse_expiry_ms(std::string text) {
  // A year of two digits would be read as one of the first century, and the row as expired.
  if (text.find_first_not_of("0123456789") != 4) return std::nullopt;
  if (text.ends_with(" UTC")) text.replace(text.size() - 4, 4, "Z");
  absl::Time time;
  if (absl::ParseTime(absl::RFC3339_full, text, &time, nullptr) ||
      absl::ParseTime("%Y-%m-%d %H:%M:%E*S %Ez", text, &time, nullptr)) {
    return absl::ToUnixMillis(time);
  }
  return std::nullopt;
}

/// 0 for any text that is not a time to live.
uint32_t parse_ttl_seconds(const std::string& text) {
  uint64_t seconds = 0;
  if (!absl::SimpleAtoi(text, &seconds)) {
    const Result<uint64_t> duration = typed_seconds(text);
    seconds = duration ? *duration : 0;
  }
  return seconds <= limits::kTtlSecondsMax ? static_cast<uint32_t>(seconds) : 0;
}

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
  constexpr const char* kOrEmpty = "; leave it empty if the key does not expire";
  // PostgreSQL writes a time that never comes as "infinity".
  if (const std::string text(trim_blanks(expires_at.value_or("")));
      !text.empty() && text != "infinity") {
    row.expires_unix_ms = parse_expiry_ms(text);
    if (!row.expires_unix_ms) {
      return bad_row("expires_at is \"" + text.substr(0, 40) +
                     "\", and not a time with its zone such as 2031-01-31T12:00:00Z" + kOrEmpty);
    }
  }
  if (const std::string text(trim_blanks(ttl.value_or(""))); !text.empty()) {
    if (row.expires_unix_ms)
      return bad_row("the row has both expires_at and ttl; empty one of them");
    row.ttl_seconds = parse_ttl_seconds(text);
    if (row.ttl_seconds == 0) {
      return bad_row(
          "ttl is \"" + text.substr(0, 40) + "\", and not a number of seconds from 1 to " +
          std::to_string(limits::kTtlSecondsMax) + " or a duration such as 7d" + kOrEmpty);
    }
  }
  return row;
}

std::unique_ptr<RowReader> RowReader::create(RowFormat format, LineReader& lines) {
  if (format == RowFormat::kCsv) return make_csv_reader(lines);
  // After an error, the reader meets the same one, and reports it with a line.
  const Result<std::string_view> start = lines.peek();
  if (start && begins_json_document(*start)) return make_json_document_reader(lines);
  return make_json_lines_reader(lines);
}

Status cut_off_export() {
  return bad_row("the input ends within a row, so the export that wrote it did not finish");
}

}  // namespace multiraft::cli
