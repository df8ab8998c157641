// The commands for the cluster's records of its backups.

#include "cli/backup_record_commands.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "backup/agent/fence_client.h"
#include "backup/agent/location_copies.h"
#include "backup/agent/record.h"
#include "backup/agent/times.h"
#include "backup/answers.h"
#include "base/upgrade_advice.h"
#include "client/api/history.h"
#include "client/api/retry.h"

namespace multiraft::cli {
namespace {

/// `backup verify` also runs where no cluster does, so it does not wait long for one.
constexpr int64_t kVerifiedTimeoutMs = 5'000;
constexpr int64_t kPointPatienceNs = 30 * env::kSecond;

bool check_backup_name(Session& session, const std::string& name) {
  if (!name.empty() && !name.starts_with('.')) return true;
  session.complain("the name of a backup begins with a letter or a digit");
  return false;
}

Exit run_backup_list(Session& session, const Arguments& /*arguments*/) {
  return session.show_rows({{"NAME", "name"},
                            {"LOCATION", "location"},
                            {"RESTORE POINT", "restore_point"},
                            {"AGE (S)", "age_seconds"},
                            {"MAX AGE (S)", "max_age"},
                            {"STALE", "stale"},
                            {"FOLLOWER", "follower"},
                            {"LAST REPORT", "reported_at"},
                            {"OLDEST POINT", "oldest_point"},
                            {"PROBLEMS", "problems"}},
                           session.call(client_api::list_backups()), "backups");
}

/// Only an agent that knows about requests reports the id of its location.
bool takes_requests(const agent::Record& record) { return !record.location_id.empty(); }

/// Why the agent of this backup may not serve a request. Empty if nothing speaks against it.
std::string obstacle_to_request(client::Client& client, const agent::Record& record) {
  const bool has_no_agent = agent::has_no_agent(record);
  // An agent that makes no progress leaves its turn vacant, but keeps reporting its error.
  if (record.is_failing && (record.agent.empty() || !has_no_agent)) return record.last_error;
  if (has_no_agent) {
    return "no backup agent is running, so start it. Only if you have given up this backup, run "
           "multiraftctl backup forget " +
           record.name;
  }
  // A user who may not list the fences learns of one when the backup becomes stale.
  agent::FenceList list;
  (void)agent::list_fences(client, list, /*retries=*/false);
  for (const agent::Fence& fence : list.fences) {
    if (fence.phase != agent::Fence::Phase::kAll) continue;
    return "write fence " + fence.id + " stops all restore points; see multiraftctl fence list";
  }
  return record.is_stale ? "the backup is stale" : "";
}

/// A base may take hours, and a person watches it. A script waits for a restore point before it
/// retires a cluster, so that wait fails once an obstacle has outlasted the start of a standby.
Exit wait_for_request(Session& session, const agent::Record& requested, bool is_point) {
  env::Environment& env = session.environment();
  const std::string what = (is_point ? "a restore point of " : "a base of ") + requested.name;
  env::MonotonicTime gives_up_at = env.clock().now() + kPointPatienceNs;
  const client_api::Patience patience{
      .on_outage = [&](const client_api::Failure& failure) { session.report_outage(failure); }};
  for (;; (void)client_api::pause(env, 250 * env::kMillisecond)) {
    std::optional<agent::Record> record;
    const client_api::MaybeFailure failure = client_api::retry(env, patience, [&] {
      return agent::read_record(session.client(), requested.name, record);
    });
    if (failure) return session.judge(*failure).exit;
    if (!record || record->location_id != requested.location_id) {
      return session.fail(Exit::kNotFound, "the record of " + requested.name + " was deleted");
    }
    if (!is_point && record->base_requests_served >= requested.base_requests) {
      session.show_progress("");
      return session.fail(Exit::kOk, requested.name + " has a new base");
    }
    if (is_point && record->point_requests_served >= requested.point_requests) {
      session.show_progress("");
      const std::string saved =
          requested.name + " has the restore point " + agent::time_text(record->served_point_ms);
      if (!record->is_failing) return session.fail(Exit::kOk, saved);
      return session.fail(Exit::kUnhealthy,
                          saved + " of the keys, but its agent reports an error, so groups or " +
                              "users may be missing: " + record->last_error);
    }
    const std::string obstacle = obstacle_to_request(session.client(), *record);
    if (obstacle.empty()) gives_up_at = env.clock().now() + kPointPatienceNs;
    if (is_point && env.clock().now() >= gives_up_at) {
      session.show_progress("");
      return session.fail(Exit::kUnhealthy,
                          "the latest writes are not saved in " + requested.name + ": " + obstacle);
    }
    session.show_progress("waiting for " + what +
                          printable_message(obstacle.empty() ? "" : ": " + obstacle));
  }
}

bool has_old_agent(Session& session, const std::string& name) {
  const auto record = session.peek(client_api::get_backup(name));
  return record->problems && std::ranges::count(*record->problems, "backup_agent_old") > 0;
}

Exit run_backup_now(Session& session, const Arguments& arguments) {
  std::vector<agent::Record> records;
  if (const auto failure = agent::list_records(session.client(), records)) {
    return session.judge(*failure).exit;
  }
  if (arguments.has("NAME")) {
    std::erase_if(records, [&](const auto& each) { return each.name != arguments.text("NAME"); });
    if (records.empty()) {
      return session.fail(Exit::kNotFound, "there is no backup " + arguments.text("NAME") +
                                               "; multiraftctl backup list shows them");
    }
  }
  const bool is_point = arguments.has("point");
  if (is_point && !std::ranges::all_of(records, &agent::Record::has_checks)) {
    return session.fail(Exit::kUnavailable,
                        "requests for a restore point need cluster version 7" MR_UPGRADE_ADVICE);
  }
  std::erase_if(records, [](const auto& each) { return !takes_requests(each); });
  if (records.empty()) {
    return session.fail(Exit::kPrecondition,
                        "this cluster has no continuous backup. Start `backup follow` of 0.5.0 or "
                        "later, and wait until it has reached its "
                        "location. For a single backup, use `backup save`");
  }
  for (const agent::Record& record : records) {
    if (!is_point || !has_old_agent(session, record.name)) continue;
    return session.fail(Exit::kPrecondition,
                        "the agent of " + record.name +
                            " is too old for this request: restart it with this version");
  }
  const auto request = is_point ? agent::request_point : agent::request_base;
  for (agent::Record& record : records) {
    const std::string name = record.name;
    if (const auto failure = request(session.client(), name, record)) {
      return session.judge_write(*failure).exit;
    }
    session.complain((is_point ? "requested a restore point of " : "requested a base of ") + name +
                     (record.agent.empty() ? ", but no agent is running: start it"
                                           : "; `backup status` shows when it is saved"));
  }
  if (!arguments.has("wait")) return Exit::kOk;
  for (const agent::Record& record : records) {
    const Exit exit = wait_for_request(session, record, is_point);
    if (exit != Exit::kOk) return exit;
  }
  return Exit::kOk;
}

Exit run_accept_loss(Session& session, const Arguments& arguments) {
  const std::string& name = arguments.text("NAME");
  if (!check_backup_name(session, name)) return Exit::kUsage;
  agent::Record record;
  if (const auto failure = agent::accept_loss(session.client(), name, record)) {
    return session.judge_write(*failure).exit;
  }
  if (!record.is_damaged()) return Exit::kOk;
  return session.fail(Exit::kUnhealthy, "the newest restore points of " + name +
                                            " are damaged, so health reports it until it has been "
                                            "saved again. Check that its agent is running");
}

/// An agent that makes no progress is noticed only by its errors.
bool has_reported_between(const responses::BackupRecord& earlier,
                          const responses::BackupRecord& later) {
  return later.reports != earlier.reports || later.last_error_at != earlier.last_error_at;
}

Exit run_backup_forget(Session& session, const Arguments& arguments) {
  const std::string& name = arguments.text("NAME");
  if (!check_backup_name(session, name)) return Exit::kUsage;
  const auto record = session.call(client_api::get_backup(name));
  if (!record) return record.exit;
  const responses::BackupRecord& earlier = *record;
  if (!earlier.follower.empty()) {
    // An agent reports at least every five seconds, and would create record and feed again.
    (void)client_api::pause(session.environment(), 6 * env::kSecond);
    const auto later = session.call(client_api::get_backup(name));
    if (!later) return later.exit;
    if (has_reported_between(earlier, *later)) {
      return session.fail(Exit::kPrecondition,
                          "an agent of " + name + " is running: stop it first");
    }
  }
  // Only agents have feeds. A feed with any other name belongs to an application.
  const bool has_feed = name.starts_with("backup-");
  std::string plan = "This deletes the record of the backup " + name + " in the cluster at " +
                     session.options().client.endpoints.front() +
                     (earlier.cluster_epoch ? " (epoch " + *earlier.cluster_epoch + ")" : "") +
                     ", so that health no longer checks its age. Its files are kept.";
  if (has_feed) {
    plan += " It also deletes the feed of that name, with the changes that are not saved yet.";
  }
  if (!session.is_confirmed(arguments, plan)) return Exit::kUsage;
  // The record goes last, so that the command can be run again if it is interrupted.
  std::vector<client_api::Call<>> deletions = {client_api::delete_backup(name)};
  if (has_feed) deletions.insert(deletions.begin(), client_api::delete_feed(name));
  for (const client_api::Call<>& deletion : deletions) {
    Result<client::Response> response = session.send_write(deletion.request);
    if (response && client::problem_code(*response).starts_with("no_such_")) continue;
    if (const Answer answer = session.judge_write(std::move(response)); !answer) return answer.exit;
  }
  return Exit::kOk;
}

void warn_of_unreported(Session& session, const std::string& why) {
  session.complain("health will not show this result: " + why);
}

/// Null unless the user has given endpoints, and they lead to the cluster `owner`.
std::unique_ptr<client::Client> client_of_owner(Session& session, ClusterId owner,
                                                bool is_damaged) {
  if (!session.options().has_endpoints) {
    if (is_damaged) warn_of_unreported(session, "give the cluster's --endpoints to report it");
    return nullptr;
  }
  client::Options limits = session.options().client;
  limits.timeout_ms = std::min(limits.timeout_ms, kVerifiedTimeoutMs);
  auto client = client::make_client(session.environment(), session.access(), limits);
  const Result<ClusterId> cluster = backup::ask_cluster(*client);
  if (!cluster) warn_of_unreported(session, cluster.status().message());
  return cluster && *cluster == owner ? std::move(client) : nullptr;
}

std::string summary_of_damage(const std::vector<Status>& problems) {
  if (problems.size() <= 1) return problems.empty() ? "" : problems.front().message();
  return std::to_string(problems.size()) + " faults; the first: " + problems.front().message();
}

void explain_unreported(Session& session, const client_api::MaybeFailure& failure) {
  if (!failure || client_api::has_code(*failure, "no_such_backup")) return;
  warn_of_unreported(session, agent::is_wrong_location(*failure)
                                  ? "the cluster's backup of this name is in another location"
                                  : client_api::status_of(*failure).message());
}

}  // namespace

bool report_verified(Session& session, ClusterId owner, const std::string& name,
                     const std::string& location_id, const std::string& damage, bool needs_base) {
  const std::unique_ptr<client::Client> client = client_of_owner(session, owner, !damage.empty());
  if (!client) return false;
  const client_api::MaybeFailure failure =
      agent::report_verification(*client, name, location_id, damage, needs_base);
  explain_unreported(session, failure);
  return !failure;
}

void report_verified(Session& session, const backup::Archive& saved,
                     const std::vector<Status>& problems) {
  const auto client = client_of_owner(session, saved.cluster, !problems.empty());
  if (!client) return;
  std::optional<agent::Record> record;
  explain_unreported(session, agent::read_record(*client, "save", record));
  // The time identifies the backup even if another machine knows it by another path.
  const uint64_t time_ms = saved.snapshot_ms > 0 ? saved.snapshot_ms : saved.taken_ms;
  if (!record || record->period.newest_ms != time_ms) return;
  explain_unreported(
      session, agent::report_verification(*client, record->name, "", summary_of_damage(problems),
                                          /*needs_base=*/false));
}

void report_restored(Session& session, const std::string& source) {
  if (const client_api::MaybeFailure failure = agent::expect_backup(session.client(), source)) {
    session.complain("health may not remind you that this cluster has no backup: " +
                     client_api::status_of(*failure).message());
  }
}

std::vector<Command> backup_record_commands() {
  return {
      {"backup status",
       "Shows what each backup can restore, and the progress of this cluster's restores.",
       {},
       {},
       run_backup_status,
       kShowsCluster},
      {"backup list",
       "Lists the backups that the cluster knows of, with the age of their restore points.",
       {},
       {},
       run_backup_list,
       kShowsCluster},
      {"backup now",
       "Asks the agents of continuous backups to save a new base, or a restore point.",
       {{"NAME", "only this backup, as backup list names it", false}},
       {{"point", "", "save a restore point with all writes so far, instead of a base"},
        {"wait", "", "wait until it is saved"}},
       run_backup_now,
       kChangesCluster},
      {"backup accept-loss",
       "Makes health stop reporting the restore points that a backup has lost so far.",
       {{"NAME", "the name that backup list shows"}},
       {},
       run_accept_loss,
       kChangesCluster},
      {"backup forget",
       "Deletes the cluster's record of a backup and its agent's feed, but no files.",
       {{"NAME", "the name that backup list shows"}},
       {{"yes", "", "do not ask for confirmation"}},
       run_backup_forget,
       kChangesCluster},
  };
}

}  // namespace multiraft::cli
