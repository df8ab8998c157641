#include "api/backup_json.h"

#include <boost/json/serialize.hpp>
#include <boost/json/value.hpp>
#include <optional>

#include "api/json_document.h"
#include "api/text.h"

namespace multiraft::api {
namespace {

namespace json = boost::json;

std::string take_restore_point(std::string text, uint64_t& unix_ms) {
  if (text.ends_with('Z') && text.find('.') == std::string::npos) {
    text.insert(text.size() - 1, ".000");
  }
  unix_ms = parse_time(text).value_or(0);
  if (unix_ms != 0) return {};
  return "\"restore_point\" must be a time in UTC, like \"2031-01-31T12:00:00.000Z\"";
}

std::string take_field(std::string_view name, const json::value& value,
                       registry::ReportBackup& report) {
  if (name == "max_age") {
    const std::optional<uint64_t> seconds = whole_number(value);
    if (!seconds || *seconds > UINT32_MAX) {
      return "\"max_age\" must be a whole number of seconds, up to " + std::to_string(UINT32_MAX);
    }
    report.max_age_seconds = static_cast<uint32_t>(*seconds);
    return {};
  }
  const std::string text = value.is_string() ? std::string(value.get_string()) : std::string();
  if (name == "restore_point") return take_restore_point(text, report.restore_point_ms);
  if (name == "location") {
    report.location = text;
  } else if (name == "follower") {
    report.follower = text;
  } else if (name == "replaces") {
    report.replaces = text;
  } else {
    return "the body has the unknown field " + quoted_name(name);
  }
  return value.is_string() ? "" : quoted_name(name) + " must be a string";
}

}  // namespace

std::string parse_backup_report(std::string_view body, registry::ReportBackup& report) {
  json::value document;
  std::string wrong = parse_document(body.empty() ? "{}" : body, document);
  if (!wrong.empty()) return wrong;
  if (!document.is_object()) return "the body is not a JSON object";
  for (const auto& field : document.get_object()) {
    wrong = take_field(field.key(), field.value(), report);
    if (!wrong.empty()) return wrong;
  }
  return {};
}

std::string backup_text(const service::BackupHealth& backup) {
  const registry::BackupRecord& record = backup.record;
  json::object out{{"name", record.name},
                   {"location", record.location},
                   {"follower", record.follower},
                   {"reports", record.reports},
                   {"reported_at", time_text(record.reported_ms)}};
  if (backup.age_seconds) {
    out["restore_point"] = time_text(record.restore_point_ms);
    out["age_seconds"] = *backup.age_seconds;
  }
  out["max_age"] = record.max_age_seconds;
  out["stale"] = backup.is_stale;
  return json::serialize(out);
}

}  // namespace multiraft::api
