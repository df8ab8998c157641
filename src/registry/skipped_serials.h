#pragma once
// The serial numbers of replicas that a restoration of group 0 skips.

#include <cstdint>

#include "registry/view.h"

namespace multiraft::registry {

/// More than a group 0 could have used before the surviving node learned of it.
inline constexpr uint32_t kSerialsSkipped = 1'000'000;

/// True if the replica was created by a group 0 that `view` has replaced, and which has used the
/// lowest of the skipped numbers. The highest ones do not count, because another restoration from
/// an older copy uses them.
inline bool is_of_replaced_registry(const RegistryView& view, ReplicaId replica) {
  const uint32_t later = replica.serial() + kSerialsSkipped / 2;
  return later > replica.serial() &&
         view.precedes_restoration(ReplicaId::make(replica.node(), later));
}

}  // namespace multiraft::registry
