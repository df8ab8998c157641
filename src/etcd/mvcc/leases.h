#pragma once
// The commands about leases. A store has no clock: its leader says when a lease has expired.

#include <cstdint>
#include <span>

#include "etcd/mvcc/writer.h"

namespace multiraft::mvcc {

void run_grant(Writer& writer, const etcdserverpb::LeaseGrantRequest& request);
void run_revoke(Writer& writer, const etcdserverpb::LeaseRevokeRequest& request);
/// Uses only the ids.
void run_renew(Writer& writer, std::span<const Lease> leases);
void run_expire(Writer& writer, std::span<const Lease> leases);

}  // namespace multiraft::mvcc
