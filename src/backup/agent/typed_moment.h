#pragma once
// The moment that a user gives to --at, in any form that is not ambiguous. A pure function.

#include <absl/time/time.h>

#include <cstdint>
#include <string_view>

#include "multiraft/status.h"

namespace multiraft::agent {

struct Moment {
  enum class Form : uint8_t {
    kAbsolute,
    kFileName,  ///< The time in the name of a file or directory of a backup.
    kRelative,
  };

  Form form = Form::kAbsolute;
  uint64_t ms = 0;  ///< Since 1970, or for kRelative before the present.

  /// In milliseconds since 1970.
  uint64_t resolve(uint64_t now_ms) const;
};

/// Reads RFC 3339, the output of `date` and of Go, Unix times, the names in a continuous backup,
/// and relative times such as "10m ago". An abbreviation such as CST stands for several zones, so
/// it is accepted only if `local_zone` has it at that time. The error is kInvalidArgument.
Result<Moment> typed_moment(std::string_view text, const absl::TimeZone& local_zone);

}  // namespace multiraft::agent
