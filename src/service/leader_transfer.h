#pragma once
// Transfers the leadership of a group to another member.

#include <memory>

#include "base/task.h"
#include "env/clock.h"
#include "env/executor.h"
#include "host/node_host.h"
#include "multiraft/status.h"
#include "multiraft/types.h"
#include "registry/view.h"

namespace multiraft::service {

/// The result, and the leader of the group as far as this node knows.
struct TransferResult {
  /// kNotFound: no replica here. kNotLeader: only the leader can do this. kConflict: the target
  /// does not vote, is drained, is silent or is too far behind. kUnknownOutcome: it was told to
  /// take over, but has not done so in time.
  Status status;
  NodeId leader;
};

/// Calls `done` when `to` leads the group. If `to` is 0 the best voter is chosen. On the thread of
/// `executor`, where `done` is called as well.
void transfer_leadership(host::NodeHost& host, env::Executor& executor, env::Clock& clock,
                         std::shared_ptr<const registry::RegistryView> registry, GroupId group,
                         NodeId to, Callback<void(TransferResult)> done);

}  // namespace multiraft::service
