#pragma once
// Durations counted in fixed buckets: the data of a Prometheus histogram.

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>

#include "base/counter.h"

namespace multiraft {

/// Only one thread may change it; any thread may read or copy it. All histograms of a node have the
/// same buckets, so that they can be compared. For exact percentiles see base/histogram.h.
class LatencyBuckets {
 public:
  /// Inclusive upper limits of the buckets. One more bucket is for longer durations.
  static constexpr std::array<int64_t, 14> kEndsUs = {
      100,    250,    500,     1'000,   2'500,     5'000,     10'000,
      25'000, 50'000, 100'000, 250'000, 1'000'000, 5'000'000, 10'000'000};
  static constexpr size_t kBuckets = kEndsUs.size() + 1;

  LatencyBuckets() = default;
  LatencyBuckets(const LatencyBuckets& other) { *this = other; }
  LatencyBuckets& operator=(const LatencyBuckets& other) {
    if (this == &other) return *this;
    for (size_t i = 0; i < kBuckets; ++i) counts_[i].set(other.counts_[i].value());
    sum_ns_.set(other.sum_ns());
    return *this;
  }

  /// A negative duration counts as 0.
  void record(int64_t duration_ns) {
    const auto end = std::lower_bound(kEndsUs.begin(), kEndsUs.end(), (duration_ns + 999) / 1000);
    counts_[static_cast<size_t>(end - kEndsUs.begin())].add();
    sum_ns_.add(static_cast<uint64_t>(std::max<int64_t>(duration_ns, 0)));
  }
  /// Adds what `other` has counted.
  void merge(const LatencyBuckets& other) {
    for (size_t i = 0; i < kBuckets; ++i) counts_[i].add(other.counts_[i].value());
    sum_ns_.add(other.sum_ns());
  }

  /// The number of durations in this bucket and in all lower ones.
  uint64_t count_through(size_t bucket) const {
    uint64_t count = 0;
    for (size_t i = 0; i <= bucket; ++i) count += counts_[i].value();
    return count;
  }
  uint64_t count() const { return count_through(kBuckets - 1); }
  uint64_t sum_ns() const { return sum_ns_.value(); }

 private:
  std::array<Counter, kBuckets> counts_;
  Counter sum_ns_;
};

}  // namespace multiraft
