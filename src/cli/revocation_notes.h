#pragma once
// What other commands tell the user about revocations.

#include <string>
#include <vector>

#include "cli/session.h"

namespace multiraft::cli {

/// Returns the exit status of a command that has ended with `exit`. If it has withdrawn access that
/// some node may still give, says so and returns Exit::kUnhealthy.
Exit conclude_withdrawal(Session& session, Exit exit);
/// A node that handles its own removal exits without waiting for confirmations. Call this with the
/// response that has described `node`, before the removal. Returns the API addresses of the nodes
/// to ask instead, or none if that is not needed.
std::vector<std::string> witnesses_of_removal(Session& session, const std::string& node,
                                              const client::Response& described);
/// Asks one of them, and returns the exit status as conclude_withdrawal() does.
Exit confirm_removal(Session& session, const std::vector<std::string>& witnesses);
/// Says whether removing this node revokes its certificate, and returns true if the node is known
/// to keep its access. Silent if security is off.
bool explain_certificate_of_removed_node(Session& session, const std::string& node);
/// Names the rights that a recovery may have brought back, and the `removed` nodes whose keys it
/// has not revoked. Silent if security is off.
void warn_of_rights_after_recovery(Session& session, const json::array& removed);

}  // namespace multiraft::cli
