#pragma once
// The clients through which a process reaches a Cluster.

#include <memory>

#include "backup/clients.h"
#include "cluster.h"
#include "process.h"

namespace multiraft::backup_sim {

/// Requests and responses take time, and can be lost. Both arguments outlive the result.
std::unique_ptr<backup::Clients> connect(Process& process, Cluster& cluster);

}  // namespace multiraft::backup_sim
