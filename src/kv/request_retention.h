#pragma once
// How long a group remembers a request with an idempotency key, however few there are.

#include <cstddef>
#include <cstdint>

#include "base/limits.h"
#include "base/small_limits.h"
#include "kv/types.h"

namespace multiraft::kv {

inline uint64_t request_retention_ms() {
  return limit_of("retention milliseconds", size_t{1'000} * limits::kIdempotencySeconds, 1'000);
}

/// True if a request with this time is forgotten at `now`.
inline bool is_request_overdue(WallTime time, WallTime now) {
  return time + request_retention_ms() <= now;
}

}  // namespace multiraft::kv
