#include "env/sim/sim_environment.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "env/sim/sim_direct_writer.h"
#include "env/sim/sim_shared_threads.h"
#include "env/sim/sim_timers.h"

namespace multiraft::env {
namespace {

constexpr int kTasksUntilIdleMax = 1'000'000;
/// Shorter times are added up, so that they do not multiply the steps of a run.
constexpr int64_t kBusyNsMin = 500 * kMicrosecond;
constexpr uint64_t kFnvPrime = 0x100000001b3;

class NoNetwork final : public SimNetworkPort {
 public:
  Result<std::unique_ptr<Listener>> listen(Executor&, const Address& address,
                                           Callback<void(std::unique_ptr<Stream>)>) override {
    return unavailable("listen on ", address);
  }
  void connect(Executor& executor, const Address& address, int64_t,
               Callback<void(Result<std::unique_ptr<Stream>>)> done) override {
    executor.post([done = std::move(done), status = unavailable("connect to ", address)]() mutable {
      done(std::move(status));
    });
  }
  void kill() override {}

 private:
  static Status unavailable(const char* what, const Address& address) {
    return {StatusCode::kUnavailable, what + address.to_string() + ": this world has no network"};
  }
};

/// Removes and returns the first task.
Task take_first(std::deque<Task>& queue) {
  Task task = std::move(queue.front());
  queue.pop_front();
  return task;
}

}  // namespace

void SimMachineClock::set_rate(int64_t permille) {
  MR_ASSERT(permille > 0);
  at_ = now();
  since_ = world_.now();
  permille_ = permille;
}

MonotonicTime SimMachineClock::to_world(MonotonicTime when) const {
  if (permille_ == 1000 || when <= at_) return since_ + (when - at_);
  return since_ + ((when - at_) * 1000 + permille_ - 1) / permille_;
}

SimScheduler::SimScheduler(uint64_t seed) : random_(seed), timers_(std::make_unique<SimTimers>()) {}

SimScheduler::~SimScheduler() { MR_ASSERT(executors_ == 0); }

bool SimScheduler::step() {
  MR_ASSERT_MSG(running_ == nullptr, "a task cannot drive the scheduler it runs on");
  while (!busy_.empty() && busy_.begin()->first.first <= clock_.now()) {
    busy_.begin()->second->end_busy_time();
  }
  if (const auto due = timers_->first(); due && due->when <= clock_.now()) {
    // If the machine's clock has slowed down since the timer was set, it is not due yet.
    const SimTimers::Timer& first = timers_->at(due->id);
    if (const SimMachineClock* clock = first.executor->clock_;
        clock != nullptr && clock->now() < first.not_before) {
      timers_->postpone_first(clock->to_world(first.not_before));
      return true;
    }
    SimTimers::Timer timer = timers_->remove(due->id);
    timer.executor->run(std::move(timer.task));
    return true;
  }
  if (ready_.empty()) return false;
  ready_[random_.below(ready_.size())]->run_one();
  return true;
}

void SimScheduler::run_until_idle() {
  for (int i = 0; step(); ++i) MR_ASSERT_MSG(i < kTasksUntilIdleMax, "tasks make tasks for ever");
}

bool SimScheduler::next_timer(MonotonicTime& when) const {
  const auto due = timers_->first();
  if (due) when = due->when;
  if (busy_.empty()) return due.has_value();
  const MonotonicTime free_at = busy_.begin()->first.first;
  when = due ? std::min(when, free_at) : free_at;
  return true;
}

void SimScheduler::spend(int64_t ns) {
  if (running_ != nullptr) running_->unpaid_ns_ += ns;
}

void SimScheduler::advance(int64_t ns) {
  run_until([] { return false; }, ns);
}

bool SimScheduler::run_until(const std::function<bool()>& done, int64_t limit_ns) {
  MR_ASSERT(limit_ns >= 0);
  const MonotonicTime end = clock_.now() + limit_ns;
  for (;;) {
    for (int i = 0; !done(); ++i) {
      MR_ASSERT_MSG(i < kTasksUntilIdleMax, "tasks make tasks for ever");
      if (!step()) break;
    }
    if (done()) return true;
    MonotonicTime when;
    if (!next_timer(when) || when > end) break;
    clock_.now_ = std::max(clock_.now_, when);
  }
  clock_.now_ = end;
  return false;
}

SimExecutor::SimExecutor(SimScheduler& scheduler, std::string name, bool blocking,
                         Registry registry, const SimMachineClock* clock)
    : scheduler_(scheduler),
      number_(++scheduler.executors_created_),
      name_(std::move(name)),
      blocking_(blocking),
      registry_(std::move(registry)),
      clock_(clock) {
  ++scheduler_.executors_;
  registry_->push_back(this);
}

SimExecutor::~SimExecutor() {
  stop();
  --scheduler_.executors_;
  std::erase(*registry_, this);
}

void SimExecutor::post(Task task) {
  if (!stopped_) posted_.push_back(std::move(task));
  update_readiness();
}

void SimExecutor::defer(Task task) {
  MR_ASSERT(in_executor() && !blocking_);
  if (!stopped_) deferred_.push_back(std::move(task));
  update_readiness();
}

TimerId SimExecutor::run_at(MonotonicTime when, Task task) {
  MR_ASSERT(in_executor() && !blocking_);
  if (stopped_) return 0;
  const MonotonicTime in_world = clock_ != nullptr ? clock_->to_world(when) : when;
  return scheduler_.timers_->add(in_world, *this, std::move(task), when);
}

void SimExecutor::schedule(MonotonicTime when, Task task) {
  if (!stopped_) scheduler_.timers_->add(when, *this, std::move(task));
}

void SimExecutor::cancel(TimerId timer) {
  MR_ASSERT(in_executor() && !blocking_);
  scheduler_.timers_->remove(timer);
}

void SimExecutor::set_paused(bool paused) {
  if (std::exchange(paused_, paused)) scheduler_.timers_->executor_resumed();
  update_readiness();
}

void SimExecutor::set_frozen(bool frozen) {
  if (std::exchange(frozen_, frozen)) scheduler_.timers_->executor_resumed();
  update_readiness();
}

void SimExecutor::end_busy_time() {
  if (!busy_until_) return;
  scheduler_.busy_.erase({*std::exchange(busy_until_, std::nullopt), number_});
  scheduler_.timers_->executor_resumed();
  update_readiness();
}

void SimExecutor::update_readiness() {
  const bool ready = !(posted_.empty() && deferred_.empty()) && !stands();
  if (std::exchange(ready_, ready) == ready) return;
  std::vector<SimExecutor*>& list = scheduler_.ready_;
  const auto place = std::ranges::lower_bound(list, number_, {}, &SimExecutor::number_);
  if (ready) {
    list.insert(place, this);
  } else {
    list.erase(place);
  }
}

bool SimExecutor::in_executor() const {
  return scheduler_.running_ == this || scheduler_.running_ == nullptr || is_visited_;
}

bool SimExecutor::enter_if_neighbour() {
  return is_visited_ =
             sharers_ != nullptr && sharers_ == scheduler_.running_->sharers_ && !stands();
}

void SimExecutor::after_neighbours(Task task) {
  sharers_ != nullptr&&* sharers_ > 1 ? defer(std::move(task)) : task();
}

void SimExecutor::run(Task&& task) {
  ++scheduler_.steps_;
  const uint64_t event = static_cast<uint64_t>(scheduler_.clock_.now().ns) + (number_ << 48);
  scheduler_.trace_hash_ = (scheduler_.trace_hash_ ^ event) * kFnvPrime;
  SimExecutor* const before = std::exchange(scheduler_.running_, this);
  task();
  task = nullptr;
  scheduler_.running_ = before;
  if (unpaid_ns_ >= kBusyNsMin && !busy_until_ && !stopped_) {
    busy_until_ = scheduler_.clock_.now() + std::exchange(unpaid_ns_, 0);
    scheduler_.busy_[{*busy_until_, number_}] = this;
  }
  update_readiness();
}

void SimExecutor::run_one() { run(take_first(posted_.empty() ? deferred_ : posted_)); }

void SimExecutor::run_and_wait(Task task) {
  if (scheduler_.running_ == this) {
    task();
    return;
  }
  if (stopped_) return;
  bool done = false;
  posted_.push_back([&done, task = std::move(task)]() mutable {
    task();
    done = true;
  });
  // It may be empty without `done`, if a task has ended the process.
  while (!done && !posted_.empty()) run(take_first(posted_));
}

void SimExecutor::stop() {
  MR_ASSERT_MSG(scheduler_.running_ != this, "an executor cannot wait for its own end");
  if (stopped_) return;
  // Tasks that these post come after stop() and do not run.
  std::deque<Task> last = std::exchange(posted_, {});
  for (Task& task : last) run(std::exchange(task, nullptr));
  last = std::exchange(deferred_, {});
  for (Task& task : last) run(std::exchange(task, nullptr));
  halt();
}

void SimExecutor::halt() {
  stopped_ = true;
  const std::deque<Task> posted = std::exchange(posted_, {});
  const std::deque<Task> deferred = std::exchange(deferred_, {});
  end_busy_time();
  update_readiness();
  scheduler_.timers_->remove_all_of(*this);
}

SimEnvironment::SimEnvironment(uint64_t seed)
    : own_scheduler_(std::make_unique<SimScheduler>(seed)),
      scheduler_(own_scheduler_.get()),
      clock_(scheduler_->clock()),
      disk_(std::make_unique<SimFileSystem>()),
      network_(std::make_unique<NoNetwork>()),
      random_(seed),
      executors_(std::make_shared<std::vector<SimExecutor*>>()) {}

SimEnvironment::SimEnvironment(SimScheduler& scheduler, std::unique_ptr<SimFileSystem> disk,
                               uint64_t seed, std::unique_ptr<SimNetworkPort> network)
    : scheduler_(&scheduler),
      clock_(scheduler_->clock()),
      disk_(std::move(disk)),
      network_(network ? std::move(network) : std::make_unique<NoNetwork>()),
      random_(seed),
      executors_(std::make_shared<std::vector<SimExecutor*>>()) {}

SimEnvironment::~SimEnvironment() = default;

std::unique_ptr<SimExecutor> SimEnvironment::start(const std::string& name, bool blocking) {
  return std::make_unique<SimExecutor>(*scheduler_, name, blocking, executors_, &clock_);
}

std::unique_ptr<Executor> SimEnvironment::start_executor(const std::string& name) {
  return start(name, false);
}

std::unique_ptr<Executor> SimEnvironment::start_blocking_executor(const std::string& name) {
  return start(name, true);
}

std::unique_ptr<SharedThreads> SimEnvironment::start_shared_threads(
    const std::vector<std::string>& names) {
  std::vector<std::unique_ptr<SimExecutor>> executors;
  executors.reserve(names.size());
  for (const std::string& name : names) executors.push_back(start(name, false));
  const bool varies = varies_thread_load_ && names.size() > 1;
  return std::make_unique<SimSharedThreads>(std::move(executors), clock_,
                                            varies ? std::optional(random_.next()) : std::nullopt);
}

Result<std::unique_ptr<DirectWriter>> SimEnvironment::make_direct_writer(Executor& owner,
                                                                         const std::string&) {
  return std::unique_ptr<DirectWriter>(
      std::make_unique<SimDirectWriter>(owner, random_.next(), clock_, disk_hangs_));
}

void SimEnvironment::set_paused(std::string_view name, bool paused) {
  for (SimExecutor* executor : *executors_) {
    if (executor->name() == name) executor->set_paused(paused);
  }
}

void SimEnvironment::freeze(bool frozen) {
  for (SimExecutor* executor : *executors_) executor->set_frozen(frozen);
}

void SimEnvironment::hang_disk(bool hangs) {
  *disk_hangs_ = hangs;
  for (SimExecutor* executor : *executors_) {
    if (executor->blocking_) executor->set_paused(hangs);
  }
}

void SimEnvironment::kill() {
  disk_->crash_after(0);
  for (SimExecutor* executor : *executors_) executor->halt();
  network_->kill();
}

}  // namespace multiraft::env
