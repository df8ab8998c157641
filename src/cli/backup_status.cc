// backup status: what each backup can restore, and how far the restores have come.

#include <algorithm>
#include <string>
#include <vector>

#include "backup/json_fields.h"
#include "cli/backup_record_commands.h"
#include "continuous/times.h"

namespace multiraft::cli {
namespace {

constexpr size_t kShownGroupsMax = 5;

/// A time with its age on the cluster's clock. `none` stands for an absent one.
std::string dated(const json::value& record, const std::string& time, const char* none) {
  const Result<uint64_t> time_ms = continuous::typed_time(time);
  const Result<uint64_t> now_ms = continuous::typed_time(text_in(record, "now"));
  if (!time_ms) return none;
  if (!now_ms) return time;
  if (*time_ms >= *now_ms + 1'000) {
    return time + " (" + continuous::rough_duration(*time_ms - *now_ms) + " in the future)";
  }
  return time + " (" + continuous::rough_duration(*now_ms - std::min(*time_ms, *now_ms)) + " ago)";
}

std::string saved_groups_text(const json::value& record) {
  const json::array& groups = list_in(record, "groups");
  const size_t shown = std::min(groups.size(), kShownGroupsMax);
  std::string text;
  for (size_t i = 0; i < shown; ++i) {
    text += (i == 0 ? "" : ", ") + text_in(groups[i], "id") + ": " +
            dated(record, text_in(groups[i], "saved_at"), "not saved yet");
  }
  const uint64_t count = backup::number_of(record, "group_count").value_or(0);
  return count > shown ? text + ", and " + std::to_string(count - shown) + " newer ones" : text;
}

/// Leaves out what the record does not have, because that of `backup save` has few fields.
std::string backup_card(const json::value& record) {
  std::vector<Column> columns;
  json::object card;
  const auto add = [&](std::string_view title, const std::string& text) {
    if (text.empty()) return;
    columns.push_back({title, title});
    card[title] = text;
  };
  const auto time_of = [&](const char* field, const char* none = "") {
    return dated(record, text_in(record, field), none);
  };
  const auto is_set = [&](const char* field) {
    const json::value* flag = find_field(record, field);
    return flag != nullptr && *flag == true;
  };
  add("backup", text_in(record, "name"));
  add("location", text_in(record, "location"));
  std::string problems = is_set("stale") && !find_list(record, "problems") ? "backup_stale" : "";
  for (const json::value& code : list_in(record, "problems")) {
    if (code.is_string()) problems.append(problems.empty() ? "" : ", ").append(code.get_string());
  }
  add("problems", problems.empty() ? "none" : problems);
  add("follower", text_in(record, "follower"));
  add("oldest restore point", time_of("oldest_point"));
  add("newest restore point", time_of("restore_point", "none"));
  add("newest base", time_of("base_at"));
  if (backup::number_of(record, "base_requests") >
      backup::number_of(record, "base_requests_served")) {
    add("next base", "requested");
  }
  add("groups and stores", saved_groups_text(record));
  add("users", time_of("users_at"));
  add("history lost", time_of("history_lost_at"));
  if (const std::string error = text_in(record, "last_error"); !error.empty()) {
    add(is_set("failing") ? "current error" : "last error",
        time_of("last_error_at") + ": " + error);
  }
  if (const std::string verified = time_of("verified_at"); !verified.empty()) {
    const std::string damage = text_in(record, "verify_error");
    add("last verification", verified + ": " + (damage.empty() ? "intact" : damage));
  }
  return to_card(columns, card);
}

}  // namespace

Exit run_backup_status(Session& session, const Arguments& /*arguments*/) {
  const Answer answer = session.get("/v1/restores");
  if (!answer) return answer.exit;
  json::value status = answer.json();
  // A cluster below version 5 has no records, but its restores must still be shown.
  const json::value records = session.peek("/v1/backups");
  const json::array* backups = find_list(records, "backups");
  if (backups != nullptr) status.as_object()["backups"] = *backups;
  std::string text;
  for (const json::value& record : list_in(records, "backups")) {
    text += (text.empty() ? "" : "\n") + backup_card(record);
  }
  const json::array& restores = list_in(status, "restores");
  if (text.empty() || !restores.empty()) {
    const std::vector<Column> columns = {{"STATE", "state"},           {"KIND", "kind"},
                                         {"SAVED CLUSTER", "cluster"}, {"TAKEN", "taken"},
                                         {"FILES DONE", "files_done"}, {"FILES", "files"}};
    text += (text.empty() ? "" : "\n") + to_table(columns, restores);
  }
  session.show(text, status);
  if (session.shows_tables() && (backups == nullptr || backups->empty())) {
    session.complain(backups == nullptr
                         ? "the records of backups cannot be read; `backup list` says why"
                         : "the cluster knows of no backup; see `backup follow` or `backup save`");
  }
  return Exit::kOk;
}

}  // namespace multiraft::cli
