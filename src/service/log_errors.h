#pragma once
// Why a range refuses an append (kv/append.h). Nothing was applied in either case.

#include <string_view>

#include "service/service.h"

namespace multiraft::service {

inline constexpr std::string_view kLogBlocked = "log_blocked";
/// The router removes the boundary, and retries.
inline constexpr std::string_view kLogDivided = "log_divided";

inline Error log_blocked_error() {
  return {StatusCode::kConflict,
          "the prefix has keys that begin like the entries of a log, but are not below its next "
          "entry, so readers could miss that entry. Scan the prefix followed by \"00\", and delete "
          "or move those keys, or append to another prefix. If they are entries, check the clocks",
          {},
          kLogBlocked};
}

inline Error log_divided_error() {
  return {StatusCode::kConflict,
          "the next entry of this log belongs to another range: send the append to /v1/txn",
          {},
          kLogDivided};
}

}  // namespace multiraft::service
