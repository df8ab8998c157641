#include "admission/scheduler.h"

#include <algorithm>

#include "base/coverage.h"
#include "base/small_limits.h"

namespace multiraft::admission {

bool Scheduler::try_run(absl::FunctionRef<void()> work) {
  if (!waiting_.empty() || used_ >= limit_of("cost of a turn", kCostPerTurn, kRowCost))
    return false;
  measure(work);
  // The count is reset only when it has reached the limit, so that light traffic needs no task.
  if (used_ >= limit_of("cost of a turn", kCostPerTurn, kRowCost)) schedule_turn();
  return true;
}

void Scheduler::enqueue(Account account, Size size, Work work) {
  MR_COVERAGE("admission: work waits for the next turn");
  const uint64_t flow = 4 * account.tenant().id() + static_cast<uint64_t>(size);
  const env::MonotonicTime deadline = account.wait_until(clock_.now());
  waiting_.push(flow, {std::move(account), flow, deadline, std::move(work)});
  schedule_turn();
}

Cost Scheduler::measure(absl::FunctionRef<void()> work) {
  const Meter meter;
  work();
  // Work that reads nothing still takes time.
  const Cost cost = kRowCost + meter.cost();
  used_ += cost;
  return cost;
}

void Scheduler::schedule_turn() {
  if (std::exchange(is_scheduled_, true)) return;
  executor_.post(if_alive(lifetime_, [this] { next_turn(); }));
}

void Scheduler::next_turn() {
  is_scheduled_ = false;
  // Work that has exceeded its turn also uses up the next ones. A round of the event loop serves
  // only some of the ready connections, so Raft would otherwise wait for one such task in each
  // round.
  constexpr Cost kDebtMax = 64 * kCostPerTurn;
  used_ = std::min(used_ - std::min(used_, kCostPerTurn), kDebtMax);
  const env::MonotonicTime now = clock_.now();
  while (!waiting_.empty() && used_ < limit_of("cost of a turn", kCostPerTurn, kRowCost)) {
    Waiting next = waiting_.pop();
    Status status;
    if (next.account.has_ended()) {
      status = nobody_waits();
    } else if (now >= next.deadline) {
      next.account.tenant().count_denial(Resource::kWorker);
      status = {StatusCode::kOverloaded,
                "the request has waited too long behind other requests: try again in a moment"};
    }
    waiting_.charge(next.flow, measure([&] { next.work(status); }));
  }
  if (!waiting_.empty() || used_ >= limit_of("cost of a turn", kCostPerTurn, kRowCost))
    schedule_turn();
}

}  // namespace multiraft::admission
