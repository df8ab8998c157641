#pragma once
// Orders the writes with which the pool builds or spills an index of idempotency keys.

#include <absl/functional/function_ref.h>

#include <atomic>
#include <cstdint>

#include "base/mutex.h"
#include "multiraft/status.h"
#include "multiraft/types.h"

namespace multiraft::kv {

/// Each write first checks, inside run(), that its task has not been cancelled. After a thread has
/// cancelled the task and await() has returned, that task writes nothing more. Thread-safe.
class IndexWriteGate {
 public:
  Status run(GroupId group, absl::FunctionRef<Status()> check_and_write) {
    const MutexLock lock(mutex_);
    writing_for_ = group.value;
    Status status = check_and_write();
    writing_for_ = kNoGroup;
    return status;
  }
  /// A write can take as long as a write stall, so this waits only for one of the same group.
  void await(GroupId group) {
    if (writing_for_ != group.value) return;
    const MutexLock wait_for_write(mutex_);
  }

 private:
  static constexpr uint64_t kNoGroup = UINT64_MAX;

  Mutex mutex_;
  std::atomic<uint64_t> writing_for_ = kNoGroup;
};

}  // namespace multiraft::kv
