// Shows, checks and chooses the restore points of a continuous backup.

#include <utility>

#include "backup/answers.h"
#include "backup/restore_journal.h"
#include "cli/backup_record_commands.h"
#include "cli/continuous_commands.h"
#include "cli/input.h"
#include "cli/location.h"
#include "continuous/damage.h"
#include "continuous/point_choice.h"
#include "continuous/recovery_search.h"
#include "continuous/times.h"
#include "continuous/verify.h"

namespace multiraft::cli {
namespace {

using continuous::time_text;

constexpr uint64_t kClockToleranceMs = 60'000;

std::string keys_sentence(const continuous::RestorePlan& plan, uint64_t asked_ms, bool has_at) {
  const uint64_t time_ms = plan.point.time_ms;
  std::string text = "keys are restored as they were at " + time_text(time_ms);
  if (asked_ms < time_ms + 1'000) return text;
  return text + ", which is " + continuous::rough_duration(asked_ms - time_ms) +
         (has_at ? " before the time that you gave" : " ago");
}

std::string groups_sentence(const continuous::RestorePlan& plan) {
  return "explicit groups, etcd stores, users and rules are restored as they were between " +
         time_text(plan.groups_from_ms) + " and " + time_text(plan.groups_until_ms);
}

/// Returns true if the plan lacks groups.
bool warn_of_missing_groups(Session& session, const Result<continuous::RestorePlan>& plan) {
  if (!plan || plan->missing.empty()) return false;
  std::string groups;
  for (const GroupId group : plan->missing) groups += " " + to_string(group);
  session.complain("warning: the restore point " + time_text(plan->point.time_ms) +
                   " lacks these groups, which were unavailable:" + groups +
                   ". The location has no earlier copy of them");
  return true;
}

void warn_if_ambiguous(Session& session, const continuous::RestorePlan& plan) {
  if (!plan.is_ambiguous) return;
  session.complain(
      "warning: the cluster's clock has gone back, and has shown that time twice. This is the "
      "earlier state. For the later one, give --at the name of its file in changes/");
}

/// Empty unless the time falls between two periods, or long after the last one.
std::string gap_sentence(const continuous::Catalog& catalog, uint64_t at_ms) {
  const std::vector<continuous::Period> periods = catalog.periods();
  for (size_t i = 1; i < periods.size(); ++i) {
    if (at_ms <= periods[i - 1].last_ms || at_ms >= periods[i].first_ms) continue;
    return "warning: the backup was interrupted from " + time_text(periods[i - 1].last_ms) +
           " to " + time_text(periods[i].first_ms) +
           ", so the writes of that time are only in the later of these two restore points";
  }
  if (periods.empty() || at_ms <= periods.back().next_due_ms) return "";
  return "warning: the backup has no restore point after " + time_text(periods.back().last_ms) +
         ", so later writes cannot be restored. If the saved cluster still exists, check that its "
         "backup agent is running";
}

continuous::Moment exactly(uint64_t point_ms) {
  return {continuous::Moment::Form::kFileName, point_ms};
}

/// The follower may have added points and finished archives since the restore began.
std::optional<continuous::RestorePlan> plan_to_resume(const continuous::Catalog& catalog,
                                                      const ChosenTime& at,
                                                      const registry::RestoreRecord& restore) {
  const std::optional<uint64_t> at_ms = at.limit_in(catalog);
  const Result<continuous::RestorePlan> plan =
      continuous::plan_at(catalog, at.moment.value_or(exactly(restore.source.taken_ms)), at.now_ms);
  if (!plan || plan->point.time_ms != restore.source.taken_ms) return std::nullopt;
  const uint64_t groups_by_ms = at_ms.value_or(restore.started_ms + kClockToleranceMs);
  return catalog.find_plan(plan->point, groups_by_ms,
                           [&](uint64_t edition) { return backup::has_edition(restore, edition); });
}

/// With --continue or --again, a command that is run twice must not take a point that is new since
/// then for a restore that has not begun.
Result<continuous::RestorePlan> plan_to_repeat(Session& session, const Arguments& arguments,
                                               const continuous::Catalog& catalog,
                                               const ChosenTime& at) {
  backup::RestoreJournal journal(session.client());
  MR_RETURN_IF_ERROR(journal.read());
  Result<continuous::RestorePlan> plan = continuous::plan_at(catalog, at.moment, at.now_ms);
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
  if (is_full && !at.moment) plan = continuous::plan_at(catalog, exactly(earlier_ms), at.now_ms);
  if (plan && plan->point.time_ms == earlier_ms) return plan;
  return Status(
      StatusCode::kConflict,
      "a restore to " + time_text(earlier_ms) + " has already run in this cluster. " +
          (is_full ? "To restore another time, start a new cluster, or use backup rollback"
                   : "Choose the time with --at, or pass --again"));
}

/// The follower has saved what a recovery has left, so the newest point lacks the keys that were
/// lost. Only the user knows whether those are wanted, or the writes since.
Status check_for_recovery(Session& session, storage::Storage& location,
                          const continuous::Catalog& catalog, const continuous::Point& point,
                          bool is_chosen) {
  const auto before = continuous::last_point_before_recovery(location, catalog, point);
  if (!before || !*before) return before.status();
  const std::string advice =
      "the restore point " + time_text(point.time_ms) +
      " is from after an unsafe recovery, so it lacks the keys that were lost. The last point "
      "before that recovery is --at " +
      continuous::moment_text(catalog, **before);
  const Result<ClusterId> cluster = backup::ask_cluster(session.client());
  if (!cluster) return cluster.status();
  if (!is_chosen && *cluster == catalog.segments().at(point.segment).start->cluster) {
    return {StatusCode::kConflict, advice + ". To use the newer point anyway, give its time"};
  }
  session.complain("warning: " + advice);
  return Status::ok();
}

json::object describe_point(const continuous::RestorePlan& plan) {
  return {{"keys", time_text(plan.point.time_ms)},
          {"groups_from", time_text(plan.groups_from_ms)},
          {"groups_until", time_text(plan.groups_until_ms)},
          {"base", continuous::base_directory(plan.base)},
          {"change_files", plan.changes.size()}};
}

json::array describe_archives(const continuous::Catalog& catalog) {
  std::map<continuous::RunId, json::object> in_order;
  for (const auto& [id, segment] : catalog.segments()) {
    if (!segment.has_base) continue;
    const continuous::RunId& base = *segment.start->base;
    in_order[id] = {{"time", time_text(id.time_ms)},
                    {"kind", "base"},
                    {"bytes", catalog.bases().at(base).bytes},
                    {"directory", continuous::base_directory(base)}};
  }
  for (const auto& [id, groups] : catalog.group_sets()) {
    if (!groups.state) continue;
    in_order[id] = {{"time", time_text(groups.taken_ms)},
                    {"kind", "groups"},
                    {"bytes", groups.bytes},
                    {"directory", continuous::groups_directory(id)}};
  }
  json::array archives;
  for (auto& [id, archive] : in_order) archives.push_back(std::move(archive));
  return archives;
}

/// What a restore of the newest point takes besides the keys.
json::array describe_newest_copies(const continuous::Catalog& catalog) {
  const std::vector<continuous::Point> points = catalog.restore_points();
  if (points.empty()) return {};
  const continuous::RestorePlan plan = catalog.plan_for(points.back(), UINT64_MAX);
  json::array copies;
  const auto add = [&](const std::string& part, uint64_t time_ms, const std::string& directory) {
    copies.push_back(
        json::object{{"part", part}, {"time", time_text(time_ms)}, {"directory", directory}});
  };
  add("keys", plan.point.time_ms, continuous::base_directory(plan.base));
  if (plan.users_ms != 0) add("users and rules", plan.users_ms, plan.registry_directory());
  for (const auto& [group, copy] : plan.copies) {
    add("group " + to_string(group), copy.current_ms, copy.directory);
  }
  return copies;
}

void show_catalog(Session& session, const continuous::Catalog& catalog, bool lists_points,
                  const std::vector<Status>& problems) {
  json::object document;
  for (const auto& [id, segment] : catalog.segments()) {
    if (segment.start) document["cluster"] = to_string(segment.start->cluster);
  }
  json::array periods;
  for (const continuous::Period& period : catalog.periods()) {
    periods.push_back(json::object{{"from", time_text(period.first_ms)},
                                   {"until", time_text(period.last_ms)},
                                   {"points", period.points}});
  }
  if (periods.empty() && problems.empty()) {
    session.complain("there is no restore point yet: wait until the backup agent has saved a base");
  }
  document["periods"] = std::move(periods);
  document["archives"] = describe_archives(catalog);
  document["newest"] = describe_newest_copies(catalog);
  json::array messages;
  for (const Status& problem : problems) messages.emplace_back(problem.message());
  document["problems"] = std::move(messages);
  if (lists_points) {
    json::array points;
    for (const continuous::Point& point : catalog.restore_points()) {
      points.push_back(json::object{{"time", time_text(point.time_ms)}});
    }
    document["points"] = std::move(points);
    session.show_rows({{"RESTORE POINT", "time"}}, document, "points");
  } else if (!session.shows_tables()) {
    session.show("", document);
  } else {
    session.write("Keys can be restored to any restore point in these periods:\n");
    session.show_rows({{"FROM", "from"}, {"UNTIL", "until"}, {"POINTS", "points"}}, document,
                      "periods");
    session.write("\nExplicit groups, etcd stores, users and rules come from these copies:\n");
    session.show_rows(
        {{"TIME", "time"}, {"KIND", "kind"}, {"BYTES", "bytes"}, {"DIRECTORY", "directory"}},
        document, "archives");
    session.write("\nA restore of the newest point takes these copies:\n");
    session.show_rows({{"PART", "part"}, {"AS OF", "time"}, {"DIRECTORY", "directory"}}, document,
                      "newest");
  }
  session.flush();
  for (const Status& problem : problems)
    session.complain("the backup is damaged: " + problem.message());
}

std::string advice_after_damage(bool needs_base, bool is_reported) {
  if (!needs_base) return "restore points that need these files cannot be restored";
  if (is_reported) {
    return "the newest restore points need a new base, which has been requested. Keep the backup "
           "agent running, and check with backup status that it has saved one";
  }
  return "the newest restore points need a new base, but the cluster has not received this result, "
         "so health may show nothing wrong yet. Run verify with the cluster's --endpoints to "
         "request one, or run backup now --wait";
}

}  // namespace

Exit inspect_continuous(Session& session, const Arguments& arguments, storage::Storage& location) {
  const Result<ChosenTime> at = read_at(session, arguments, ClusterUse::kIfNeeded);
  if (!at) return session.refuse_usage(at.status().message());
  Result<continuous::Catalog> catalog = continuous::Catalog::load(location);
  // Retention may have removed files while they were listed.
  if (catalog && !catalog->problems().empty()) catalog = continuous::Catalog::load(location);
  if (!catalog) return explain_backup_error(session, catalog.status());
  const std::optional<uint64_t> at_ms = at->limit_in(*catalog);
  if (!at_ms) {
    const std::vector<Status> problems = catalog->problems();
    show_catalog(session, *catalog, arguments.has("points"), problems);
    const bool is_partial = warn_of_missing_groups(session, catalog->plan(std::nullopt));
    if (!problems.empty() || is_partial) return Exit::kUnhealthy;
    if (session.shows_tables() && !arguments.has("points")) {
      session.complain("only backup verify reads the contents of these files");
    }
    return Exit::kOk;
  }
  const Result<continuous::RestorePlan> plan =
      continuous::plan_at(*catalog, at->moment, at->now_ms);
  if (!plan) return explain_backup_error(session, plan.status());
  warn_if_ambiguous(session, *plan);
  session.show(keys_sentence(*plan, *at_ms, true) + "\n" + groups_sentence(*plan) + "\n",
               describe_point(*plan));
  if (const std::string gap = gap_sentence(*catalog, *at_ms); !gap.empty()) session.complain(gap);
  return Exit::kOk;
}

Exit verify_continuous(Session& session, storage::Storage& location) {
  const Result<continuous::Catalog> catalog = continuous::Catalog::load(location);
  if (!catalog) return explain_backup_error(session, catalog.status());
  const auto problems =
      continuous::verify(session.environment(), location, *catalog,
                         [&](const std::string& text) { session.show_progress(text); });
  session.show_progress("");
  if (!problems) return explain_backup_error(session, problems.status());
  const continuous::DamageSummary damage = continuous::summarize_damage(location, *problems);
  const bool needs_base = continuous::needs_new_base(location, *catalog, *problems);
  bool is_reported = false;
  if (const auto identity = continuous::read_identity(location); identity && *identity) {
    const continuous::Identity& own = **identity;
    is_reported = report_verified(session, own.cluster, own.name, own.id, damage.text,
                                  needs_base || !damage.is_complete);
  }
  if (!problems->empty()) {
    // The periods must leave out the damaged points even if verify could leave no marks.
    const auto marked = continuous::Catalog::load(location, continuous::named_files(*problems));
    show_catalog(session, marked ? *marked : *catalog, /*lists_points=*/false, *problems);
    return session.fail(Exit::kFailure, advice_after_damage(needs_base, is_reported));
  }
  show_catalog(session, *catalog, /*lists_points=*/false, *problems);
  if (catalog->periods().empty()) return Exit::kNotFound;
  if (warn_of_missing_groups(session, catalog->plan(std::nullopt))) return Exit::kUnhealthy;
  return session.fail(Exit::kOk, "all files are intact");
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
  const auto take = [&](Result<std::unique_ptr<continuous::PointSource>> source) {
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
    const Exit exit = take(continuous::PointSource::open_saved(location));
    if (exit != Exit::kOk || !at->moment) return exit;
    return session.refuse_usage(location.describe("") +
                                " is from backup save, so it has only one state: leave out --at");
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
  const Result<continuous::Catalog> catalog = continuous::Catalog::load(location);
  if (!catalog) return explain_backup_error(session, catalog.status());
  const std::optional<uint64_t> at_ms = at->limit_in(*catalog);
  const Result<continuous::RestorePlan> plan =
      is_repeated ? plan_to_repeat(session, arguments, *catalog, *at)
                  : continuous::plan_at(*catalog, at->moment, at->now_ms);
  if (!plan) return explain_backup_error(session, plan.status());
  warn_if_ambiguous(session, *plan);
  // A rollback to a chosen time undoes a mistake, and an earlier recovery is of no concern to it.
  if (request.has_keys && !(request.is_rollback && at_ms)) {
    const Status checked =
        check_for_recovery(session, location, *catalog, plan->point, at_ms.has_value());
    if (!checked) return explain_backup_error(session, checked);
  }
  opened.at = continuous::moment_text(*catalog, plan->point);
  if (!arguments.has("dry-run")) {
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
  if (const std::string gap = gap_sentence(*catalog, at_ms.value_or(0)); !gap.empty())
    session.complain(gap);
  return take(continuous::PointSource::open(
      session.environment(), location, *plan, request.span, temporary_directory(),
      [&](const std::string& text) { session.show_progress(text); }));
}

}  // namespace multiraft::cli
