#pragma once
// Deletes log entries that are kept for no good reason: in idle groups, in old segments, and in the
// largest logs if all groups of a worker together keep too much (log_retention.h). If the files of
// the log still reach their share of the disk, it empties the oldest segments.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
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
  /// Of the workers that share a log, the first one reports the space that it could free.
  LogTrimmer(SharedParts& node, bool is_first) : node_(node), is_first_(is_first), meter_(node) {}

  /// Call this once per heartbeat interval.
  void tick(const ReplicaTable& replicas, log::Log& log, env::MonotonicTime now);
  /// A replica has a backlog (log_cutter.h).
  void note_backlog() { has_backlogs_ = true; }
  /// True if a flush must not wait for the FlushPacer, because the log has used up its share of the
  /// disk. That is so once for each new segment, and once per second.
  bool take_urgent_flush() { return std::exchange(is_flush_urgent_, false); }
  void stop() { meter_.cancel(); }
  void count(HostStats& stats) const;

 private:
  void trim_idle(const ReplicaTable& replicas);
  void trim_old(const ReplicaTable& replicas, const log::LogStats& stats, env::MonotonicTime now);
  void measure_next(const ReplicaTable& replicas);
  void limit_tails(const ReplicaTable& replicas);
  void limit_backlogs(const ReplicaTable& replicas, const LogRoom& room);
  void limit_files(const ReplicaTable& replicas, log::Log& log, const LogRoom& room,
                   env::MonotonicTime now);
  LogRoom room_of(const log::LogStats& stats) const;

  SharedParts& node_;
  const bool is_first_;
  SnapshotMeter meter_;
  size_t next_idle_ = 0;  ///< Position in ReplicaTable::in_order().
  env::MonotonicTime no_cut_before_;
  uint64_t segments_written_ = 0;
  std::optional<env::MonotonicTime> next_old_trim_;
  bool has_backlogs_ = false;
  std::vector<LogTail> to_measure_;  ///< The largest backlog is last.
  uint64_t backlog_bytes_ = 0;       ///< As of the last limit_backlogs().
  int64_t spare_bytes_ = 0;          ///< As reported to the DiskGuard.
  uint64_t overflow_ = 0;            ///< In segments, at the last tick.
  env::MonotonicTime next_urgent_flush_;
  bool is_flush_urgent_ = false;
  uint64_t backlogs_dropped_ = 0;
};

}  // namespace multiraft::host
