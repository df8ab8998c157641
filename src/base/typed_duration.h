#pragma once
// The one parser of durations, for flags, options, query parameters and imported files.

#include <cstdint>
#include <string_view>

#include "multiraft/status.h"

namespace multiraft {

/// Returns the nanoseconds of a duration such as "500ms", "1.5h", "1m30s" or "7d". A day has 24
/// hours, and a whole number without a unit means seconds. The error is kInvalidArgument.
Result<int64_t> typed_duration(std::string_view text);

/// The same in seconds, for a duration that must not have a fraction of a second.
Result<uint64_t> typed_seconds(std::string_view text);

}  // namespace multiraft
