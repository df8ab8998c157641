#pragma once
// The time of the cluster, as a client knows it from the Multiraft-Time header. The client's own
// time of day is not used, because a wrong clock would make groups refuse its writes.

#include <charconv>
#include <cstdint>
#include <optional>
#include <string_view>

#include "env/clock.h"
#include "multiraft/client.h"

namespace multiraft::client {

class ClusterTime {
 public:
  static constexpr int64_t kLifeNs = 60 * env::kSecond;

  explicit ClusterTime(const env::Clock& clock) : clock_(clock) {}

  /// True if a recent response has named the time, or has shown that the cluster offers none.
  bool is_known() const { return learned_at_ && clock_.now_since_boot() - *learned_at_ < kLifeNs; }
  /// In milliseconds since 1970. 0: the cluster offers none, or it is not known.
  uint64_t now_ms() const {
    if (time_ms_ == 0 || !learned_at_) return 0;
    const int64_t age_ns = clock_.now_since_boot() - *learned_at_;
    return time_ms_ + static_cast<uint64_t>(age_ns / env::kMillisecond);
  }

  void learn(const Response& response) {
    const std::string_view text = response.field("Multiraft-Time");
    uint64_t time_ms = 0;
    std::from_chars(text.data(), text.data() + text.size(), time_ms);
    if (time_ms == 0) return;
    time_ms_ = time_ms;
    learned_at_ = clock_.now_since_boot();
  }
  /// A node has responded to GET /livez. If no response has named a time, the cluster is too old.
  void note_probe() {
    if (time_ms_ == 0) learned_at_ = clock_.now_since_boot();
  }

 private:
  const env::Clock& clock_;
  uint64_t time_ms_ = 0;
  std::optional<env::MonotonicTime> learned_at_;
};

}  // namespace multiraft::client
