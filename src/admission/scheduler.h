#pragma once
// Bounds the work that a worker does for clients in one turn, and divides it among tenants.

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <utility>

#include "admission/account.h"
#include "admission/fair_queue.h"
#include "admission/meter.h"
#include "base/lifetime.h"
#include "base/limits.h"
#include "base/task.h"
#include "env/clock.h"
#include "env/executor.h"

namespace multiraft::admission {

/// Each tenant has a queue for each size, so that its keep-alives, single keys, watches and health
/// checks do not wait behind its own lists.
enum class Size : uint8_t { kSmall, kLarge, kEvents, kManagement };

/// One per worker, used on its thread. Raft's messages, ticks and log writes do not pass through
/// it, so they wait for at most one turn of clients' work.
class Scheduler {
 public:
  /// This takes a few milliseconds. The work that exceeds it is the last of its turn.
  static constexpr Cost kCostPerTurn = 4 * limits::kMiB;

  /// The status is an error if the request has ended or has waited too long. The work should then
  /// only report that error.
  using Work = Callback<void(const Status&)>;

  Scheduler(env::Executor& executor, const env::Clock& clock)
      : executor_(executor), clock_(clock) {}

  /// Calls `work` once, now or in a later turn, under a Meter.
  template <class SomeWork>
  void run(const Account& account, Size size, SomeWork work) {
    if (!try_run([&] { work(Status::ok()); })) enqueue(account, size, std::move(work));
  }
  /// The two halves of run(). try_run() returns false if the work has to wait.
  [[nodiscard]] bool try_run(absl::FunctionRef<void()> work);
  void enqueue(Account account, Size size, Work work);

  const env::Executor& executor() const { return executor_; }

 private:
  struct Waiting {
    Account account;
    uint64_t flow = 0;
    env::MonotonicTime deadline;
    Work work;
  };

  Cost measure(absl::FunctionRef<void()> work);
  void schedule_turn();
  void next_turn();

  env::Executor& executor_;
  const env::Clock& clock_;
  FairQueue<Waiting> waiting_;
  Cost used_ = 0;
  bool is_scheduled_ = false;
  Lifetime lifetime_;
};

}  // namespace multiraft::admission
