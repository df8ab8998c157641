#include "nodes/cluster_clock.h"

#include <algorithm>
#include <cstdlib>
#include <optional>
#include <utility>
#include <vector>

namespace multiraft::nodes {
namespace {

/// The two clocks of a machine may differ by this part of the time that passes, without a jump.
constexpr int64_t kDriftDivisor = 8;

}  // namespace

ClusterClock::ClusterClock(const env::Clock& own)
    : own_(own), read_wall_ns_(own.wall_ns()), read_at_(own.now_since_boot()) {}

int64_t ClusterClock::read_own() const {
  const int64_t wall = own_.wall_ns();
  const env::MonotonicTime at = own_.now_since_boot();
  const int64_t passed_ns = at - std::exchange(read_at_, at);
  const int64_t jump_ns = wall - std::exchange(read_wall_ns_, wall) - passed_ns;
  if (std::abs(jump_ns) <= kToleranceNs + passed_ns / kDriftDivisor) return wall;
  correction_ns_ -= jump_ns;
  for (auto& [node, known] : samples_) {
    known.clock_ns -= jump_ns;
    known.agreed_ns -= jump_ns;
  }
  return wall;
}

int64_t ClusterClock::wall_ns() const {
  const MutexLock lock(mutex_);
  const int64_t wall = read_own();
  return wall + correction_ns_;
}

void ClusterClock::sample(NodeId node, const SelfReport& report, int64_t round_trip_ns) {
  const MutexLock lock(mutex_);
  const int64_t wall = read_own();
  // The other node read its clock at some moment of the round trip. Assuming the one that agrees
  // best with the cluster's time keeps a slow answer from looking like a wrong clock.
  const auto difference = [&, correction_ns = correction_ns_](uint64_t read_ns) {
    const int64_t least_ns = static_cast<int64_t>(read_ns) - wall;
    return std::clamp(correction_ns, least_ns, least_ns + round_trip_ns);
  };
  samples_[node] = {difference(report.wall_ns), difference(report.agreed_ns),
                    report.agreed_ns != 0};
}

void ClusterClock::forget(NodeId node) {
  const MutexLock lock(mutex_);
  samples_.erase(node);
}

void ClusterClock::decide(size_t nodes) {
  const MutexLock lock(mutex_);
  (void)read_own();
  std::vector<int64_t> clocks = {0};
  std::optional<int64_t> in_use;
  if (is_settled()) in_use = correction_ns_;
  for (const auto& [node, known] : samples_) {
    clocks.push_back(known.clock_ns);
    if (known.is_settled) in_use = std::min(in_use.value_or(INT64_MAX), known.agreed_ns);
  }
  std::sort(clocks.begin(), clocks.end());
  // An even number of clocks has two medians. The cluster stays with the time that it uses already.
  // If that is in doubt the earlier one wins, by which nothing that exists expires early.
  const int64_t lower = clocks[(clocks.size() - 1) / 2];
  const int64_t upper = clocks[clocks.size() / 2];
  const int64_t median = in_use && *in_use > lower + (upper - lower) / 2 ? upper : lower;
  correction_ns_ = std::abs(median) > kToleranceNs ? median : 0;
  if (2 * clocks.size() > nodes) settled_.store(true);
}

int64_t ClusterClock::own_error_ns() const {
  const MutexLock lock(mutex_);
  (void)read_own();
  return -correction_ns_;
}

int64_t ClusterClock::error_ns(NodeId node) const {
  const MutexLock lock(mutex_);
  const auto found = samples_.find(node);
  return found == samples_.end() ? 0 : found->second.clock_ns - correction_ns_;
}

void ClusterClock::describe(SelfReport& report) const {
  const MutexLock lock(mutex_);
  const int64_t wall = read_own();
  report.wall_ns = static_cast<uint64_t>(wall);
  report.agreed_ns = is_settled() ? static_cast<uint64_t>(wall + correction_ns_) : 0;
}

}  // namespace multiraft::nodes
