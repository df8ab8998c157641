#pragma once
// Deletes log entries that are kept for no good reason: in idle groups, in old segments, and in the
// largest logs if all groups of a worker together keep too much (log_retention.h).

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "env/clock.h"
#include "host/stats.h"
#include "host/worker/replica_table.h"
#include "host/worker/shared_parts.h"
#include "host/worker/snapshot_meter.h"
#include "log/log.h"

namespace multiraft::host {

/// On the worker's thread.
class LogTrimmer {
 public:
  explicit LogTrimmer(SharedParts& node) : node_(node), meter_(node) {}

  /// Call this once per heartbeat interval.
  void tick(const ReplicaTable& replicas, const log::Log& log, env::MonotonicTime now);
  /// A replica has a backlog (log_cutter.h).
  void note_backlog() { has_backlogs_ = true; }
  void stop() { meter_.cancel(); }
  void count(HostStats& stats) const;

 private:
  void trim_idle(const ReplicaTable& replicas);
  void trim_old(const ReplicaTable& replicas, const log::Log& log, env::MonotonicTime now);
  void measure_next(const ReplicaTable& replicas);
  void limit_tails(const ReplicaTable& replicas);
  void limit_backlogs(const ReplicaTable& replicas, const log::Log& log);

  SharedParts& node_;
  SnapshotMeter meter_;
  size_t next_idle_ = 0;  ///< Position in ReplicaTable::in_order().
  env::MonotonicTime no_cut_before_;
  uint64_t segments_written_ = 0;
  std::optional<env::MonotonicTime> next_old_trim_;
  bool has_backlogs_ = false;
  std::vector<LogTail> to_measure_;  ///< The largest backlog is last.
  uint64_t segments_ = 0;            ///< As of the last limit_backlogs(), like the next field.
  uint64_t backlog_bytes_ = 0;
  uint64_t backlogs_dropped_ = 0;
};

}  // namespace multiraft::host
