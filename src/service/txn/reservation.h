#pragma once
// What a client asks for if it wants its turn at some keys. LockQueue keeps reservations.

#include <cstdint>

#include "multiraft/types.h"

namespace multiraft::service {

struct Reservation {
  static constexpr uint64_t kIdMax = INT64_MAX;
  static constexpr uint32_t kHoldMsMax = 2'000;
  /// A client can claim no greater age, so it cannot stay ahead of all others.
  static constexpr uint32_t kAgeMsMax = 60'000;

  uint64_t id = 0;
  uint32_t hold_ms = 0;
  uint32_t age_ms = 0;
  /// Set while that node still queues for other ranges. It then shortens the reservation.
  NodeId coordinator{};
};

}  // namespace multiraft::service
