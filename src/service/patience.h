#pragma once
// Passes the limits that a client has set for its request on to the host.

#include <cstdint>

#include "admission/account.h"
#include "base/crc32c.h"
#include "host/node_host.h"

namespace multiraft::service {

/// The value of host::Patience::tenant. It depends only on the name, so that a leader counts the
/// writes of a tenant together, whichever nodes have forwarded them.
inline uint64_t host_tenant_of(const admission::Tenant& tenant) {
  return (uint64_t{1} << 63) | crc32c(tenant.name());
}

inline host::Patience patience_of(const admission::Account& account) {
  return {account.due().value_or(host::Patience::kNever),
          account.leader_wait_ns().value_or(host::Patience::kForever), /*may_forward=*/true,
          host_tenant_of(account.tenant())};
}

/// Like a local read for which a follower does not catch up. But if the replica knows no leader and
/// the client has limited its wait for one, that wait takes place now. A weak replica without a
/// leader refuses. Use it before a request enters a queue that cannot see whether the group has a
/// leader.
void await_leader(host::NodeHost& host, const admission::Account& account, GroupId group,
                  Callback<void(host::ReadPermit)> done);

}  // namespace multiraft::service
