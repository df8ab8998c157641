#pragma once
// The position of a watch over several ranges, as the id of an event (docs/formats/watch.md).

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "base/limits.h"
#include "keyspace/watch/watches.h"

namespace multiraft::rest {

/// The client sends the text back in a header field, and its other fields need some space, too.
inline constexpr size_t kPositionBytesMax = limits::kHttpHeaderBytesMax - 2 * limits::kKiB;
/// No more ranges can fit into that, however short their borders are.
inline constexpr size_t kPositionRangesMax = kPositionBytesMax / 4;

/// "17.bQ.25": revisions, with the borders between them in base64; or, for many ranges, a shorter
/// form that begins with "~". Never a plain number: clients take that for the index of one range.
std::string position_text(const keyspace::WatchPosition& position);
/// Also accepts a plain number. nullopt unless it is a position for the keys in [start, end).
std::optional<keyspace::WatchPosition> parse_position(std::string_view text,
                                                      const std::string& start,
                                                      const std::string& end);

}  // namespace multiraft::rest
