#pragma once
// Passes the limits that a client has set for its request on to the host.

#include "admission/account.h"
#include "host/node_host.h"

namespace multiraft::service {

inline host::Patience patience_of(const admission::Account& account) {
  return {account.due().value_or(host::Patience::kNever),
          account.leader_wait_ns().value_or(host::Patience::kForever), /*may_forward=*/true,
          account.tenant().id()};
}

/// Like a local read. But if the replica knows no leader and the client has limited its wait for
/// one, that wait takes place now. Use it before a request enters a queue that cannot see whether
/// the group has a leader.
void await_leader(host::NodeHost& host, const admission::Account& account, GroupId group,
                  Callback<void(host::ReadPermit)> done);

}  // namespace multiraft::service
