// backup status: what each backup can restore, and how far the restores have come.

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "backup/agent/times.h"
#include "cli/backup_record_commands.h"
#include "client/api/history.h"

namespace multiraft::cli {
namespace {

constexpr size_t kShownGroupsMax = 5;
constexpr size_t kShownGapsMax = 3;

/// A time with its age on the cluster's clock. `none` stands for an absent one.
std::string dated(const responses::BackupRecord& record, const std::optional<std::string>& given,
                  const char* none = "") {
  const std::string time = given.value_or("");
  const Result<uint64_t> time_ms = agent::typed_time(time);
  const Result<uint64_t> now_ms = agent::typed_time(record.now.value_or(""));
  if (!time_ms) return none;
  if (!now_ms) return time;
  if (*time_ms >= *now_ms + 1'000) {
    return time + " (" + agent::rough_duration(*time_ms - *now_ms) + " in the future)";
  }
  return time + " (" + agent::rough_duration(*now_ms - std::min(*time_ms, *now_ms)) + " ago)";
}

std::string saved_groups_text(const responses::BackupRecord& record) {
  if (!record.groups) return "";
  const std::vector<responses::SavedGroup>& groups = *record.groups;
  const size_t shown = std::min(groups.size(), kShownGroupsMax);
  std::string text;
  for (size_t i = 0; i < shown; ++i) {
    text += (i == 0 ? "" : ", ") + std::to_string(groups[i].id) + ": " +
            dated(record, groups[i].saved_at, "not saved yet");
  }
  const uint64_t count = record.group_count.value_or(0);
  return count > shown ? text + ", and " + std::to_string(count - shown) + " newer ones" : text;
}

/// The newest gaps first.
std::string gaps_text(const responses::BackupRecord& record) {
  if (!record.gaps) return "";
  const std::vector<responses::BackupGap>& gaps = *record.gaps;
  const size_t shown = std::min(gaps.size(), kShownGapsMax);
  std::string text;
  for (size_t i = 0; i < shown; ++i) {
    const responses::BackupGap& gap = gaps[gaps.size() - 1 - i];
    text += (i == 0 ? "" : ", ") + gap.from + " to " + gap.until;
  }
  const uint64_t count = record.gap_count.value_or(0);
  if (count <= shown) return text;
  return text + ", and " + std::to_string(count - shown) + " earlier ones; see backup inspect";
}

/// Leaves out what the record does not have, because that of `backup save` has few fields.
std::string backup_card(const responses::BackupRecord& record) {
  std::vector<Column> columns;
  json::object card;
  const auto add = [&](std::string_view title, const std::string& text) {
    if (text.empty()) return;
    columns.push_back({title, title});
    card[title] = text;
  };
  add("backup", record.name);
  add("location", record.location);
  std::string problems = record.stale && !record.problems ? "backup_stale" : "";
  for (const std::string& code : record.problems.value_or(std::vector<std::string>())) {
    problems.append(problems.empty() ? "" : ", ").append(code);
  }
  add("problems", problems.empty() ? "none" : problems);
  const bool needs_agent = record.follower.empty() && !record.location_id.value_or("").empty();
  add("agent", needs_agent ? "none is running" : record.follower);
  if (record.cluster_epoch_parent) add("epoch", record.epoch.value_or(""));
  add("oldest restore point", dated(record, record.oldest_point));
  add("newest restore point", dated(record, record.restore_point, "none"));
  add("gaps", gaps_text(record));
  add("newest base", dated(record, record.base_at));
  if (record.base_requests > record.base_requests_served) add("next base", "requested");
  add("groups and stores", saved_groups_text(record));
  add("users", dated(record, record.users_at));
  add("restore points lost", dated(record, record.history_lost_at));
  if (record.last_error) {
    add(record.failing.value_or(false) ? "current error" : "last error",
        dated(record, record.last_error_at) + ": " + *record.last_error);
  }
  if (const std::string verified = dated(record, record.verified_at); !verified.empty()) {
    add("last verification", verified + ": " + record.verify_error.value_or("intact"));
  }
  add("all files last read", dated(record, record.scrubbed_at));
  add("last restore point failed", record.last_point_error.value_or(""));
  return to_card(columns, card);
}

}  // namespace

Exit run_backup_status(Session& session, const Arguments& /*arguments*/) {
  const Answer answer = session.call(client_api::show_restores());
  if (!answer) return answer.exit;
  json::value status = answer.document;
  const auto records = session.peek(client_api::list_backups());
  if (records) status.as_object()["backups"] = rows_of(records.document(), "backups");
  std::string text;
  for (const responses::BackupRecord& record : records->backups) {
    text += (text.empty() ? "" : "\n") + backup_card(record);
  }
  const json::array restores = rows_of(status, "restores");
  if (text.empty() || !restores.empty()) {
    const std::vector<Column> columns = {{"STATE", "state"},           {"KIND", "kind"},
                                         {"SAVED CLUSTER", "cluster"}, {"TAKEN", "taken"},
                                         {"FILES DONE", "files_done"}, {"FILES", "files"}};
    text += (text.empty() ? "" : "\n") + to_table(columns, restores);
  }
  session.show(text, status);
  if (session.shows_tables() && records->backups.empty()) {
    session.complain(!records
                         ? "the records of backups cannot be read; `backup list` says why"
                         : "the cluster knows of no backup; see `backup follow` or `backup save`");
  }
  return Exit::kOk;
}

}  // namespace multiraft::cli
