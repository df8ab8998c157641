#pragma once
// A connected TCP socket in an executor.

#include <memory>

#include "env/network.h"
#include "env/posix/executor_core.h"
#include "env/posix/socket_address.h"
#include "env/posix/unique_fd.h"

namespace multiraft::env {

/// Takes over a connected, non-blocking socket, on the executor's thread. An error means that epoll
/// has no memory or watches left.
Result<std::unique_ptr<Stream>> adopt_stream(const std::shared_ptr<ExecutorCore>& core, UniqueFd fd,
                                             const SocketAddress& remote);

}  // namespace multiraft::env
