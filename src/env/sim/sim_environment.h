#pragma once
// An Environment for tests with a single thread. The clock stands still, tasks wait, and nothing
// happens until the test says so. The same seed gives the same run.

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/prng.h"
#include "env/env.h"
#include "env/sim/sim_event_log.h"
#include "env/sim/sim_file_system.h"

namespace multiraft::env {

class SimExecutor;
class SimTimers;

/// Only a SimScheduler changes this time.
class SimClock final : public Clock {
 public:
  MonotonicTime now() const override { return now_; }
  int64_t wall_ns() const override { return kWallStartNs + now_.ns; }

 private:
  friend class SimScheduler;
  static constexpr int64_t kWallStartNs = 1'700'000'000 * kSecond;
  /// Not 0, so that an uninitialized time looks like the distant past and not like now.
  MonotonicTime now_{1000 * kSecond};
};

/// The clock of one machine. It may run faster or slower than the clock of the scheduler.
class SimMachineClock final : public Clock {
 public:
  explicit SimMachineClock(const Clock& world) : world_(world), since_(world.now()), at_(since_) {}

  MonotonicTime now() const override { return at_ + (world_.now() - since_) * permille_ / 1000; }
  int64_t wall_ns() const override { return world_.wall_ns(); }
  /// From now on this clock advances by `permille` ns in 1000 ns of the scheduler's time.
  void set_rate(int64_t permille);
  /// The first scheduler time at which this clock shows `when` or more.
  MonotonicTime to_world(MonotonicTime when) const;

 private:
  const Clock& world_;
  MonotonicTime since_;  ///< Scheduler time when this clock showed `at_`.
  MonotonicTime at_;
  int64_t permille_ = 1000;
};

/// The clock and all executors of one or more environments. If several executors have
/// work, the seed decides which of them runs its next task, as a scheduler of threads
/// might.
class SimScheduler {
 public:
  explicit SimScheduler(uint64_t seed);
  ~SimScheduler();
  SimScheduler(const SimScheduler&) = delete;
  SimScheduler& operator=(const SimScheduler&) = delete;

  SimClock& clock() { return clock_; }
  /// Runs one task that is ready. False if there is none.
  bool step();
  /// Runs tasks until none is ready, without advancing the time. Fails an assertion if this does
  /// not end within a million tasks.
  void run_until_idle();
  /// Advances time by `ns`. Runs every timer at its time, with everything that follows from it.
  void advance(int64_t ns);
  /// Advances time from timer to timer until `done` returns true. False if that takes more than
  /// `limit_ns`.
  bool run_until(const std::function<bool()>& done, int64_t limit_ns);
  /// When the next timer is due. False if there is none.
  bool next_timer(MonotonicTime& when) const;
  /// The running task takes this much time: its executor then stands still for so long. No effect
  /// outside of tasks.
  void spend(int64_t ns);
  /// Number of tasks and timers that have run.
  uint64_t steps() const { return steps_; }
  /// A hash over which executor ran at what time, in every step so far.
  uint64_t trace_hash() const { return trace_hash_; }

 private:
  friend class SimExecutor;

  Prng random_;
  SimClock clock_;
  size_t executors_ = 0;
  uint64_t executors_created_ = 0;
  std::vector<SimExecutor*> ready_;  ///< Those that can run a task, in the order of their creation.
  SimExecutor* running_ = nullptr;
  /// The executors that pay for their tasks, by the end of that time and their numbers.
  std::map<std::pair<MonotonicTime, uint64_t>, SimExecutor*> busy_;
  const std::unique_ptr<SimTimers> timers_;
  uint64_t steps_ = 0;
  uint64_t trace_hash_ = 0;
};

/// An executor without a thread: a SimScheduler runs its tasks. Deferred tasks run when no posted
/// one is left. in_executor() is true in its own tasks, and in test code outside of all tasks.
class SimExecutor final : public Executor {
 public:
  using Registry = std::shared_ptr<std::vector<SimExecutor*>>;
  /// Registers itself in `registry` while it exists. `clock` is the clock for its timers; null:
  /// that of the scheduler.
  SimExecutor(SimScheduler& scheduler, std::string name, bool blocking, Registry registry,
              const SimMachineClock* clock = nullptr);
  ~SimExecutor() override;

  void post(Task task) override;
  void defer(Task task) override;
  TimerId run_at(MonotonicTime when, Task task) override;
  void cancel(TimerId timer) override;
  bool in_executor() const override;
  /// Runs earlier tasks of this executor and then `task`, but no tasks of other executors.
  void run_and_wait(Task task) override;
  /// Runs all queued tasks, even on a paused executor, but no tasks of other executors.
  void stop() override;
  void after_neighbours(Task task) override;

  const std::string& name() const { return name_; }
  /// Like run_at(), for parts of the simulated world outside of the executor: uses the clock of the
  /// scheduler.
  void schedule(MonotonicTime when, Task task);
  /// A paused executor runs no tasks or timers, like a thread that is stuck in a write.
  void set_paused(bool paused);
  /// True if it is paused or busy, or its process is frozen.
  bool stands() const { return paused_ || frozen_ || busy_until_.has_value(); }
  /// Destroys all tasks without running them and accepts no more: the process ends.
  void halt();
  size_t queued() const { return posted_.size() + deferred_.size(); }

 private:
  friend class SimScheduler;
  friend class SimEnvironment;
  friend class SimSharedThreads;
  void enter() override { is_visited_ = true; }
  bool enter_if_neighbour() override;
  void leave() override { is_visited_ = false; }
  void set_frozen(bool frozen);
  /// Enters this executor in the scheduler's list of ready ones, or takes it out.
  void update_readiness();
  void end_busy_time();
  void run_one();
  void run(Task&& task);

  SimScheduler& scheduler_;
  const uint64_t number_;
  const std::string name_;
  const bool blocking_;
  const Registry registry_;
  const SimMachineClock* const clock_;
  bool ready_ = false;
  bool paused_ = false;
  bool frozen_ = false;
  bool stopped_ = false;
  bool is_visited_ = false;
  int64_t unpaid_ns_ = 0;
  std::optional<MonotonicTime> busy_until_;
  /// The number of executors on its thread. Its address identifies that thread. Null: its own.
  size_t* sharers_ = nullptr;
  std::deque<Task> posted_;
  std::deque<Task> deferred_;
};

/// The network as one machine sees it.
class SimNetworkPort : public Network {
 public:
  /// The machine's process ends: none of its callbacks is called any more.
  virtual void kill() = 0;
};

/// One machine: a disk, executors on a scheduler, and perhaps a network port. Without a port the
/// network returns kUnavailable.
class SimEnvironment final : public Environment {
 public:
  /// Creates its own scheduler and an empty disk.
  explicit SimEnvironment(uint64_t seed = 1);
  /// Uses an existing scheduler, which must outlive it.
  SimEnvironment(SimScheduler& scheduler, std::unique_ptr<SimFileSystem> disk, uint64_t seed,
                 std::unique_ptr<SimNetworkPort> network = nullptr);
  ~SimEnvironment() override;

  Clock& clock() override { return clock_; }
  FileSystem& file_system() override { return *disk_; }
  Network& network() override { return *network_; }
  SimEventLog& event_log() override { return event_log_; }
  uint64_t random_u64() override { return random_.next(); }
  std::unique_ptr<Executor> start_executor(const std::string& name) override;
  std::unique_ptr<Executor> start_blocking_executor(const std::string& name) override;
  std::unique_ptr<SharedThreads> start_shared_threads(
      const std::vector<std::string>& names) override;
  Result<std::unique_ptr<DirectWriter>> make_direct_writer(Executor& owner,
                                                           const std::string& directory) override;

  SimScheduler& scheduler() { return *scheduler_; }
  SimFileSystem& disk() { return *disk_; }
  /// Replaces the disk, for a restart after a crash. No file may be open on the old one.
  void set_disk(std::unique_ptr<SimFileSystem> disk) { disk_ = std::move(disk); }

  void run_until_idle() { scheduler_->run_until_idle(); }
  void advance(int64_t ns) { scheduler_->advance(ns); }

  /// Pauses or resumes all executors with this name.
  void set_paused(std::string_view name, bool paused);
  /// Stops the process as SIGSTOP does, while time goes on.
  void freeze(bool frozen);
  /// While the disk hangs, blocking executors stand still and direct writes do not
  /// finish.
  void hang_disk(bool hangs);
  /// For threads that are started later. They claim a load that changes at random, so that their
  /// owner keeps moving executors. Otherwise they claim to be idle.
  void vary_thread_load(bool varies) { varies_thread_load_ = varies; }
  void set_clock_rate(int64_t permille) { clock_.set_rate(permille); }
  /// Ends the process: every executor stops, and nothing more reaches the disk. The objects of the
  /// process can then be destroyed without running any of its tasks.
  void kill();

 private:
  std::unique_ptr<SimExecutor> start(const std::string& name, bool blocking);

  std::unique_ptr<SimScheduler> own_scheduler_;
  SimScheduler* const scheduler_;
  SimMachineClock clock_;
  std::unique_ptr<SimFileSystem> disk_;
  std::unique_ptr<SimNetworkPort> network_;
  SimEventLog event_log_;
  Prng random_;
  const SimExecutor::Registry executors_;
  const std::shared_ptr<bool> disk_hangs_ = std::make_shared<bool>(false);
  bool varies_thread_load_ = false;
};

}  // namespace multiraft::env
