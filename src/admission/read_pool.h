#pragma once
// Runs the reads of clients that are too slow for a worker, and divides the threads among tenants.

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "admission/account.h"
#include "admission/fair_queue.h"
#include "admission/meter.h"
#include "base/limits.h"
#include "base/mutex.h"
#include "base/task.h"
#include "env/blocking_pool.h"
#include "env/clock.h"
#include "env/executor.h"

namespace multiraft::admission {

/// One per node. Thread-safe.
///
/// The cost of a read is not known in advance, so each read starts as a short one, and becomes long
/// when it has exceeded kShortCost. Long reads never have all threads, and a tenant has two of them
/// only while no other tenant waits for one. A read that violates this is stopped and queued again.
///
/// Only kComputingMax reads use a CPU at a time. A read that waits for a slow disk (DiskWait) does
/// not count, so that further reads start meanwhile, on threads that are added as needed.
class ReadPool {
 public:
  /// The pool starts with one thread more, which is left for the replicas.
  static constexpr size_t kComputingMax = 3;
  static constexpr size_t kLongMax = kComputingMax - 1;
  /// An access to a file that takes this long was probably not served by the page cache.
  static constexpr int64_t kSlowAccessNs = 60'000;
  static constexpr Cost kShortCost = 16 * limits::kMiB;
  static constexpr size_t kWaitingPerTenantMax = 8'192;
  /// If no read makes progress for this long, the disk hangs, and requests fail even if they would
  /// wait longer. Their clients can then try another node.
  static constexpr int64_t kStallNs = 5 * env::kSecond;
  static constexpr int64_t kTickNs = 100 * env::kMillisecond;

  /// `timer` and `pool` must be stopped before this object is destroyed.
  ReadPool(env::BlockingPool& pool, const env::Clock& clock, env::Executor& timer)
      : pool_(pool), clock_(clock), timer_(timer) {}

  /// Limits the reads in progress, including those that wait for the disk. The default and minimum
  /// is kComputingMax.
  void set_threads_max(size_t threads);

  /// Runs `read` under a Meter, and then `done` on the same thread. `read` may be stopped and run
  /// again, so it must have no effect besides its result.
  ///
  /// After an error, the result must not be touched, because `read` may still be running. Errors
  /// are reported during this call or on the timer's thread. `done` is not called once the blocking
  /// pool has stopped.
  ///
  /// A read that `continues` a response overtakes its tenant's new reads. Otherwise hundreds of
  /// responses would advance in step, and none would end before its deadline.
  void run(Account account, Task read, Callback<void(const Status&)> done, bool continues = false);
  /// Stops the running reads and refuses later ones, so that the node can exit promptly.
  void stop() { is_stopped_ = true; }

  /// The number of reads since the start.
  uint64_t count() const { return count_; }
  /// The number of reads that occupy a thread now.
  size_t running() const;

 private:
  struct Read {
    Read(Account its_account, Task its_read, Callback<void(const Status&)> its_done)
        : account(std::move(its_account)), read(std::move(its_read)), done(std::move(its_done)) {}

    /// Short reads that continue have a flow of their own, so that they cannot starve new ones.
    uint64_t flow() const {
      const uint64_t tenant = account.tenant().id();
      return continues && !is_long ? ~tenant : tenant;
    }

    const Account account;
    Task read;
    bool continues = false;
    // -- Guarded by the mutex of the ReadPool.
    Callback<void(const Status&)> done;  ///< The thread that responds takes it.
    env::MonotonicTime arrival;
    bool is_long = false;
  };
  using ReadPtr = std::shared_ptr<Read>;
  class WaitObserver;

  size_t long_running() const MR_REQUIRES(mutex_);
  bool can_start_long() const MR_REQUIRES(mutex_);
  bool has_startable_read() const MR_REQUIRES(mutex_);
  void end_task() MR_REQUIRES(mutex_);
  void start_thread() MR_REQUIRES(mutex_);
  bool has_free_thread() MR_REQUIRES(mutex_);
  void release_cpu() MR_REQUIRES(mutex_);
  void pause_if_too_many_compute() MR_REQUIRES(mutex_);
  void run_next();
  bool may_continue(Read& read, Cost cost);
  bool must_yield(const Read& read) const MR_REQUIRES(mutex_);
  Status why_to_fail(const Read& read, env::MonotonicTime now) const MR_REQUIRES(mutex_);
  void tick();

  env::BlockingPool& pool_;
  const env::Clock& clock_;
  env::Executor& timer_;
  std::atomic<bool> is_stopped_{false};
  std::atomic<uint64_t> count_{0};
  /// Rises with slow accesses and falls with fast ones. Concurrent updates may be lost.
  std::atomic<int> slowness_{0};

  mutable Mutex mutex_;
  FairQueue<ReadPtr> new_reads_ MR_GUARDED_BY(mutex_);
  FairQueue<ReadPtr> long_reads_ MR_GUARDED_BY(mutex_);
  std::vector<ReadPtr> running_ MR_GUARDED_BY(mutex_);  ///< In the order in which they started.
  size_t tasks_ MR_GUARDED_BY(mutex_) = 0;              ///< Posted to the pool, or running there.
  size_t computing_ MR_GUARDED_BY(mutex_) = 0;  ///< Tasks that neither wait for the disk nor pause.
  size_t paused_ MR_GUARDED_BY(mutex_) = 0;
  Condition cpu_released_;
  size_t threads_ MR_GUARDED_BY(mutex_) = kComputingMax;
  size_t threads_max_ MR_GUARDED_BY(mutex_) = kComputingMax;
  bool is_ticking_ MR_GUARDED_BY(mutex_) = false;
  bool has_progressed_ MR_GUARDED_BY(mutex_) = false;  ///< Since the last tick.
  env::MonotonicTime progressed_at_ MR_GUARDED_BY(mutex_);
};

}  // namespace multiraft::admission
