// The archiver's checks of the location, from which all claims of the record come.

#include <algorithm>
#include <utility>

#include "continuous/archiver.h"
#include "continuous/damage.h"

namespace multiraft::continuous {
namespace {

/// The times of two nodes may differ by this much without a new base.
constexpr uint64_t kBaseLeadMsMax = 60'000;

int64_t sample_interval_ns(const FollowOptions& options) {
  return static_cast<int64_t>(std::clamp<uint64_t>(options.max_age_seconds / 5, 1, 60)) *
         env::kSecond;
}

}  // namespace

void Archiver::request_check() {
  check_at_ = clock_.now();
  checks_.wake();
}

env::MonotonicTime Archiver::check_if_due() {
  const env::MonotonicTime now = clock_.now();
  const int64_t sample_ns = sample_interval_ns(place_.options);
  bool is_due = false;
  std::optional<Point> tip;
  const uint64_t verified_ms = place_.reporter.record().verified_ms;
  {
    const MutexLock lock(mutex_);
    is_due = std::exchange(verified_ms_, verified_ms) != verified_ms || now >= check_at_;
    if (chain_ == Chain::kRestorable) tip = tip_;
  }
  if (!is_due && now >= sample_at_) {
    // The stream reports a storage that fails.
    if (place_.check_identity() && tip) {
      const Result<bool> has_changed = sampler_.has_changed(place_.storage, *tip);
      is_due = has_changed && *has_changed;
    }
    sample_at_ = clock_.now() + sample_ns;
  }
  Status checked;
  if (is_due) {
    checked = check();
    const Status error(checked.code(), "cannot check the location: " + checked.message());
    if (place_.reporter.note_result(Duty::kChecks, checked ? checked : error)) {
      place_.options.log(error.message());
    }
    sample_at_ = clock_.now() + sample_ns;
  }
  const MutexLock lock(mutex_);
  if (!checked) check_at_ = clock_.now() + std::min(sample_ns, 5 * env::kSecond);
  return std::min(check_at_, sample_at_);
}

Status Archiver::check() {
  Before before;
  {
    const MutexLock lock(mutex_);
    before = {tip_, changes_, requests_served_};
    check_at_ = clock_.now() + retention_.interval_ns();
  }
  MR_RETURN_IF_ERROR(place_.check_identity());
  mark_named_files(place_.storage, place_.reporter.record().verify_error);
  place_.forget_saved();
  Result<Catalog> catalog = Catalog::load(place_.storage);
  // A file that could not be read for a moment must not cost a base, or raise an alert.
  if (catalog && !catalog->problems().empty()) catalog = Catalog::load(place_.storage);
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
  if (base >= first_trusted_) return Status::ok();
  return {StatusCode::kCorruption, "backup verify has found damage"};
}

void Archiver::take_verdict(const Catalog& catalog, const Before& before) {
  if (!before.tip) return;
  Status verdict = judge(catalog, *before.tip);
  std::optional<RestorePlan> plan;
  if (verdict) plan = catalog.plan_for(*before.tip, UINT64_MAX);
  if (plan) sampler_.expect(catalog, *plan);
  const uint64_t now_ms = place_.reporter.last_time_ms();
  {
    const MutexLock lock(mutex_);
    if (before.changes != changes_) return;
    const bool was_broken = chain_ == Chain::kBroken;
    chain_ = plan ? Chain::kRestorable : Chain::kBroken;
    bases_.wake();
    if (!plan && was_broken) return;
    is_base_lost_ = plan && plan->base < base_;
    if (is_base_lost_) {
      verdict = Status(StatusCode::kCorruption,
                       place_.storage.describe(base_directory(base_)) + " is incomplete");
    } else if (plan) {
      base_ = plan->base;
      // Only a new turn has to learn the age of the base from the time of day.
      const uint64_t age_ms = std::max(now_ms, plan->base_ms) - plan->base_ms;
      const auto every_ms = static_cast<uint64_t>(place_.options.base_every_ns / env::kMillisecond);
      const auto left_ms = static_cast<int64_t>(every_ms - std::min(age_ms, every_ms));
      if (!base_due_at_) base_due_at_ = clock_.now() + left_ms * env::kMillisecond;
      if (plan->base_ms > before.tip->time_ms + kBaseLeadMsMax) base_due_at_ = clock_.now();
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

  const Record record = place_.reporter.record();
  const uint64_t keep_ms = place_.keep_ms;
  const MutexLock lock(mutex_);
  // The record remembers across restarts where the points after unmarked damage begin.
  const uint64_t floor_ms = record.verify_error.empty() ? 0 : record.period.oldest_ms;
  const bool has_later = !points.empty() && points.back().time_ms >= floor_ms;
  std::erase_if(points, [&, trusted = first_trusted_](const Point& point) {
    return point.segment < trusted || (has_later && point.time_ms < floor_ms);
  });
  if (record.is_damaged() && record.base_requests > before.requests_served) points.clear();
  uint64_t newest_ms = points.empty() ? 0 : points.back().time_ms;
  const bool is_current = chain_ == Chain::kRestorable && newest_ms_ != 0 && !points.empty();
  if (is_current && (tip_->number > 0 || points.back().segment != tip_->segment)) {
    newest_ms = newest_ms_;
  }
  // Earlier points than the last one before the period may be removed before the next report.
  const uint64_t end_ms = points.empty() ? 0 : std::min(points.back().time_ms, now_ms);
  uint64_t oldest_ms = newest_ms;
  for (auto point = points.rbegin(); point != points.rend(); ++point) {
    oldest_ms = std::min(oldest_ms, point->time_ms);
    if (point->time_ms + keep_ms <= end_ms) break;
  }
  place_.reporter.update([&](Report& report) {
    report.period.emplace();
    report.period->oldest_ms = oldest_ms;
    report.period->newest_ms = newest_ms;
    report.keep_seconds = keep_ms / 1'000;
    report.base_ms = plan ? plan->base_ms : 0;
    report.base_requests_served = before.requests_served;
  });
}

}  // namespace multiraft::continuous
