#include "host/worker/spreader.h"

#include <utility>
#include <vector>

#include "base/coverage.h"

namespace multiraft::host {

Spreader::Spreader(env::Environment& env, env::SharedThreads& threads, uint32_t workers,
                   std::atomic<uint32_t>& threads_in_use)
    : clock_(env.clock()),
      threads_(threads),
      executors_(workers + 1),
      threads_in_use_(threads_in_use),
      spreading_(workers),
      executor_(env.start_executor("spreader")) {
  place();
  executor_->post([this] { look(); });
}

void Spreader::look() {
  std::vector<env::ThreadUse> use;
  use.reserve(executors_);
  for (size_t thread = 0; thread < executors_; ++thread) use.push_back(threads_.use(thread));
  const env::MonotonicTime now = clock_.now();
  const uint32_t before = spreading_.threads();
  spreading_.observe(now, std::move(use));
  if (spreading_.threads() > before) MR_COVERAGE("workers spread over more threads");
  if (spreading_.threads() < before) MR_COVERAGE("workers gather on fewer threads");
  place();
  executor_->run_at(now + spreading_.interval_ns(), [this] { look(); });
}

void Spreader::place() {
  threads_in_use_.store(spreading_.threads(), std::memory_order_relaxed);
  for (size_t i = 0; i < executors_; ++i) threads_.place(i, spreading_.thread_of(i));
}

}  // namespace multiraft::host
