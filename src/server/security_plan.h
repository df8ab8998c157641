#pragma once
// Translates the flags and the limits of the process into the settings of its security.

#include <cstddef>
#include <cstdint>

#include "security/node_security.h"
#include "server/options.h"

namespace multiraft::server {

/// `descriptors_max`: the limit for open files.
security::NodeSecurityOptions security_options(const ServerOptions& flags,
                                               uint64_t descriptors_max);

/// How many of `planned` client connections remain with TLS. Unfinished handshakes need
/// descriptors, and each connection needs more memory.
size_t tls_connections_max(size_t planned, uint64_t descriptors_max, uint64_t budget_bytes);

/// True if other machines may be able to connect to this listen address.
bool is_beyond_loopback(const env::Address& address);

/// The host names that all ports accept. Empty: any name.
std::vector<std::string> allowed_hosts(const ServerOptions& flags);

}  // namespace multiraft::server
