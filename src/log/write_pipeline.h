#pragma once
// Batches on their way to the disk.

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "base/lifetime.h"
#include "env/clock.h"
#include "log/batch.h"
#include "log/group_state.h"
#include "log/segment_table.h"
#include "log/write_overlap.h"
#include "log/writer.h"
#include "multiraft/status.h"

namespace multiraft::log {

/// One batch collects records while others are being written (group commit):
///
///   gathering ──seal()──▶ sealed ──start_writes()──▶ jobs under way ──take_written()──▶ callbacks
///
/// A sealed batch may have to wait for its segment. Callbacks always come in the order of the
/// batches, even if the disk completes them in another order. Used on the owner's thread only.
class WritePipeline {
 public:
  /// Continues after `last`, the newest batch in the log, which ends at `offset` in the active
  /// segment. `on_job_done` is called when take_written() has something to return.
  WritePipeline(env::Clock& clock, SegmentTable& segments, std::unique_ptr<JobWriter> writer,
                uint64_t last, uint64_t offset, std::function<void()> on_job_done);

  // -- Collecting records.
  /// The current batch; null if nothing was added since the last seal().
  Batch* gathering() { return gathering_.get(); }
  /// Position of the next record in the active segment.
  uint64_t next_record_offset() const {
    return gathering_ ? gathering_->offset() + gathering_->size()
                      : next_offset_ + kBatchHeaderBytes;
  }
  /// Starts a new, empty batch; there must be no current one.
  Batch& begin_batch();
  void seal();
  /// Goes to the next segment. Everything for the old one must be sealed.
  void begin_segment();

  // -- Writing.
  /// Writes the current batch as soon as the writer is free.
  void flush() { flush_wanted_ = true; }
  /// False if sealed batches wait for a segment that does not exist yet.
  [[nodiscard]] bool start_writes();

  struct Written {
    Status status;  ///< After an error no callback comes any more.
    bool synced = false;
    std::vector<Callback<void()>> durable;  ///< To be called now.
  };
  /// Returns what was completed since the last call.
  Written take_written();

  // -- Closing the log.
  /// Waits for the writes under way. False if one has failed.
  bool stop();
  /// A segment that sealed batches still wait for.
  std::optional<uint64_t> missing_segment() const;
  /// After stop(): writes and syncs all sealed batches, without their callbacks.
  Status write_now();

  // -- State.
  /// Entries before this position can be read from disk.
  Location written_end() const { return written_end_; }
  /// Any thread.
  uint64_t durable_sequence() const { return durable_sequence_; }
  /// The oldest segment that is needed according to durable batches.
  uint64_t durable_needed() const { return durable_needed_; }
  /// True if the disk does not yet record that the last synced batch with contents is durable.
  bool mark_is_behind() const { return marked_sequence_ < mark_wanted_; }
  /// True if some batches, written or waiting, are not covered by such a record.
  bool has_unmarked() const { return marked_sequence_ + 1 < next_sequence_; }
  bool idle() const { return under_way_.empty(); }
  /// True if callbacks wait for a sync of batches that were written without one.
  bool callbacks_wait() const { return !unsynced_.empty(); }
  uint64_t bytes_pending() const;
  std::optional<env::MonotonicTime> oldest_pending() const;
  const WriteStats& stats() const { return stats_; }

 private:
  using Job = std::shared_ptr<WriteJob>;

  bool may_start() const;
  Job next_job();
  void settle(WriteJob& job, Written& written);

  env::Clock& clock_;
  SegmentTable& segments_;
  const std::unique_ptr<JobWriter> writer_;
  const std::function<void()> on_job_done_;

  std::unique_ptr<Batch> gathering_;
  std::deque<std::unique_ptr<Batch>> sealed_;
  std::deque<Job> under_way_;  ///< In the order of their batches.
  std::vector<std::unique_ptr<Batch>> spare_batches_;
  std::vector<Callback<void()>> unsynced_;           ///< Their batches were written without a sync.
  std::optional<env::MonotonicTime> blocked_since_;  ///< Since when batches wait for a segment.
  bool flush_wanted_ = false;
  WriteOverlap overlap_;

  uint64_t next_sequence_;
  uint64_t next_offset_;  ///< In the active segment, after the sealed batches.
  Location written_end_;
  std::atomic<uint64_t> durable_sequence_;
  uint64_t marked_sequence_;  ///< Value of the newest `synced` on disk.
  uint64_t mark_wanted_;
  uint64_t durable_needed_ = 0;
  WriteStats stats_;
  Lifetime lifetime_;
};

}  // namespace multiraft::log
