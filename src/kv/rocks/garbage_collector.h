#pragma once
// Frees the space of deleted rows without waiting for later writes (docs/adr/0036-*.md).
//
// RocksDB flushes and compacts because data arrives, so in a quiet database a deletion stays in the
// memtable, and the rows that it hides stay on the disk. This class flushes after many deletions,
// and compacts the spans that garbage_survey.h finds. Each compaction must be paid for, by deleted
// bytes or by time that reads have lost, so that steady workloads are not rewritten over and over.

#include <atomic>
#include <cstdint>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "kv/rocks/compaction_room.h"
#include "kv/rocks/garbage_survey.h"

namespace multiraft::kv {

class RocksEngine;

/// One per database. Thread-safe. It has no clock: its unit of time is the call of collect(), which
/// is expected every two seconds.
class GarbageCollector {
 public:
  /// More deleted bytes than this are always worth a flush.
  static constexpr uint64_t kFlushBytesMax = 4 * limits::kMiB;

  GarbageCollector(RocksEngine& engine, CompactionRoom& room);

  /// Rows of this size were deleted, and the deletion is committed. Never blocks.
  void deleted(uint64_t bytes) { deleted_bytes_.fetch_add(bytes, std::memory_order_relaxed); }
  /// A read has stepped over this many deleted rows in the span. Never waits for the disk.
  void stepped_over(DbSpan span, uint64_t rows);
  /// See KvEngine::reclaim().
  void collect(bool urgent, std::atomic<bool>& cancelled);

 private:
  struct Obstacle {
    DbSpan span;
    uint64_t rows_stepped = 0;
  };

  bool note_deletions() MR_REQUIRES(collecting_);
  void flush_deletions(bool urgent) MR_REQUIRES(collecting_);
  void describe_old_files(const std::atomic<bool>& cancelled) MR_REQUIRES(collecting_);
  bool compact_best(bool urgent, std::atomic<bool>& cancelled) MR_REQUIRES(collecting_);
  void clear_obstacle(std::atomic<bool>& cancelled) MR_REQUIRES(collecting_);
  bool has_room(uint64_t output_bytes) const;
  bool compact(const DbSpan& span, std::atomic<bool>& cancelled);

  RocksEngine& engine_;
  CompactionRoom& room_;
  std::atomic<uint64_t> deleted_bytes_ = 0;

  Mutex mutex_;
  std::vector<Obstacle> obstacles_ MR_GUARDED_BY(mutex_);

  Mutex collecting_;
  GarbageSurvey survey_ MR_GUARDED_BY(collecting_);
  uint64_t calls_ MR_GUARDED_BY(collecting_) = 0;
  uint64_t calls_since_round_ MR_GUARDED_BY(collecting_) = 0;
  uint64_t surveyed_version_ MR_GUARDED_BY(collecting_) = 0;  ///< Changes with the set of files.
  uint64_t unflushed_bytes_ MR_GUARDED_BY(collecting_) = 0;  ///< Deleted up to the following epoch.
  uint64_t deletion_epoch_ MR_GUARDED_BY(collecting_) = 0;
  uint64_t credit_bytes_ MR_GUARDED_BY(collecting_);  ///< How many live bytes may be rewritten.
  bool scrubbing_ MR_GUARDED_BY(collecting_) = false;
};

/// Counts the deleted rows that the iterators of the calling thread step over.
class StepCount {
 public:
  StepCount();
  /// True if they are worth a call of GarbageCollector::stepped_over().
  bool is_high(uint64_t rows_found) const;
  uint64_t rows() const;
  /// The rows since the last call.
  uint64_t take_new_rows() { return rows() - std::exchange(taken_, rows()); }

 private:
  const uint64_t before_;
  uint64_t taken_ = 0;
};

}  // namespace multiraft::kv
