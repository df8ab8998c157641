#pragma once
// Lets tests that sweep over all crash points, bytes or seeds take a sample instead.

#include <algorithm>
#include <cstdint>
#include <cstdlib>

namespace multiraft {

/// Every how many cases a sweep takes one: MULTIRAFT_TEST_STRIDE (scripts/sanitize), or else 1.
inline uint64_t test_stride() {
  const char* const text = std::getenv("MULTIRAFT_TEST_STRIDE");
  return text ? std::max<uint64_t>(1, std::strtoull(text, nullptr, 10)) : 1;
}

}  // namespace multiraft
