#pragma once
// Random faults are mostly too short to leave a node's copy of the registry behind. So this drill
// withdraws a guest's access in the recovered cluster, while one node cannot follow the registry.

#include <cstdint>

#include "user_admin.h"

namespace multiraft::sim {

/// Runs in half of the seeds with users. It leaves the cluster settled, within `limit_ns`.
void run_access_drill(Machines& machines, Operators& operators, HttpClients& clients,
                      UserAdmin& admin, int64_t limit_ns);

}  // namespace multiraft::sim
