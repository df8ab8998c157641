#include "upkeep/split_policy.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"

namespace multiraft::upkeep {

void SplitPolicy::measured(uint64_t size_bytes, Traffic traffic, int64_t duration_ns) {
  if (std::exchange(size_bytes_, size_bytes) != size_bytes) {
    retry_ns_ = kRetryNs;
    pause_ns_ = std::min(pause_ns_, kRetryNs);
  }
  load_.add(std::move(traffic), duration_ns);
  pause_ns_ = std::max<int64_t>(pause_ns_ - duration_ns, 0);
  if (!load_.is_busy()) load_obstacle_.clear();
  if (!limits_.is_too_large(size_bytes)) {
    middle_.clear();
    size_obstacle_.clear();
    divisible_ = false;
    if (!load_.is_busy()) failure_.clear();
  }
  // A range that has no key to split at never counts as full, because its clients would wait for a
  // split that cannot happen.
  const bool overgrown = divisible_ && limits_.is_too_large(size_bytes / kFullFactor);
  overgrown_ns_ = overgrown ? overgrown_ns_ + duration_ns : 0;
}

bool SplitPolicy::wants_middle() const {
  return limits_.is_too_large(size_bytes_) && middle_.empty() && !splitting_ && pause_ns_ == 0;
}

void SplitPolicy::set_middle(Result<std::string> middle) {
  divisible_ = static_cast<bool>(middle);
  if (middle) {
    middle_ = std::move(*middle);
    size_obstacle_.clear();
  } else {
    size_obstacle_ = middle.status().message();
    pause_ns_ = std::exchange(retry_ns_, std::min(2 * retry_ns_, kRetryNsMax));
  }
}

std::optional<SplitOrder> SplitPolicy::start_split(const EntityLookup& entity_of) {
  if (splitting_) return std::nullopt;
  if (!middle_.empty()) {
    splitting_ = true;
    return SplitOrder{std::exchange(middle_, {}), SplitOrder::Reason::kSize};
  }
  std::optional<KeySamples> samples = load_.take_samples();
  if (!samples) return std::nullopt;
  Result<std::string> border = border_by_load(std::move(*samples), entity_of);
  if (!border) {
    load_obstacle_ = border.status().message();
    return std::nullopt;
  }
  if (!has_idle_worker_) {
    load_obstacle_ = "no worker is idle to take a part of its load: add CPUs or nodes";
    return std::nullopt;
  }
  load_obstacle_.clear();
  splitting_ = true;
  return SplitOrder{std::move(*border), SplitOrder::Reason::kLoad};
}

void SplitPolicy::split_ended(const Status& status) {
  MR_ASSERT(splitting_);
  splitting_ = false;
  failure_ = status ? "" : "its last split failed: " + status.message();
  pause_ns_ = kRetryNs;
}

cluster::RangeStats SplitPolicy::stats() const {
  cluster::RangeStats stats = load_.rates();
  stats.size_bytes = size_bytes_;
  stats.is_full = overgrown_ns_ >= kGraceNs;
  std::vector<std::string>& reasons = stats.not_split;
  if (splitting_) reasons.emplace_back("a split is in progress");
  for (const std::string* reason : {&size_obstacle_, &load_obstacle_, &failure_}) {
    if (!reason->empty()) reasons.push_back(*reason);
  }
  if (!reasons.empty()) return stats;
  if (limits_.is_too_large(size_bytes_)) {
    reasons.emplace_back("it is waiting for the splits of other ranges");
  } else if (load_.is_busy()) {
    reasons.emplace_back("its load has not been high for long enough");
  } else if (limits_.bytes_max == 0 && limits_.ops_per_s_max == 0) {
    reasons.emplace_back("automatic splits are off");
  } else {
    reasons.emplace_back("its size and load are within the limits");
  }
  return stats;
}

}  // namespace multiraft::upkeep
