#pragma once
// The log of a node, which all workers share (docs/adr/0003-one-log.md). A state directory from
// before cluster version 7 has one for each worker instead, until they are merged.

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "env/env.h"
#include "host/listener.h"
#include "host/options.h"
#include "host/worker/worker_log.h"

namespace multiraft::host {

class NodeLogs {
 public:
  /// `options` must have the final numbers of workers and logs.
  NodeLogs(const HostOptions& options, env::Environment& env, HostListener& listener)
      : options_(options), env_(env), listener_(listener) {}

  /// Executor i is that of worker i. One more follows if the workers share the log. Blocks.
  Status open(env::SharedThreads& threads);
  /// Writes what is staged. Call it after the workers have closed. Blocks.
  void close();
  /// Releases the files and the memory, once the workers are gone.
  void clear() { logs_.clear(); }

  log::Log& of(uint32_t worker) { return *views_[worker]; }
  /// For each log, the last batch that open() found.
  const std::vector<uint64_t>& recovered_sequences() const { return recovered_sequences_; }
  /// True if the log of this worker contained groups at the start. An empty log may mean that the
  /// old one was lost. Then other files are kept, because they may be all that is left.
  bool had_groups(uint32_t worker) const { return logs_[options_.log_of(worker)].had_groups; }
  /// True after a fatal error was reported to the listener. Safe on any thread.
  bool has_failed() const { return has_failed_.load(std::memory_order_relaxed); }

 private:
  struct Opened {
    env::Executor* owner = nullptr;
    std::unique_ptr<log::Log> log;
    Status status;
    bool had_groups = false;
  };

  void open_log(uint32_t index);
  void warn_of(const std::string& directory, const log::LogStats& stats);

  const HostOptions& options_;
  env::Environment& env_;
  HostListener& listener_;
  std::vector<std::unique_ptr<WorkerLog>> views_;  ///< Must outlive the logs.
  std::vector<Opened> logs_;
  std::vector<uint64_t> recovered_sequences_;
  std::atomic<bool> has_failed_{false};
};

}  // namespace multiraft::host
