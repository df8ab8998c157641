#pragma once
// Decides when flushes and compactions may yield the CPU to requests (ADR 0058). They stop yielding
// long before their backlog makes the node pace writes.

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <utility>

#include "base/progress.h"
#include "kv/rocks/flush_tracker.h"
#include "kv/rocks/write_pressure.h"

namespace multiraft::kv {

/// Thread-safe. A race can only change the speed of a job.
class BackgroundPace {
 public:
  /// A compaction of level 0 starts at 4 to 8 files; see level0_limits().
  static constexpr uint64_t kLevel0FilesBehind = 10;
  /// At least this, and more with large memtables.
  static constexpr uint64_t kPendingBytesBehind = uint64_t{4} << 30;
  static_assert(kLevel0FilesBehind < WritePressure::kFilesPaced);

  BackgroundPace(const FlushTracker& tracker, uint64_t memtable_bytes)
      : tracker_(tracker), memtable_bytes_(memtable_bytes) {}

  void set_backlog(uint64_t l0_files, uint64_t pending_bytes) {
    is_behind_ = l0_files >= kLevel0FilesBehind ||
                 pending_bytes >= std::max(kPendingBytesBehind, 256 * memtable_bytes_);
  }
  void count_write(uint64_t bytes) {
    open_bytes_.fetch_add(bytes, std::memory_order_relaxed);
    written_bytes_.fetch_add(bytes, std::memory_order_relaxed);
  }
  void on_memtable_sealed() { open_bytes_ = 0; }
  /// An operation such as a split waits until the writes so far are durable.
  void expedite_flushes() { awaited_epoch_ = tracker_.open_epoch(); }

  /// Flushes and compactions count their steps, which shows that the disk works.
  void count_step() const { steps_.fetch_add(1, std::memory_order_relaxed); }
  const std::atomic<uint64_t>& steps() const { return steps_; }
  /// They also count the keys and values that they write, before compression.
  void count_flushed(uint64_t bytes) const { flushed_bytes_ += bytes; }
  void count_compacted(uint64_t bytes) const { compacted_bytes_ += bytes; }
  uint64_t flushed_bytes() const { return flushed_bytes_; }
  uint64_t compacted_bytes() const { return compacted_bytes_; }
  uint64_t written_bytes() const { return written_bytes_; }
  /// 0 when the last of `memtables_max` is a quarter full, and 1 when it is full and writes stall.
  double flush_lag(int memtables_max) const {
    const double filled = static_cast<double>(open_bytes_) / static_cast<double>(memtable_bytes_);
    const double used = static_cast<double>(tracker_.sealed_count()) + std::min(filled, 1.0);
    return 1 - (memtables_max - used) / 0.75;
  }
  /// Tells a worker whose commit was refused that the cause is a backlog, if it is. A compaction
  /// that only drops rows makes no steps.
  void note_progress() const {
    static thread_local uint64_t steps_seen = 0;
    const uint64_t steps = steps_;
    if (std::exchange(steps_seen, steps) != steps || is_behind_) Progress::note();
  }

  bool may_compaction_yield() const { return !is_behind_; }
  /// Writes stall when all memtables are full, so a flush yields only while the next memtable is
  /// still mostly empty.
  bool may_flush_yield() const {
    const uint64_t durable = tracker_.durable_epoch();
    const bool has_one_sealed_memtable = tracker_.open_epoch() == durable + 2;
    return awaited_epoch_ <= durable && has_one_sealed_memtable &&
           open_bytes_ < memtable_bytes_ / 4;
  }

 private:
  const FlushTracker& tracker_;
  const uint64_t memtable_bytes_;
  mutable std::atomic<uint64_t> steps_ = 0;
  mutable std::atomic<uint64_t> flushed_bytes_ = 0;
  mutable std::atomic<uint64_t> compacted_bytes_ = 0;
  std::atomic<uint64_t> written_bytes_ = 0;
  std::atomic<bool> is_behind_ = false;
  std::atomic<uint64_t> open_bytes_ = 0;  ///< Written to the open memtable.
  std::atomic<uint64_t> awaited_epoch_ = 0;
};

}  // namespace multiraft::kv
