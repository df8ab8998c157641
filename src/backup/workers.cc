#include "backup/workers.h"

#include <algorithm>
#include <atomic>
#include <memory>
#include <utility>
#include <vector>

namespace multiraft::backup {

Status run_parallel(env::Environment& env, size_t workers, size_t count,
                    const std::function<Status(size_t index)>& task) {
  std::atomic<size_t> next{0};
  std::atomic<bool> has_failed{false};
  Status first_error;
  const auto work = [&] {
    for (size_t index = next++; index < count && !has_failed; index = next++) {
      Status status = task(index);
      if (!status && !has_failed.exchange(true)) first_error = std::move(status);
    }
  };
  // The calling thread is one of the workers.
  const size_t others = std::max<size_t>(std::min(workers, count), 1) - 1;
  std::vector<std::unique_ptr<env::Executor>> threads;
  while (threads.size() < others) {
    threads.push_back(env.start_blocking_executor("backup"));
    threads.back()->post(work);
  }
  work();
  for (const auto& thread : threads) thread->stop();
  return first_error;
}

}  // namespace multiraft::backup
