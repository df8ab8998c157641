#pragma once
// A process on a simulated machine.

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "env/env.h"
#include "env/memory/memory_file_system.h"
#include "multiraft/client.h"
#include "scheduler.h"

namespace multiraft::backup_sim {

/// What a right clock shows when the simulation begins: 2031-01-01T00:00:00Z.
inline constexpr int64_t kEpochNs = 1'924'992'000 * kSecond;
inline const std::string kTemporaryDirectory = "/tmp";

/// Outlives its processes.
struct Machine {
  int64_t clock_error_ns = 0;
  bool reaches_storage = true;
  bool reaches_cluster = true;
  bool may_write_to_storage = true;
};
inline constexpr Machine kWorkingMachine;

/// It has no network, because Connection and Location stand for its peers. Both refuse a process
/// that was killed, so that it ends without any further effect, and frees its memory.
class Process : public env::Environment, private env::Clock {
 public:
  Process(Scheduler& scheduler, const Machine& machine, uint64_t seed);

  /// The one whose thread is running, or null.
  static Process* current();
  Scheduler& scheduler() const { return scheduler_; }
  const Machine& machine() const { return machine_; }
  void spawn(Task body) { scheduler_.spawn(&threads_, std::move(body)); }
  void suspend(int64_t duration_ns);
  void kill();
  /// kill() runs `task` if that still exists.
  void on_kill(const std::shared_ptr<Task>& task) { on_kill_.push_back(task); }
  /// kCancelled after kill().
  Status check_alive() const;
  /// Like check_alive(), after a wait that kill() ends early.
  Status sleep(int64_t duration_ns);

  /// Called before the cluster gets a request, and then with its response. It may kill the process.
  std::function<void(const client::Request&, const client::Response*)> around_request;
  bool has_met_storage_failure = false;

  env::Clock& clock() override { return *this; }
  env::FileSystem& file_system() override { return files_; }
  env::Network& network() override;
  env::EventLog& event_log() override { return events_; }
  uint64_t random_u64() override { return random_.next(); }
  std::unique_ptr<env::Executor> start_executor(const std::string& name) override;
  std::unique_ptr<env::Executor> start_blocking_executor(const std::string& name) override;
  std::unique_ptr<env::SharedThreads> start_shared_threads(
      const std::vector<std::string>& names) override;
  Result<std::unique_ptr<env::DirectWriter>> make_direct_writer(
      env::Executor& owner, const std::string& directory) override;

 private:
  class SimExecutor;

  env::MonotonicTime now() const override { return {scheduler_.now_ns() + uptime_ns_}; }
  int64_t wall_ns() const override;

  Scheduler& scheduler_;
  const Machine& machine_;
  Prng random_;
  const int64_t uptime_ns_;  ///< Monotonic times of two processes must not be comparable.
  ThreadGroup threads_{this};
  bool is_killed_ = false;
  std::vector<std::weak_ptr<Task>> on_kill_;
  env::MemoryFileSystem files_;
  env::NoEventLog events_;
};

}  // namespace multiraft::backup_sim
