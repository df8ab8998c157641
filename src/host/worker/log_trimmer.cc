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
void LogTrimmer::trim_old(const ReplicaTable& replicas, const log::LogStats& stats,
                          env::MonotonicTime now) {
  const uint64_t written =
      stats.bytes_written / node_.options.log_segment_bytes / node_.options.workers_per_log();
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

void LogTrimmer::tick(const ReplicaTable& replicas, log::Log& log, env::MonotonicTime now) {
  const log::LogStats stats = log.stats();
  const LogRoom room = room_of(stats);
  trim_idle(replicas);
  trim_old(replicas, stats, now);
  measure_next(replicas);
  const LogRetentionLimits& limits = node_.options.log_retention;
  const log::LogRetained kept = log.retained();
  const bool is_long = kept.entries > limits.entries || kept.bytes > limits.bytes;
  if ((is_long || has_backlogs_) && now >= no_cut_before_) {
    no_cut_before_ = now + kCutIntervalNs;
    if (is_long) limit_tails(replicas);
    if (has_backlogs_) limit_backlogs(replicas, room);
  }
  limit_files(replicas, log, room, now);
}

LogRoom LogTrimmer::room_of(const log::LogStats& stats) const {
  const HostOptions& options = node_.options;
  return {.disk_bytes = node_.disk->total_bytes() / options.logs,
          .pressure = node_.disk->pressure(),
          .cache_bytes = options.worker_log_cache_bytes(),
          .segment_bytes = options.log_segment_bytes,
          .usual_segments =
              kActiveLogSegments + uint64_t{options.workers_per_log()} *
                                       (options.log_segments_kept + options.log_spares_max),
          .segments = stats.segments,
          .workers = options.workers_per_log()};
}

// The limits on entries cannot bound the files, because a few entries can keep a whole segment, and
// all segments after it. So this looks at the segments themselves.
void LogTrimmer::limit_files(const ReplicaTable& replicas, log::Log& log, const LogRoom& room,
                             env::MonotonicTime now) {
  const LogAllowance allowance = log_allowance(room);
  log.set_segments_max(allowance.segments_max);
  const auto spare_bytes = static_cast<int64_t>(allowance.spare_segments * room.segment_bytes);
  if (is_first_ && spare_bytes != spare_bytes_) {
    node_.disk->add_spare_log_bytes(spare_bytes - std::exchange(spare_bytes_, spare_bytes));
  }
  const auto vacate = [&](uint64_t segments, Vacating entries) {
    if (segments == 0) return;
    for (Replica* replica : replicas.in_order()) {
      if (replica->vacate_log_segments(segments, entries)) ++backlogs_dropped_;
    }
  };
  const uint64_t before =
      std::exchange(overflow_, overflowing_segments(room.segments, allowance.segments_max));
  is_flush_urgent_ = overflow_ > before || (overflow_ > 0 && now >= next_urgent_flush_);
  if (is_flush_urgent_) next_urgent_flush_ = now + kCutIntervalNs;
  // A member that loses the entries after its snapshot needs another one, and under a steady load
  // never catches up (trap 43). That is worse than a log that exceeds its share meanwhile.
  const Vacating what = node_.disk->is_almost_low() ? Vacating::kEverything : Vacating::kUnawaited;
  vacate(overflow_, what);
  is_flush_urgent_ = false;
  if (!has_backlogs_) return;
  // A log without backlogs may have its usual length, however few descriptors there are.
  const uint64_t files_max =
      std::max(std::min<uint64_t>(node_.options.log_retention.segments, UINT32_MAX) * room.workers,
               room.usual_segments);
  vacate(room.segments - std::min(room.segments, files_max), Vacating::kBacklog);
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

void LogTrimmer::limit_backlogs(const ReplicaTable& replicas, const LogRoom& room) {
  std::vector<LogTail> backlogs;
  backlog_bytes_ = 0;
  to_measure_.clear();
  for (Replica* replica : replicas.in_order()) {
    // These bytes are only reported. Dropping them would waste the snapshot that is on its way, so
    // they stay until the disk is almost low.
    const uint64_t awaited_bytes = replica->log_bytes_after_snapshots();
    if (awaited_bytes == 0 && replica->log_backlog().entries == 0) continue;
    // A group without writes applies nothing, so it would not notice that its member has caught up.
    replica->cut_log();
    const LogTail backlog = replica->log_backlog();
    backlogs.push_back(backlog);
    backlog_bytes_ += awaited_bytes + backlog.bytes;
    if (replica->wants_snapshot_measured()) to_measure_.push_back(backlog);
  }
  std::ranges::stable_sort(to_measure_, {}, &LogTail::bytes);
  has_backlogs_ = !backlogs.empty();

  const LogRetentionLimits& limits = node_.options.log_retention;
  for (const GroupId group : backlogs_to_drop(limits, room, std::move(backlogs))) {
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
