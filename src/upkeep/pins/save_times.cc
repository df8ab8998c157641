#include "upkeep/pins/save_times.h"

#include <algorithm>
#include <utility>

namespace multiraft::upkeep {

void SaveTimes::note(kv::Revision saved_through, kv::WallTime now, const kv::Pins& pins) {
  kv::Revision lowest = saved_through;
  for (const kv::Pin& pin : pins.parts()) lowest = std::min(lowest, pin.revision);
  if (samples_.empty() || samples_.back().through < saved_through) {
    samples_.push_back({saved_through, samples_.empty() ? now : std::max(now, samples_.back().at)});
  }
  std::erase_if(samples_, [lowest](const Sample& sample) { return sample.through <= lowest; });
  if (samples_.empty()) samples_.shrink_to_fit();
  while (samples_.size() > kSamplesMax) drop_least_useful(pins);
}

// The first sample above a pin says how far a dead consumer lags, so it stays if that is possible.
// Among the others, the loss of the chosen one causes the smallest error relative to its age.
void SaveTimes::drop_least_useful(const kv::Pins& pins) {
  const auto value_of = [&](size_t i) {
    const bool follows_pin = std::ranges::any_of(pins.parts(), [&](const kv::Pin& pin) {
      return samples_[i - 1].through <= pin.revision && pin.revision < samples_[i].through;
    });
    const uint64_t from_ms = samples_[i - 1].at.value;
    return std::pair(follows_pin, static_cast<double>(samples_[i + 1].at.value - from_ms) /
                                      static_cast<double>(samples_.back().at.value - from_ms + 1));
  };
  auto least = std::pair(value_of(1), size_t{1});
  for (size_t i = 2; i + 1 < samples_.size(); ++i)
    least = std::min(least, std::pair(value_of(i), i));
  samples_.erase(samples_.begin() + static_cast<ptrdiff_t>(least.second));
}

void SaveTimes::inherit(const SaveTimes& parent) {
  std::vector<Sample> joined = parent.samples_;
  for (const Sample& own : samples_) {
    if (joined.empty() || (joined.back().through < own.through && joined.back().at <= own.at)) {
      joined.push_back(own);
    }
  }
  samples_ = std::move(joined);
}

kv::WallTime SaveTimes::time_of(kv::Revision revision, kv::WallTime now) const {
  const auto sample = std::ranges::lower_bound(samples_, revision, {}, &Sample::through);
  return sample == samples_.end() ? now : std::min(sample->at, now);
}

}  // namespace multiraft::upkeep
