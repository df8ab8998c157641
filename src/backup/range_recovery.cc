#include "backup/range_recovery.h"

#include <algorithm>

#include "base/range_groups.h"

namespace multiraft::backup {

bool has_range_recovery(const registry::RegistryView& before, const registry::RegistryView& after) {
  // A recovery supersedes all serial numbers that were used before it, whatever their nodes.
  const uint32_t last_serial = before.next_serial() - 1;
  const auto is_recovered = [&](GroupId range) {
    const ReplicaId replica = ReplicaId::make(NodeId(1), last_serial);
    return after.is_superseded(range, replica) && !before.is_superseded(range, replica);
  };
  bool is_found = false;
  before.ranges().for_each([&](const auto& range) { is_found |= is_recovered(range.group); });
  // A range may have been split off and lost between the two states, so that neither lists it. Its
  // id is made from a serial number of that period.
  constexpr uint64_t kSerialsMax = uint64_t{1} << 22;
  const uint64_t end = std::min<uint64_t>(after.next_serial(), last_serial + kSerialsMax);
  for (uint64_t serial = last_serial; serial < end && !is_found; ++serial) {
    const GroupId range(kFirstRangeGroup.value + serial);
    is_found = after.group(range) == nullptr && is_recovered(range);
  }
  return is_found;
}

}  // namespace multiraft::backup
