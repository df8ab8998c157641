#pragma once
// From a state machine, as the host hands it out, to the keys in it.

#include <memory>

#include "kv/kv_engine.h"

namespace multiraft::kv {

/// `machine` must come from a KvEngine: that of any group but group 0 on a key-value node.
inline std::shared_ptr<const KvReader> reader_of(const StateMachine& machine) {
  return static_cast<const KvStateMachine&>(machine).reader();
}

}  // namespace multiraft::kv
