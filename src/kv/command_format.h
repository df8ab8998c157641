#pragma once
// The first bytes of commands (docs/formats/kv.md), as shared by command.cc, which encodes, and
// command_decode.cc, which decodes.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "kv/command.h"

namespace multiraft::kv {

// All kinds begin with version u8 and kind u8. A put or delete without options continues with key
// size u16, key, value. All others continue with flags u8 and token size u8.
inline constexpr size_t kTimeBytes = 8;
/// A stamp follows all other fields of its command, and precedes the time.
inline constexpr size_t kStampBytes = 8 + 8 + 1;

// Besides the values of CommandKind, the second byte has variants that only the encoding
// knows. Puts and deletes with options are separate, so that those without stay small.
inline constexpr CommandKind kPutWithOptions{3};
inline constexpr CommandKind kDeleteWithOptions{4};
inline constexpr CommandKind kKeepingAbsorb{23};
// A replica that does not know the add stops before these kinds, instead of calling them malformed.
inline constexpr CommandKind kAddingTransaction{34};
inline constexpr CommandKind kAddingStep{35};
// The same for what came with cluster version 5. These may contain adds too.
inline constexpr CommandKind kExtendedTransaction{36};
inline constexpr CommandKind kExtendedStep{37};
// The same for cluster version 6. These may contain all of the above.
inline constexpr CommandKind kSharingTransaction{44};
inline constexpr CommandKind kSharingStep{45};
// The same for cluster version 7: kinds 36, 44 and 45 with Operation::is_strict, a CounterRule, a
// contested key or an append.
inline constexpr CommandKind kStrictTransaction{49};
inline constexpr CommandKind kStrictSharingTransaction{50};
inline constexpr CommandKind kStrictStep{51};
/// Takes the place of Operation::Kind::kPut if the put keeps its time to live.
inline constexpr uint8_t kPutKeepingTtl = 5;
/// Takes the place of Operation::Kind::kAdd if the add hides its sum.
inline constexpr uint8_t kAddHidingSum = 6;
/// Takes the place of both if the add has a CounterRule.
inline constexpr uint8_t kAddWithRule = 7;
// Its flags.
inline constexpr uint8_t kHidesSum = 1;
inline constexpr uint8_t kDeletesAtZero = 2;
inline constexpr uint8_t kIsMax = 4;
/// Is set in the kind of an operation with Operation::is_contested.
inline constexpr uint8_t kContested = 0x80;

// The kinds that came with Feature::kRanges.
inline constexpr CommandKind kFirstRangeKind = CommandKind::kClaim;
inline constexpr CommandKind kLastRangeKind = CommandKind::kThaw;

/// The only flag: the last eight bytes are the time that the leader has appended.
inline constexpr uint8_t kTimed = 1;

/// The second byte, whatever it is; 0 if there is none.
inline CommandKind encoded_kind(std::string_view payload) {
  return static_cast<CommandKind>(payload.size() < 2 ? 0 : static_cast<uint8_t>(payload[1]));
}

/// The same, but a variant becomes the kind that it stands for.
inline CommandKind kind_of(std::string_view payload) {
  const CommandKind kind = encoded_kind(payload);
  if (kind == kPutWithOptions) return CommandKind::kPut;
  if (kind == kDeleteWithOptions) return CommandKind::kDelete;
  if (kind == kAddingTransaction || kind == kExtendedTransaction || kind == kSharingTransaction ||
      kind == kStrictTransaction || kind == kStrictSharingTransaction) {
    return CommandKind::kTransaction;
  }
  if (kind == kAddingStep || kind == kExtendedStep || kind == kSharingStep || kind == kStrictStep) {
    return CommandKind::kStep;
  }
  return kind == kKeepingAbsorb ? CommandKind::kAbsorb : kind;
}

/// The payload must have at least two bytes.
inline bool is_known(std::string_view payload) {
  const CommandKind kind = kind_of(payload);
  if (is_stamped(payload)) {
    const CommandKind encoded = encoded_kind(payload);
    return (encoded >= kPutWithOptions && encoded <= CommandKind::kTransaction) ||
           encoded == CommandKind::kLoad || encoded == CommandKind::kStep ||
           encoded == kAddingTransaction || is_extended(payload);
  }
  return static_cast<uint8_t>(payload[0]) == kCommandVersion && kind >= CommandKind::kPut &&
         (kind <= kLastRangeKind || kind == CommandKind::kStep || kind == CommandKind::kStore ||
          kind == CommandKind::kPin || kind == CommandKind::kFence);
}

/// nullopt if the bytes are not exactly one stamp.
std::optional<Stamp> decode_stamp(std::string_view bytes);
/// True if the transaction has an idempotency key, a time to live or an append.
bool needs_time(const Transaction& transaction);
/// The oldest variant that can express the transaction. No other one is valid for it.
CommandKind variant_of(const Transaction& transaction);
/// True if the ids are sorted and unique, as in configurations.
bool are_members(const Offspring& child);

}  // namespace multiraft::kv
