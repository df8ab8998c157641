#include "api/backup_json.h"

#include <boost/json/value.hpp>
#include <concepts>
#include <limits>
#include <optional>

#include "api/json_document.h"
#include "api/text.h"
#include "service/health/backup_health.h"

namespace multiraft::api {
namespace {

namespace json = boost::json;
using registry::BackupPlaceholder;
using registry::NoteBackupEvent;

/// One field of a body. Each take() returns what is wrong with it, or an empty string.
struct BackupField {
  std::string_view name;
  const json::value& value;

  std::string unknown() const { return "the body has the unknown field " + quoted_name(name); }
  std::string must_be(std::string_view what) const {
    return quoted_name(name) + " must be " + std::string(what);
  }
  std::string_view text() const {
    return value.is_string() ? std::string_view(value.get_string()) : std::string_view();
  }

  std::string take(std::string& out) const {
    out = text();
    return value.is_string() ? "" : must_be("a string");
  }
  std::string take(bool& out) const {
    out = value.is_bool() && value.get_bool();
    return value.is_bool() ? "" : must_be("true or false");
  }
  template <std::unsigned_integral Number>
  std::string take_number(Number& out) const {
    constexpr uint64_t kMax = std::numeric_limits<Number>::max();
    const std::optional<uint64_t> number = whole_number(value);
    if (!number || *number > kMax) return must_be("a whole number, up to " + std::to_string(kMax));
    out = static_cast<Number>(*number);
    return {};
  }
  std::string take_time(uint64_t& unix_ms) const {
    std::string time = std::string(text());
    if (time.ends_with('Z') && time.find('.') == std::string::npos) {
      time.insert(time.size() - 1, ".000");
    }
    unix_ms = parse_time(time).value_or(0);
    return unix_ms != 0 ? "" : must_be("a time in UTC, like \"2031-01-31T12:00:00.000Z\"");
  }
  std::string take_time_or_null(uint64_t& unix_ms) const {
    unix_ms = 0;
    return value.is_null() ? "" : take_time(unix_ms);
  }
  /// Calls `take_member` for each field of this object.
  template <class Take>
  std::string take_object(const Take& take_member) const {
    if (!value.is_object()) return must_be("an object");
    for (const auto& member : value.get_object()) {
      std::string wrong = take_member(BackupField{member.key(), member.value()});
      if (!wrong.empty()) return wrong;
    }
    return {};
  }
};

template <class Take>
std::string parse_backup_body(std::string_view body, const Take& take_member) {
  json::value document;
  std::string wrong = parse_document(body.empty() ? "{}" : body, document);
  if (!wrong.empty()) return wrong;
  if (!document.is_object()) return "the body is not a JSON object";
  return BackupField{"", document}.take_object(take_member);
}

std::string take_period(const BackupField& field, registry::BackupPeriod& period) {
  return field.take_object([&period](const BackupField& member) {
    if (member.name == "oldest") return member.take_time_or_null(period.oldest_ms);
    return member.name == "newest" ? member.take_time_or_null(period.newest_ms) : member.unknown();
  });
}

std::string take_saved_groups(const BackupField& field, std::vector<registry::BackupPart>& groups) {
  if (!field.value.is_array()) return field.must_be("a list");
  for (const json::value& item : field.value.get_array()) {
    registry::BackupPart& part = groups.emplace_back();
    std::string wrong = BackupField{"groups[]", item}.take_object([&part](const BackupField& each) {
      if (each.name == "saved_at") return each.take_time_or_null(part.saved_ms);
      if (each.name != "id") return each.unknown();
      return parse_number(each.text(), part.group.value) ? "" : each.take_number(part.group.value);
    });
    if (!wrong.empty()) return wrong;
    if (!part.group) return "each of \"groups\" needs an \"id\" above 0";
  }
  return {};
}

std::string take_placeholder(const BackupField& field, BackupPlaceholder& placeholder) {
  const bool is_saved = field.text() == "saved";
  placeholder = is_saved ? BackupPlaceholder::kAfterSaved : BackupPlaceholder::kAfterContinuous;
  return is_saved || field.text() == "continuous" ? ""
                                                  : field.must_be("\"saved\" or \"continuous\"");
}

std::string take_progress_field(const BackupField& field, registry::BackupProgress& out) {
  const std::string_view name = field.name;
  if (name == "location_id") return field.take(out.location_id);
  if (name == "renews_turn") return field.take(out.renews_turn);
  if (name == "base_max_age") return field.take_number(out.base_max_age_seconds.emplace());
  if (name == "groups_max_age") return field.take_number(out.groups_max_age_seconds.emplace());
  if (name == "keep") return field.take_number(out.keep_seconds.emplace());
  if (name == "period") return take_period(field, out.period.emplace());
  if (name == "base_at") return field.take_time_or_null(out.base_ms.emplace());
  if (name == "users_at") return field.take_time_or_null(out.users_ms.emplace());
  if (name == "groups") return take_saved_groups(field, out.groups.emplace());
  if (name == "group_count") return field.take_number(out.group_count);
  if (name == "base_requests_served") return field.take_number(out.base_requests_served);
  if (name == "error") return field.take(out.error.emplace());
  if (name == "restored_from") return take_placeholder(field, out.placeholder);
  return field.unknown();
}

std::string take_gaps(const BackupField& field, std::vector<registry::BackupGap>& gaps) {
  if (!field.value.is_array()) return field.must_be("a list");
  for (const json::value& item : field.value.get_array()) {
    registry::BackupGap& gap = gaps.emplace_back();
    std::string wrong = BackupField{"gaps[]", item}.take_object([&gap](const BackupField& each) {
      if (each.name == "from") return each.take_time(gap.from_ms);
      return each.name == "until" ? each.take_time(gap.until_ms) : each.unknown();
    });
    if (!wrong.empty()) return wrong;
  }
  return {};
}

std::string take_check_field(const BackupField& field, registry::BackupCheckReport& out) {
  const std::string_view name = field.name;
  if (name == "agent_version") return field.take_number(out.agent_version);
  if (name == "epoch") return field.take(out.epoch);
  if (name == "head") return field.take(out.head.emplace());
  if (name == "previous_head") return field.take(out.previous_head.emplace());
  if (name == "gaps") return take_gaps(field, out.gaps.emplace());
  if (name == "gap_count") return field.take_number(out.gap_count);
  if (name == "verify_max_age") return field.take_number(out.verify_max_age_seconds.emplace());
  if (name == "scrubbed_at") return field.take_time_or_null(out.scrubbed_ms.emplace());
  if (name == "point_requests_served") return field.take_number(out.point_requests_served);
  if (name == "served_point") return field.take_time_or_null(out.served_point_ms);
  if (name == "last_point_error") return field.take(out.last_point_error.emplace());
  return field.unknown();
}

std::optional<NoteBackupEvent::Type> backup_event_type(std::string_view name) {
  if (name == "base_requested") return NoteBackupEvent::Type::kBaseRequested;
  if (name == "point_requested") return NoteBackupEvent::Type::kPointRequested;
  if (name == "verified") return NoteBackupEvent::Type::kVerified;
  if (name == "verify_failed") return NoteBackupEvent::Type::kVerifyFailed;
  if (name == "loss_accepted") return NoteBackupEvent::Type::kLossAccepted;
  return std::nullopt;
}

std::optional<std::string> time_unless_zero(uint64_t unix_ms) {
  return unix_ms != 0 ? std::optional(time_text(unix_ms)) : std::nullopt;
}

void put_backup_contents(responses::BackupRecord& out, const registry::BackupContents& contents) {
  out.oldest_point = time_unless_zero(contents.oldest_point_ms);
  out.keep = contents.keep_seconds;
  out.base_at = time_unless_zero(contents.base_ms);
  out.base_max_age = contents.base_max_age_seconds;
  if (contents.users) out.users_at = time_unless_zero(contents.users->saved_ms);
  out.groups.emplace();
  for (const registry::BackupPart& part : contents.groups) {
    out.groups->push_back({part.group.value, time_unless_zero(part.saved_ms)});
  }
  out.group_count = contents.group_count;
  out.groups_max_age = contents.groups_max_age_seconds;
  out.failing = contents.failing_since_ms != 0;
}

void put_backup_details(responses::BackupRecord& out, const registry::BackupDetails& details) {
  out.location_id = details.location_id;
  put_backup_contents(out, details.contents);
  out.last_error = responses::unless_empty(details.last_error);
  out.last_error_at = time_unless_zero(details.last_error_ms);
  out.base_requests = details.base_requests;
  out.base_requests_served = details.base_requests_served;
  out.damaged = details.damage_request > details.base_requests_served;
  out.verified_at = time_unless_zero(details.verified_ms);
  out.verify_error = responses::unless_empty(details.verify_error);
  out.history_lost_at = time_unless_zero(details.history_lost_ms);
}

void put_backup_checks(responses::BackupRecord& out, const service::BackupHealth& backup,
                       const registry::Epoch& epoch) {
  const registry::BackupChecks& checks = backup.record.checks;
  out.cluster_epoch = epoch.text();
  out.cluster_epoch_parent = responses::unless_empty(epoch.parent);
  out.cluster_epoch_began_at = time_unless_zero(epoch.began_ms);
  out.epoch_of_restore = epoch.cause == registry::EpochCause::kRestore;
  out.access_digest = backup.access_digest;
  out.epoch = responses::unless_empty(checks.epoch);
  out.head = responses::unless_empty(checks.head);
  out.gaps.emplace();
  for (const registry::BackupGap& gap : checks.gaps) {
    out.gaps->push_back({time_text(gap.from_ms), time_text(gap.until_ms)});
  }
  out.gap_count = checks.gap_count;
  out.verify_max_age = checks.verify_max_age_seconds;
  out.scrubbed_at = time_unless_zero(checks.scrubbed_ms);
  out.point_requests = checks.point_requests;
  out.point_requests_served = checks.point_requests_served;
  out.served_point = time_unless_zero(checks.served_point_ms);
  out.last_point_error = responses::unless_empty(checks.last_point_error);
}

}  // namespace

std::string parse_backup_report(std::string_view body, registry::ReportBackup& report) {
  return parse_backup_body(body, [&report](const BackupField& field) {
    if (field.name == "location") return field.take(report.location.emplace());
    if (field.name == "follower") return field.take(report.follower.emplace());
    if (field.name == "replaces") return field.take(report.replaces);
    if (field.name == "max_age") return field.take_number(report.max_age_seconds.emplace());
    if (field.name == "restore_point") return field.take_time(report.restore_point_ms);
    if (field.name == "checks") {
      registry::BackupCheckReport& checks = report.checks.emplace();
      return field.take_object(
          [&checks](const BackupField& member) { return take_check_field(member, checks); });
    }
    if (!report.progress) report.progress.emplace();
    return take_progress_field(field, *report.progress);
  });
}

std::string parse_backup_event(std::string_view body, NoteBackupEvent& event) {
  std::string type_name;
  std::string wrong = parse_backup_body(body, [&](const BackupField& field) {
    if (field.name == "requests_base") return field.take(event.requests_base);
    if (field.name == "type") return field.take(type_name);
    if (field.name == "location_id") return field.take(event.location_id);
    return field.name == "message" ? field.take(event.message) : field.unknown();
  });
  if (!wrong.empty()) return wrong;
  const std::optional<NoteBackupEvent::Type> type = backup_event_type(type_name);
  if (!type) {
    return "\"type\" must be base_requested, point_requested, verified, verify_failed or "
           "loss_accepted";
  }
  event.type = *type;
  return {};
}

std::string parse_epoch_request(std::string_view body, registry::BeginEpoch& request) {
  std::string wrong = parse_backup_body(body, [&request](const BackupField& field) {
    return field.name == "previous" ? field.take(request.previous) : field.unknown();
  });
  if (!wrong.empty() || registry::is_feed_name(request.previous)) return wrong;
  return "\"previous\" must be the id of the epoch that ends, as GET /v1/cluster shows it";
}

responses::BackupRecord backup_response(const service::BackupHealth& backup) {
  const registry::BackupRecord& record = backup.record;
  responses::BackupRecord out{.name = record.name,
                              .location = record.location,
                              .follower = record.follower,
                              .reports = record.reports,
                              .reported_at = time_text(record.reported_ms),
                              .restore_point = time_unless_zero(record.restore_point_ms),
                              .age_seconds = backup.age_seconds,
                              .max_age = record.max_age_seconds,
                              .stale = backup.has(service::BackupFault::kStale),
                              .now = time_text(backup.now_ms),
                              .detailed = true};
  out.problems.emplace();
  for (const service::BackupFault fault : backup.faults) {
    out.problems->emplace_back(service::code_of(fault).name());
  }
  put_backup_details(out, record.details);
  if (backup.cluster_epoch) put_backup_checks(out, backup, *backup.cluster_epoch);
  return out;
}

}  // namespace multiraft::api
