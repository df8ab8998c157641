#include "process.h"

#include <algorithm>
#include <deque>
#include <utility>
#include <vector>

#include "base/assert.h"

namespace multiraft::backup_sim {

class Process::SimExecutor final : public env::Executor {
 public:
  explicit SimExecutor(Process& process) : process_(process), scheduler_(process.scheduler()) {
    process.spawn([this] { run(); });
  }
  ~SimExecutor() override { stop(); }

  void post(Task task) override {
    if (state_ != State::kRunning) return;
    tasks_.push_back(std::move(task));
    scheduler_.wake(this);
  }
  void defer(Task task) override { post(std::move(task)); }
  env::TimerId run_at(env::MonotonicTime when, Task task) override {
    MR_ASSERT(in_executor());
    timers_.push_back({when.ns - process_.uptime_ns_, ++last_timer_, std::move(task)});
    return last_timer_;
  }
  void cancel(env::TimerId timer) override {
    MR_ASSERT(in_executor());
    std::erase_if(timers_, [timer](const Timer& each) { return each.id == timer; });
  }
  bool in_executor() const override { return scheduler_.self() == thread_; }
  void run_and_wait(Task task) override {
    if (in_executor()) return task();
    if (state_ != State::kRunning) return;
    bool has_run = false;
    post([&] {
      task();
      has_run = true;
      scheduler_.wake(&has_run);
    });
    while (!has_run) scheduler_.wait(&has_run);
  }
  void stop() override {
    MR_ASSERT(!in_executor());
    if (state_ == State::kRunning) state_ = State::kStopping;
    scheduler_.wake(this);
    while (state_ != State::kEnded) scheduler_.wait(&state_);
  }

 private:
  enum class State : uint8_t { kRunning, kStopping, kEnded };
  struct Timer {
    int64_t at_ns = 0;
    env::TimerId id = 0;
    Task task;
  };

  void run() {
    thread_ = scheduler_.self();
    while (state_ == State::kRunning || !tasks_.empty()) {
      const auto timer = std::ranges::min_element(timers_, {}, &Timer::at_ns);
      const int64_t due_ns = timer == timers_.end() ? kNever : timer->at_ns;
      if (due_ns > scheduler_.now_ns() && tasks_.empty()) {
        scheduler_.wait(this, due_ns);
        continue;
      }
      if (due_ns <= scheduler_.now_ns()) {
        Task task = std::move(timer->task);
        timers_.erase(timer);
        task();
      }
      if (!tasks_.empty()) {
        Task task = std::move(tasks_.front());
        tasks_.pop_front();
        task();
      }
    }
    timers_.clear();
    thread_ = nullptr;
    state_ = State::kEnded;
    scheduler_.wake(&state_);
  }

  Process& process_;
  Scheduler& scheduler_;
  const void* thread_ = nullptr;
  State state_ = State::kRunning;
  std::deque<Task> tasks_;
  std::vector<Timer> timers_;
  env::TimerId last_timer_ = 0;
};

Process::Process(Scheduler& scheduler, const Machine& machine, uint64_t seed)
    : scheduler_(scheduler),
      machine_(machine),
      random_(seed),
      uptime_ns_(random_ns(random_, 0, 100 * kDay) - scheduler.now_ns()) {
  MR_ASSERT(files_.create_directories(kTemporaryDirectory).is_ok());
}

Process* Process::current() {
  const Scheduler* const scheduler = Scheduler::active();
  const ThreadGroup* const group = scheduler == nullptr ? nullptr : scheduler->own_group();
  return group == nullptr ? nullptr : group->process;
}

void Process::suspend(int64_t duration_ns) {
  threads_.suspended_until_ns = scheduler_.now_ns() + duration_ns;
}

void Process::kill() {
  if (std::exchange(is_killed_, true)) return;
  suspend(0);
  scheduler_.wake(&is_killed_);
  for (const std::weak_ptr<Task>& weak : on_kill_) {
    if (const std::shared_ptr<Task> task = weak.lock()) (*task)();
  }
}

Status Process::check_alive() const {
  return is_killed_ ? Status(StatusCode::kCancelled, "the process was killed") : Status::ok();
}

Status Process::sleep(int64_t duration_ns) {
  scheduler_.wait(&is_killed_,
                  scheduler_.now_ns() + (is_killed_ ? env::kMillisecond : duration_ns));
  return check_alive();
}

int64_t Process::wall_ns() const {
  return kEpochNs + scheduler_.now_ns() + machine_.clock_error_ns;
}

env::Network& Process::network() { MR_UNREACHABLE("clients must come from client::make_client"); }

std::unique_ptr<env::Executor> Process::start_executor(const std::string& /*name*/) {
  return std::make_unique<SimExecutor>(*this);
}

std::unique_ptr<env::Executor> Process::start_blocking_executor(const std::string& name) {
  return start_executor(name);
}

std::unique_ptr<env::SharedThreads> Process::start_shared_threads(const std::vector<std::string>&) {
  MR_UNREACHABLE("only nodes have workers");
}

Result<std::unique_ptr<env::DirectWriter>> Process::make_direct_writer(
    env::Executor& /*owner*/, const std::string& /*directory*/) {
  return Status(StatusCode::kUnavailable, "the simulated machine has no direct writes");
}

}  // namespace multiraft::backup_sim
