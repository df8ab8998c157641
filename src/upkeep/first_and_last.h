#pragma once
// The keys that one transaction needs in the same range.

#include <string>

namespace multiraft::upkeep {

struct FirstAndLast {
  std::string first;
  std::string last;  ///< Included.
};

}  // namespace multiraft::upkeep
