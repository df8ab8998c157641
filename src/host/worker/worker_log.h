#pragma once
// One worker's use of a log that other workers may share.

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "base/lifetime.h"
#include "env/executor.h"
#include "log/log.h"

namespace multiraft::host {

/// Each call visits the log's executor, and each callback comes on the worker's. This object must
/// exist until the log is closed.
class WorkerLog final : public log::Log {
 public:
  /// `is_mine` tells the groups of this worker from the others.
  WorkerLog(log::Log& log, env::Executor& owner, env::Executor& worker,
            std::function<bool(GroupId)> is_mine)
      : log_(log), owner_(owner), worker_(worker), is_mine_(std::move(is_mine)) {}

  /// On the log's executor: entries of one of this worker's groups have been read.
  void on_read(GroupId group);

  std::vector<GroupId> groups() const override;
  log::GroupLog* group(GroupId group) override;
  Result<log::GroupLog*> create_group(GroupId group, ReplicaId replica,
                                      const raft::Snapshot& log_start) override;
  log::GroupLog* replace_group(GroupId group, ReplicaId replica,
                               const raft::Snapshot& log_start) override;
  Status remove_group(GroupId group, Callback<void()> durable) override;
  void stage(const log::GroupAppend& append, Callback<void()> durable) override;
  void announce_install(GroupId group, const raft::Snapshot& snapshot,
                        Callback<void()> durable) override;
  void flush() override;
  void compact(GroupId group, const raft::Snapshot& log_start) override;
  void notify_when_read(std::function<void(GroupId)> ready) override { ready_ = std::move(ready); }
  /// Only ends the callbacks of this worker.
  void close() override { open_.end(); }

  // -- These concern the whole log.
  void set_segments_max(uint64_t segments) override;
  uint64_t bytes_pending() const override;
  std::optional<env::MonotonicTime> oldest_pending_write() const override;
  std::optional<env::MonotonicTime> oldest_pending_read() const override;
  uint64_t durable_sequence() const override { return log_.durable_sequence(); }
  log::LogStats stats() const override;
  log::LogRetained retained() const override;

 private:
  /// Keeps `durable`, and returns the callback for the log.
  Callback<void()> relay(Callback<void()> durable);
  void call_durable();
  env::Visit visit_to_stage();

  log::Log& log_;
  env::Executor& owner_;
  env::Executor& worker_;
  const std::function<bool(GroupId)> is_mine_;
  std::function<void(GroupId)> ready_;
  /// The log calls back in the order of staging, so it only has to count.
  std::deque<Callback<void()>> waiting_;
  std::atomic<size_t> durable_{0};  ///< How many of `waiting_` are due.
  bool has_staged_ = false;
  Lifetime open_;
};

}  // namespace multiraft::host
