#pragma once
// Creates sockets that are bound to an address of this machine.

#include <vector>

#include "env/network.h"
#include "env/posix/unique_fd.h"

namespace multiraft::env {

enum class SocketKind : uint8_t { kListener, kDatagrams };

/// Returns non-blocking sockets with the same port, one for each address of the host that this
/// machine has; a listener also listens. Without a host there is one for all interfaces, IPv4 and
/// IPv6. Errors name the address and the reason: kInvalidArgument if this process may never use it,
/// otherwise kUnavailable.
Result<std::vector<UniqueFd>> bind_sockets(const Address& address, SocketKind kind);

}  // namespace multiraft::env
