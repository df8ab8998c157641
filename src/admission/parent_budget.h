#pragma once
// Limits the sum of a node's memory budgets, each of which may still have room of its own.

#include <atomic>
#include <cstdint>
#include <functional>

#include "admission/tenants.h"
#include "base/memory_budget.h"
#include "env/clock.h"
#include "multiraft/status.h"

namespace multiraft::admission {

/// Protocols ask it once, when a request for keys arrives. Nothing else may ask it: work that has
/// been accepted must be able to finish, because that is what frees the memory.
///
/// The budgets do not report to the parent, which would make all workers write to one counter.
/// Instead, the first request of each interval adds them up, and the other requests only read the
/// result. An idle node therefore does no work here. One per node. Thread-safe.
class ParentBudget {
 public:
  static constexpr int64_t kIntervalNs = env::kMillisecond;

  /// Protocols do not ask for such a write. It may renew or release a lock, and the limit on the
  /// number of requests already bounds what such writes hold.
  static constexpr bool is_small_write(uint64_t bytes) { return bytes < kChargedBytesMin; }

  explicit ParentBudget(const env::Clock& clock) : clock_(clock) {}

  /// Call it at most once. Until then there is no limit. `add_up` returns the bytes that the
  /// budgets hold. It runs on the threads of requests, so it must be short and thread-safe.
  void start(uint64_t bytes_max, std::function<uint64_t()> add_up);

  /// Returns kOverloaded, and counts the refusal, if a new request of the tenant must be refused.
  Status admit(const Tenant& tenant);
  /// False if admit() would refuse the tenant.
  bool has_room_for(const Tenant& tenant);
  uint64_t refusals() const { return refusals_.load(std::memory_order_relaxed); }

 private:
  uint64_t recent_bytes();

  const env::Clock& clock_;
  // -- Constant once `is_started_` is set.
  uint64_t bytes_max_ = 0;
  std::function<uint64_t()> add_up_;

  std::atomic<bool> is_started_{false};
  std::atomic<int64_t> next_sum_ns_{INT64_MIN};
  std::atomic<uint64_t> held_bytes_{0};
  std::atomic<uint64_t> refusals_{0};
};

}  // namespace multiraft::admission
