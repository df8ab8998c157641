#pragma once
// Which role a change of an etcd store needs. The role follows the effect: an operator may not do
// anything that reveals values, discards data, or takes a store away from its clients.

#include "registry/view.h"
#include "service/administration.h"
#include "service/authorization.h"

namespace multiraft::service {

/// True if the role depends on the registry, which the caller should then bring up to date.
bool concerns_stores(const Change& change);

/// Refuses the change of a store if it has an effect that only an admin may cause, and names it.
Refusal authorize_store_effects(const Caller& caller, const Change& change,
                                const registry::RegistryView& view);

}  // namespace multiraft::service
