// backup expire: shortens the history of a continuous backup.

#include <absl/strings/str_cat.h>

#include <algorithm>
#include <set>

#include "backup/agent/damage.h"
#include "backup/agent/expiry.h"
#include "backup/agent/times.h"
#include "cli/continuous_commands.h"
#include "cli/location.h"

namespace multiraft::cli {
namespace {

json::object describe_points(const std::vector<agent::Point>& points) {
  json::object document{{"points", points.size()}};
  if (points.empty()) return document;
  document["from"] = agent::time_text(points.front().time_ms);
  document["until"] = agent::time_text(points.back().time_ms);
  return document;
}

json::object describe_expiry(const agent::ExpiryPlan& plan) {
  json::array directories;
  for (const agent::Obsolete& obsolete : plan.obsolete) {
    directories.emplace_back(obsolete.directory);
  }
  json::array holds;
  for (const agent::HoldFile& hold : plan.holds) {
    holds.push_back(json::object{{"from", agent::time_text(hold.segment.time_ms)},
                                 {"renewed_at", agent::time_text(hold.written_ms)}});
  }
  return {{"keep", agent::keep_text(plan.keep_ms)},
          {"deleted", describe_points(plan.deleted)},
          {"kept", describe_points(plan.kept)},
          {"directories", std::move(directories)},
          {"holds", std::move(holds)}};
}

std::string points_phrase(const std::vector<agent::Point>& points) {
  if (points.empty()) return "no restore point";
  const std::string first = agent::time_text(points.front().time_ms);
  if (points.size() == 1) return "the restore point " + first;
  return absl::StrCat(points.size(), " restore points from ", first, " to ",
                      agent::time_text(points.back().time_ms));
}

std::string expiry_sentences(const agent::ExpiryPlan& plan) {
  std::string text = "This will set the period of the backup to " +
                     agent::rough_duration(plan.keep_ms) +
                     (plan.recorded_keep_ms == 0 || plan.recorded_keep_ms == plan.keep_ms
                          ? ""
                          : " instead of " + agent::rough_duration(plan.recorded_keep_ms)) +
                     ".\nIt deletes " + points_phrase(plan.deleted);
  const auto bases = std::ranges::count_if(plan.obsolete, &agent::Obsolete::is_complete_base);
  if (bases > 0) absl::StrAppend(&text, ", with ", bases, bases == 1 ? " base" : " bases");
  text += ".\nIt keeps " + points_phrase(plan.kept) + ".";
  for (const agent::HoldFile& hold : plan.holds) {
    text += "\nA restore that was running at " + agent::time_text(hold.written_ms) +
            " needs the files since " + agent::time_text(hold.segment.time_ms) +
            (plan.ignores_holds ? ". It will fail, and cannot be continued."
                                : ", so they stay. If it was given up, add --ignore-holds.");
  }
  return text;
}

/// True unless all that is wrong lies in the directories that the plan deletes anyway.
bool keeps_damage(const agent::ExpiryPlan& plan, const std::vector<Status>& problems) {
  const auto is_deleted = [&plan](const std::string& path) {
    return std::ranges::any_of(plan.obsolete, [&path](const agent::Obsolete& obsolete) {
      return path.starts_with(obsolete.directory + "/");
    });
  };
  return std::ranges::any_of(problems, [&](const Status& problem) {
    const std::set<std::string> files = agent::named_files({problem});
    return files.empty() || !std::ranges::all_of(files, is_deleted);
  });
}

Exit run_expire(Session& session, const Arguments& arguments) {
  const Result<int64_t> keep_ns = read_keep_ns(arguments);
  if (!keep_ns) return session.refuse_usage(keep_ns.status().message());
  if (*keep_ns == 0) return session.refuse_usage("give the new period, as in --keep 90d");
  const auto keep_ms = static_cast<uint64_t>(*keep_ns / env::kMillisecond);
  const auto opened = open_location(session.environment(), arguments);
  if (!opened) return session.refuse_usage(opened.status().message());
  storage::Storage& location = **opened;
  const Result<bool> is_continuous = is_continuous_backup(session.environment(), location);
  if (!is_continuous) return explain_backup_error(session, is_continuous.status());
  if (!*is_continuous) {
    return session.fail(
        Exit::kNotFound,
        location.describe("") + " is no continuous backup; give the location of backup follow");
  }
  const Result<agent::Catalog> catalog = agent::Catalog::load(location);
  if (!catalog) return explain_backup_error(session, catalog.status());
  const Result<agent::ExpiryPlan> plan = agent::plan_expiry(
      location, *catalog,
      {keep_ms, agent::wall_ms(session.environment().clock()), arguments.has("ignore-holds")});
  if (!plan) return explain_backup_error(session, plan.status());
  const std::vector<Status> problems = catalog->problems();
  for (const Status& problem : problems) {
    session.complain("the backup is damaged: " + problem.message());
  }
  if (!plan->deleted.empty() && keeps_damage(*plan, problems) && !arguments.has("accept-damage")) {
    return session.fail(Exit::kPrecondition,
                        "nothing was deleted, because the older restore points may have the only "
                        "intact copy of some data. To delete them anyway, add --accept-damage");
  }
  if (arguments.has("dry-run")) {
    session.show(expiry_sentences(*plan) + "\n", describe_expiry(*plan));
    return Exit::kOk;
  }
  if (!session.is_confirmed(arguments, expiry_sentences(*plan))) return Exit::kUsage;
  const Status expired =
      agent::expire(location, *plan, [&](const std::string& text) { session.show_progress(text); });
  session.show_progress("");
  if (!expired) {
    return explain_backup_error(
        session, {expired.code(), expired.message() +
                                      ". The period is unchanged, and the newer restore points "
                                      "are intact; run the command again to see what is left"});
  }
  session.show(
      "deleted " + points_phrase(plan->deleted) + "\nkept " + points_phrase(plan->kept) + "\n",
      describe_expiry(*plan));
  if (!plan->holds.empty() && !plan->ignores_holds) {
    session.complain("a restore holds older files; if it was given up, add --ignore-holds");
  }
  if (plan->keep_ms < plan->recorded_keep_ms) {
    session.complain("a backup agent with a longer --keep lengthens the period again");
  }
  return Exit::kOk;
}

}  // namespace

Command expire_command() {
  return {"backup expire",
          "Shortens the period of a continuous backup, and deletes its older restore points.",
          {kLocation},
          location_options(
              {{"keep", "DURATION", "the new period, such as 3d or 90d (required)"},
               kShortKeepOption,
               {"ignore-holds", "", "also delete files that an unfinished restore needs"},
               {"accept-damage", "", "delete restore points although later files are damaged"},
               {"dry-run", "", "show what would be deleted, but change nothing"},
               {"yes", "", "do not ask for confirmation"}}),
          run_expire,
          kShowsCluster | kChanges};
}

}  // namespace multiraft::cli
