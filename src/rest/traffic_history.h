#pragma once
// The requests for keys that this node has answered lately, so that a chart has a past when it is
// opened.

#include <array>
#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "base/latency_buckets.h"
#include "base/mutex.h"
#include "http/access_stats.h"
#include "multiraft/types.h"

namespace multiraft::rest {

/// One per node. Any thread.
class TrafficHistory {
 public:
  static constexpr int64_t kIntervalSeconds = 5;
  static constexpr size_t kSamplesMax = 180;

  /// `stats`, one per worker, must outlive it.
  explicit TrafficHistory(std::vector<const http::AccessStats*> stats) : stats_(std::move(stats)) {}

  /// Ends an interval.
  void sample();
  /// The body of GET /v1/traffic with the newest `count` samples.
  std::string text(NodeId node, size_t count) const;

 private:
  /// For each bucket of LatencyBuckets, the requests in it and in the lower ones.
  using Counts = std::array<uint64_t, LatencyBuckets::kBuckets>;
  struct Sample {
    uint64_t requests = 0;
    uint64_t failures = 0;
    uint64_t p99_us = 0;
  };

  static uint64_t p99_us(const Counts& counts);

  const std::vector<const http::AccessStats*> stats_;
  mutable Mutex mutex_;
  Counts counts_ MR_GUARDED_BY(mutex_){};        ///< Since the start, at the last sample.
  uint64_t failures_ MR_GUARDED_BY(mutex_) = 0;  ///< Likewise.
  std::deque<Sample> samples_ MR_GUARDED_BY(mutex_);
};

}  // namespace multiraft::rest
