#pragma once
// Detects that the database's background work falls behind the writes.
//
// RocksDB's own slow-down is disabled: with writes that must not wait it becomes a complete stop,
// because each refused attempt adds to the delay. Instead new writes of clients are refused early,
// so that the database itself rarely has to stop.

#include <atomic>
#include <cstdint>

#include "base/limits.h"

namespace multiraft::kv {

/// RocksDB accepts no more writes with this many files in level 0; see rocks_options.cc.
inline constexpr int kLevel0FilesStop = 36;

/// Thread-safe.
class WritePressure {
 public:
  /// Called when background work begins or ends. Different limits for high and low keep a database
  /// near the limit from refusing and accepting writes in turns.
  void update(uint64_t l0_files, uint64_t pending_bytes) {
    if (l0_files >= kFilesHigh || pending_bytes >= kPendingHigh) {
      high_.store(true, std::memory_order_relaxed);
    } else if (l0_files < kFilesLow && pending_bytes < kPendingLow) {
      high_.store(false, std::memory_order_relaxed);
    }
  }
  bool high() const { return high_.load(std::memory_order_relaxed); }

  static constexpr uint64_t kFilesHigh = 28;
  static constexpr uint64_t kFilesLow = 20;
  static constexpr uint64_t kPendingHigh = uint64_t{192} << 30;
  static constexpr uint64_t kPendingLow = uint64_t{128} << 30;
  static_assert(kFilesHigh < kLevel0FilesStop);

 private:
  std::atomic<bool> high_{false};
};

}  // namespace multiraft::kv
