// The commands for the cluster's records of its backups.

#include <string>
#include <vector>

#include "backup/json_fields.h"
#include "backup/retrying_client.h"
#include "cli/session.h"

namespace multiraft::cli {
namespace {

Exit run_backup_list(Session& session, const Arguments& /*arguments*/) {
  return session.show_rows({{"NAME", "name"},
                            {"LOCATION", "location"},
                            {"RESTORE POINT", "restore_point"},
                            {"AGE (S)", "age_seconds"},
                            {"MAX AGE (S)", "max_age"},
                            {"STALE", "stale"},
                            {"FOLLOWER", "follower"},
                            {"LAST REPORT", "reported_at"}},
                           session.get("/v1/backups"), "backups");
}

Exit run_backup_forget(Session& session, const Arguments& arguments) {
  const std::string& name = arguments.text("NAME");
  if (name.empty() || name.starts_with('.')) {
    return session.refuse_usage("the name of a backup begins with a letter or a digit");
  }
  const std::string encoded = client::percent_encode(name);
  const Answer record = session.get("/v1/backups/" + encoded);
  if (!record) return record.exit;
  if (!text_in(record.json(), "follower").empty()) {
    // A follower reports at least every five seconds, and would create record and feed again.
    backup::wait_for(session.environment(), 6 * env::kSecond);
    const Answer later = session.get("/v1/backups/" + encoded);
    if (!later) return later.exit;
    if (backup::number_of(later.json(), "reports") != backup::number_of(record.json(), "reports")) {
      return session.fail(Exit::kPrecondition,
                          "a follower of " + name + " is running: stop it first");
    }
  }
  // Only followers have feeds. A feed with any other name belongs to an application.
  const bool has_feed = name.starts_with("backup-");
  std::string plan = "This deletes the record of the backup " + name +
                     ", so that health no longer checks its age. Its files are kept.";
  if (has_feed) {
    plan += " It also deletes the feed of that name, with the changes that are not saved yet.";
  }
  if (!session.is_confirmed(arguments, plan)) return Exit::kUsage;
  // The record goes last, so that the command can be run again if it is interrupted.
  std::vector<std::string> targets = {"/v1/backups/" + encoded};
  if (has_feed) targets.insert(targets.begin(), "/v1/feeds/" + encoded);
  for (const std::string& target : targets) {
    Result<client::Response> response = session.send_write(make_request("DELETE", target));
    if (response && client::problem_code(*response).starts_with("no_such_")) continue;
    if (const Answer answer = session.judge_write(std::move(response)); !answer) return answer.exit;
  }
  return Exit::kOk;
}

}  // namespace

std::vector<Command> backup_record_commands() {
  return {
      {"backup list",
       "Lists the backups that the cluster knows of, with the age of their restore points.",
       {},
       {},
       run_backup_list},
      {"backup forget",
       "Deletes the cluster's record of a backup and its follower's feed, but no files.",
       {{"NAME", "the name that backup list shows"}},
       {{"yes", "", "do not ask for confirmation"}},
       run_backup_forget},
  };
}

}  // namespace multiraft::cli
