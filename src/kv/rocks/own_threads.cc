#include "kv/rocks/own_threads.h"

#include <array>
#include <deque>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "env/own_thread.h"

namespace multiraft::kv {
namespace {

/// The jobs of one priority, in their order. RocksDB limits how many it schedules.
class JobPool {
 public:
  struct Job {
    void (*run)(void*) = nullptr;
    void* argument = nullptr;
    void* tag = nullptr;
    void (*on_removed)(void*) = nullptr;
  };

  explicit JobPool(std::string name) : name_(std::move(name)) {}
  ~JobPool() {
    std::vector<std::unique_ptr<env::OwnThread>> joined_last;
    const MutexLock lock(mutex_);
    is_closed_ = true;
    joined_last.swap(threads_);
    changed_.notify_all();
  }
  JobPool(const JobPool&) = delete;
  JobPool& operator=(const JobPool&) = delete;

  void grow_to(int threads) {
    const MutexLock lock(mutex_);
    while (std::ssize(threads_) < threads) {
      threads_.push_back(env::start_own_thread(name_, [this] { work(); }));
    }
  }
  void add(const Job& job) {
    const MutexLock lock(mutex_);
    queue_.push_back(job);
    changed_.notify_one();
  }
  /// Returns how many jobs with this tag had not started yet.
  int remove(void* tag) {
    std::vector<Job> removed;
    {
      const MutexLock lock(mutex_);
      for (const Job& job : queue_) {
        if (job.tag == tag) removed.push_back(job);
      }
      std::erase_if(queue_, [tag](const Job& job) { return job.tag == tag; });
    }
    for (const Job& job : removed) {
      if (job.on_removed != nullptr) job.on_removed(job.argument);
    }
    return static_cast<int>(removed.size());
  }
  int threads() const {
    const MutexLock lock(mutex_);
    return static_cast<int>(threads_.size());
  }
  unsigned queued() const {
    const MutexLock lock(mutex_);
    return static_cast<unsigned>(queue_.size());
  }

 private:
  void work() {
    for (;;) {
      Job job;
      {
        const MutexLock lock(mutex_);
        while (queue_.empty() && !is_closed_) changed_.wait(mutex_);
        if (queue_.empty()) return;
        job = queue_.front();
        queue_.pop_front();
      }
      job.run(job.argument);
    }
  }

  const std::string name_;
  mutable Mutex mutex_;
  multiraft::Condition changed_;
  std::deque<Job> queue_ MR_GUARDED_BY(mutex_);
  std::vector<std::unique_ptr<env::OwnThread>> threads_ MR_GUARDED_BY(mutex_);
  bool is_closed_ MR_GUARDED_BY(mutex_) = false;
};

class EnvWithOwnThreads final : public rocksdb::EnvWrapper {
 public:
  explicit EnvWithOwnThreads(rocksdb::Env& base) : EnvWrapper(&base) {
    file_system_ = base.GetFileSystem();
    system_clock_ = base.GetSystemClock();
  }

  void Schedule(void (*run)(void*), void* argument, Priority priority, void* tag,
                void (*on_removed)(void*)) override {
    pools_.at(priority).add({run, argument, tag, on_removed});
  }
  int UnSchedule(void* tag, Priority priority) override { return pools_.at(priority).remove(tag); }
  unsigned GetThreadPoolQueueLen(Priority priority) const override {
    return pools_.at(priority).queued();
  }
  int GetBackgroundThreads(Priority priority) override { return pools_.at(priority).threads(); }
  void IncBackgroundThreadsIfNeeded(int threads, Priority priority) override {
    pools_.at(priority).grow_to(threads);
  }
  /// A pool never shrinks.
  void SetBackgroundThreads(int threads, Priority priority) override {
    pools_.at(priority).grow_to(threads);
  }
  int ReserveThreads(int, Priority) override { return 0; }
  int ReleaseThreads(int, Priority) override { return 0; }

 private:
  /// By priority, and with RocksDB's usual names.
  std::array<JobPool, TOTAL> pools_{JobPool("rocksdb:bottom"), JobPool("rocksdb:low"),
                                    JobPool("rocksdb:high"), JobPool("rocksdb:user")};
};

}  // namespace

std::unique_ptr<rocksdb::Env> make_env_with_own_threads() {
  return std::make_unique<EnvWithOwnThreads>(*rocksdb::Env::Default());
}

}  // namespace multiraft::kv
