#include "backup/agent/chain_planner.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"

namespace multiraft::agent {
namespace {

/// The times of two nodes may differ by this much without a new base.
constexpr uint64_t kBaseLeadMsMax = 60'000;
constexpr int64_t kCheckRetryNsMax = 5 * env::kSecond;

}  // namespace

ChainPlanner::ChainPlanner(const FollowOptions& options)
    : every_ms_(static_cast<uint64_t>(options.every_ns / env::kMillisecond)),
      base_every_ns_(options.base_every_ns),
      sample_every_ns_(
          static_cast<int64_t>(std::clamp<uint64_t>(options.max_age_seconds / 5, 1, 60)) *
          env::kSecond) {}

/// Only a check reports the gaps. See Catalog::periods() for the pauses that are none.
bool ChainPlanner::may_follow_a_gap(const Point& point) const {
  if (!tip_ || point.number == 0) return false;
  return point.time_ms > tip_->time_ms + 2 * every_ms_ + (point.number == 1 ? 0 : kIdlePauseMs);
}

bool ChainPlanner::note_point(const Point& point, env::MonotonicTime now) {
  const bool has_fallen = tip_ && point.time_ms <= tip_->time_ms;
  if (has_fallen || may_follow_a_gap(point) || (!tip_ && chain_ == Chain::kUnchecked)) {
    check_at_ = now;
  }
  tip_ = point;
  if (point.number == 0) return false;
  newest_ms_ = point.time_ms;
  return chain_ == Chain::kRestorable;
}

void ChainPlanner::lose_chain(env::MonotonicTime now) {
  ++changes_;
  chain_ = Chain::kBroken;
  tip_.reset();
  has_lost_chain_since_base_ = true;
  newest_ms_ = 0;
  check_at_ = now;
}

std::optional<BasePacing::Reason> ChainPlanner::reason_for_base(const Record& record,
                                                                env::MonotonicTime now) const {
  using Reason = BasePacing::Reason;
  MR_ASSERT(base_ == Base::kIdle);
  if (chain_ == Chain::kUnchecked) return std::nullopt;
  const bool is_requested = record.wants_base() && record.base_requests > requests_served_;
  // Only the first attempt for a request ends the pause after a failure.
  if (is_requested && record.base_requests > requests_attempted_) return Reason::kRequest;
  if (chain_ == Chain::kBroken || is_base_lost_) return Reason::kRepair;
  if (is_requested || (base_due_at_ && now >= *base_due_at_)) return Reason::kSchedule;
  return std::nullopt;
}

void ChainPlanner::begin_base(const Record& record, env::MonotonicTime now) {
  MR_ASSERT(base_ == Base::kIdle);
  MR_ASSERT(chain_ != Chain::kUnchecked);
  base_ = Base::kPreparing;
  base_began_ = now;
  requests_attempted_ = record.base_requests;
}

void ChainPlanner::name_base(const RunId& id, const Record& record, env::MonotonicTime now) {
  MR_ASSERT(base_ == Base::kPreparing);
  base_ = Base::kSaving;
  saving_ = id;
  requests_named_ = record.base_requests;
  requests_attempted_ = record.base_requests;
  if (!record.is_damaged()) return;
  if (record.base_requests > requests_served_) first_trusted_ = id;
  check_at_ = now;
}

void ChainPlanner::end_base(bool is_saved, env::MonotonicTime now) {
  MR_ASSERT(base_ != Base::kIdle);
  const bool has_directory = std::exchange(base_, Base::kIdle) == Base::kSaving;
  // The check also removes the files of an attempt that has failed.
  if (has_directory) check_at_ = now;
  if (!is_saved) return;
  MR_ASSERT(has_directory);
  ++changes_;
  if (chain_ == Chain::kBroken && tip_) chain_ = Chain::kUnchecked;
  newest_base_ = saving_;
  is_base_lost_ = false;
  base_due_at_ = base_began_ + base_every_ns_;
  requests_served_ = requests_attempted_;
}

env::MonotonicTime ChainPlanner::next_check_at() const {
  MR_ASSERT(check_ == Check::kIdle);
  return std::min(check_at_, sample_at_);
}

ChainPlanner::Check ChainPlanner::next_check(const Record& record, env::MonotonicTime now) {
  MR_ASSERT(check_ == Check::kIdle);
  if (std::exchange(verified_ms_, record.verified_ms) != record.verified_ms || is_check_due(now)) {
    check_ = Check::kDue;
  } else if (now >= sample_at_) {
    check_ = Check::kSampling;
  }
  return check_;
}

ChainPlanner::Check ChainPlanner::end_sample(bool has_changed, env::MonotonicTime now) {
  MR_ASSERT(check_ == Check::kSampling);
  sample_at_ = now + sample_every_ns_;
  check_ = has_changed ? Check::kDue : Check::kIdle;
  return check_;
}

ChainPlanner::Before ChainPlanner::begin_check(env::MonotonicTime next_at) {
  MR_ASSERT(check_ == Check::kDue);
  check_ = Check::kLoading;
  check_at_ = next_at;
  return {tip_, changes_, requests_served_};
}

ChainPlanner::Verdict ChainPlanner::take_verdict(const Before& before,
                                                 const std::optional<FoundBase>& found,
                                                 env::MonotonicTime now, uint64_t now_ms) {
  MR_ASSERT(check_ == Check::kLoading);
  MR_ASSERT(before.tip.has_value());
  if (before.changes != changes_) return Verdict::kNoNews;
  // Only the loss of the chain takes the tip away, and that counts as a change.
  MR_ASSERT(tip_.has_value());
  if (!found) {
    if (std::exchange(chain_, Chain::kBroken) == Chain::kBroken) return Verdict::kNoNews;
    is_base_lost_ = false;
    return Verdict::kBroken;
  }
  chain_ = Chain::kRestorable;
  is_base_lost_ = found->id < newest_base_;
  if (is_base_lost_) return Verdict::kBaseLost;
  newest_base_ = found->id;
  // Only a new turn has to learn the age of the base from the time of day.
  const uint64_t age_ms = std::max(now_ms, found->time_ms) - found->time_ms;
  const auto every_ms = static_cast<uint64_t>(base_every_ns_ / env::kMillisecond);
  const auto left_ms = static_cast<int64_t>(every_ms - std::min(age_ms, every_ms));
  if (!base_due_at_) base_due_at_ = now + left_ms * env::kMillisecond;
  if (found->time_ms > before.tip->time_ms + kBaseLeadMsMax) base_due_at_ = now;
  return Verdict::kIntact;
}

void ChainPlanner::end_check(bool has_succeeded, env::MonotonicTime now) {
  MR_ASSERT(check_ == Check::kLoading);
  check_ = Check::kIdle;
  sample_at_ = now + sample_every_ns_;
  if (!has_succeeded) check_at_ = now + std::min(sample_every_ns_, kCheckRetryNsMax);
}

RestorablePeriod ChainPlanner::claim(std::vector<Point>& points, const Before& before,
                                     const Record& record, uint64_t keep_ms,
                                     uint64_t now_ms) const {
  // The record remembers across restarts where the points after unmarked damage begin.
  const uint64_t floor_ms = record.verify_error.empty() ? 0 : record.period.oldest_ms;
  const bool has_later = !points.empty() && points.back().time_ms >= floor_ms;
  std::erase_if(points, [&](const Point& point) {
    return !trusts(point.segment) || (has_later && point.time_ms < floor_ms);
  });
  if (record.is_damaged() && record.base_requests > before.requests_served) points.clear();
  if (points.empty()) return {};
  uint64_t newest_ms = points.back().time_ms;
  const bool is_current = chain_ == Chain::kRestorable && newest_ms_ != 0;
  if (is_current && (tip_->number > 0 || points.back().segment != tip_->segment)) {
    newest_ms = newest_ms_;
  }
  // Earlier points than the last one before the period may be removed before the next report.
  const uint64_t end_ms = std::min(points.back().time_ms, now_ms);
  uint64_t oldest_ms = newest_ms;
  for (auto point = points.rbegin(); point != points.rend(); ++point) {
    oldest_ms = std::min(oldest_ms, point->time_ms);
    if (point->time_ms + keep_ms <= end_ms) break;
  }
  return {.oldest_ms = oldest_ms, .newest_ms = newest_ms};
}

}  // namespace multiraft::agent
