#pragma once
// The registry as of its last applied entry, for readers that encode it themselves.

#include <memory>

#include "multiraft/state_machine.h"
#include "registry/view.h"

namespace multiraft::registry {

struct AppliedState {
  std::shared_ptr<const RegistryView> view;
  LogIndex index;
  Term term;
};

/// `machine` must have been opened by a RegistryEngine.
AppliedState applied_state_of(const StateMachine& machine);

}  // namespace multiraft::registry
