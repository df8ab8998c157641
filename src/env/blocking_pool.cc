#include "env/blocking_pool.h"

#include <algorithm>
#include <system_error>
#include <utility>

#include "base/assert.h"

namespace multiraft::env {

BlockingPool::BlockingPool(Environment& env, const std::string& name, size_t threads)
    : env_(env), name_(name), initial_threads_(threads), threads_(threads) {
  MR_ASSERT_MSG(threads >= 2, "one thread would let urgent tasks wait for bulk tasks");
  for (size_t i = 0; i < threads; ++i) {
    threads_[i].executor = env.start_blocking_executor(name + "-" + std::to_string(i));
  }
}

BlockingPool::~BlockingPool() { stop(); }

void BlockingPool::post(Lane lane, Task task) {
  MutexLock lock(mutex_);
  if (stopped_) return;
  queue_of(lane).push_back(std::move(task));
  start_thread();
}

void BlockingPool::post_successor(Lane lane, Task task) {
  MutexLock lock(mutex_);
  if (!stopped_) queue_of(lane).push_back(std::move(task));
}

bool BlockingPool::add_thread() {
  MutexLock lock(mutex_);
  if (stopped_) return false;
  try {
    const std::string name = name_ + "-" + std::to_string(threads_.size());
    threads_.push_back({env_.start_blocking_executor(name)});
  } catch (const std::system_error&) {
    return false;
  }
  start_thread();
  return true;
}

std::deque<Task>& BlockingPool::queue_of(Lane lane) {
  if (lane == Lane::kClientRead) return client_reads_;
  return lane == Lane::kUrgent ? urgent_ : bulk_;
}

std::optional<BlockingPool::Lane> BlockingPool::next_lane() const {
  // The number of these tasks is what limits their memory, so added threads must not raise it.
  const bool has_room = urgent_running_ + bulk_running_ < initial_threads_;
  const bool has_urgent = has_room && !urgent_.empty();
  if (has_urgent && (client_reads_.empty() || last_lane_ != Lane::kUrgent)) return Lane::kUrgent;
  if (!client_reads_.empty()) return Lane::kClientRead;
  if (has_room && !bulk_.empty() && bulk_running_ + 1 < initial_threads_) return Lane::kBulk;
  return std::nullopt;
}

void BlockingPool::start_thread() {
  if (!next_lane()) return;
  for (Thread& thread : threads_) {
    if (thread.busy) continue;
    thread.busy = true;
    thread.executor->post([this, &thread] { run(thread); });
    return;
  }
}

// Runs one task per call, so that a simulation can run other work in between.
void BlockingPool::run(Thread& thread) {
  std::optional<Lane> lane;
  Task task;
  bool needs_thread = false;
  {
    MutexLock lock(mutex_);
    lane = next_lane();
    if (lane) {
      last_lane_ = *lane;
      if (lane == Lane::kUrgent) ++urgent_running_;
      if (lane == Lane::kBulk) ++bulk_running_;
      std::deque<Task>& queue = queue_of(*lane);
      task = std::move(queue.front());
      queue.pop_front();
      // Bulk tasks and the reads of clients each leave a thread for urgent tasks, but it is the
      // same one. Together they could keep a replica waiting for as long as they take.
      needs_thread = urgent_running_ == 0 && threads_.size() < initial_threads_ + bulk_running_ &&
                     std::ranges::all_of(threads_, &Thread::busy);
    }
  }
  if (needs_thread) add_thread();
  if (task) std::exchange(task, nullptr)();
  MutexLock lock(mutex_);
  if (lane == Lane::kUrgent) --urgent_running_;
  if (lane == Lane::kBulk) --bulk_running_;
  thread.busy = next_lane() && !stopped_;
  if (thread.busy) thread.executor->post([this, &thread] { run(thread); });
}

void BlockingPool::stop() {
  std::deque<Task> urgent;
  std::deque<Task> bulk;
  std::deque<Task> client_reads;
  {
    MutexLock lock(mutex_);
    stopped_ = true;
    urgent.swap(urgent_);
    bulk.swap(bulk_);
    client_reads.swap(client_reads_);
  }
  for (Thread& thread : threads_) thread.executor->stop();
}

}  // namespace multiraft::env
