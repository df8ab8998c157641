#pragma once
// What the hashes of a group's members at one checkpoint mean. A pure function.

#include <cstdint>
#include <map>
#include <vector>

#include "multiraft/types.h"
#include "raft/types.h"

namespace multiraft::upkeep {

/// Reported in place of a hash by a member whose state is damaged. It agrees with nobody.
inline constexpr uint64_t kDamagedState = 0;

struct Verdict {
  bool complete = false;       ///< All members have reported.
  bool majority = false;       ///< Most voters agree with each other.
  bool disputed = false;       ///< Those that have reported disagree, and the others must decide.
  std::vector<NodeId> differ;  ///< Those not in the majority; without one, all.

  /// A member that is away for long must not prevent the comparison of the others.
  bool known() const { return majority || complete; }
};

Verdict judge(const std::map<NodeId, uint64_t>& hashes, const raft::ConfState& conf);

}  // namespace multiraft::upkeep
