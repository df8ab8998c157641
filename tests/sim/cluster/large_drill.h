#pragma once
// `multiraft_sim --nodes N --ranges R`: judges a large cluster at a tenth of its ranges and at all.

#include <cstdint>
#include <string>

namespace multiraft::sim {

struct LargeDrill {
  uint64_t seed = 1;
  uint64_t nodes = 0;
  uint64_t ranges = 0;
  bool has_trace = false;
};

/// Prints its figures, and returns the first violation or an empty string.
std::string run_large_drill(const LargeDrill& drill);

}  // namespace multiraft::sim
