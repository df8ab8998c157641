#pragma once
// The commands that change the pins of a range and remove its saved rows (docs/formats/kv.md). They
// need Feature::kPins. Each one may be repeated.

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/limits.h"
#include "kv/command.h"
#include "kv/pins/pin.h"

namespace multiraft::kv {

inline constexpr size_t kTrimRowsMax = 1'000;
/// What new commands choose as RangeDescriptor::saving_limit_bytes.
inline constexpr size_t kSavingLimitBytes = 64 * limits::kMiB;

/// A consumer that acknowledges only checkpoints releases nothing until it has read its backlog. If
/// it is faster than the writers, they add less than that backlog meanwhile.
inline constexpr uint64_t kBacklogLimitFactor = 2;

/// The result is kNotInRange unless the range owns the span of `pin`, or the keys of `rows`.
struct PinCommand {
  /// The numbers are part of the format.
  enum class Action : uint8_t {
    /// Pins the keys of the span that this pin does not cover yet, at the revision of the entry.
    /// kTooLarge: the range or the owner has too many snapshots. If `pin` is compact, the existing
    /// parts become compact too, and keep their revisions.
    kAdd = 1,
    /// Moves the parts within the span to `pin.revision`. A feed never moves back. An open snapshot
    /// becomes readable. kEnded: the pin does not cover the span, or cannot have that revision.
    kAdvance = 2,
    kRenew = 3,  ///< Sets the expiry time of a snapshot. kEnded: it does not cover the span.
    /// Removes the parts that overlap the span. If `pin.expires_at` is set, it removes only those
    /// that expire by then, so that it cannot undo a renewal.
    kDrop = 4,
    /// Removes `rows`, which KvReader::inspect_history() has found to be garbage. A `pin.revision`
    /// says that no other saved rows remained at RangeDescriptor::saved_through of that value.
    kTrim = 5,
    // -- These are for feeds, and need Feature::kCompactFeeds.
    /// Like kAdvance, but first divides the parts at the ends of the span if they are not too many.
    kAdvanceKeys = 8,
    /// Lets the feed hold kBacklogLimitFactor times the limit of the range until `pin.expires_at`.
    kExtend = 9,
    /// Like kAdvanceKeys, for the keys of one consumer of a shared feed, so it divides the parts
    /// however many they are. kTooLarge: kPinBytesMax forbids that. It needs Feature::kSharedFeeds.
    kAdvanceShare = 10,
  };
  Action action = Action::kAdd;
  Pin pin{};                        ///< For kTrim, its span is that of the range, and its id is 1.
  std::vector<std::string> rows{};  ///< At most kTrimRowsMax.
  /// If not 0, it becomes RangeDescriptor::saving_limit_bytes. It needs Feature::kSavingLimits.
  uint32_t saving_limit_bytes = 0;
  friend bool operator==(const PinCommand&, const PinCommand&) = default;
};

SharedBytes encode_pin_command(const PinCommand& command);
/// nullopt if the payload is another command, or malformed.
std::optional<PinCommand> decode_pin_command(std::string_view payload);

/// The same command, which also sets the range's saving limit.
SharedBytes with_saving_limit(PinCommand command);
/// True for PinCommand::Action::kAdd. Like the next functions, it reads only the command's head.
bool adds_pin(std::string_view payload);
bool sets_saving_limit(std::string_view payload);
bool has_snapshot_facts(std::string_view payload);
/// True for a command that needs Feature::kCompactFeeds.
bool needs_compact_feeds(std::string_view payload);
bool needs_shared_feeds(std::string_view payload);

inline bool is_pin_command(std::string_view payload) {
  return payload.size() > 1 && payload[0] == kCommandVersion &&
         payload[1] == static_cast<char>(CommandKind::kPin);
}

}  // namespace multiraft::kv
