#pragma once
// Whether a node should be given leaderships.

#include "base/task.h"
#include "env/executor.h"
#include "host/node_host.h"
#include "multiraft/types.h"
#include "registry/view.h"

namespace multiraft::cluster {

/// False for a node that is drained, leaving or unknown.
bool may_lead(const registry::RegistryView& view, NodeId node);

/// True for a node that is drained or leaving.
bool is_drained(const registry::RegistryView& view, NodeId node);

/// True if the member is close enough to this leader to take over from it.
bool keeps_up(const host::ReplicaStatus& leader, const raft::MemberProgress& member);

/// Asks another node. False if it does not answer soon, is about to stop, or its disk is nearly
/// full, or its disk or engine has stalled.
void ask_whether_fit_to_lead(host::NodeHost& host, NodeId node, env::Executor& reply_on,
                             Callback<void(bool)> done);

/// LoadQuery::from for a question about the node alone. Such a query brings no news of placement.
inline constexpr GroupId kAfterAllRanges{UINT64_MAX};

}  // namespace multiraft::cluster
