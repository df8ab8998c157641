#pragma once
// Names of roles, as scenario files and traces of simulations print them.

#include <string_view>

#include "base/assert.h"
#include "raft/types.h"

namespace multiraft::raft {

inline std::string_view role_name(Role role) {
  switch (role) {
    case Role::kFollower:
      return "StateFollower";
    case Role::kPreCandidate:
      return "StatePreCandidate";
    case Role::kCandidate:
      return "StateCandidate";
    case Role::kLeader:
      return "StateLeader";
  }
  MR_UNREACHABLE("role");
}

}  // namespace multiraft::raft
