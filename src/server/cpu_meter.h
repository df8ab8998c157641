#pragma once
// Turns the processor time of the process into a recent utilization, for placement.

#include <algorithm>
#include <cstdint>

#include "env/clock.h"

namespace multiraft::server {

struct CpuSample {
  env::MonotonicTime at;
  int64_t used_ns = 0;      ///< Processor time of all threads since the process started.
  uint32_t processors = 1;  ///< The number that the process may run on.
};

/// Used by one thread.
class CpuMeter {
 public:
  explicit CpuMeter(const CpuSample& first) : last_(first) {}

  /// 0 to 100, for the time between two samples. Samples that follow too quickly to be meaningful
  /// get the previous result.
  uint32_t percent(const CpuSample& sample) {
    const int64_t passed_ns = sample.at - last_.at;
    if (passed_ns < kWindowNsMin) return percent_;
    const int64_t one_percent_ns = passed_ns / 100 * sample.processors;
    const int64_t used = (sample.used_ns - last_.used_ns) / one_percent_ns;
    percent_ = static_cast<uint32_t>(std::clamp<int64_t>(used, 0, 100));
    last_ = sample;
    return percent_;
  }

 private:
  static constexpr int64_t kWindowNsMin = 2 * env::kSecond;

  CpuSample last_;
  uint32_t percent_ = 0;
};

}  // namespace multiraft::server
