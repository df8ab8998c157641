#pragma once
// Translates the flags and the limits of the process into the settings of its security.

#include <cstddef>
#include <cstdint>

#include "env/posix/posix_env.h"
#include "http/hosts.h"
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

/// True if the node serves requests without credentials: it has no security, or is permissive.
bool is_open(const ServerOptions& flags);
/// An open node serves only its own machine, unless it has -insecure.
env::Reach reach_of(const ServerOptions& flags);
/// kInvalidArgument if the node serves only its own machine, but its flags or its state directory
/// name another one. Writes nothing.
Status check_reach(const ServerOptions& flags, env::Environment& env);
/// kConflict if the node needs -init before it can start. Writes nothing.
Status check_initialized(const ServerOptions& flags, env::FileSystem& fs);

/// The host names that all ports accept, and what they do about others.
std::vector<std::string> host_names(const ServerOptions& flags);
http::UnknownHosts unknown_hosts(const ServerOptions& flags);

}  // namespace multiraft::server
