#pragma once
// When group 0 is created again, it skips the serial numbers that the lost group 0 may have used.

#include <cstdint>

#include "registry/view.h"

namespace multiraft::registry {

/// More than a group 0 could have used before the surviving node learned of it.
inline constexpr uint32_t kSerialsSkipped = 1'000'000;

/// True if the replica was created by a lost group 0 that `view` has replaced. That group has used
/// only the lower half of the skipped numbers. A number in the upper half comes from a separate
/// recovery that began with an older copy of the registry.
inline bool is_of_replaced_registry(const RegistryView& view, ReplicaId replica) {
  const uint32_t later = replica.serial() + kSerialsSkipped / 2;
  return later > replica.serial() &&
         view.precedes_restoration(ReplicaId::make(replica.node(), later));
}

}  // namespace multiraft::registry
