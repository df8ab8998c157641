#pragma once
// The client through which a process reaches a cluster.

#include <cstdint>
#include <memory>

#include "multiraft/client.h"
#include "process.h"
#include "site.h"

namespace multiraft::backup_sim {

/// Requests and responses take time, and can be lost. Both references outlive the result.
std::unique_ptr<client::Client> connect(Process& process, const Site& site, int64_t timeout_ns);

}  // namespace multiraft::backup_sim
