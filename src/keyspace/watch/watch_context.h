#pragma once
// What all parts of the watches of one worker work with.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>

#include "base/memory_budget.h"
#include "env/clock.h"
#include "env/executor.h"
#include "keyspace/peers.h"
#include "service/service.h"

namespace multiraft::keyspace {

struct WatchContext {
  service::Service& service;
  Peers& peers;
  env::Executor& executor;
  env::Clock& clock;
  std::shared_ptr<MemoryBudget> budget;
  bool is_stopped = false;  ///< Nothing is sent any more, and the references may soon dangle.

  env::TimerId after(int64_t ns, Task task) const {
    return executor.run_at(clock.now() + ns, std::move(task));
  }
  /// Counts the bookkeeping for one part with borders of this size. Null: there is no memory. This
  /// is the only limit on the number of watched ranges.
  std::shared_ptr<const MemoryCharge> charge_part(size_t border_bytes) const {
    constexpr size_t kPartBytes = 1'024;
    return MemoryCharge::take(budget, kPartBytes + 2 * border_bytes);
  }
};

}  // namespace multiraft::keyspace
