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

/// These two judge only the text of a host, so they give the same result on every machine.
bool is_loopback_host(const std::string& host);
/// True unless the host is empty, a wildcard or loopback.
bool names_a_machine(const std::string& host);

}  // namespace multiraft::env
