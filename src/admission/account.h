#pragma once
// What a request carries through the node: its tenant, its deadline and its memory.

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>

#include "admission/share.h"
#include "env/clock.h"
#include "multiraft/status.h"

namespace multiraft::admission {

struct Deadline {
  /// The longest time that the request waits in any one queue.
  int64_t wait_ns = 5 * env::kSecond;
  /// The time at which its sender gives up, if that is known.
  std::optional<env::MonotonicTime> at{};
};

/// Memory is charged until the last copy of this is destroyed.
using Charge = std::shared_ptr<const MemoryCharge>;

inline Status no_memory() {
  return {StatusCode::kOverloaded,
          "the requests in progress use all the memory that they may have: try again in a moment"};
}

inline Status nobody_waits() {
  return {StatusCode::kCancelled, "nobody waits for the response any more"};
}

/// Copies refer to the same request, and may be used on any thread. There is no default account, so
/// a function that needs one cannot be called without it.
class Account {
 public:
  Account(std::shared_ptr<Share> memory, Deadline deadline)
      : state_(std::make_shared<State>(std::move(memory), deadline)) {}

  const Tenant& tenant() const { return state_->tenant; }
  /// The tenant's share of the memory.
  const std::shared_ptr<MemoryBudget>& memory() const { return state_->memory; }
  /// Charges something that was built from the request. Less than kChargedBytesMin is free, and
  /// gives a null charge.
  Result<Charge> charge(size_t bytes) const {
    if (bytes < kChargedBytesMin) return Charge();
    Charge taken = MemoryCharge::take(memory(), bytes);
    if (taken == nullptr) return no_memory();
    return taken;
  }

  /// The time at which a wait that begins now must fail.
  env::MonotonicTime wait_until(env::MonotonicTime now) const {
    const env::MonotonicTime limit = now + state_->deadline.wait_ns;
    return std::min(limit, state_->deadline.at.value_or(limit));
  }
  /// Nobody waits for the response any more. Queues drop the request, and a running read stops. A
  /// write that was proposed is not affected.
  void end() const { state_->has_ended.store(true, std::memory_order_relaxed); }
  bool has_ended() const { return state_->has_ended.load(std::memory_order_relaxed); }

 private:
  struct State {
    State(std::shared_ptr<Share> share, Deadline the_deadline)
        : tenant(share->tenant()), memory(std::move(share)), deadline(the_deadline) {}

    const Tenant& tenant;  ///< The share keeps it alive.
    const std::shared_ptr<MemoryBudget> memory;
    const Deadline deadline;
    std::atomic<bool> has_ended{false};
  };

  std::shared_ptr<State> state_;
};

}  // namespace multiraft::admission
