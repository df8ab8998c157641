#pragma once
// A UDP socket in an executor.

#include <memory>

#include "env/network.h"
#include "env/posix/executor_core.h"
#include "env/posix/resolver.h"

namespace multiraft::env {

/// Binds on any thread and receives on the executor's. `resolver` must outlive the executor.
Result<std::unique_ptr<DatagramSocket>> open_datagrams(const std::shared_ptr<ExecutorCore>& core,
                                                       Resolver& resolver, const Address& address,
                                                       OnDatagram on_datagram);

}  // namespace multiraft::env
