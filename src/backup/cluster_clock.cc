#include "backup/cluster_clock.h"

#include <absl/strings/numbers.h>

#include <algorithm>
#include <string>

#include "client/api/cluster.h"

namespace multiraft::backup {

ClusterClock::ClusterClock(const env::Clock& clock)
    : clock_(&clock),
      time_ms_(static_cast<uint64_t>(std::max<int64_t>(clock.wall_ns(), 0) / env::kMillisecond)),
      read_at_(clock.now_since_boot()) {}

bool ClusterClock::synchronize(client::Client& client) {
  const Result<client::Response> response = client.call(client_api::get_livez().once().request);
  uint64_t time_ms = 0;
  if (!response || !absl::SimpleAtoi(std::string(response->field("Multiraft-Time")), &time_ms)) {
    return false;
  }
  time_ms_ = time_ms;
  read_at_ = clock_->now_since_boot();
  return true;
}

uint64_t ClusterClock::now_ms() const {
  return time_ms_ +
         static_cast<uint64_t>((clock_->now_since_boot() - read_at_) / env::kMillisecond);
}

}  // namespace multiraft::backup
