#pragma once
// Measures how far the database's compactions are behind the writes.
//
// RocksDB's own slow-down is disabled: with writes that must not wait it becomes a complete stop,
// because each refused attempt adds to the delay. Instead the writes of clients are paced before
// they enter the log (write_limit.h). If that is not enough, they are refused, so that the database
// itself rarely has to stop.

#include <algorithm>
#include <atomic>
#include <cstdint>

#include "base/limits.h"

namespace multiraft::kv {

/// RocksDB accepts no more writes with this many files in level 0; see rocks_options.cc.
inline constexpr int kLevel0FilesStop = 36;

/// Thread-safe.
class WritePressure {
 public:
  static constexpr uint64_t kFilesPaced = 12;
  static constexpr uint64_t kFilesLow = 20;
  static constexpr uint64_t kFilesHigh = 28;
  static_assert(kFilesHigh < kLevel0FilesStop);
  /// The limits for pending compactions with small memtables.
  static constexpr uint64_t kPendingHigh = uint64_t{192} << 30;
  static constexpr uint64_t kPendingLow = uint64_t{128} << 30;

  /// RocksDB counts each file of level 0 about ten times for every level that it has to pass, so
  /// the estimate grows with the memtables.
  static constexpr uint64_t pending_high(uint64_t memtable_bytes) {
    return std::max(kPendingHigh, 1'536 * memtable_bytes);
  }
  /// RocksDB accepts no more writes with this many bytes of pending compactions.
  static constexpr uint64_t pending_stop(uint64_t memtable_bytes) {
    return pending_high(memtable_bytes) / 3 * 4;
  }

  explicit WritePressure(uint64_t memtable_bytes = 0)
      : pending_high_(pending_high(memtable_bytes)) {}

  /// Called when background work begins or ends. Different limits for high and low keep a database
  /// near the limit from refusing and accepting writes in turns.
  void update(uint64_t l0_files, uint64_t pending_bytes) {
    if (l0_files >= kFilesHigh || pending_bytes >= pending_high_) {
      high_.store(true, std::memory_order_relaxed);
    } else if (l0_files < kFilesLow && pending_bytes < pending_high_ / 3 * 2) {
      high_.store(false, std::memory_order_relaxed);
    }
    lag_.store(std::max(fraction(l0_files, kFilesPaced, kFilesHigh),
                        fraction(pending_bytes, pending_high_ / 4, pending_high_)),
               std::memory_order_relaxed);
  }
  bool high() const { return high_.load(std::memory_order_relaxed); }
  /// 0 where pacing begins, and 1 where writes are refused. It may lie outside of these.
  double lag() const { return lag_.load(std::memory_order_relaxed); }

 private:
  static double fraction(uint64_t value, uint64_t from, uint64_t to) {
    return (static_cast<double>(value) - static_cast<double>(from)) /
           static_cast<double>(to - from);
  }

  const uint64_t pending_high_;
  std::atomic<bool> high_{false};
  std::atomic<double> lag_{-1};
};

}  // namespace multiraft::kv
