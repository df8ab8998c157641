#include "log/write_pipeline.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/limits.h"

namespace multiraft::log {
namespace {

/// Batches of this size do not wait for the job under way. For smaller ones WriteOverlap decides.
constexpr uint64_t kBytesBesideAnotherJob = 16 * limits::kKiB;
constexpr size_t kSpareBatchesMax = kWritesUnderWayMax + 2;

bool is_only_a_mark(const WriteJob::Item& item) {
  const Batch& batch = *item.batch;
  return batch.kind == BatchKind::kRecords && batch.records() == 0 && !batch.must_sync;
}

}  // namespace

WritePipeline::WritePipeline(env::Clock& clock, SegmentTable& segments,
                             std::unique_ptr<JobWriter> writer, uint64_t last, uint64_t offset,
                             std::function<void()> on_job_done)
    : clock_(clock),
      segments_(segments),
      writer_(std::move(writer)),
      on_job_done_(std::move(on_job_done)),
      next_sequence_(last + 1),
      next_offset_(offset),
      written_end_{segments.active_id(), static_cast<uint32_t>(offset)},
      durable_sequence_(last),
      marked_sequence_(last),
      mark_wanted_(last),
      durable_needed_(segments.needed_id()) {}

Batch& WritePipeline::begin_batch() {
  if (spare_batches_.empty()) {
    gathering_ = std::make_unique<Batch>();
  } else {
    gathering_ = std::move(spare_batches_.back());
    spare_batches_.pop_back();
  }
  gathering_->reset(next_sequence_++, segments_.active_id(), next_offset_);
  return *gathering_;
}

void WritePipeline::seal() {
  gathering_->needed_segment = segments_.needed_id();
  next_offset_ = gathering_->offset() + gathering_->total_bytes();
  sealed_.push_back(std::move(gathering_));
}

void WritePipeline::begin_segment() {
  segments_.begin_next();
  next_offset_ = kBlockBytes;
}

bool WritePipeline::may_start() const {
  if (under_way_.empty()) return true;
  if (!writer_->takes_several() || under_way_.size() >= kWritesUnderWayMax) return false;
  const Batch* gathered = flush_wanted_ ? gathering_.get() : nullptr;
  const Batch* next = sealed_.empty() ? gathered : sealed_.front().get();
  if (!next || next->segment() != under_way_.back()->items.back().batch->segment()) return false;
  uint64_t bytes = gathered ? gathered->size() : 0;
  for (const auto& batch : sealed_) bytes += batch->size();
  return bytes >= kBytesBesideAnotherJob ||
         overlap_.allows(clock_.now() - under_way_.back()->submitted);
}

/// Takes all sealed batches that have a segment.
WritePipeline::Job WritePipeline::next_job() {
  auto job = std::make_shared<WriteJob>();
  job->sync = false;
  while (!sealed_.empty()) {
    const std::shared_ptr<SegmentFile>& file = segments_.at(sealed_.front()->segment()).file;
    if (!file) break;
    const bool another = !job->items.empty() && job->items.front().segment != file;
    if (another && writer_->takes_several()) break;
    job->sync |= sealed_.front()->must_sync;
    job->pending_bytes += sealed_.front()->total_bytes();
    job->items.push_back({std::move(sealed_.front()), file});
    sealed_.pop_front();
  }
  job->submitted = clock_.now();
  return job;
}

bool WritePipeline::start_writes() {
  while (may_start()) {
    if (flush_wanted_ && gathering_) seal();
    flush_wanted_ = false;
    if (sealed_.empty()) return true;
    Job job = next_job();
    if (job->items.empty()) {
      if (!blocked_since_) blocked_since_ = job->submitted;
      return false;
    }
    blocked_since_.reset();
    const bool alone = under_way_.empty();
    under_way_.push_back(job);
    writer_->start(job, if_alive(lifetime_, [this, job, alone] {
                     overlap_.finished(job->write_ns, alone);
                     job->done = true;
                     on_job_done_();
                   }));
  }
  return true;
}

void WritePipeline::settle(WriteJob& job, Written& written) {
  const Batch& last = *job.items.back().batch;
  written_end_ = {last.segment(), static_cast<uint32_t>(last.offset() + last.total_bytes())};
  marked_sequence_ = job.marked;
  if (job.sync) {
    durable_sequence_ = last.sequence();
    durable_needed_ = last.needed_segment;
    // A writer that syncs every batch also syncs the marks. If they wanted marks in turn, an idle
    // log would never stop writing.
    if (!std::ranges::all_of(job.items, is_only_a_mark)) mark_wanted_ = durable_sequence_;
    writer_->set_synced(durable_sequence_);
    ++stats_.syncs;
    stats_.sync_latency.record(job.write_ns);
    stats_.sync_ns_max = std::max(stats_.sync_ns_max, job.write_ns);
  }
  stats_.batches += job.items.size();
  stats_.bytes_written += job.bytes;
  for (WriteJob::Item& item : job.items) {
    for (auto& callback : item.batch->callbacks) unsynced_.push_back(std::move(callback));
    if (spare_batches_.size() < kSpareBatchesMax) spare_batches_.push_back(std::move(item.batch));
  }
  if (!job.sync) return;
  written.synced = true;
  std::move(unsynced_.begin(), unsynced_.end(), std::back_inserter(written.durable));
  unsynced_.clear();
}

WritePipeline::Written WritePipeline::take_written() {
  Written written;
  // A finished job waits for the earlier ones, because callbacks come in the order of staging.
  while (!under_way_.empty() && under_way_.front()->done) {
    const Job job = std::move(under_way_.front());
    under_way_.pop_front();
    if (!job->status) {
      written.status = job->status;
      return written;
    }
    settle(*job, written);
  }
  return written;
}

bool WritePipeline::stop() {
  lifetime_.end();
  writer_->stop();
  const bool all_well = std::all_of(under_way_.begin(), under_way_.end(),
                                    [](const Job& job) { return job->status.is_ok(); });
  under_way_.clear();
  return all_well;
}

std::optional<uint64_t> WritePipeline::missing_segment() const {
  for (const auto& batch : sealed_) {
    if (!segments_.at(batch->segment()).file) return batch->segment();
  }
  return std::nullopt;
}

Status WritePipeline::write_now() {
  while (!sealed_.empty()) {
    const Job job = next_job();
    job->sync = true;
    writer_->write_now(job);
    MR_RETURN_IF_ERROR(job->status);
    writer_->set_synced(job->items.back().batch->sequence());
  }
  return Status::ok();
}

uint64_t WritePipeline::bytes_pending() const {
  uint64_t bytes = gathering_ ? gathering_->size() : 0;
  for (const auto& batch : sealed_) bytes += batch->total_bytes();
  for (const Job& job : under_way_) bytes += job->pending_bytes;
  return bytes;
}

std::optional<env::MonotonicTime> WritePipeline::oldest_pending() const {
  return under_way_.empty() ? blocked_since_ : under_way_.front()->submitted;
}

}  // namespace multiraft::log
