#include "cluster/members/former_leader.h"

#include <algorithm>

#include "base/sorted_ids.h"

namespace multiraft::cluster {

bool leads_former_group(const registry::RegistryView& view, GroupId group, ReplicaId leader,
                        const raft::ConfState& members) {
  const registry::GroupRecord* record = view.group(group);
  if (!record || record->member(leader)) return false;
  if (record->takeover || view.is_removed(group, leader)) return true;
  // The registry was restored from a copy that is older than this replica. A newer member that
  // is confirmed and that this leader does not know was confirmed by the leader of another history.
  return std::ranges::any_of(record->members, [&](const registry::MemberRecord& m) {
    return m.confirmed && !m.leaving && m.replica.serial() > leader.serial() &&
           !contains(members.voters, m.replica) && !contains(members.learners, m.replica);
  });
}

}  // namespace multiraft::cluster
