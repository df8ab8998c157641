#pragma once
// Makes a command that ingests many table files wait until level 0 has room for them. Otherwise a
// few such commands would make the node refuse the writes of all its groups, with no room left to
// pace them first.

#include <absl/functional/function_ref.h>

#include <chrono>
#include <cstdint>

#include "base/mutex.h"
#include "base/progress.h"
#include "kv/rocks/write_pressure.h"

namespace multiraft::kv {

/// One per engine. Thread-safe.
class Level0Room {
 public:
  /// With fewer than `compacted_files_min`, RocksDB starts no compaction, so waiting would not
  /// help.
  explicit Level0Room(int compacted_files_min = 4)
      : compacted_files_min_(static_cast<uint64_t>(compacted_files_min)) {}

  /// Blocks until there is room, but for at most 20 seconds, because a committed command must be
  /// applied even if compactions fail. Call release() after the ingestion in any case.
  void reserve(uint64_t files, absl::FunctionRef<uint64_t()> count_level0,
               absl::FunctionRef<bool()> is_cancelled) {
    constexpr int kChecksMax = 400;
    const MutexLock lock(mutex_);
    for (int check = 0; check < kChecksMax && !is_cancelled(); ++check) {
      const uint64_t taken = count_level0() + reserved_;
      if (taken < compacted_files_min_ || taken + files < WritePressure::kFilesLow) break;
      Progress::note();
      pause_.wait_for(mutex_, std::chrono::milliseconds(50), [] { return false; });
    }
    reserved_ += files;
  }
  void release(uint64_t files) {
    const MutexLock lock(mutex_);
    reserved_ -= files;
  }

 private:
  const uint64_t compacted_files_min_;
  Mutex mutex_;
  multiraft::Condition pause_;
  uint64_t reserved_ MR_GUARDED_BY(mutex_) = 0;
};

}  // namespace multiraft::kv
