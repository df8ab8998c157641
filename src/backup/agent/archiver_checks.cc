// The archiver's checks of the location, from which all claims of the record come.

#include <utility>

#include "backup/agent/archiver.h"
#include "backup/agent/damage.h"
#include "backup/agent/point_choice.h"

namespace multiraft::agent {
namespace {

/// After --adopt-epoch, the points of the former histories stay until they expire. A period without
/// them would tell health that they are lost. As within one history, damage ends the period, so it
/// leaves out all points before it.
void add_former_histories(const Catalog& catalog, std::vector<Point>& points,
                          std::vector<Gap>& gaps) {
  const std::vector<History> histories = catalog.histories();
  if (histories.empty() || (histories.size() == 1 && !points.empty())) return;
  if (points != catalog.restore_points()) return;
  Catalog former = catalog;
  for (auto history = histories.rbegin(); history != histories.rend(); ++history) {
    if (history->name == catalog.selected_history() || !former.select(history->name)) continue;
    const std::vector<Point> earlier = intact_points(former);
    if (earlier.empty()) return;
    if (former.segments().at(earlier.back().segment).is_fork) continue;
    if (!points.empty()) {
      if (earlier.back().segment > points.front().segment) continue;
      const Gap between{earlier.back().time_ms, points.front().time_ms};
      if (between.from_ms < between.until_ms) gaps.insert(gaps.begin(), between);
    }
    const std::vector<Gap> within = reported_gaps(former, 0);
    gaps.insert(gaps.begin(), within.begin(), within.end());
    points.insert(points.begin(), earlier.begin(), earlier.end());
    if (earlier != former.restore_points()) return;
  }
}

}  // namespace

void Archiver::wake_due_check() {
  if (planner_.is_check_due(clock_.now())) checks_.wake();
}

env::MonotonicTime Archiver::check_if_due() {
  using Check = ChainPlanner::Check;
  const Record record = place_.reporter.record();
  Check state = Check::kIdle;
  {
    const MutexLock lock(mutex_);
    state = planner_.next_check(record, clock_.now());
  }
  if (state == Check::kSampling) state = sample();
  if (state == Check::kDue) {
    const Status checked = check();
    const Status error(checked.code(), "cannot check the location: " + checked.message());
    if (place_.reporter.note_result(Duty::kChecks, checked ? checked : error)) {
      place_.options.log(error.message());
    }
    const MutexLock lock(mutex_);
    planner_.end_check(checked.is_ok(), clock_.now());
  }
  const MutexLock lock(mutex_);
  return planner_.next_check_at();
}

ChainPlanner::Check Archiver::sample() {
  std::optional<Point> tip;
  {
    const MutexLock lock(mutex_);
    if (planner_.chain() == ChainPlanner::Chain::kRestorable) tip = planner_.tip();
  }
  Result<bool> has_changed = false;
  // The stream reports a storage that fails.
  if (place_.check_identity() && tip) has_changed = sampler_.has_changed(place_.storage, *tip);
  const MutexLock lock(mutex_);
  return planner_.end_sample(has_changed && *has_changed, clock_.now());
}

Status Archiver::check() {
  Before before;
  {
    const MutexLock lock(mutex_);
    before = planner_.begin_check(clock_.now() + retention_.interval_ns());
  }
  MR_RETURN_IF_ERROR(place_.check_identity());
  mark_named_files(place_.storage, place_.reporter.record().verify_error);
  place_.forget_saved();
  Result<Catalog> catalog = Catalog::load(place_.storage, {}, &place_.env);
  // A file that could not be read for a moment must not cost a base, or raise an alert.
  if (catalog && !catalog->problems().empty())
    catalog = Catalog::load(place_.storage, {}, &place_.env);
  if (!catalog) return catalog.status();
  MR_RETURN_IF_ERROR(place_.check_identity());
  MR_RETURN_IF_ERROR(place_.confirm_turn().status());
  take_verdict(*catalog, before);
  apply_retention(*catalog, before);
  (void)place_.reporter.confirm();
  return Status::ok();
}

/// The report needs the period in force, which retention reads first. It must reach the cluster
/// before the first removal, or the record could claim points that are gone. For the same
/// reason, both use one reading of the clock.
void Archiver::apply_retention(const Catalog& catalog, const Before& before) {
  const uint64_t now_ms = place_.reporter.last_time_ms();
  before_removal_ = [&] {
    place_.keep_ms = retention_.keep_ms();
    report_contents(catalog, before, now_ms);
  };
  place_.reporter.note_result(Duty::kRetention,
                              retention_.apply(catalog, place_.recently_saved(), now_ms));
  if (before_removal_) std::exchange(before_removal_, nullptr)();
}

Status Archiver::prepare_removal() {
  if (before_removal_) std::exchange(before_removal_, nullptr)();
  return place_.confirm_turn().status();
}

Status Archiver::judge(const Catalog& catalog, const Point& tip) {
  MR_RETURN_IF_ERROR(catalog.check_chain(tip));
  const RunId base = catalog.plan_for(tip, 0).base;
  const MutexLock lock(mutex_);
  if (planner_.trusts(base)) return Status::ok();
  return {StatusCode::kCorruption, "backup verify has found damage"};
}

void Archiver::take_verdict(const Catalog& catalog, const Before& before) {
  if (!before.tip) return;
  Status verdict = judge(catalog, *before.tip);
  std::optional<ChainPlanner::FoundBase> found;
  if (verdict) {
    const RestorePlan plan = catalog.plan_for(*before.tip, UINT64_MAX);
    sampler_.expect(catalog, plan);
    found = ChainPlanner::FoundBase{plan.base, plan.base_ms};
  }
  const uint64_t now_ms = place_.reporter.last_time_ms();
  {
    const MutexLock lock(mutex_);
    const ChainPlanner::Verdict news = planner_.take_verdict(before, found, clock_.now(), now_ms);
    if (news == ChainPlanner::Verdict::kNoNews) return;
    bases_.wake();
    if (news == ChainPlanner::Verdict::kBroken && continues_base_) return;
    if (news == ChainPlanner::Verdict::kBaseLost) {
      const std::string base = place_.storage.describe(base_directory(planner_.newest_base()));
      verdict = Status(StatusCode::kCorruption, base + " is incomplete");
    }
  }
  const Status error(verdict.code(), "a new base is needed, because " + verdict.message());
  if (place_.reporter.note_result(Duty::kChain, verdict ? verdict : error)) {
    place_.options.log(error.message());
  }
}

void Archiver::report_contents(const Catalog& catalog, const Before& before, uint64_t now_ms) {
  std::vector<Point> points = intact_points(catalog);
  std::optional<RestorePlan> plan;
  if (!points.empty()) plan = catalog.plan_for(points.back(), UINT64_MAX);
  groups_.take_stock(catalog, plan ? &*plan : nullptr, now_ms);
  if (plan) scrubber_.take_stock(catalog);
  std::vector<Gap> gaps = reported_gaps(catalog, 0);
  add_former_histories(catalog, points, gaps);

  const Record record = place_.reporter.record();
  const uint64_t keep_ms = place_.keep_ms;
  const MutexLock lock(mutex_);
  const RestorablePeriod period = planner_.claim(points, before, record, keep_ms, now_ms);
  std::erase_if(gaps, [&](const Gap& gap) {
    return period.newest_ms == 0 || gap.until_ms <= period.oldest_ms;
  });
  place_.reporter.update([&](Report& report) {
    report.period = period;
    report.gaps = std::move(gaps);
    report.keep_seconds = keep_ms / 1'000;
    report.base_ms = plan ? plan->base_ms : 0;
    report.base_requests_served = before.requests_served;
  });
}

}  // namespace multiraft::agent
