#pragma once
// Orders the states of the registry, also across a group 0 that was created again.

#include <compare>
#include <cstdint>

namespace multiraft::cluster {

struct RegistryMark {
  uint32_t restorations = 0;  ///< See RegistryView::restorations().
  uint64_t version = 0;       ///< See RegistryView::version().
  friend auto operator<=>(const RegistryMark&, const RegistryMark&) = default;
};

}  // namespace multiraft::cluster
