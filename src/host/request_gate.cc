#include "host/request_gate.h"

#include <utility>

#include "admission/divided_limit.h"
#include "base/limits.h"
#include "base/sorted_ids.h"
#include "host/patience.h"

namespace multiraft::host {
namespace {

constexpr auto kGateBytes = admission::DividedLimit::with_reserve_above(16 * limits::kMiB);
/// What a request takes besides its command. This also limits the number of requests.
constexpr size_t kGateRequestBytes = limits::kKiB;

Status gate_is_closed() {
  return {StatusCode::kUnavailable,
          "this node has been away, and is finding out whether its replicas are still valid: ask "
          "another node, or try again in a moment"};
}

Status verdict_at_gate(const std::vector<GroupId>& barred, GroupId group) {
  if (!contains(barred, group)) return Status::ok();
  return only_here(
      {StatusCode::kUnavailable,
       "this node's replica was removed or replaced while the node was away: ask another node, "
       "or try again in a moment"});
}

}  // namespace

bool RequestGate::passes(GroupId group) const {
  return !group || clock_.now().ns < passes_until_ns_.load(std::memory_order_acquire);
}

bool RequestGate::is_open_for(GroupId group) {
  if (passes(group)) return true;
  const MutexLock lock(mutex_);
  return clock_.now() < until_ && !std::ranges::binary_search(barred_, group);
}

bool RequestGate::take_room(uint64_t tenant, size_t bytes) {
  const auto found = bytes_by_tenant_.find(tenant);
  const size_t own = bytes + (found == bytes_by_tenant_.end() ? 0 : found->second);
  if (!waiting_.empty() && !kGateBytes.admits(waiting_bytes_ + bytes, own)) return false;
  waiting_bytes_ += bytes;
  bytes_by_tenant_[tenant] = own;
  return true;
}

void RequestGate::wait(GroupId group, uint64_t tenant, size_t bytes, env::MonotonicTime until,
                       Waiter waiter) {
  Status verdict = gate_is_closed();
  {
    const MutexLock lock(mutex_);
    if (clock_.now() < until_) {
      verdict = verdict_at_gate(barred_, group);
    } else if (!stopped_ && take_room(tenant, kGateRequestBytes + bytes)) {
      if (until < clock_.now() + patience_ns_) {
        timers_.post([this, until, number = first_number_ + waiting_.size()] {
          timers_.run_at(until, [this, number] { refuse_early(number); });
        });
      }
      waiting_.push_back({group, std::move(waiter)});
      if (std::exchange(has_timer_, true)) return;
      timers_.post(
          [this] { timers_.run_at(clock_.now() + patience_ns_, [this] { refuse_waiting(); }); });
      return;
    }
  }
  waiter(verdict);
}

void RequestGate::open_until(env::MonotonicTime until, std::vector<GroupId> barred) {
  // Those that come meanwhile go on waiting, so that they do not overtake earlier ones.
  for (;;) {
    std::vector<Waiting> admitted;
    {
      const MutexLock lock(mutex_);
      if (waiting_.empty() || until <= clock_.now()) {
        until_ = until;
        barred_ = std::move(barred);
        passes_until_ns_.store(barred_.empty() ? until.ns : INT64_MIN, std::memory_order_release);
        return;
      }
      admitted = take_waiting();
    }
    for (Waiting& each : admitted) each.waiter(verdict_at_gate(barred, each.group));
  }
}

void RequestGate::stop() {
  {
    const MutexLock lock(mutex_);
    stopped_ = true;
  }
  refuse_waiting();
}

std::vector<RequestGate::Waiting> RequestGate::take_waiting() {
  waiting_bytes_ = 0;
  bytes_by_tenant_.clear();
  first_number_ += waiting_.size();
  std::erase_if(waiting_, [](const Waiting& each) { return !each.waiter; });
  return std::exchange(waiting_, {});
}

void RequestGate::refuse_early(uint64_t number) {
  Waiter waiter;
  {
    const MutexLock lock(mutex_);
    if (number < first_number_) return;
    waiter = std::exchange(waiting_[number - first_number_].waiter, nullptr);
  }
  waiter(gate_is_closed());
}

void RequestGate::refuse_waiting() {
  std::vector<Waiting> refused;
  {
    const MutexLock lock(mutex_);
    has_timer_ = false;
    refused = take_waiting();
  }
  for (Waiting& each : refused) each.waiter(gate_is_closed());
}

}  // namespace multiraft::host
