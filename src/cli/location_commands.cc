// backup inspect and backup verify, for the location of a continuous backup.

#include <algorithm>
#include <utility>

#include "backup/agent/damage.h"
#include "backup/agent/location_copies.h"
#include "backup/agent/point_choice.h"
#include "backup/agent/times.h"
#include "backup/agent/verify.h"
#include "backup/range_recovery.h"
#include "backup/source.h"
#include "cli/backup_record_commands.h"
#include "cli/continuous_commands.h"
#include "cli/location.h"
#include "cli/restore_points.h"
#include "client/access.h"

namespace multiraft::cli {
namespace {

using agent::time_text;

/// Null without --endpoints. It does not wait long, because the saved cluster may be gone.
std::unique_ptr<client::Client> brief_client(Session& session) {
  if (!session.options().has_endpoints) return nullptr;
  client::Options limits = session.options().client;
  limits.timeout_ms = std::min<int64_t>(limits.timeout_ms, 5'000);
  return client::make_client(session.environment(), session.access(), limits);
}

json::object describe_point(const agent::RestorePlan& plan) {
  return {{"keys", time_text(plan.point.time_ms)},
          {"epoch", plan.epoch},
          {"groups_from", time_text(plan.groups_from_ms)},
          {"groups_until", time_text(plan.groups_until_ms)},
          {"base", agent::base_directory(plan.base)},
          {"change_files", plan.changes.size()}};
}

json::array describe_archives(const agent::Catalog& catalog) {
  std::map<agent::RunId, json::object> in_order;
  for (const auto& [id, segment] : catalog.segments()) {
    if (!segment.has_base || segment.history != catalog.selected_history()) continue;
    const agent::RunId& base = *segment.start->base;
    in_order[id] = {{"time", time_text(id.time_ms)},
                    {"kind", "base"},
                    {"bytes", catalog.bases().at(base).bytes},
                    {"directory", agent::base_directory(base)}};
  }
  for (const auto& [id, groups] : catalog.group_sets()) {
    if (!groups.state || groups.history != catalog.selected_history()) continue;
    in_order[id] = {{"time", time_text(groups.taken_ms)},
                    {"kind", "groups"},
                    {"bytes", groups.bytes},
                    {"directory", agent::groups_directory(id)}};
  }
  json::array archives;
  for (auto& [id, archive] : in_order) archives.push_back(std::move(archive));
  return archives;
}

/// What a restore of the newest point takes besides the keys.
json::array describe_newest_copies(const agent::Catalog& catalog) {
  const std::vector<agent::Point> points = catalog.restore_points();
  if (points.empty()) return {};
  const agent::RestorePlan plan = catalog.plan_for(points.back(), UINT64_MAX);
  json::array copies;
  const auto add = [&](const std::string& part, uint64_t time_ms, const std::string& directory) {
    copies.push_back(
        json::object{{"part", part}, {"time", time_text(time_ms)}, {"directory", directory}});
  };
  add("keys", plan.point.time_ms, agent::base_directory(plan.base));
  if (plan.users_ms != 0) add("users and rules", plan.users_ms, plan.registry_directory());
  for (const auto& [group, copy] : plan.copies) {
    add("group " + to_string(group), copy.current_ms, copy.directory);
  }
  return copies;
}

json::array describe_histories(const agent::Catalog& catalog) {
  json::array histories;
  for (const agent::History& history : catalog.histories()) {
    histories.push_back(json::object{{"epoch", history.name},
                                     {"from", time_text(history.first_ms)},
                                     {"until", time_text(history.last_ms)},
                                     {"points", history.points},
                                     {"adopted", history.name == catalog.adopted_history()}});
  }
  return histories;
}

json::array describe_gaps(const agent::Catalog& catalog) {
  json::array gaps;
  for (const agent::Gap& gap : agent::reported_gaps(catalog, 0)) {
    gaps.push_back(json::object{{"from", time_text(gap.from_ms)},
                                {"until", time_text(gap.until_ms)},
                                {"length", agent::rough_duration(gap.until_ms - gap.from_ms)}});
  }
  return gaps;
}

void show_catalog(Session& session, const agent::Catalog& catalog, bool lists_points,
                  const std::vector<Status>& problems) {
  json::object document;
  for (const auto& [id, segment] : catalog.segments()) {
    if (segment.start) document["cluster"] = to_string(segment.start->cluster);
  }
  json::array periods;
  for (const agent::Period& period : catalog.periods()) {
    periods.push_back(json::object{{"from", time_text(period.first_ms)},
                                   {"until", time_text(period.last_ms)},
                                   {"points", period.points}});
  }
  if (periods.empty() && problems.empty()) {
    session.complain("there is no restore point yet: wait until the backup agent has saved a base");
  }
  document["periods"] = std::move(periods);
  document["gaps"] = describe_gaps(catalog);
  document["epoch"] = catalog.selected_history();
  document["epochs"] = describe_histories(catalog);
  document["archives"] = describe_archives(catalog);
  document["newest"] = describe_newest_copies(catalog);
  json::array messages;
  for (const Status& problem : problems) messages.emplace_back(problem.message());
  document["problems"] = std::move(messages);
  if (lists_points) {
    json::array points;
    for (const agent::Point& point : catalog.restore_points()) {
      points.push_back(json::object{{"time", time_text(point.time_ms)}});
    }
    document["points"] = std::move(points);
    session.show_rows({{"RESTORE POINT", "time"}}, document, "points");
  } else if (!session.shows_tables()) {
    session.show("", document);
  } else {
    if (has_other_history(catalog)) {
      session.write("The location holds these histories, of which --epoch selects one:\n");
      session.show_rows({{"EPOCH", "epoch"},
                         {"FROM", "from"},
                         {"UNTIL", "until"},
                         {"POINTS", "points"},
                         {"ADOPTED", "adopted"}},
                        document, "epochs");
      session.write("\nThe following describes epoch " + catalog.selected_history() + ".\n\n");
    }
    session.write("Keys can be restored to any restore point in these periods:\n");
    session.show_rows({{"FROM", "from"}, {"UNTIL", "until"}, {"POINTS", "points"}}, document,
                      "periods");
    if (!document.at("gaps").get_array().empty()) {
      session.write("\nA time in one of these gaps cannot be restored:\n");
      session.show_rows({{"FROM", "from"}, {"UNTIL", "until"}, {"LENGTH", "length"}}, document,
                        "gaps");
    }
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

/// A copy has the identity of its original, so its result must not reach that record.
bool may_report(Session& session, const Arguments& arguments, storage::Storage& location,
                const agent::Identity& identity) {
  if (arguments.has(kAsOfOption.name)) return false;
  const std::unique_ptr<client::Client> client = brief_client(session);
  if (!client) return true;
  std::optional<agent::Record> record;
  const client_api::MaybeFailure failure = agent::read_record(*client, identity.name, record);
  if (!failure && (!record || record->location_id != identity.id)) return true;
  const Result<bool> is_recorded =
      failure ? Result<bool>(client_api::status_of(*failure))
              : agent::is_recorded_location(session.environment(), *client, location,
                                            address_of(location, arguments), *record);
  if (is_recorded && *is_recorded) return true;
  session.complain("health will not show this result: " +
                   (is_recorded ? "the cluster's backup is in " + record->location +
                                      ", and this may be a copy. Run verify on that location"
                                : is_recorded.status().message()));
  return false;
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

/// kConflict if the point lacks keys that were closed as lost. A restore reads the same registry.
Status check_point_has_keys(storage::Storage& location, const agent::RestorePlan& plan) {
  const auto directory = storage::subdirectory(location, plan.registry_directory());
  const auto source = backup::open_archive(*directory);
  if (!source) return source.status();
  const Result<registry::RegistryView> saved = (*source)->read_registry();
  if (!saved) return saved.status();
  return backup::check_no_lost_keys("the restore point " + time_text(plan.point.time_ms), *saved);
}

}  // namespace

Exit inspect_continuous(Session& session, const Arguments& arguments, storage::Storage& location) {
  const Result<ChosenTime> at = read_at(session, arguments, ClusterUse::kIfNeeded);
  if (!at) return session.refuse_usage(at.status().message());
  Result<agent::Catalog> catalog = agent::Catalog::load(location);
  // Retention may have removed files while they were listed.
  if (catalog && !catalog->problems().empty()) catalog = agent::Catalog::load(location);
  catalog = with_chosen_history(std::move(catalog), arguments);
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
  const Result<agent::RestorePlan> plan = agent::plan_at(*catalog, at->moment, at->now_ms);
  if (!plan) return explain_backup_error(session, plan.status());
  session.show(keys_sentence(*plan, *at_ms, true) + "\n" + groups_sentence(*plan) + "\n",
               describe_point(*plan));
  return Exit::kOk;
}

Exit verify_continuous(Session& session, const Arguments& arguments, storage::Storage& location) {
  const Result<agent::Catalog> catalog = agent::Catalog::load(location);
  if (!catalog) return explain_backup_error(session, catalog.status());
  const auto problems =
      agent::verify(session.environment(), location, *catalog,
                    [&](const std::string& text) { session.show_progress(text); });
  session.show_progress("");
  if (!problems) return explain_backup_error(session, problems.status());
  const agent::DamageSummary damage = agent::summarize_damage(location, *problems);
  const bool needs_base = agent::needs_new_base(location, *catalog, *problems);
  bool is_reported = false;
  if (const auto identity = agent::read_identity(location); identity && *identity) {
    const agent::Identity& own = **identity;
    is_reported = may_report(session, arguments, location, own) &&
                  report_verified(session, own.cluster, own.name, own.id, damage.text,
                                  needs_base || !damage.is_complete);
  }
  if (!problems->empty()) {
    // The periods must leave out the damaged points even if verify could leave no marks.
    const auto marked = agent::Catalog::load(location, agent::named_files(*problems));
    show_catalog(session, marked ? *marked : *catalog, /*lists_points=*/false, *problems);
    return session.fail(Exit::kFailure, advice_after_damage(needs_base, is_reported));
  }
  show_catalog(session, *catalog, /*lists_points=*/false, *problems);
  if (catalog->periods().empty()) return Exit::kNotFound;
  const Result<agent::RestorePlan> newest = catalog->plan(std::nullopt);
  const bool lacks_groups = warn_of_missing_groups(session, newest);
  const Status whole = newest ? check_point_has_keys(location, *newest) : Status::ok();
  if (whole.code() == StatusCode::kConflict) {
    return session.fail(Exit::kUnhealthy, whole.message() + ". Keep a backup from before the loss");
  }
  if (!whole) return explain_backup_error(session, whole);
  if (lacks_groups) return Exit::kUnhealthy;
  return session.fail(Exit::kOk, "all files are intact");
}

}  // namespace multiraft::cli
