#pragma once
// What the stores of one worker share.

#include <algorithm>
#include <atomic>
#include <map>
#include <memory>

#include "base/assert.h"
#include "base/counter.h"
#include "base/memory_budget.h"
#include "base/mutex.h"
#include "env/env.h"
#include "etcd/mvcc/answer_memory.h"
#include "etcd/store/stores.h"
#include "host/node_host.h"

namespace multiraft::etcd {

/// The fields of StoresStats. Only the worker changes them.
struct Counters {
  Counter stores, watchers, watchers_behind, calls, calls_refused;
  Counter proposals, proposals_repeated, proposals_timed_out, events_sent, leases_expired;
};
inline void count_down(Counter& gauge) {
  MR_ASSERT(gauge.value() > 0);
  gauge.set(gauge.value() - 1);
}

/// What the stores of all workers share. Thread-safe.
struct SharedStoreState {
  explicit SharedStoreState(const StoresOptions& options)
      : memory(std::make_shared<MemoryBudget>(options.bytes_max)),
        answers(mvcc::AnswerMemory::of(options.response_bytes_max)) {
    answers.answer_bytes_max = std::min(answers.answer_bytes_max, options.response_bytes_max / 2);
  }

  const std::shared_ptr<MemoryBudget> memory;
  /// The budget for responses under construction. In a server it equals the memory limit of one
  /// store's port. A single response may use half of it, because the port's limit must also cover
  /// its connections. The limits never change after construction.
  mvcc::AnswerMemory answers;
  std::atomic<int64_t> leases{0};
  /// Each running Snapshot call holds a copy.
  const std::shared_ptr<const int> snapshots = std::make_shared<const int>();

  /// The usage of one replica, which only its worker changes.
  struct Gauges {
    Counter revision, compacted, bytes, quota_bytes, is_full, is_serving, calls;
    std::array<Counter, kRefusalNames.size()> refusals;
  };
  mutable Mutex mutex;
  std::map<GroupId, std::shared_ptr<const Gauges>> gauges MR_GUARDED_BY(mutex);
};

/// Not to be used by a store after its close().
struct Context {
  env::Environment& env;
  env::Executor& executor;
  host::NodeHost& host;
  const StoresNode& node;
  const StoresOptions& options;
  std::shared_ptr<SharedStoreState> shared_state;
  uint64_t asker = 0;  ///< See mvcc::Origin.
  uint64_t next_call = 1;
  Counters counters{};

  env::MonotonicTime now() const { return env.clock().now(); }
};

}  // namespace multiraft::etcd
