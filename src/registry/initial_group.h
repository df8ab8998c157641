#pragma once
// A cluster may be created without any explicit group.

#include <cstdint>

namespace multiraft::registry {

/// From this cluster version on, Bootstrap::initial_group may be 0. Earlier releases refuse that
/// command, so their replicas of the registry would stay empty.
inline constexpr uint32_t kNoInitialGroupVersion = 6;

}  // namespace multiraft::registry
