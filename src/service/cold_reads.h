#pragma once
// Reads values that are not in memory, on threads that may block instead of the workers.

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "base/task.h"
#include "env/blocking_pool.h"
#include "env/clock.h"
#include "env/executor.h"
#include "kv/kv_engine.h"

namespace multiraft::service {

/// One for all workers of a node. Thread-safe.
///
/// A worker answers reads from memory. If the disk is needed it passes on the reader of the group.
/// This happens after the read was confirmed and applied, so that what is read later is at least as
/// new.
class ColdReads {
 public:
  using Value = Result<std::optional<kv::KvValue>>;
  using Done = Callback<void(Value)>;

  /// Limit for waiting reads; more are refused.
  static constexpr size_t kWaitingMax = 4'096;
  /// Reads at a time: fewer than the pool has threads, so that replicas need not wait.
  static constexpr size_t kAtOnce = 3;

  /// A read without a result after `timeout_ns` fails. `timer` runs the timeouts. Stop it before
  /// this object is destroyed, and the pool as well.
  ColdReads(env::BlockingPool& pool, env::Clock& clock, env::Executor& timer, int64_t timeout_ns)
      : pool_(pool), clock_(clock), timer_(timer), timeout_ns_(timeout_ns) {}

  /// Runs `read` on the pool, then `done` on the same thread. After a timeout `done` gets
  /// kUnavailable on the timer's thread, although `read` may still be running. If too many reads
  /// wait it gets kOverloaded at once. It is never called after the pool was stopped.
  void run(Task read, Callback<void(Status)> done);
  void get(std::shared_ptr<const kv::KvReader> reader, std::string key, Done done);

  /// Number of reads since the start.
  uint64_t count() const;

 private:
  struct Read {
    Task read;
    env::MonotonicTime deadline;
    Callback<void(Status)> done;  ///< Taken by the thread that answers.
  };

  void run_next();
  /// Gives up the reads that are late, and comes again at the next deadline.
  void watch();

  env::BlockingPool& pool_;
  env::Clock& clock_;
  env::Executor& timer_;
  const int64_t timeout_ns_;
  mutable Mutex mutex_;
  std::deque<std::shared_ptr<Read>> waiting_ MR_GUARDED_BY(mutex_);
  std::vector<std::shared_ptr<Read>> running_ MR_GUARDED_BY(mutex_);
  size_t tasks_ MR_GUARDED_BY(mutex_) = 0;  ///< In the pool; each runs several reads.
  bool watching_ MR_GUARDED_BY(mutex_) = false;
  uint64_t count_ MR_GUARDED_BY(mutex_) = 0;
};

}  // namespace multiraft::service
