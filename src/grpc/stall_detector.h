#pragma once
// Finds calls whose clients do not read their responses, so that their memory can be freed.

#include <cstddef>
#include <cstdint>
#include <utility>

#include "grpc/served_call.h"

namespace multiraft::grpc {

/// One per call. Its transport calls check() every kIntervalNs while the result is kWaiting.
class StallDetector {
 public:
  static constexpr int64_t kIntervalNs = 10 * env::kSecond;

  enum class State : uint8_t {
    kHarmless,
    kWaiting,  ///< The call holds memory for its client.
    kStalled,  ///< The client has taken nothing for a minute.
  };

  State check(const ServedCall& call) {
    const bool has_moved = std::exchange(taken_bytes_, call.taken_bytes()) != call.taken_bytes();
    const bool holds_memory = call.unsent_bytes() > (call.outcome() ? 0 : kOpenStreamBytesMax);
    idle_checks_ = holds_memory && !has_moved ? idle_checks_ + 1 : 0;
    if (!holds_memory) return State::kHarmless;
    return idle_checks_ < kIdleChecksMax ? State::kWaiting : State::kStalled;
  }

 private:
  static constexpr int kIdleChecksMax = 6;
  /// A stream that is still open may hold this much for any time, so a slow watcher keeps its
  /// watch.
  static constexpr size_t kOpenStreamBytesMax = size_t{256} * 1024;

  uint64_t taken_bytes_ = 0;
  int idle_checks_ = 0;
};

}  // namespace multiraft::grpc
