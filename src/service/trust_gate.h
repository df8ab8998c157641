#pragma once
// Keeps the results of replicas that may be wrong from clients (registry/replica_trust.h). Reads
// pass through NodeServiceContext::read_trusted(). Any thread.

#include <string_view>

#include "cluster/controller.h"
#include "host/results.h"
#include "multiraft/status.h"
#include "registry/replica_trust.h"

namespace multiraft::service {

/// Takes no lock while no group differs.
inline registry::ReplicaTrust trust_in(const cluster::Controller& controller, GroupId group,
                                       NodeId node) {
  if (!controller.has_differing_groups()) return registry::ReplicaTrust::kTrusted;
  return registry::trust_in(*controller.view(), group, node);
}

/// kUnavailable, with advice.
Status tie_status(GroupId group);

/// True if the client learns something about the keys, as with a condition or a transaction. The
/// steps that end a transaction do not count, because other ranges hold locks until then.
bool reveals_state(std::string_view command);

/// Makes the outcome of a write unknown if it comes from a leader whose state may be wrong. The
/// other replicas may have decided its conditions differently.
void distrust_result(const cluster::Controller& controller, GroupId group, std::string_view command,
                     host::WriteResult& result);

}  // namespace multiraft::service
