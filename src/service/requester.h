#pragma once
// Names the user of a change to the registry, which checks that user again. Any thread.

#include <optional>

#include "admission/caller.h"
#include "registry/command.h"
#include "service/service.h"

namespace multiraft::service {

/// nullopt if the caller has presented nothing that the registry could withdraw. `role` is
/// what the change needs.
std::optional<registry::Requester> requester_of(const Caller& caller,
                                                auth::Role role = auth::Role::kOperator);

/// The error for a change that has failed. Its reason is kForbidden if the registry has denied it.
Error change_error(const Status& status);

}  // namespace multiraft::service
