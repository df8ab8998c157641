#include "rest/traffic_history.h"

#include <algorithm>

#include "responses/nodes.h"
#include "responses/writer.h"
#include "rest/routes/route.h"

namespace multiraft::rest {
namespace {

double quotient(uint64_t dividend, int64_t divisor) {
  return static_cast<double>(dividend) / static_cast<double>(divisor);
}

}  // namespace

void TrafficHistory::sample() {
  LatencyBuckets durations;
  uint64_t failures = 0;
  for (const http::AccessStats* stats : stats_) {
    for (const RouteClass route : {RouteClass::kKeyValue, RouteClass::kKeyValueV1}) {
      durations.merge(stats->durations(static_cast<size_t>(route)));
      failures += stats->failures(static_cast<size_t>(route));
    }
  }
  const MutexLock lock(mutex_);
  Counts added{};
  for (size_t i = 0; i < added.size(); ++i) {
    added[i] = durations.count_through(i) - counts_[i];
    counts_[i] += added[i];
  }
  samples_.push_back({added.back(), failures - failures_, p99_us(added)});
  failures_ = failures;
  if (samples_.size() > kSamplesMax) samples_.pop_front();
}

/// Like Prometheus, this assumes that durations are spread evenly within their bucket.
uint64_t TrafficHistory::p99_us(const Counts& counts) {
  const double rank = static_cast<double>(counts.back()) * 0.99;
  double below = 0;
  double begin_us = 0;
  for (size_t i = 0; i < LatencyBuckets::kEndsUs.size() && rank > 0; ++i) {
    const auto through = static_cast<double>(counts[i]);
    const auto end_us = static_cast<double>(LatencyBuckets::kEndsUs[i]);
    if (through >= rank) {
      begin_us += (end_us - begin_us) * (rank - below) / (through - below);
      break;
    }
    below = through;
    begin_us = end_us;
  }
  return static_cast<uint64_t>(begin_us);
}

std::string TrafficHistory::text(NodeId node, size_t count) const {
  responses::Traffic out{node.value, kIntervalSeconds};
  const MutexLock lock(mutex_);
  for (size_t i = samples_.size() - std::min(count, samples_.size()); i < samples_.size(); ++i) {
    const Sample& each = samples_[i];
    out.samples.push_back(
        {quotient(each.requests, kIntervalSeconds), quotient(each.failures, kIntervalSeconds)});
    if (each.requests > 0) out.samples.back().p99_ms.value = quotient(each.p99_us, 1'000);
  }
  return responses::body_text(out);
}

}  // namespace multiraft::rest
