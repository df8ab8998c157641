#pragma once
// Which addresses belong to this machine, or more exactly to the network namespace of the process.

#include <string>

namespace multiraft::env {

/// True for a numeric loopback or wildcard address, and for the address of an interface. False for
/// anything else, also for a name. Thread-safe. It notices new addresses within a second.
bool is_own_address(const std::string& numeric_host);

/// The same for the host of an Address, which may be empty or a name. A name must lead only to this
/// machine, so one that cannot be resolved does not count. May block for many seconds.
bool is_own_host(const std::string& host);

/// The name of this machine with its domain, as `hostname -f` prints it; the plain name if the
/// resolver does not know it. The first call may block for many seconds.
const std::string& full_host_name();

}  // namespace multiraft::env
