#include "registry/lost_disks.h"

#include <cstddef>

#include "registry/rules.h"

namespace multiraft::registry {

std::string why_disk_is_needed(const RegistryView& view, NodeId node) {
  const auto has_its_disk = [&view](ReplicaId replica) {
    const NodeRecord* record = view.node(replica.node());
    return record != nullptr && replica.serial() > record->serial_floor;
  };
  for (const GroupId id : view.groups_of(node)) {
    const GroupRecord& group = *view.group(id);
    if (group.is_reserved()) continue;
    size_t voters = 0;
    size_t remaining = 0;
    bool loses_voter = false;
    // A voter that leaves counts towards the quorum until the group has removed it, and its
    // successor counts only once the group has confirmed it.
    for (const MemberRecord& member : group.members) {
      if (!member.voter || !member.confirmed) continue;
      ++voters;
      if (!has_its_disk(member.replica)) continue;
      if (member.replica.node() == node) {
        loses_voter = true;
      } else {
        ++remaining;
      }
    }
    if (!loses_voter || 2 * remaining > voters) continue;
    return "without the disk of " + node_text(node) + ", " + group_text(id) + " would keep " +
           std::to_string(remaining) + " of its " + std::to_string(voters) +
           " voters, which is no majority";
  }
  return {};
}

}  // namespace multiraft::registry
