#pragma once
// Decides to which member of a group a client is redirected.

#include <cstdint>
#include <functional>
#include <span>
#include <vector>

#include "env/clock.h"
#include "nodes/contact_table.h"
#include "registry/types.h"
#include "service/service.h"

namespace multiraft::service {

/// Sorts the members in the order in which to try them: first those that this node hears from, then
/// unknown ones, then those that failed some time ago. Members that failed a moment ago are left
/// out; an empty result means that none is known to be alive. `turn` is a counter that distributes
/// clients among equal members. `leader` comes first, if it is a member and not dead.
std::vector<MemberAddress> order_for_redirect(std::vector<MemberAddress> members,
                                              const std::function<nodes::Contact(NodeId)>& contact,
                                              env::MonotonicTime now, uint64_t turn,
                                              NodeId leader = {});

/// Leaving replicas count too. The result is empty if the node is no member.
ReplicaId newest_replica_on(const registry::GroupRecord& group, NodeId node);

/// The order in which to try members. Leaving ones serve until their replacements have the state.
enum class RedirectChoice : uint8_t {
  kLeader,
  kStayingWithState,
  kLeavingWithState,
  kStaying,
  kLeaving,
  kMayRedirectBack
};

/// Ranks the member `other` for the node `self`, which lacks the state of the group. The nodes
/// in `with_state` have just confirmed that they have it.
RedirectChoice redirect_choice(const registry::GroupRecord& group, NodeId self, NodeId other,
                               NodeId leader, std::span<const NodeId> with_state);

}  // namespace multiraft::service
