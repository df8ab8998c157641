#include "backup/agent/expiry.h"

#include <set>
#include <string>

namespace multiraft::agent {

Result<ExpiryPlan> plan_expiry(storage::Storage& storage, const Catalog& catalog,
                               const ExpiryOptions& options) {
  const Result<RetentionFiles> files = RetentionFiles::list(storage);
  if (!files) return files.status();
  ExpiryPlan plan{.keep_ms = options.keep_ms,
                  .recorded_keep_ms = files->recorded_keep_ms(catalog),
                  .ignores_holds = options.ignores_holds,
                  .known_holds = files->holds};
  const RunId unheld = oldest_needed_segment(catalog, options.now_ms, options.keep_ms,
                                             [](const Point&) { return true; });
  // A hold that has expired is still listed if the storage refuses to remove it.
  const Result<Ages> ages = files->read_ages(storage);
  for (const HoldFile& hold : files->holds) {
    const bool has_expired =
        ages && ages->contains(hold.path()) && ages->at(hold.path()) >= kHoldMs;
    if (!has_expired && with_holds(catalog, unheld, {hold}) != unheld) plan.holds.push_back(hold);
  }
  plan.oldest_segment = options.ignores_holds ? unheld : with_holds(catalog, unheld, plan.holds);
  plan.obsolete = find_obsolete(catalog, plan.oldest_segment);
  // Only the agent knows which archives it is still saving.
  std::erase_if(plan.obsolete, [](const Obsolete& obsolete) {
    return obsolete.kind == Obsolete::Kind::kUnfinished;
  });
  std::set<std::string> directories;
  for (const Obsolete& obsolete : plan.obsolete) directories.insert(obsolete.directory);
  std::vector<Point> points = catalog.restore_points();
  // The points of other histories are deleted too, and are usually the older ones.
  std::vector<Point> others = catalog.all_points();
  std::erase_if(others, [&](const Point& point) {
    return catalog.segments().at(point.segment).history == catalog.selected_history();
  });
  points.insert(points.begin(), others.begin(), others.end());
  for (const Point& point : points) {
    const bool goes = directories.contains(segment_directory(point.segment));
    (goes ? plan.deleted : plan.kept).push_back(point);
  }
  return plan;
}

Status expire(storage::Storage& storage, const ExpiryPlan& plan, const backup::Progress& progress) {
  for (const Obsolete& obsolete : plan.obsolete) {
    if (!plan.ignores_holds) {
      MR_RETURN_IF_ERROR(check_no_new_hold(storage, plan.oldest_segment, plan.known_holds));
    }
    if (progress) progress("removing " + obsolete.directory);
    MR_RETURN_IF_ERROR(remove_obsolete(storage, obsolete));
  }
  const Result<RetentionFiles> files = RetentionFiles::list(storage);
  if (!files) return files.status();
  if (files->keeps.empty() || files->keeps.back().keep_ms != plan.keep_ms) {
    return files->record_keep(storage, plan.keep_ms);
  }
  return Status::ok();
}

}  // namespace multiraft::agent
