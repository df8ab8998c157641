#include "admission/read_pool.h"

#include <algorithm>

#include "admission/disk_wait.h"
#include "base/coverage.h"
#include "base/small_limits.h"
#include "env/yield_cpu.h"

namespace multiraft::admission {
namespace {

/// About what one access to the disk costs. It is charged when a read starts, so that several
/// threads do not all choose the same tenant.
constexpr Cost kStartCost = 64 * kRowCost;

/// An access also looks slow if its thread is preempted. So the disk counts as slow only after
/// several slow accesses, and only while they are more than one in 17.
constexpr int kSlowAccessWeight = 16;
constexpr int kSlownessOfSlowDisk = 8 * kSlowAccessWeight;
constexpr int kSlownessMax = 2 * kSlownessOfSlowDisk;

}  // namespace

/// Lets another read start while this thread waits for the disk. If the page cache has the data,
/// that would only add context switches, so it happens only if recent accesses were slow.
class ReadPool::WaitObserver final : public DiskWait::Observer {
 public:
  explicit WaitObserver(ReadPool& reads) : reads_(reads) {}

  void on_wait_begin() override {
    has_released_ = reads_.slowness_ >= kSlownessOfSlowDisk;
    if (has_released_) {
      const MutexLock lock(reads_.mutex_);
      reads_.release_cpu();
    }
    began_at_ = reads_.clock_.now();
  }
  void on_wait_end(bool blocks_others) override {
    const bool was_slow = reads_.clock_.now() - began_at_ >= kSlowAccessNs;
    reads_.slowness_ =
        std::clamp(reads_.slowness_ + (was_slow ? kSlowAccessWeight : -1), 0, kSlownessMax);
    if (!has_released_) return;
    // Pausing here also limits memory, because the block is not decompressed or copied yet.
    const MutexLock lock(reads_.mutex_);
    ++reads_.computing_;
    if (!blocks_others) reads_.pause_if_too_many_compute();
  }

 private:
  ReadPool& reads_;
  env::MonotonicTime began_at_;
  bool has_released_ = false;
};

void ReadPool::set_threads_max(size_t threads) {
  const MutexLock lock(mutex_);
  threads_max_ = threads;
}

size_t ReadPool::running() const {
  const MutexLock lock(mutex_);
  return running_.size();
}

void ReadPool::run(Account account, Task read, Callback<void(const Status&)> done, bool continues) {
  const auto added = std::make_shared<Read>(std::move(account), std::move(read), std::move(done));
  added->continues = continues;
  const Tenant& tenant = added->account.tenant();
  {
    const MutexLock lock(mutex_);
    if (new_reads_.size_of(added->flow()) + long_reads_.size_of(tenant.id()) <
        limit_of("pool reads", kWaitingPerTenantMax)) {
      ++count_;
      added->arrival = clock_.now();
      new_reads_.push(added->flow(), added);
      start_thread();
      if (!std::exchange(is_ticking_, true)) timer_.post([this] { tick(); });
      return;
    }
  }
  MR_COVERAGE("admission: too many reads wait for the pool");
  tenant.count_denial(Resource::kPool);
  added->done({StatusCode::kOverloaded,
               "too many reads are waiting for the disk of this node: try again in a moment"});
}

size_t ReadPool::long_running() const {
  return static_cast<size_t>(
      std::ranges::count_if(running_, [](const ReadPtr& read) { return read->is_long; }));
}

bool ReadPool::can_start_long() const { return !long_reads_.empty() && long_running() < kLongMax; }

bool ReadPool::has_startable_read() const {
  return !is_stopped_ && (!new_reads_.empty() || can_start_long());
}

void ReadPool::start_thread() {
  if (!has_startable_read() || computing_ + paused_ >= kComputingMax || !has_free_thread()) return;
  ++tasks_;
  ++computing_;
  pool_.post(env::BlockingPool::Lane::kClientRead, [this] { run_next(); });
}

bool ReadPool::has_free_thread() {
  if (tasks_ == threads_ && threads_ < threads_max_ && pool_.add_thread()) ++threads_;
  return tasks_ < threads_;
}

void ReadPool::release_cpu() {
  --computing_;
  if (paused_ > 0 && computing_ < kComputingMax) cpu_released_.notify_one();
  start_thread();
}

void ReadPool::end_task() {
  if (has_startable_read() && computing_ + paused_ <= kComputingMax) {
    return pool_.post_successor(env::BlockingPool::Lane::kClientRead, [this] { run_next(); });
  }
  --tasks_;
  release_cpu();
}

void ReadPool::pause_if_too_many_compute() {
  if (computing_ <= kComputingMax) return;
  --computing_;
  ++paused_;
  // The timeout prevents a deadlock if the others wait for a lock that the engine holds here.
  cpu_released_.wait_for(mutex_, std::chrono::nanoseconds(kTickNs),
                         [this]() MR_REQUIRES(mutex_) { return computing_ < kComputingMax; });
  --paused_;
  ++computing_;
}

// Each task of the pool runs one read, so that a replica never waits behind a whole queue of them.
void ReadPool::run_next() {
  ReadPtr read;
  {
    const MutexLock lock(mutex_);
    FairQueue<ReadPtr>& queue = can_start_long() ? long_reads_ : new_reads_;
    if (queue.empty()) return end_task();
    read = queue.pop();
    queue.charge(read->flow(), kStartCost);
    running_.push_back(read);
  }
  const auto check = [&](Cost cost) { return may_continue(*read, cost); };
  const bool is_wanted = !read->account.has_ended();
  Cost cost = 0;
  bool was_stopped = false;
  if (is_wanted) {
    WaitObserver observer(*this);
    const Meter meter(check);
    read->read();
    cost = meter.cost();
    was_stopped = meter.has_stopped();
  }
  Callback<void(const Status&)> done;
  {
    const MutexLock lock(mutex_);
    std::erase(running_, read);
    has_progressed_ = true;
    // If the read was stopped because nobody waits for it, the next thread or tick reports that.
    if (was_stopped && read->done) {
      MR_COVERAGE("admission: a long read starts again");
      if (!read->is_long) new_reads_.charge(read->flow(), cost);
      read->is_long = true;
      if (read->continues) {
        long_reads_.push_ahead(read->flow(), read,
                               [](const ReadPtr& other) { return !other->continues; });
      } else {
        long_reads_.push(read->flow(), read);
      }
    } else {
      done = std::exchange(read->done, nullptr);
    }
    (read->is_long ? long_reads_ : new_reads_).charge(read->flow(), cost);
    end_task();
  }
  if (done) done(is_wanted ? Status::ok() : nobody_waits());
}

bool ReadPool::may_continue(Read& read, Cost cost) {
  if (is_stopped_ || read.account.has_ended()) return false;
  env::yield_cpu();
  const MutexLock lock(mutex_);
  pause_if_too_many_compute();
  has_progressed_ = true;
  if (!read.done) return false;
  if (read.is_long) return !must_yield(read);
  if (cost < kShortCost) return true;
  // A long read that waits has started earlier, so it gets the free place.
  read.is_long = long_running() < kLongMax && long_reads_.empty();
  return read.is_long;
}

/// True if the tenant has an earlier long read running, and another tenant waits for a place.
bool ReadPool::must_yield(const Read& read) const {
  const uint64_t tenant = read.account.tenant().id();
  if (long_reads_.size() == long_reads_.size_of(tenant)) return false;
  const auto first = std::ranges::find_if(running_, [&](const ReadPtr& other) {
    return other->is_long && other->account.tenant().id() == tenant;
  });
  return first->get() != &read;
}

Status ReadPool::why_to_fail(const Read& read, env::MonotonicTime now) const {
  if (read.account.has_ended()) return nobody_waits();
  if (is_stopped_) return {StatusCode::kUnavailable, "this node is shutting down: ask another one"};
  const bool is_stalled = now - std::max(progressed_at_, read.arrival) >= kStallNs;
  if (!is_stalled && now < read.account.wait_until(read.arrival)) return Status::ok();
  MR_COVERAGE("admission: a read of the pool times out");
  read.account.tenant().count_denial(Resource::kPool);
  return {StatusCode::kUnavailable,
          "the disk of this node did not respond in time: try again, or read fewer keys at once"};
}

void ReadPool::tick() {
  std::vector<std::pair<Callback<void(const Status&)>, Status>> failed;
  const env::MonotonicTime now = clock_.now();
  {
    const MutexLock lock(mutex_);
    if (std::exchange(has_progressed_, false)) progressed_at_ = now;
    const auto fail_if_due = [&](const ReadPtr& read) MR_REQUIRES(mutex_) {
      Status why = read->done ? why_to_fail(*read, now) : Status::ok();
      if (why) return false;
      failed.emplace_back(std::exchange(read->done, nullptr), std::move(why));
      return true;
    };
    // A running read keeps its place until its thread returns, because the thread is what is
    // scarce.
    std::ranges::for_each(running_, fail_if_due);
    new_reads_.remove_if(fail_if_due);
    long_reads_.remove_if(fail_if_due);
    is_ticking_ = !new_reads_.empty() || !long_reads_.empty() ||
                  std::ranges::any_of(running_, [](const ReadPtr& read) { return !!read->done; });
    if (is_ticking_) timer_.run_at(now + kTickNs, [this] { tick(); });
  }
  for (auto& [done, why] : failed) done(why);
}

}  // namespace multiraft::admission
