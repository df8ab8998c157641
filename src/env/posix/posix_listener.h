#pragma once
// The listening TCP sockets of one address, in an executor.

#include <memory>

#include "env/network.h"
#include "env/posix/executor_core.h"

namespace multiraft::env {

/// Binds and listens, on any thread. Accepts on the executor's thread.
Result<std::unique_ptr<Listener>> open_listener(const std::shared_ptr<ExecutorCore>& core,
                                                const Address& address,
                                                Callback<void(std::unique_ptr<Stream>)> on_accept);

}  // namespace multiraft::env
