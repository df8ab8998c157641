#pragma once
// Decides when flushes and compactions may yield the CPU to requests (ADR 0058). They stop yielding
// long before their backlog would make the node refuse writes.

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
  /// A compaction of level 0 starts at 4 files.
  static constexpr uint64_t kLevel0FilesBehind = 8;
  static constexpr uint64_t kPendingBytesBehind = uint64_t{4} << 30;
  static_assert(kLevel0FilesBehind < WritePressure::kFilesLow);

  BackgroundPace(const FlushTracker& tracker, uint64_t memtable_bytes)
      : tracker_(tracker), memtable_bytes_(memtable_bytes) {}

  void set_backlog(uint64_t l0_files, uint64_t pending_bytes) {
    is_behind_ = l0_files >= kLevel0FilesBehind || pending_bytes >= kPendingBytesBehind;
  }
  void count_write(uint64_t bytes) { open_bytes_.fetch_add(bytes, std::memory_order_relaxed); }
  void on_memtable_sealed() { open_bytes_ = 0; }
  /// An operation such as a split waits until the writes so far are durable.
  void expedite_flushes() { awaited_epoch_ = tracker_.open_epoch(); }

  /// Flushes and compactions count their steps, which shows that the disk works.
  void count_step() const { steps_.fetch_add(1, std::memory_order_relaxed); }
  const std::atomic<uint64_t>& steps() const { return steps_; }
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
  std::atomic<bool> is_behind_ = false;
  std::atomic<uint64_t> open_bytes_ = 0;  ///< Written to the open memtable.
  std::atomic<uint64_t> awaited_epoch_ = 0;
};

}  // namespace multiraft::kv
