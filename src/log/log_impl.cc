// The order of events: what is written next, and what happens after a write.

#include "log/log_impl.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/limits.h"
#include "log/verify.h"

namespace multiraft::log {
namespace {

/// How long a lone commit index waits for other records, and how long the log must be idle before
/// it records on disk that its last batch was synced.
constexpr int64_t kIdleNs = 100 * env::kMillisecond;
/// Entries stay in the cache for this long at least, and twice as long at most, unless it is full.
constexpr int64_t kCachedNs = 3 * env::kSecond;
/// Speed limit for verifying old segments.
constexpr double kVerifyBytesPerSecond = 64.0 * limits::kMiB;

}  // namespace

std::vector<GroupId> LogImpl::groups() const {
  std::vector<GroupId> ids;
  ids.reserve(groups_.size());
  for (const auto& [id, group] : groups_) ids.push_back(id);
  std::sort(ids.begin(), ids.end());
  return ids;
}

void LogImpl::flush() {
  const Batch* gathering = pipeline_->gathering();
  if (gathering && gathering->must_sync) {
    pipeline_->flush();
  } else if (gathering) {
    arm_idle_timer();
  }
  start_writes();
}

void LogImpl::start_writes() {
  if (failed_ || lifetime_.ended()) return;
  if (!pipeline_->start_writes()) supply_->hurry();
}

void LogImpl::on_written() {
  if (failed_) return;
  WritePipeline::Written written = pipeline_->take_written();
  if (!written.status) return fail(written.status);
  last_activity_ = env_.clock().now();
  start_writes();  // First keep the disk busy, then call back.
  evict();
  if (written.synced) drop_segments();
  arm_idle_timer();
  const Lifetime::Watch watch = lifetime_.watch();
  for (auto& callback : written.durable) {
    callback();
    if (watch.ended()) return;  // Closed by the callback.
  }
  collector_->collect();
}

void LogImpl::fail(Status status) {
  if (failed_) return;
  failed_ = true;
  if (supply_) supply_->cancel();
  if (collector_) collector_->stop();
  if (on_fatal_) std::exchange(on_fatal_, nullptr)(std::move(status));
}

/// Each batch says which segments are needed after it. The oldest segment is deleted when a durable
/// batch no longer needs it. The data that replaces it is in that batch or an earlier one.
void LogImpl::drop_segments() {
  SegmentTable& segments = context_.segments;
  while (segments.first_id() < pipeline_->durable_needed() &&
         !segments.at(segments.first_id()).needed()) {
    const uint64_t id = segments.first_id();
    segments.pop_front();
    ++segments_recycled_;
    supply_->retire(id);
  }
}

void LogImpl::set_segments_max(uint64_t segments) {
  const bool has_shrunk = segments < context_.segments.size_max();
  context_.segments.set_size_max(segments);
  if (has_shrunk) collector_->collect();
}

void LogImpl::evict() {
  // The index grows while entries are kept for an absent member, and takes that memory from here.
  const uint64_t budget =
      options_.cache_bytes - std::min(context_.index_bytes, options_.cache_bytes / 2);
  if (context_.cache_bytes > budget) evict_before(pipeline_->written_end(), budget - budget / 8);
  if (last_activity_ - aging_since_ >= kCachedNs) evict_old_entries();
}

/// After a few seconds an entry is applied, and only a member that lags still needs it. Without
/// this the cache would fill and empty with each cut of the logs, and so would the process.
void LogImpl::evict_old_entries() {
  evict_before(aging_end_, options_.cache_bytes / 64);
  aging_end_ = pipeline_->written_end();
  aging_since_ = last_activity_;
}

/// Removes the oldest entries of all groups from the cache, one segment after the other.
void LogImpl::evict_before(Location end, uint64_t bytes_to_keep) {
  SegmentTable& segments = context_.segments;
  evict_segment_ = std::max(evict_segment_, segments.first_id());
  for (uint64_t id = evict_segment_; id <= end.segment; ++id) {
    const Location end_of_step = std::min(end, Location{id + 1, 0});
    for (GroupId group : segments.at(id).groups) {
      if (context_.cache_bytes <= bytes_to_keep) return;
      if (GroupState* state = find_group(groups_, group)) state->evict_before(end_of_step);
    }
    if (id < end.segment) evict_segment_ = id + 1;
  }
}

void LogImpl::arm_idle_timer() {
  if (idle_timer_set_ || failed_ || lifetime_.ended()) return;
  idle_timer_set_ = true;
  owner_.run_at(env_.clock().now() + kIdleNs, if_alive(lifetime_, [this] {
                  idle_timer_set_ = false;
                  on_idle();
                }));
}

/// Runs when the log is idle, and writes what nobody waits for: commit indexes, the fact that the
/// last batch was synced, and which segments are no longer needed.
void LogImpl::on_idle() {
  const bool segments_to_drop = context_.segments.needed_id() > pipeline_->durable_needed();
  const bool callbacks_wait = pipeline_->callbacks_wait();
  const bool anything =
      pipeline_->gathering() || pipeline_->mark_is_behind() || segments_to_drop || callbacks_wait;
  if (failed_ || !anything) return;
  if (!pipeline_->idle() || env_.clock().now() < last_activity_ + kIdleNs) return arm_idle_timer();
  // An empty batch is enough: its header contains the last sync and the oldest segment needed.
  Batch& batch = pipeline_->gathering() ? *pipeline_->gathering() : records_->reserve_record(0);
  batch.must_sync |= segments_to_drop || callbacks_wait || !batch.callbacks.empty();
  pipeline_->flush();
  start_writes();
}

void LogImpl::verify_next() {
  // One segment at a time, with pauses, so that neither the preparation of the next segment nor
  // other users of the disk have to wait for all of them.
  while (!unverified_.empty() && !context_.segments.contains(unverified_.front())) {
    unverified_.pop_front();
  }
  if (unverified_.empty() || failed_) return;
  auto file = context_.segments.at(unverified_.front()).file;
  unverified_.pop_front();
  const auto pause_ns =
      static_cast<int64_t>(static_cast<double>(file->header.bytes) / kVerifyBytesPerSecond * 1e9);
  const env::MonotonicTime next = env_.clock().now() + pause_ns;
  supply_->post([this, file, next, owner = &owner_, watch = lifetime_.watch()] {
    Status verified = verify_segment(*file);
    owner->post(if_alive(watch, [this, next, verified = std::move(verified)] {
      if (!verified) return fail(verified);
      owner_.run_at(next, if_alive(lifetime_, [this] { verify_next(); }));
    }));
  });
}

LogStats LogImpl::stats() const {
  LogStats stats = opened_;
  static_cast<WriteStats&>(stats) = pipeline_->stats();
  stats.records = records_->records();
  stats.segments = context_.segments.size();
  stats.segments_recycled = segments_recycled_;
  stats.entries_rewritten = collector_->entries_copied();
  stats.no_space = supply_->no_space();
  stats.cache_bytes = context_.cache_bytes;
  stats.cache_misses = context_.cache_misses;
  stats.read_bytes = old_entries_->bytes();
  stats.entries = context_.entries;
  stats.entry_bytes = context_.bytes;
  stats.index_bytes = context_.index_bytes;
  return stats;
}

void LogImpl::close() {
  if (!collector_ || lifetime_.ended()) return;  // Never opened, or closed.
  // Timers may fire later, or never: the owner's thread may have ended already.
  lifetime_.end();
  collector_->stop();
  supply_->stop();
  readers_->stop();
  failed_ |= !pipeline_->stop();
  if (!failed_) {
    Status written = flush_on_close();
    (void)written;  // Nothing in it was reported as durable.
  }
  lock_.reset();
}

Status LogImpl::flush_on_close() {
  const auto write_now = [this] {
    while (const auto id = pipeline_->missing_segment()) {
      MR_RETURN_IF_ERROR(supply_->make_now(*id));
    }
    return pipeline_->write_now();
  };
  if (pipeline_->gathering()) pipeline_->seal();
  const bool unmarked = pipeline_->has_unmarked();
  MR_RETURN_IF_ERROR(write_now());
  if (!unmarked) return Status::ok();
  // The last, empty batch records that everything before it was durable.
  records_->reserve_record(0);
  pipeline_->seal();
  return write_now();
}

}  // namespace multiraft::log
