#pragma once
// Translates the flags of the process into options for the parts of its node.

#include <cstdint>

#include "cluster/controller.h"
#include "env/clock.h"
#include "host/options.h"
#include "node/node.h"
#include "server/disk_budget.h"
#include "server/options.h"

namespace multiraft::server {

cluster::ControllerOptions controller_options(const ServerOptions& flags);
/// Without the number of workers and connections.
host::HostOptions host_options(const ServerOptions& flags, const DiskBudget& disk);
/// The time until a silent node is suspected determines how often nodes are probed and how long
/// they may object. The clock must outlive the node.
node::GossipOptions gossip_options(const ServerOptions& flags, uint64_t disk_total_bytes,
                                   env::Clock& clock);

}  // namespace multiraft::server
