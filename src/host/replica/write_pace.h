#pragma once
// Estimates how long the waiting writes of a group will take, from the speed of earlier ones.

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "base/drain_pace.h"
#include "base/limits.h"
#include "env/clock.h"

namespace multiraft::host {

class WritePace {
 public:
  /// Smaller queues are always accepted: a single slow disk write would look like a long queue.
  static constexpr size_t kBacklogBytesMin = 1 * limits::kMiB;
  /// A round of replication takes about as long for one byte as for these.
  static constexpr size_t kRoundBytesMin = 256 * limits::kKiB;

  /// Something waits now, after a time when nothing did or nothing could be done.
  void begin(env::MonotonicTime now) { since_ = now; }
  /// Writes with `bytes` in total were finished.
  void finished(size_t bytes, env::MonotonicTime now) {
    pace_.done(bytes, now - since_);
    since_ = now;
  }
  /// True if a queue of `bytes` will take longer than `wait_max_ns`.
  bool is_behind(size_t bytes, int64_t wait_max_ns) const {
    return bytes >= kBacklogBytesMin && pace_.time_for_ns(bytes) > wait_max_ns;
  }

 private:
  DrainPace pace_{kRoundBytesMin};
  env::MonotonicTime since_;
};

}  // namespace multiraft::host
