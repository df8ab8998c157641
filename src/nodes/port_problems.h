#pragma once
// The entry of SelfReport::port_problems that reports refused connections.

#include <string_view>

namespace multiraft::nodes {

/// The entry begins with this text, which is part of the report's format, and then names the
/// stores.
inline constexpr std::string_view kRefusedConnectionsPrefix =
    "etcd stores that have refused connections in the last minute: ";

}  // namespace multiraft::nodes
