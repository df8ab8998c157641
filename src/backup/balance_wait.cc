#include "backup/balance_wait.h"

#include <algorithm>

namespace multiraft::backup {
namespace {

/// About the difference that placement tolerates between nodes with empty ranges.
bool are_even(const std::vector<uint64_t>& replicas) {
  const auto [fewest, most] = std::ranges::minmax(replicas);
  return most - fewest <= std::max<uint64_t>(3, most / 12);
}

int64_t quiet_time_ns(const PlacementAnswer& placement) {
  if (placement.moves > 0) return BalanceWait::kStuckAfterNs;
  if (!placement.waiting.empty() || (placement.is_enabled && !are_even(placement.replicas))) {
    return BalanceWait::kQuietIfUnevenNs;
  }
  return placement.unmet_ranges > 0 ? BalanceWait::kQuietIfUnmetNs : BalanceWait::kQuietIfEvenNs;
}

}  // namespace

BalanceWait::Verdict BalanceWait::observe(const PlacementAnswer& placement,
                                          env::MonotonicTime now) {
  if (placement != last_) {
    last_ = placement;
    changed_ = now;
  }
  if (placement.is_paused || placement.replicas.size() < 2) return Verdict::kSettled;
  if (now - changed_ >= quiet_time_ns(placement)) {
    return placement.moves == 0 && placement.waiting.empty() ? Verdict::kSettled
                                                             : Verdict::kGivenUp;
  }
  return now - began_ < kTotalMaxNs ? Verdict::kWait : Verdict::kGivenUp;
}

std::string BalanceWait::describe() const {
  if (!last_.waiting.empty() || last_.replicas.empty()) return last_.waiting;
  const auto [fewest, most] = std::ranges::minmax(last_.replicas);
  return "the nodes have " + std::to_string(fewest) + " to " + std::to_string(most) + " replicas";
}

}  // namespace multiraft::backup
