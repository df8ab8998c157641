#pragma once
// The cluster's time of day. Restore points and expiry times come from that clock, so a command
// must not compare them with the clock of the machine on which it happens to run.

#include <cstdint>

#include "env/clock.h"
#include "multiraft/client.h"

namespace multiraft::backup {

class ClusterClock {
 public:
  /// Shows this machine's time until synchronize() succeeds. `clock` outlives it.
  explicit ClusterClock(const env::Clock& clock);

  /// Asks a node, which needs neither a quorum nor credentials. False if none tells its time.
  bool synchronize(client::Client& client);
  /// In milliseconds since 1970. It advances with the monotonic clock.
  uint64_t now_ms() const;

 private:
  const env::Clock* clock_;
  uint64_t time_ms_;
  env::MonotonicTime read_at_;
};

}  // namespace multiraft::backup
