#pragma once
// How long a group remembers a request with an idempotency key.

#include <cstddef>
#include <cstdint>

#include "base/limits.h"
#include "base/small_limits.h"
#include "kv/types.h"

namespace multiraft::kv {

/// However few requests there are, none stays for longer.
inline uint64_t request_retention_ms() {
  return limit_of("retention milliseconds", size_t{1'000} * limits::kIdempotencySeconds, 1'000);
}

/// True if a request with this time is forgotten at `now`.
inline bool is_request_overdue(WallTime time, WallTime now) {
  return time + request_retention_ms() <= now;
}

/// With Stamp::keeps_long, a busy group keeps its requests for this long. That is four times the
/// default timeout of the client libraries, and a margin for the steps of the horizon.
inline uint64_t long_retention_ms() { return limit_of("long milliseconds", 125'000, 100); }

/// True if a request with this time is within long_retention_ms().
inline bool is_request_young(WallTime time, WallTime now) {
  // A time that is far ahead comes from a clock that has been set back since.
  return now < time + long_retention_ms() && time < now + long_retention_ms();
}

}  // namespace multiraft::kv
