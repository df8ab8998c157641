#include "cli/restore_points.h"

#include <algorithm>
#include <utility>

#include "backup/agent/location_copies.h"
#include "backup/agent/point_choice.h"
#include "backup/agent/recovery_search.h"
#include "backup/agent/times.h"
#include "backup/answers.h"
#include "backup/restore_journal.h"
#include "base/backoff.h"
#include "cli/continuous_commands.h"
#include "cli/input.h"
#include "cli/location.h"
#include "client/api/retry.h"

namespace multiraft::cli {
namespace {

using agent::time_text;

constexpr uint64_t kClockToleranceMs = 60'000;

/// The files cannot tell an idle agent from one that was just killed, but the saved cluster can.
uint64_t agent_end_ms(Session& session, storage::Storage& location) {
  const auto identity = agent::read_identity(location);
  std::optional<agent::Record> record;
  if (identity && *identity) {
    (void)agent::read_record(session.client(), (*identity)->name, record);
  }
  const bool has_ended =
      record && record->location_id == (*identity)->id && agent::has_no_agent(*record);
  return has_ended ? record->reported_ms : UINT64_MAX;
}

/// A pause after the newest point means that no key has changed, or that the backup is held up.
/// Only a later point tells which. Returns false if none has come in time.
bool await_later_point(Session& session, const Arguments& arguments, storage::Storage& location,
                       const ChosenTime& at, bool is_rollback, Result<agent::Catalog>& catalog) {
  const std::vector<agent::Period> periods = catalog->periods();
  if (periods.empty()) return true;
  const agent::Period& newest = periods.back();
  const agent::Segment& segment = catalog->segments().at(newest.last.segment);
  // The cluster of a rollback is running, so its agent can be asked at little cost.
  const uint64_t every_ms = segment.start->every_ms;
  const uint64_t pause_ms = is_rollback ? every_ms : agent::usual_pause_ms(every_ms);
  const uint64_t asked_ms = *at.limit_in(*catalog);
  const uint64_t needed_ms = std::min(asked_ms, at.now_ms);
  if (needed_ms <= newest.last_ms + pause_ms) return true;
  if (segment.is_marked_last || std::max(asked_ms, at.now_ms) >= newest.next_due_ms) return false;
  if (const auto identity = agent::read_identity(location); identity && *identity) {
    // Without the role for this request, or in another cluster, it only takes longer.
    agent::Record record;
    (void)agent::request_point(session.client(), (*identity)->name, record);
  }
  env::Environment& env = session.environment();
  const auto left_ms = static_cast<int64_t>(newest.next_due_ms - at.now_ms);
  const env::MonotonicTime deadline = env.clock().now() + left_ms * env::kMillisecond;
  session.show_progress("waiting for the first restore point after that time");
  for (Backoff pauses(100 * env::kMillisecond, 2 * env::kSecond); env.clock().now() < deadline;) {
    (void)client_api::pause(env, pauses.next_ns());
    catalog = with_chosen_history(agent::Catalog::load(location), arguments);
    if (!catalog) return false;
    const std::vector<agent::Point> points = catalog->restore_points();
    if (!points.empty() && needed_ms <= points.back().time_ms + every_ms) return true;
  }
  return false;
}

/// A group whose newest copy is lost would return to an earlier time than the command says.
Status check_copies(const agent::RestorePlan& plan) {
  for (const auto& [group, copy] : plan.copies) {
    if (!copy.is_outdated) continue;
    return {StatusCode::kConflict, "the copy of group " + to_string(group) +
                                       " for that time is lost, and the one before " + "it is of " +
                                       time_text(copy.current_ms) +
                                       ". Choose another time, or add --partial to take that copy"};
  }
  return Status::ok();
}

agent::Moment exactly(uint64_t point_ms) { return {agent::Moment::Form::kFileName, point_ms}; }

/// The agent may have added points and finished archives since the restore began. Its point is
/// settled, so it no longer matters whether the time is in a gap.
std::optional<agent::RestorePlan> plan_to_resume(const agent::Catalog& catalog,
                                                 const ChosenTime& at,
                                                 const registry::RestoreRecord& restore) {
  const std::optional<uint64_t> at_ms = at.limit_in(catalog);
  const Result<agent::RestorePlan> plan =
      agent::plan_nearest(catalog, at.moment.value_or(exactly(restore.source.taken_ms)), at.now_ms);
  if (!plan || plan->point.time_ms != restore.source.taken_ms) return std::nullopt;
  const uint64_t groups_by_ms = at_ms.value_or(restore.started_ms + kClockToleranceMs);
  return catalog.find_plan(plan->point, groups_by_ms,
                           [&](uint64_t edition) { return backup::has_edition(restore, edition); });
}

/// With --continue or --again, a command that is run twice must not take a point that is new since
/// then for a restore that has not begun.
Result<agent::RestorePlan> plan_to_repeat(Session& session, const Arguments& arguments,
                                          const agent::Catalog& catalog, const ChosenTime& at,
                                          uint64_t end_ms, const backup::RestoreJournal& journal) {
  Result<agent::RestorePlan> plan = agent::plan_at(catalog, at.moment, at.now_ms, end_ms);
  if (const registry::RestoreRecord* unfinished = journal.unfinished()) {
    const auto resumed = plan_to_resume(catalog, at, *unfinished);
    if (resumed) return *resumed;
    session.complain("the unfinished restore is that of " + time_text(unfinished->source.taken_ms));
    return plan;
  }
  const bool is_full = !arguments.has("only") && !arguments.has("start") && !arguments.has("end");
  if (!plan || (!is_full && (at.moment || arguments.has("again")))) return plan;
  const ClusterId cluster = catalog.segments().at(plan->point.segment).start->cluster;
  uint64_t earlier_ms = 0;
  for (const registry::RestoreRecord& restore : journal.restores()) {
    if (restore.source.cluster == cluster && restore.is_full() == is_full &&
        restore.source.taken_ms != plan->point.time_ms) {
      earlier_ms = restore.source.taken_ms;
    }
  }
  if (earlier_ms == 0) return plan;
  if (is_full && !at.moment) {
    session.complain("without --at, this means the restore that has already run in this cluster");
    plan = agent::plan_at(catalog, exactly(earlier_ms), at.now_ms);
  }
  if (plan && plan->point.time_ms == earlier_ms) return plan;
  return Status(
      StatusCode::kConflict,
      "a restore to " + time_text(earlier_ms) + " has already run in this cluster. " +
          (is_full ? "To restore another time, start a new cluster, or use backup rollback"
                   : "Choose the time with --at, or pass --again"));
}

/// The agent has saved what a recovery has left, so the newest point lacks the keys that were
/// lost. Only the user knows whether those are wanted, or the writes since.
Status check_for_recovery(Session& session, storage::Storage& location,
                          const agent::Catalog& catalog, const agent::Point& point,
                          bool is_chosen) {
  const auto before = agent::last_point_before_recovery(location, catalog, point);
  if (!before || !*before) return before.status();
  const std::string advice =
      "the restore point " + time_text(point.time_ms) +
      " is from after an unsafe recovery, so it lacks the keys that were lost. The last point "
      "before that recovery is --at " +
      agent::moment_text(catalog, **before);
  const Result<ClusterId> cluster = backup::ask_cluster(session.client());
  if (!cluster) return cluster.status();
  if (!is_chosen && *cluster == catalog.segments().at(point.segment).start->cluster) {
    return {StatusCode::kConflict, advice + ". To use the newer point anyway, give its time"};
  }
  session.complain("warning: " + advice);
  return Status::ok();
}

}  // namespace

std::string keys_sentence(const agent::RestorePlan& plan, uint64_t asked_ms, bool has_at) {
  const uint64_t time_ms = plan.point.time_ms;
  std::string text = "keys are restored as they were at " + time_text(time_ms);
  if (asked_ms < time_ms + 1'000) return text;
  return text + ", which is " + agent::rough_duration(asked_ms - time_ms) +
         (has_at ? " before the time that you gave" : " ago");
}

std::string groups_sentence(const agent::RestorePlan& plan) {
  return "explicit groups, etcd stores, users and rules are restored as they were between " +
         time_text(plan.groups_from_ms) + " and " + time_text(plan.groups_until_ms);
}

bool warn_of_missing_groups(Session& session, const Result<agent::RestorePlan>& plan) {
  if (!plan || plan->missing.empty()) return false;
  std::string groups;
  for (const GroupId group : plan->missing) groups += " " + to_string(group);
  session.complain("warning: the restore point " + time_text(plan->point.time_ms) +
                   " lacks these groups, which were unavailable:" + groups +
                   ". The location has no earlier copy of them");
  return true;
}

Result<agent::Catalog> with_chosen_history(Result<agent::Catalog> catalog,
                                           const Arguments& arguments) {
  if (catalog && arguments.has("epoch"))
    MR_RETURN_IF_ERROR(catalog->select(arguments.text("epoch")));
  return catalog;
}

bool has_other_history(const agent::Catalog& catalog) {
  return std::ranges::any_of(catalog.histories(), [&](const agent::History& history) {
    return history.name != catalog.adopted_history();
  });
}

void OpenedPoint::begin_changes() {
  release_at_signal.reset();
  if (hold) hold->keep();
}

void OpenedPoint::finish() {
  if (hold) hold->release();
}

Exit open_restore_point(Session& session, const Arguments& arguments, storage::Storage& location,
                        const PointRequest& request, OpenedPoint& opened) {
  const auto take = [&](Result<std::unique_ptr<agent::PointSource>> source) {
    session.show_progress("");
    if (!source) return explain_backup_error(session, source.status());
    opened.source = std::move(*source);
    return Exit::kOk;
  };
  const Result<ChosenTime> at = read_at(session, arguments, ClusterUse::kAlways);
  if (!at) return session.refuse_usage(at.status().message());
  const Result<bool> is_continuous = is_continuous_backup(session.environment(), location);
  if (!is_continuous) return explain_backup_error(session, is_continuous.status());
  if (!*is_continuous) {
    const Exit exit = take(agent::PointSource::open_saved(location));
    if (exit != Exit::kOk || (!at->moment && !arguments.has("epoch"))) return exit;
    return session.refuse_usage(location.describe("") +
                                " is from backup save, so it has only one state: leave out " +
                                (at->moment ? "--at" : "--epoch"));
  }
  if (request.needs_at && !at->moment) {
    return session.refuse_usage(
        "the newest restore point probably contains the mistake: choose an earlier time, as in "
        "--at '10m ago', or pass --at now");
  }
  const bool is_repeated =
      !request.is_rollback && (arguments.has("continue") || arguments.has("again"));
  if (is_repeated && at->is_relative()) {
    return session.refuse_usage(
        "a relative time would choose another restore point in each run: with --continue or "
        "--again, give the time itself. backup status shows that of an unfinished restore");
  }
  Result<agent::Catalog> catalog = with_chosen_history(agent::Catalog::load(location), arguments);
  if (!catalog) return explain_backup_error(session, catalog.status());
  const std::optional<uint64_t> at_ms = at->limit_in(*catalog);
  uint64_t end_ms = at_ms && !is_repeated ? agent_end_ms(session, location) : UINT64_MAX;
  if (at_ms && end_ms == UINT64_MAX && !agent::means_newest(at->moment)) {
    if (!await_later_point(session, arguments, location, *at, request.is_rollback, catalog))
      end_ms = 0;
    if (!catalog) return explain_backup_error(session, catalog.status());
  }
  backup::RestoreJournal journal(session.client());
  if (const Status read = is_repeated ? journal.read() : Status::ok(); !read) {
    return explain_backup_error(session, read);
  }
  const Result<agent::RestorePlan> plan =
      is_repeated ? plan_to_repeat(session, arguments, *catalog, *at, end_ms, journal)
                  : agent::plan_at(*catalog, at->moment, at->now_ms, end_ms);
  if (!plan) return explain_backup_error(session, plan.status());
  // A restore that is resumed keeps the copies that it has begun with.
  const bool is_resumed =
      arguments.has("continue") &&
      std::ranges::any_of(journal.restores(), [&](const registry::RestoreRecord& each) {
        return each.source.taken_ms == plan->point.time_ms;
      });
  if (request.has_groups && !arguments.has("partial") && !is_resumed) {
    if (const Status checked = check_copies(*plan); !checked) {
      return explain_backup_error(session, checked);
    }
  }
  // A rollback to a chosen time undoes a mistake, and an earlier recovery is of no concern to it.
  if (request.has_keys && !(request.is_rollback && at_ms)) {
    const Status checked =
        check_for_recovery(session, location, *catalog, plan->point, at_ms.has_value());
    if (!checked) return explain_backup_error(session, checked);
  }
  opened.at = agent::moment_text(*catalog, plan->point);
  if (has_other_history(*catalog)) {
    opened.epoch_option = " --epoch " + catalog->selected_history();
    session.complain("the restore point is from epoch " + catalog->selected_history());
  }
  // Retention cannot remove the earlier versions of files.
  if (!arguments.has("dry-run") && !arguments.has(kAsOfOption.name)) {
    opened.hold.emplace(session.environment(), location, *plan,
                        [&session](const std::string& text) { session.complain(text); });
    opened.release_at_signal.emplace(session.environment(), [&opened] { opened.hold->release(); });
  }
  for (const Status& problem : catalog->problems())
    session.complain("warning: " + problem.message());
  session.complain(keys_sentence(*plan, at_ms.value_or(at->now_ms), at_ms.has_value()));
  if (request.has_groups) {
    session.complain(groups_sentence(*plan));
    warn_of_missing_groups(session, plan);
  }
  return take(agent::PointSource::open(
      session.environment(), location, *plan, request.span, temporary_directory(),
      [&](const std::string& text) { session.show_progress(text); }));
}

}  // namespace multiraft::cli
