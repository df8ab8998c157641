#pragma once
// What other commands tell the user about revocations.

#include <cstdint>
#include <string>
#include <vector>

#include "cli/session.h"

namespace multiraft::cli {

/// Returns the exit status of a command that has ended with `exit`. If it has withdrawn access that
/// some node may still give, says so and returns Exit::kUnhealthy. A removal withdraws only the key
/// of `removed_node`, so that node need not confirm it.
Exit conclude_withdrawal(Session& session, Exit exit, const std::string& removed_node = {});
/// A node that is removed from a secure cluster cannot collect confirmations, because the others
/// refuse its key. So if `node` itself has sent `response`, this moves the session to another node.
/// Returns false if none of them responds.
bool avoid_removed_node(Session& session, const std::string& node,
                        const client::Response& response);
/// Says whether removing this node revokes its certificate, and returns true if the node may keep
/// its access. Silent if security is off.
bool explain_certificate_of_removed_node(Session& session, const std::string& node);
/// Names the rights that a recovery may have brought back, and the `removed` nodes whose keys it
/// has not revoked. Silent if security is off.
void warn_of_rights_after_recovery(Session& session, const std::vector<uint64_t>& removed);

}  // namespace multiraft::cli
