#pragma once
// The allocator keeps freed pages for a second, which saves page faults. No budget counts them, so
// a node that approaches its memory limit returns them to the system at once.

#include <sys/types.h>

#include <cstdint>
#include <map>

#include "env/clock.h"

namespace multiraft::server {

/// It does nothing unless the allocator is jemalloc. Use it on one thread.
class HeapTrimmer {
 public:
  static constexpr int64_t kIntervalNs = 200 * env::kMillisecond;

  explicit HeapTrimmer(uint64_t memory_bytes) : memory_bytes_(memory_bytes) {}

  /// Call this once per interval.
  void update(uint64_t resident_bytes);

 private:
  const uint64_t memory_bytes_;
  int intervals_left_ = 0;
  std::map<unsigned, ssize_t> usual_decay_ms_;  ///< Of the arenas that are being trimmed.
};

}  // namespace multiraft::server
