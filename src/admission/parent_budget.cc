#include "admission/parent_budget.h"

#include <utility>

#include "admission/divided_limit.h"
#include "base/assert.h"

namespace multiraft::admission {

void ParentBudget::start(uint64_t bytes_max, std::function<uint64_t()> add_up) {
  MR_ASSERT(!is_started_);
  bytes_max_ = bytes_max;
  add_up_ = std::move(add_up);
  is_started_.store(true, std::memory_order_release);
}

bool ParentBudget::has_room_for(const Tenant& tenant) {
  if (!is_started_.load(std::memory_order_acquire)) return true;
  return DividedLimit::with_reserve_within(bytes_max_)
      .admits(recent_bytes() + 1, tenant.usage().memory_bytes);
}

Status ParentBudget::admit(const Tenant& tenant) {
  if (has_room_for(tenant)) return Status::ok();
  tenant.count_denial(Resource::kMemory);
  refusals_.fetch_add(1, std::memory_order_relaxed);
  return {StatusCode::kOverloaded,
          "the work in progress uses all the memory of the node, so the request was not accepted: "
          "retry in a moment, send fewer large requests at once, or raise -memory_mb"};
}

uint64_t ParentBudget::recent_bytes() {
  const int64_t now_ns = clock_.now().ns;
  int64_t due_ns = next_sum_ns_.load(std::memory_order_relaxed);
  if (now_ns >= due_ns && next_sum_ns_.compare_exchange_strong(due_ns, now_ns + kIntervalNs,
                                                               std::memory_order_relaxed)) {
    held_bytes_.store(add_up_(), std::memory_order_relaxed);
  }
  return held_bytes_.load(std::memory_order_relaxed);
}

}  // namespace multiraft::admission
