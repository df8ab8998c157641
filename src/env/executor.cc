#include "env/executor.h"

#include <future>
#include <utility>

#include "base/assert.h"

namespace multiraft::env {

void Executor::run_and_wait(Task task) {
  if (in_executor()) {
    task();
    return;
  }
  // The wait ends when the promise is destroyed, so also for a task that an ended executor drops.
  std::promise<void> alive;
  const std::future<void> destroyed = alive.get_future();
  post([alive = std::move(alive), task = std::move(task)]() mutable { task(); });
  destroyed.wait();
}

void Executor::enter() { MR_UNREACHABLE("this executor cannot be visited"); }

}  // namespace multiraft::env
