#pragma once
// What other commands tell the user about revocations.

#include <string>

#include "cli/session.h"

namespace multiraft::cli {

/// Says whether removing this node revokes its certificate. Silent if security is off.
void explain_certificate_of_removed_node(Session& session, const std::string& node);
/// Names the rights that a recovery may have brought back. Silent if security is off.
void warn_of_rights_after_recovery(Session& session);

}  // namespace multiraft::cli
