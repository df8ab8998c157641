#pragma once
// The position of a watch over several ranges, as the id of an event (docs/formats/watch.md).

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "api/problem.h"
#include "base/limits.h"
#include "keyspace/watch/watches.h"

namespace multiraft::rest {

/// The client sends the text back in a header field, and its other fields need some space, too.
inline constexpr size_t kPositionBytesMax = limits::kHttpHeaderBytesMax - 2 * limits::kKiB;
/// No more ranges can fit into that, however short their borders are.
inline constexpr size_t kPositionRangesMax = kPositionBytesMax / 4;
/// The limits for a client that sends the id back in a body.
/// They admit every keyspace within the limits of the registry, also while scans divide its ranges.
inline constexpr size_t kLongPositionBytesMax = 32 * limits::kMiB;
inline constexpr size_t kLongPositionRangesMax = 2 * limits::kGroupsMax;
static_assert((limits::kBoundariesBytesMax + 16 * kLongPositionRangesMax) / 3 * 4 <
              kLongPositionBytesMax);

/// "17.bQ.25": revisions, with the borders between them in base64; or, for many ranges, a shorter
/// form that begins with "~". Never a plain number: clients take that for the index of one range.
std::string position_text(const keyspace::WatchPosition& position);
/// Also accepts a plain number, and the suffix of a span. nullopt unless it is a position for the
/// keys in [start, end).
std::optional<keyspace::WatchPosition> parse_position(std::string_view text,
                                                      const std::string& start,
                                                      const std::string& end);
/// What a parsed position counts in a memory budget.
size_t memory_bytes_of(const keyspace::WatchPosition& position);

/// The parts of an id that a client has sent. They point into it.
struct EventId {
  std::string_view history{};   ///< Empty if the id names none.
  std::string_view position{};  ///< For parse_position().
  bool names_span = false;      ///< parse_position() accepts it only for the span that it is from.
  uint64_t consumer = 0;        ///< Of a feed; 0 if the id names none.
};
/// nullopt if a part is empty or malformed.
std::optional<EventId> split_id(std::string_view id);
/// The beginning of an id that names this history.
std::string history_prefix(std::string_view history);

/// How the positions of a stream or a snapshot are written.
struct IdFormat {
  std::string prefix{};  ///< A history_prefix(), or empty.
  std::string suffix{};  ///< Names the span and a consumer, or is empty.
  bool is_long = false;  ///< The ids need not fit into a header.

  /// For snapshots and watches with checkpoints. The caller adds the prefix.
  static IdFormat of_span(const std::string& start, const std::string& end, uint64_t consumer = 0);
  /// nullopt if the client could not send the id back.
  std::optional<std::string> id_of(const keyspace::WatchPosition& position) const;
  /// The error for that case.
  api::Problem too_long() const;
};

}  // namespace multiraft::rest
