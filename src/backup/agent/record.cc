#include "backup/agent/record.h"

#include <algorithm>
#include <span>
#include <utility>

#include "backup/agent/times.h"
#include "base/cluster_version.h"
#include "base/upgrade_advice.h"
#include "base/utf8.h"
#include "client/api/backups.h"
#include "client/api/history.h"

namespace multiraft::agent {
namespace {

// The cluster refuses more.
constexpr size_t kReportedGroupsMax = 64;
constexpr size_t kReportedGapsMax = 32;

/// Errors quote file names and the responses of other servers, so they may contain any bytes.
std::string reportable(std::string_view text) {
  std::string out;
  while (!text.empty() && out.size() + 4 <= kReportedMessageBytesMax) {
    const size_t bytes = utf8_character_bytes(text);
    const auto first = static_cast<unsigned char>(text.front());
    out += bytes == 0 ? "?" : first < ' ' || first == 0x7f ? " " : text.substr(0, bytes);
    text.remove_prefix(std::max<size_t>(bytes, 1));
  }
  return out;
}

boost::json::value time_or_null(uint64_t time_ms) {
  return time_ms == 0 ? boost::json::value() : boost::json::value(time_text(time_ms));
}

uint64_t reported_time(const std::optional<std::string>& text) {
  if (!text) return 0;
  const Result<uint64_t> time_ms = typed_time(*text);
  return time_ms ? *time_ms : 0;
}

Record record_from(const responses::BackupRecord& shown) {
  Record record{
      .name = shown.name,
      .location = shown.location,
      .location_id = shown.location_id.value_or(""),
      .agent = shown.follower,
      .reports = shown.reports,
      .reported_ms = reported_time(shown.reported_at),
      .max_age_seconds = shown.max_age,
      .period = {reported_time(shown.oldest_point), reported_time(shown.restore_point)},
      .is_stale = shown.stale,
      .now_ms = reported_time(shown.now),
      .keep_seconds = shown.keep.value_or(0),
      .base_ms = reported_time(shown.base_at),
      .users_ms = reported_time(shown.users_at),
      .base_requests = shown.base_requests.value_or(0),
      .base_requests_served = shown.base_requests_served.value_or(0),
      .last_error = shown.last_error.value_or(""),
      .last_error_ms = reported_time(shown.last_error_at),
      .is_failing = shown.failing.value_or(false),
      .verified_ms = reported_time(shown.verified_at),
      .verify_error = shown.verify_error.value_or(""),
      .awaits_repair = shown.damaged.value_or(false),
      .has_checks = shown.cluster_epoch.has_value(),
      .cluster_epoch = shown.cluster_epoch.value_or(""),
      .cluster_epoch_parent = shown.cluster_epoch_parent.value_or(""),
      .cluster_epoch_began_ms = reported_time(shown.cluster_epoch_began_at),
      .is_epoch_of_restore = shown.epoch_of_restore.value_or(false),
      .access_digest = shown.access_digest.value_or(0),
      .epoch = shown.epoch.value_or(""),
      .head = shown.head.value_or(""),
      .scrubbed_ms = reported_time(shown.scrubbed_at),
      .point_requests = shown.point_requests.value_or(0),
      .point_requests_served = shown.point_requests_served.value_or(0),
      .served_point_ms = reported_time(shown.served_point),
      .last_point_error = shown.last_point_error.value_or(""),
  };
  for (const responses::BackupGap& gap : shown.gaps.value_or(std::vector<responses::BackupGap>())) {
    record.gaps.push_back({reported_time(gap.from), reported_time(gap.until)});
  }
  if (!shown.groups) return record;
  for (const responses::SavedGroup& group : *shown.groups) {
    record.groups.push_back({GroupId(group.id), reported_time(group.saved_at)});
  }
  return record;
}

client_api::MaybeFailure take_record(client::Client& client,
                                     client_api::Call<responses::BackupRecord> call,
                                     Record& record) {
  const auto shown = send(client, std::move(call));
  if (!shown) return shown.failure();
  // An agent must not give an id to a location that a downgraded cluster may still need.
  if (shown->detailed == false) {
    return Status(StatusCode::kUnavailable,
                  "the records of backups need cluster version 6" MR_UPGRADE_ADVICE);
  }
  record = record_from(*shown);
  return std::nullopt;
}

void put_seconds(boost::json::object& body, const char* name, std::optional<uint64_t> seconds) {
  if (seconds) body[name] = std::min<uint64_t>(*seconds, UINT32_MAX);
}

void put_groups(boost::json::object& body, std::vector<SavedGroup> groups) {
  body["group_count"] = groups.size();
  // The order among groups without a copy must not change, or they would never grow old.
  std::ranges::sort(groups, {},
                    [](const SavedGroup& each) { return std::pair(each.saved_ms, each.group); });
  groups.resize(std::min(groups.size(), kReportedGroupsMax));
  boost::json::array list;
  for (const SavedGroup& each : groups) {
    list.push_back(boost::json::object{{"id", to_string(each.group)},
                                       {"saved_at", time_or_null(each.saved_ms)}});
  }
  body["groups"] = std::move(list);
}

boost::json::object all_fields(const Report& report) {
  boost::json::object body;
  if (report.location) body["location"] = *report.location;
  if (report.agent) body["follower"] = *report.agent;
  if (!report.replaces.empty()) body["replaces"] = report.replaces;
  if (report.restore_point_ms != 0) body["restore_point"] = time_text(report.restore_point_ms);
  put_seconds(body, "max_age", report.max_age_seconds);
  if (!report.location_id.empty()) body["location_id"] = report.location_id;
  put_seconds(body, "base_max_age", report.base_max_age_seconds);
  put_seconds(body, "groups_max_age", report.groups_max_age_seconds);
  put_seconds(body, "keep", report.keep_seconds);
  if (report.period) {
    body["period"] = boost::json::object{{"oldest", time_or_null(report.period->oldest_ms)},
                                         {"newest", time_or_null(report.period->newest_ms)}};
  }
  if (report.base_ms) body["base_at"] = time_or_null(*report.base_ms);
  if (report.users_ms) body["users_at"] = time_or_null(*report.users_ms);
  if (report.groups) put_groups(body, *report.groups);
  if (report.base_requests_served != 0) body["base_requests_served"] = report.base_requests_served;
  if (report.error) body["error"] = reportable(*report.error);
  return body;
}

boost::json::object check_fields(const Report& report) {
  boost::json::object checks{{"agent_version", kNewestClusterVersion}};
  if (!report.epoch.empty()) checks["epoch"] = report.epoch;
  if (report.head) checks["head"] = *report.head;
  if (report.previous_head) checks["previous_head"] = *report.previous_head;
  if (report.gaps) {
    const std::span<const Gap> gaps(*report.gaps);
    boost::json::array list;
    for (const Gap& gap : gaps.last(std::min(gaps.size(), kReportedGapsMax))) {
      list.push_back(boost::json::object{{"from", time_text(gap.from_ms)},
                                         {"until", time_text(gap.until_ms)}});
    }
    checks["gaps"] = std::move(list);
    checks["gap_count"] = gaps.size();
  }
  put_seconds(checks, "verify_max_age", report.verify_max_age_seconds);
  if (report.scrubbed_ms) checks["scrubbed_at"] = time_or_null(*report.scrubbed_ms);
  if (report.point_requests_served != 0) {
    checks["point_requests_served"] = report.point_requests_served;
    checks["served_point"] = time_or_null(report.served_point_ms);
  }
  if (report.last_point_error) checks["last_point_error"] = reportable(*report.last_point_error);
  return checks;
}

/// A node of 0.5.0 refuses the field `checks`. Later ones drop what the cluster version lacks.
bool has_unknown_field(const Result<client::Response>& response) {
  return response && response->status == 400 &&
         response->body.find("unknown field") != std::string::npos;
}

client_api::MaybeFailure send_event(client::Client& client, const std::string& name,
                                    const boost::json::object& event, Record& record) {
  return take_record(client, client_api::add_backup_event(name, event), record);
}

}  // namespace

client_api::MaybeFailure read_record(client::Client& client, const std::string& name,
                                     std::optional<Record>& record) {
  record.reset();
  Record read;
  client_api::MaybeFailure failure = take_record(client, client_api::get_backup(name), read);
  if (!failure) record = std::move(read);
  return failure && client_api::has_code(*failure, "no_such_backup") ? std::nullopt : failure;
}

client_api::MaybeFailure list_records(client::Client& client, std::vector<Record>& records) {
  const auto list = send(client, client_api::list_backups());
  if (!list) return list.failure();
  records.clear();
  for (const responses::BackupRecord& each : list->backups) records.push_back(record_from(each));
  return std::nullopt;
}

client_api::MaybeFailure send_report(client::Client& client, const Report& report, Record& record) {
  boost::json::object body = all_fields(report);
  body["checks"] = check_fields(report);
  client_api::MaybeFailure failure =
      take_record(client, client_api::report_backup(report.name, body), record);
  if (!failure || !has_unknown_field(*failure)) return failure;
  body.erase("checks");
  return take_record(client, client_api::report_backup(report.name, body), record);
}

bool is_turn_taken(const client_api::Failure& failure) {
  return client_api::has_code(failure, "conflict");
}

bool is_wrong_location(const client_api::Failure& failure) {
  return client_api::has_code(failure, "wrong_location");
}

bool is_wrong_epoch(const client_api::Failure& failure) {
  return client_api::has_code(failure, "wrong_epoch");
}

bool is_wrong_head(const client_api::Failure& failure) {
  return client_api::has_code(failure, "wrong_head");
}

client_api::MaybeFailure discard_unused_record(client::Client& client, const std::string& name) {
  std::optional<Record> record;
  if (client_api::MaybeFailure failure = read_record(client, name, record)) return failure;
  if (!record || !record->location_id.empty() || record->period.newest_ms != 0) return std::nullopt;
  const client_api::MaybeFailure failure = send(client, client_api::delete_backup(name)).failure();
  return failure && client_api::has_code(*failure, "no_such_backup") ? std::nullopt : failure;
}

client_api::MaybeFailure request_base(client::Client& client, const std::string& name,
                                      Record& record) {
  return send_event(client, name, {{"type", "base_requested"}}, record);
}

client_api::MaybeFailure request_point(client::Client& client, const std::string& name,
                                       Record& record) {
  return send_event(client, name, {{"type", "point_requested"}}, record);
}

client_api::MaybeFailure accept_loss(client::Client& client, const std::string& name,
                                     Record& record) {
  return send_event(client, name, {{"type", "loss_accepted"}}, record);
}

client_api::MaybeFailure report_verification(client::Client& client, const std::string& name,
                                             const std::string& location_id,
                                             const std::string& error, bool needs_base) {
  Record record;
  return send_event(client, name,
                    {{"type", error.empty() ? "verified" : "verify_failed"},
                     {"location_id", location_id},
                     {"message", reportable(error)},
                     {"requests_base", needs_base}},
                    record);
}

client_api::MaybeFailure expect_backup(client::Client& client, const std::string& source) {
  // The registry has made this record, unless a backup has begun or an operator has deleted it.
  const std::string name = "restored";
  std::optional<Record> record;
  if (client_api::MaybeFailure failure = read_record(client, name, record)) return failure;
  if (!record) return std::nullopt;
  const boost::json::object body{{"location", reportable(source)}, {"restored_from", "continuous"}};
  return send(client, client_api::report_backup(name, body)).failure();
}

}  // namespace multiraft::agent
