#pragma once
// The commands of write fences (write_fences.h, docs/formats/kv.md). They need
// Feature::kWriteFences. Each one may be lost, repeated or late.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "base/limits.h"
#include "kv/command.h"
#include "kv/write_fences.h"

namespace multiraft::kv {

class TxnTable;
struct RangeDescriptor;

/// One entry ends with the key that brings the replaced values to this size. It thus stays below
/// kSavingLimitBytes, and does not make the range drop its feeds and snapshots.
inline constexpr size_t kFenceReplacedBytesMax = 32 * limits::kMiB;

/// An unconditional write of a fence's holder.
struct FenceWrite {
  static constexpr size_t kEncodedBytesMin = 13;
  std::string_view key;
  std::optional<std::string_view> value{};  ///< nullopt deletes the key.
  WallTime expires_at{};                    ///< 0: never.
  friend bool operator==(const FenceWrite&, const FenceWrite&) = default;
};

/// The result is kNotInRange unless the range owns the span of `mark`. It is kEnded, and nothing
/// changes, if the fence was lifted, belongs to a later holder, or is broken for this one.
struct FenceCommand {
  /// The numbers are part of the format.
  enum class Action : uint8_t {
    /// Closes the span, or takes it over from an earlier holder. A phase never goes back. kLocked:
    /// the span is closed, but transactions or a cut are still using it. kWriteFenced: another
    /// fence is in the way.
    kPlace,
    /// Like kPlace, but kEnded unless this holder has closed the whole span before. So it proves
    /// that no client has written there since.
    kAdvance,
    kLift,  ///< Opens all keys of the fence in this range, for any holder.
    /// Applies `writes` if the holder has the span in phase kAll. If they replace too much, the
    /// value of the one result is the first key of the rest.
    kWrite,
  };
  Action action = Action::kPlace;
  FenceMark mark{};
  std::vector<FenceWrite> writes{};  ///< For kWrite: in the span, with strictly ascending keys.
  /// For kWrite: kTooLarge if the keys and values would become larger in total. Such a command is
  /// accepted when a disk or a range is full.
  bool must_not_grow = false;
  friend bool operator==(const FenceCommand&, const FenceCommand&) = default;
};

/// Checks their order, and the limits of a transaction. kInvalidArgument says what is wrong.
Status check_fence_writes(const std::vector<FenceWrite>& writes);

SharedBytes encode_fence_command(const FenceCommand& command);
/// nullopt if the payload is another command, or malformed. Views point into the payload.
std::optional<FenceCommand> decode_fence_command(std::string_view payload);
/// The command for a part of its span.
FenceCommand fence_command_within(FenceCommand command, std::string_view start,
                                  std::string_view end);

inline bool is_fence_command(std::string_view payload) {
  return payload.size() > 1 && payload[0] == kCommandVersion &&
         payload[1] == static_cast<char>(CommandKind::kFence);
}
/// True for FenceCommand::Action::kWrite. It reads only the command's head.
bool is_fence_write(std::string_view payload);
/// See grows().
bool may_grow(const FenceCommand& command);

/// True if a range with this state would return kApplied and change nothing. What a lagging replica
/// finds here is still true, or concerns a holder whose writes are refused anyway.
bool is_in_effect(const FenceCommand& command, const RangeDescriptor& range, const TxnTable& locks);

}  // namespace multiraft::kv
