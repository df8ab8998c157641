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
  /// The sender still listens at `at`, and wants to hear by then that nothing was applied. So the
  /// time also limits the waits for a leader and for other nodes.
  bool is_firm = false;
  /// The request fails if its group has had no leader for this long.
  std::optional<int64_t> leader_wait_ns{};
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
    return is_lifted() ? limit : std::min(limit, state_->deadline.at.value_or(limit));
  }
  /// The time of a firm deadline.
  std::optional<env::MonotonicTime> due() const {
    return state_->deadline.is_firm && !is_lifted() ? state_->deadline.at : std::nullopt;
  }
  bool is_due(env::MonotonicTime time) const {
    const std::optional<env::MonotonicTime> at = due();
    return at && *at <= time;
  }
  std::optional<int64_t> leader_wait_ns() const {
    return is_lifted() ? std::nullopt : state_->deadline.leader_wait_ns;
  }
  /// The response has begun. Its body is a stream, to which the deadline does not apply.
  void lift_deadline() const { state_->is_lifted.store(true, std::memory_order_relaxed); }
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
    std::atomic<bool> is_lifted{false};
  };

  bool is_lifted() const { return state_->is_lifted.load(std::memory_order_relaxed); }

  std::shared_ptr<State> state_;
};

}  // namespace multiraft::admission
