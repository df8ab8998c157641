#pragma once
// Random bits from the kernel. They need no descriptor, and differ in a forked child.

#include <sys/random.h>

#include <cerrno>
#include <cstdint>

#include "base/assert.h"

namespace multiraft::env {

inline uint64_t system_random_u64() {
  uint64_t bits = 0;
  // Eight bytes are always returned at once, but the first call after boot may be interrupted.
  while (::getrandom(&bits, sizeof bits, 0) != sizeof bits) MR_ASSERT(errno == EINTR);
  return bits;
}

}  // namespace multiraft::env
