#include "upkeep/range_load.h"

#include <algorithm>
#include <string>
#include <utility>

namespace multiraft::upkeep {

void RangeLoad::add(Traffic traffic, int64_t duration_ns) {
  std::vector<std::string> keys = std::exchange(traffic.keys, {});
  std::vector<FirstAndLast> spans = std::exchange(traffic.spans, {});
  recent_.push_back({std::move(traffic), duration_ns});
  recent_ns_ += duration_ns;
  while (recent_ns_ - recent_.front().duration_ns >= kAverageNs) {
    recent_ns_ -= recent_.front().duration_ns;
    recent_.erase(recent_.begin());
  }
  if (!is_busy()) {
    samples_ = {};
    busy_ns_ = 0;
    return;
  }
  if (busy_ns_ >= kBusyNs) return;  // The samples are complete.
  std::vector<std::string>& period = busy_ns_ < kBusyNs / 2 ? samples_.earlier : samples_.later;
  for (std::string& key : keys) period.push_back(std::move(key));
  for (FirstAndLast& span : spans) samples_.transactions.push_back(std::move(span));
  busy_ns_ += duration_ns;
}

cluster::RangeStats RangeLoad::rates() const {
  const auto ms = static_cast<uint64_t>(std::max<int64_t>(recent_ns_ / env::kMillisecond, 1));
  const auto per_s = [&](uint64_t Traffic::*count) {
    uint64_t sum = 0;
    for (const Interval& interval : recent_) sum += interval.traffic.*count;
    return (sum * 1'000 + ms / 2) / ms;
  };
  cluster::RangeStats stats;
  stats.writes_per_s = per_s(&Traffic::writes);
  stats.reads_per_s = per_s(&Traffic::reads);
  stats.bytes_per_s = per_s(&Traffic::bytes);
  return stats;
}

bool RangeLoad::is_busy() const {
  if (busy_ops_per_s_ == 0) return false;
  const cluster::RangeStats now = rates();
  return now.writes_per_s + now.reads_per_s >= busy_ops_per_s_ || now.bytes_per_s >= kBusyBytesPerS;
}

std::optional<KeySamples> RangeLoad::take_samples() {
  if (busy_ns_ < kBusyNs) return std::nullopt;
  busy_ns_ = 0;
  return std::exchange(samples_, {});
}

}  // namespace multiraft::upkeep
