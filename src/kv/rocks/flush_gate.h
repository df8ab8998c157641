#pragma once
// Keeps requests for flushes away from a database that is recovering from a temporary error.
//
// RocksDB's recovery waits until no flush is scheduled, and each flush that it rejects meanwhile
// sleeps for a second. So one request per second would block the recovery forever.

#include <cstdint>
#include <utility>

#include "base/mutex.h"
#include "multiraft/status.h"

namespace multiraft::kv {

/// RocksDB reports errors and recoveries without holding its lock, so the reports may arrive out of
/// order. A closed gate therefore admits one flush now and then, whose result corrects it.
/// Thread-safe. Times come from a monotonic clock.
class FlushGate {
 public:
  static constexpr uint64_t kProbeIntervalNs = 10'000'000'000;

  /// Read this before a flush, and pass it to close() if that flush fails.
  uint64_t openings() const {
    const MutexLock lock(mutex_);
    return openings_;
  }
  /// Has no effect if the gate has opened since `openings_seen`, because the error is outdated.
  void close(Status error, uint64_t openings_seen, uint64_t now_ns) {
    const MutexLock lock(mutex_);
    if (openings_seen != openings_) return;
    error_ = std::move(error);
    next_probe_ns_ = now_ns + kProbeIntervalNs;
  }
  void open() {
    const MutexLock lock(mutex_);
    error_ = Status::ok();
    ++openings_;
  }

  /// The error with which admit() would refuse a flush now.
  Status check(uint64_t now_ns) const {
    const MutexLock lock(mutex_);
    return now_ns < next_probe_ns_ ? error_ : Status::ok();
  }
  /// Call this before anything that makes the database flush.
  Status admit(uint64_t now_ns) {
    const MutexLock lock(mutex_);
    if (now_ns < next_probe_ns_) return error_;
    next_probe_ns_ = now_ns + kProbeIntervalNs;
    return Status::ok();
  }

 private:
  mutable Mutex mutex_;
  Status error_ MR_GUARDED_BY(mutex_);
  uint64_t next_probe_ns_ MR_GUARDED_BY(mutex_) = 0;
  uint64_t openings_ MR_GUARDED_BY(mutex_) = 0;
};

}  // namespace multiraft::kv
