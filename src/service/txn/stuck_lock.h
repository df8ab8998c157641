#pragma once
// The refusal of a request that needs a key whose lock cannot end at present.

#include <string>
#include <string_view>

#include "multiraft/status.h"
#include "multiraft/types.h"

namespace multiraft::service {

inline constexpr std::string_view kStuckLockText =
    "one of the keys is locked by a transaction that cannot end, because its home, range ";

inline Status stuck_lock_status(GroupId home) {
  return {StatusCode::kUnavailable,
          std::string(kStuckLockText) + to_string(home) +
              ", is unreachable: bring a majority of that range back (see multiraftctl health), "
              "and try again"};
}

inline bool is_stuck_lock(const Status& status) {
  return status.code() == StatusCode::kUnavailable && status.message().starts_with(kStuckLockText);
}

}  // namespace multiraft::service
