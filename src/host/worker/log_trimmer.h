#pragma once
// Deletes log entries that are kept for no good reason: in idle groups, and in the largest logs if
// all groups of a worker together keep too much (log_retention.h).

#include <cstddef>

#include "env/clock.h"
#include "host/options.h"
#include "host/worker/replica_table.h"
#include "log/log.h"

namespace multiraft::host {

/// On the worker's thread.
class LogTrimmer {
 public:
  explicit LogTrimmer(const HostOptions& options) : options_(options) {}

  /// Call this once per heartbeat interval.
  void tick(const ReplicaTable& replicas, const log::Log& log, env::MonotonicTime now);

 private:
  void trim_idle(const ReplicaTable& replicas);

  const HostOptions& options_;
  size_t next_idle_ = 0;  ///< Position in ReplicaTable::in_order().
  env::MonotonicTime no_cut_before_;
};

}  // namespace multiraft::host
