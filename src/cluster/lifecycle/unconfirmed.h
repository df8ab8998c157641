#pragma once
// The nodes that may not enforce a change of access yet.

#include <cstdint>
#include <optional>
#include <vector>

#include "multiraft/types.h"

namespace multiraft::cluster {

struct Unconfirmed {
  std::vector<NodeId> nodes;  ///< Ascending.
  /// After this time, each of them either has the change or refuses users. 0: that is already so.
  /// Empty if nothing limits the time.
  std::optional<uint32_t> seconds_max = {};
};

}  // namespace multiraft::cluster
