#pragma once
// One write of a rollback's plan.

#include <cstdint>
#include <optional>
#include <string>

#include "kv/types.h"

namespace multiraft::agent {

struct PlannedWrite {
  std::string key{};
  kv::Revision replaces{};             ///< The ETag that the plan has seen. 0: there was no key.
  std::optional<std::string> value{};  ///< Nothing deletes the key.
  uint64_t expires_ms = 0;             ///< Since 1970. 0: never.
  bool is_expiring = false;  ///< The replaced key has expired, so it may be gone by the write.
};

}  // namespace multiraft::agent
