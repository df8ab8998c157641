#include "host/worker/log_trimmer.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/coverage.h"
#include "host/log_retention.h"

namespace multiraft::host {
namespace {

/// Logs can only be cut after a flush; asking more often would not make that faster.
constexpr int64_t kCutIntervalNs = env::kSecond;

}  // namespace

void LogTrimmer::trim_idle(const ReplicaTable& replicas) {
  // Each tick looks at some of the groups, so that every group is visited once per idle_ns.
  const HostOptions& options = node_.options;
  const std::vector<Replica*>& all = replicas.in_order();
  const auto ticks = static_cast<size_t>(
      std::max<int64_t>(options.log_retention.idle_ns / options.heartbeat_ns, 1));
  for (size_t n = (all.size() + ticks - 1) / ticks; n > 0; --n) {
    if (next_idle_ >= all.size()) next_idle_ = 0;
    all[next_idle_++]->trim_if_idle();
  }
}

// If hundreds of groups share the writes, none reaches its own limits before its entries are many
// segments old. The log would read those back one by one, and copy them to free their segments.
void LogTrimmer::trim_old(const ReplicaTable& replicas, const log::Log& log,
                          env::MonotonicTime now) {
  const uint64_t written = log.stats().bytes_written / node_.options.log_segment_bytes;
  if (std::exchange(segments_written_, written) != written) {
    for (Replica* replica : replicas.in_order()) replica->age_log_entries();
    next_old_trim_ = now;
  }
  if (!next_old_trim_ || now < *next_old_trim_) return;
  next_old_trim_.reset();
  for (Replica* replica : replicas.in_order()) {
    if (!replica->trim_old_entries()) next_old_trim_ = now + kCutIntervalNs;
  }
}

void LogTrimmer::tick(const ReplicaTable& replicas, const log::Log& log, env::MonotonicTime now) {
  trim_idle(replicas);
  trim_old(replicas, log, now);
  measure_next(replicas);
  const LogRetentionLimits& limits = node_.options.log_retention;
  const log::LogRetained kept = log.retained();
  const bool is_long = kept.entries > limits.entries || kept.bytes > limits.bytes;
  if ((!is_long && !has_backlogs_) || now < no_cut_before_) return;
  no_cut_before_ = now + kCutIntervalNs;
  if (is_long) limit_tails(replicas);
  if (has_backlogs_) limit_backlogs(replicas, log);
}

void LogTrimmer::measure_next(const ReplicaTable& replicas) {
  meter_.deliver(replicas);
  for (; !to_measure_.empty(); to_measure_.pop_back()) {
    Replica* const replica = replicas.find(to_measure_.back().group);
    if (replica != nullptr && !meter_.start(*replica)) return;
  }
}

void LogTrimmer::limit_tails(const ReplicaTable& replicas) {
  MR_COVERAGE("worker keeps too much log");
  std::vector<LogTail> tails;
  tails.reserve(replicas.size());
  for (const Replica* replica : replicas.in_order()) tails.push_back(replica->log_tail());
  for (const GroupId group : groups_to_cut(node_.options.log_retention, std::move(tails))) {
    replicas.find(group)->release_log_tail();
  }
}

void LogTrimmer::limit_backlogs(const ReplicaTable& replicas, const log::Log& log) {
  std::vector<LogTail> backlogs;
  backlog_bytes_ = 0;
  to_measure_.clear();
  for (Replica* replica : replicas.in_order()) {
    if (replica->log_backlog().entries == 0) continue;
    // A group without writes applies nothing, so it would not notice that its member has caught up.
    replica->cut_log();
    const LogTail backlog = replica->log_backlog();
    backlogs.push_back(backlog);
    backlog_bytes_ += backlog.bytes;
    if (replica->wants_snapshot_measured()) to_measure_.push_back(backlog);
  }
  std::ranges::stable_sort(to_measure_, {}, &LogTail::bytes);
  has_backlogs_ = !backlogs.empty();

  const HostOptions& options = node_.options;
  const uint64_t segments = log.stats().segments;
  const LogRoom room{.disk_bytes = node_.disk->total_bytes() / options.workers,
                     .cache_bytes = options.worker_log_cache_bytes(),
                     .segment_bytes = options.log_segment_bytes,
                     .segments = segments,
                     .entry_bytes = log.retained().bytes,
                     .has_grown = segments > std::exchange(segments_, segments),
                     .is_disk_short = node_.disk->nearly_low()};
  for (const GroupId group : backlogs_to_drop(options.log_retention, room, std::move(backlogs))) {
    Replica& replica = *replicas.find(group);
    const uint64_t bytes = replica.log_backlog().bytes;
    if (!replica.drop_log_backlog()) continue;
    backlog_bytes_ -= bytes;
    ++backlogs_dropped_;
  }
}

void LogTrimmer::count(HostStats& stats) const {
  stats.log_backlog_bytes = backlog_bytes_;
  stats.log_backlogs_dropped = backlogs_dropped_;
}

}  // namespace multiraft::host
