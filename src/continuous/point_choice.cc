#include "continuous/point_choice.h"

#include "continuous/times.h"

namespace multiraft::continuous {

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

Result<RestorePlan> plan_at(const Catalog& catalog, const std::optional<Moment>& moment,
                            uint64_t now_ms) {
  if (!moment) return catalog.plan(std::nullopt);
  const uint64_t time_ms = time_of(catalog, *moment, now_ms);
  if (moment->form == Moment::Form::kFileName) {
    const std::optional<Point> named = catalog.find_point(time_ms);
    if (named) return catalog.plan_for(*named, time_ms);
  }
  Result<RestorePlan> plan = catalog.plan(time_ms);
  const bool is_now = moment->form == Moment::Form::kRelative && moment->ms == 0;
  return plan && plan->is_ambiguous && is_now ? catalog.plan(std::nullopt) : plan;
}

std::string moment_text(const Catalog& catalog, const Point& point) {
  const Result<RestorePlan> plan = catalog.plan(point.time_ms);
  return plan && plan->point == point ? time_text(point.time_ms) : compact_time(point.time_ms);
}

}  // namespace multiraft::continuous
