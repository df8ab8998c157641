#pragma once
// Replaces the secrets of an admin directory in three steps. Nodes work together as long as all
// their files come from two neighbouring steps.

#include <cstdint>
#include <optional>
#include <string>

#include "env/env.h"
#include "multiraft/status.h"

namespace multiraft::security {

enum class RotationStep : uint8_t {
  kTrustNew = 1,  ///< The new secrets are accepted besides the old ones.
  kUseNew = 2,    ///< The new secrets are used, and the old ones are still accepted.
  kDropOld = 3,
};

enum class RotationScope : uint8_t {
  kCluster,      ///< The node CA (if there is a ca.key), the gossip key and the admin token.
  kWithClients,  ///< Also the client CA, which ends all certificates that it has issued.
};

Result<RotationStep> next_rotation_step(env::FileSystem& fs, const std::string& directory);

/// Takes the next step. The first step fixes the scope, and every step returns it. If a step is
/// interrupted, the files stay usable, and the next call completes it with the same new secrets.
/// Without `wanted`, a new rotation includes the client CA if the directory has its key.
Result<RotationScope> take_rotation_step(env::Environment& env, const std::string& directory,
                                         std::optional<RotationScope> wanted = {});

}  // namespace multiraft::security
