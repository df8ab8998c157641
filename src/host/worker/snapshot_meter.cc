#include "host/worker/snapshot_meter.h"

#include <string>
#include <utility>

#include "base/limits.h"
#include "host/worker/backlog_limit.h"

namespace multiraft::host {
namespace {

constexpr size_t kMeasuredChunkBytes = 256 * limits::kKiB;

/// A snapshot that cannot be read is no alternative to the log, so it counts as `bytes_max`.
uint64_t count_snapshot_bytes(std::unique_ptr<SnapshotReader> reader, uint64_t bytes_max,
                              const std::atomic<bool>& is_cancelled) {
  std::string chunk;
  for (uint64_t bytes = 0; bytes < bytes_max && !is_cancelled; bytes += chunk.size()) {
    if (!reader->next(kMeasuredChunkBytes, chunk)) break;
    if (chunk.empty()) return bytes;
  }
  return bytes_max;
}

}  // namespace

bool SnapshotMeter::start(Replica& replica) {
  if (measurement_ || node_.is_measuring.exchange(true)) return false;
  std::unique_ptr<SnapshotReader> reader = replica.snapshot_to_measure();
  if (!reader) {
    node_.is_measuring = false;
    return true;
  }
  measurement_ = std::make_shared<Measurement>();
  measurement_->group = replica.id();
  measurement_->replica = replica.replica();
  measurement_->log_bytes = replica.log_backlog().bytes + replica.log_tail().bytes;
  node_.pool->post(env::BlockingPool::Lane::kBulk, [&node = node_, job = measurement_,
                                                    reader = std::move(reader)]() mutable {
    job->snapshot_bytes = count_snapshot_bytes(
        std::move(reader), BacklogLimit::bytes_to_read(job->log_bytes), job->is_cancelled);
    job->is_done = true;
    node.is_measuring = false;
  });
  return true;
}

void SnapshotMeter::deliver(const ReplicaTable& replicas) {
  if (!measurement_ || !measurement_->is_done) return;
  const std::shared_ptr<Measurement> job = std::exchange(measurement_, nullptr);
  if (Replica* replica = replicas.find(job->group, job->replica)) {
    replica->snapshot_measured(job->log_bytes, job->snapshot_bytes);
  }
}

void SnapshotMeter::cancel() {
  if (measurement_) measurement_->is_cancelled = true;
}

}  // namespace multiraft::host
