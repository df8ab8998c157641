#pragma once
// The scripted parts of the seeds with SharingClients. README.md describes them.

#include <cstdint>

#include "operators.h"
#include "range_clients.h"
#include "sharing_clients.h"

namespace multiraft::sim {

/// For a new cluster of Settings::upgrades: raises its version while transactions are undecided.
void upgrade_with_locks(Machines& machines, Operators& operators, SharingClients& clients);

/// For a cluster without faults. It judges the progress of transactions under contention, and the
/// locks of one whose home has lost its majority.
void run_sharing_drill(Machines& machines, Operators& operators, SharingClients& clients,
                       RangeClients& others, int64_t limit_ns);

}  // namespace multiraft::sim
