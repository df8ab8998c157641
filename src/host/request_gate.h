#pragma once
// Keeps reads and writes away from replicas that may have been given up while this node was away
// (docs/adr/0037-one-recovery.md). Thread-safe.

#include <absl/container/flat_hash_map.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/mutex.h"
#include "base/task.h"
#include "env/env.h"
#include "multiraft/status.h"
#include "multiraft/types.h"

namespace multiraft::host {

/// It begins open, without a time limit. Group 0 always passes.
class RequestGate {
 public:
  using Waiter = Callback<void(const Status&)>;

  /// Requests wait for at most `patience_ns`, which `timers` measures.
  RequestGate(env::Clock& clock, env::Executor& timers, int64_t patience_ns)
      : clock_(clock), timers_(timers), patience_ns_(patience_ns) {}

  /// True if the request may go on. Otherwise it has to go through wait(). Takes no lock.
  bool passes(GroupId group) const;
  /// True if a request would neither wait nor be refused.
  bool is_open_for(GroupId group);
  /// Calls `waiter` once, now or later and on any thread: ok if the request may go on, else
  /// kUnavailable. `bytes`: the memory that it keeps meanwhile. It waits no longer than `until`.
  /// The room for waiting requests is divided among tenants; see Patience::tenant.
  void wait(GroupId group, uint64_t tenant, size_t bytes, env::MonotonicTime until, Waiter waiter);

  /// Lets requests pass until that time, except those for the `barred` groups (ascending), which
  /// are refused. A time in the past closes the gate.
  void open_until(env::MonotonicTime until, std::vector<GroupId> barred);
  /// Refuses all that wait, and those that would wait from now on. Before `timers` stops.
  void stop();

 private:
  struct Waiting {
    GroupId group;
    Waiter waiter;  ///< Null: it was refused early.
  };
  bool take_room(uint64_t tenant, size_t bytes) MR_REQUIRES(mutex_);
  std::vector<Waiting> take_waiting() MR_REQUIRES(mutex_);
  void refuse_waiting();
  /// `number` counts all requests that have ever waited.
  void refuse_early(uint64_t number);

  env::Clock& clock_;
  env::Executor& timers_;
  const int64_t patience_ns_;
  /// Like `until_`, but in the past while any group is barred.
  std::atomic<int64_t> passes_until_ns_{INT64_MAX};
  Mutex mutex_;
  env::MonotonicTime until_ MR_GUARDED_BY(mutex_){INT64_MAX};
  std::vector<GroupId> barred_ MR_GUARDED_BY(mutex_);
  std::vector<Waiting> waiting_ MR_GUARDED_BY(mutex_);
  uint64_t first_number_ MR_GUARDED_BY(mutex_) = 0;  ///< That of the first in `waiting_`.
  size_t waiting_bytes_ MR_GUARDED_BY(mutex_) = 0;
  absl::flat_hash_map<uint64_t, size_t> bytes_by_tenant_ MR_GUARDED_BY(mutex_);
  bool has_timer_ MR_GUARDED_BY(mutex_) = false;
  bool stopped_ MR_GUARDED_BY(mutex_) = false;
};

}  // namespace multiraft::host
