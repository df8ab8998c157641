#include "library/late_calls.h"

#include <optional>

namespace multiraft::library {

void LateCalls::add(Task call) {
  {
    const MutexLock lock(mutex_);
    if (!has_run_) return calls_.push_back(std::move(call));
  }
  call();
}

void LateCalls::run(const env::Clock& clock) {
  std::optional<env::MonotonicTime> deadline;
  for (;;) {
    std::vector<Task> calls;
    {
      const MutexLock lock(mutex_);
      calls.swap(calls_);
      has_run_ = calls.empty() || (deadline && clock.now() > *deadline);
      if (has_run_) return;
    }
    for (Task& call : calls) call();
    if (!deadline) deadline = clock.now() + env::kSecond;
  }
}

}  // namespace multiraft::library
