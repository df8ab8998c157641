#pragma once
// The times of restore points as text. All are milliseconds since 1970.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "env/clock.h"
#include "multiraft/status.h"

namespace multiraft::agent {

uint64_t wall_ms(env::Clock& clock);

/// "2031-01-31T12:00:00.000Z".
std::string time_text(uint64_t time_ms);
/// Reads RFC 3339, and the similar forms that `date` and logs print. A time without a zone is
/// refused, because a guess would restore a state that is hours away.
Result<uint64_t> typed_time(std::string_view text);
/// "45 s", "12 min", "3 h" or "9 days", rounded down.
std::string rough_duration(uint64_t duration_ms);

/// "20310131T120000.000Z", which sorts by time and is a valid file name everywhere.
std::string compact_time(uint64_t time_ms);
std::optional<uint64_t> parse_compact_time(std::string_view text);

}  // namespace multiraft::agent
