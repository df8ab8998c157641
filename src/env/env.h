#pragma once
// The outside world as one object: time, randomness, disks, network, threads and the operator's
// log. So whole nodes can also run in a simulation. env/posix/ implements it for Linux.

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "env/clock.h"
#include "env/direct_writer.h"
#include "env/event_log.h"
#include "env/executor.h"
#include "env/file_system.h"
#include "env/network.h"
#include "env/shared_threads.h"

namespace multiraft::env {

/// Must outlive everything it creates. Thread-safe.
class Environment {
 public:
  virtual ~Environment() = default;

  virtual Clock& clock() = 0;
  virtual FileSystem& file_system() = 0;
  virtual Network& network() = 0;
  /// Events for the operator of this process.
  virtual EventLog& event_log() = 0;
  /// 64 random bits from the system (getrandom), for seeds and identities.
  virtual uint64_t random_u64() = 0;
  /// Starts a thread named `name` (at most 15 characters) for short tasks, timers and streams.
  virtual std::unique_ptr<Executor> start_executor(const std::string& name) = 0;
  /// Starts a thread for blocking work (file writes): post() and stop() only, without a poller.
  virtual std::unique_ptr<Executor> start_blocking_executor(const std::string& name) = 0;
  /// Like start_executor() for each of the names, but the executors can share their threads.
  virtual std::unique_ptr<SharedThreads> start_shared_threads(
      const std::vector<std::string>& names) = 0;
  /// For files in `directory`, where it is tried out first. Call it on the thread of `owner`, which
  /// must come from start_executor(). kUnavailable, with the reason, if the system, its settings or
  /// the file system do not support it.
  virtual Result<std::unique_ptr<DirectWriter>> make_direct_writer(
      Executor& owner, const std::string& directory) = 0;
};

}  // namespace multiraft::env
