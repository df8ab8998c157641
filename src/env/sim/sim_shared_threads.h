#pragma once
// SharedThreads in a simulation. Tasks take no time there, so the load of the threads is invented.

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "base/prng.h"
#include "env/shared_threads.h"
#include "env/sim/sim_environment.h"

namespace multiraft::env {

/// A paused executor makes its thread look stuck, but does not stop its neighbours.
class SimSharedThreads final : public SharedThreads {
 public:
  /// Without a seed, the threads are always idle.
  SimSharedThreads(std::vector<std::unique_ptr<SimExecutor>> executors, const Clock& clock,
                   std::optional<uint64_t> seed);
  ~SimSharedThreads() override { stop(); }

  Executor& executor(size_t index) override { return *executors_[index]; }
  void place(size_t executor, size_t thread) override;
  ThreadUse use(size_t thread) override;
  void stop() override;

 private:
  void advance();

  const Clock& clock_;
  std::optional<Prng> random_;
  std::vector<size_t> sharers_;  ///< For each thread.
  std::vector<int64_t> cpu_ns_;  ///< For each thread.
  const std::vector<std::unique_ptr<SimExecutor>> executors_;
  MonotonicTime advanced_at_;
  MonotonicTime phase_ends_;
  int64_t percent_ = 0;  ///< What each executor needs of a thread in this phase.
};

}  // namespace multiraft::env
