#include "backup/agent/point_choice.h"

#include <algorithm>

#include "backup/agent/times.h"

namespace multiraft::agent {
namespace {

/// Another history competes if it has begun by `at_ms`, and has not ended before the chosen point.
/// It also does if it was still running when the selected one took the location over.
Status check_history(const Catalog& catalog, uint64_t at_ms, uint64_t chosen_ms) {
  if (catalog.has_explicit_selection()) return Status::ok();
  const bool is_disputed = catalog.adopted_history().empty();
  bool has_competitor = false;
  std::string choices;
  const std::vector<History> histories = catalog.histories();
  const auto selected = std::ranges::find(histories, catalog.selected_history(), &History::name);
  for (const History& history : histories) {
    const bool is_displaced = selected != histories.end() &&
                              history.first_ms < selected->first_ms &&
                              selected->first_ms < history.last_ms;
    has_competitor |= history.name != catalog.selected_history() && history.first_ms <= at_ms &&
                      (history.last_ms >= chosen_ms || is_disputed || is_displaced);
    choices += (choices.empty() ? "--epoch " : ", or --epoch ") + history.name + " for " +
               time_text(history.first_ms) + " to " + time_text(history.last_ms);
  }
  if (!has_competitor) return Status::ok();
  return {StatusCode::kConflict,
          "the location holds more than one history, because the cluster was copied or rewound. "
          "Choose one: " +
              choices};
}

Status refuse_ambiguous(const Catalog& catalog, const Point& earlier, uint64_t at_ms) {
  Point later = earlier;
  for (const Point& point : catalog.restore_points()) {
    if (point.time_ms <= at_ms) later = point;
  }
  return {StatusCode::kConflict,
          "the cluster's clock has gone back, and has shown " + time_text(at_ms) +
              " twice. For the earlier state, give --at " + moment_text(catalog, earlier) +
              ", and for the later one --at " + moment_text(catalog, later)};
}

/// Within a period, a pause means that no key has changed. After its last point, only one interval
/// is as good as anywhere else, unless the agent may still be running.
Status check_coverage(const Catalog& catalog, const Point& chosen, uint64_t at_ms,
                      uint64_t agent_end_ms) {
  const Segment& segment = catalog.segments().at(chosen.segment);
  const uint64_t every_ms = segment.start->every_ms;
  if (at_ms - chosen.time_ms <= every_ms) return Status::ok();
  const std::vector<Period> periods = catalog.periods();
  const auto period = std::ranges::find(periods, chosen, &Period::last);
  if (period == periods.end()) return Status::ok();
  const std::string before = "--at " + moment_text(catalog, chosen);
  if (const auto next = std::next(period); next != periods.end()) {
    return {StatusCode::kConflict,
            time_text(at_ms) + " is in a gap, in which the backup was interrupted. Choose " +
                before + ", which lacks all writes of the gap, or --at " +
                moment_text(catalog, next->first) + ", which has all of them"};
  }
  if (!segment.is_marked_last && at_ms <= std::min(period->next_due_ms, agent_end_ms)) {
    return Status::ok();
  }
  return {StatusCode::kConflict,
          "the backup ends " + rough_duration(at_ms - chosen.time_ms) + " before " +
              time_text(at_ms) + ", so it may lack writes of that time. To use its newest " +
              "restore point anyway, give " + before +
              ". If the saved cluster still exists, check that its backup agent is running"};
}

}  // namespace

bool means_newest(const std::optional<Moment>& moment) {
  return !moment || (moment->form == Moment::Form::kRelative && moment->ms == 0);
}

uint64_t time_of(const Catalog& catalog, const Moment& moment, uint64_t now_ms) {
  if (moment.form != Moment::Form::kFileName) return moment.resolve(now_ms);
  if (catalog.find_point(moment.ms)) return moment.ms;
  for (const auto& [id, segment] : catalog.segments()) {
    if (segment.has_base && segment.start->base->time_ms == moment.ms) return id.time_ms;
  }
  for (const auto& [id, groups] : catalog.group_sets()) {
    if (groups.state && id.time_ms == moment.ms) return groups.taken_ms;
  }
  return moment.ms;
}

Result<RestorePlan> plan_nearest(const Catalog& catalog, const std::optional<Moment>& moment,
                                 uint64_t now_ms) {
  if (!moment) return catalog.plan(std::nullopt);
  const uint64_t time_ms = time_of(catalog, *moment, now_ms);
  if (moment->form == Moment::Form::kFileName) {
    const std::optional<Point> named = catalog.find_point(time_ms);
    if (named) return catalog.plan_for(*named, time_ms);
  }
  Result<RestorePlan> plan = catalog.plan(time_ms);
  return plan && plan->is_ambiguous && means_newest(moment) ? catalog.plan(std::nullopt) : plan;
}

Result<RestorePlan> plan_at(const Catalog& catalog, const std::optional<Moment>& moment,
                            uint64_t now_ms, uint64_t agent_end_ms) {
  Result<RestorePlan> plan = plan_nearest(catalog, moment, now_ms);
  const uint64_t at_ms = means_newest(moment) ? UINT64_MAX : time_of(catalog, *moment, now_ms);
  const uint64_t chosen_ms = plan ? plan->point.time_ms : 0;
  if (plan && chosen_ms == at_ms && moment->form == Moment::Form::kFileName) return plan;
  // Damage in the selected history is no reason to offer one that had ended before it.
  if (!plan && plan.status().code() != StatusCode::kNotFound) return plan;
  MR_RETURN_IF_ERROR(check_history(catalog, at_ms, chosen_ms));
  if (!plan || means_newest(moment)) return plan;
  if (plan->is_ambiguous) return refuse_ambiguous(catalog, plan->point, at_ms);
  MR_RETURN_IF_ERROR(check_coverage(catalog, plan->point, at_ms, agent_end_ms));
  return plan;
}

std::vector<Gap> reported_gaps(const Catalog& catalog, uint64_t oldest_ms) {
  const std::vector<Period> periods = catalog.periods();
  std::vector<Gap> gaps;
  for (size_t i = 1; i < periods.size(); ++i) {
    const Gap gap{periods[i - 1].last_ms, periods[i].first_ms};
    // Where the clock has gone back, the points after that cover the later times again.
    std::erase_if(gaps, [&](const Gap& earlier) { return earlier.until_ms > gap.until_ms; });
    if (gap.from_ms < gap.until_ms && gap.until_ms > oldest_ms) gaps.push_back(gap);
  }
  return gaps;
}

std::string moment_text(const Catalog& catalog, const Point& point) {
  const Result<RestorePlan> plan = catalog.plan(point.time_ms);
  const bool is_unique = plan && plan->point == point && !plan->is_ambiguous;
  return is_unique ? time_text(point.time_ms) : compact_time(point.time_ms);
}

}  // namespace multiraft::agent
