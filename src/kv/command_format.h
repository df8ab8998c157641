#pragma once
// The first bytes of commands (docs/formats/kv.md), as shared by command.cc, which encodes, and
// command_decode.cc, which decodes.

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "kv/command.h"

namespace multiraft::kv {

// All kinds begin with version u8 and kind u8. A put or delete without options continues with key
// size u16, key, value. All others continue with flags u8 and token size u8.
inline constexpr size_t kPlainHeaderBytes = 4;
inline constexpr size_t kTimeBytes = 8;

/// Puts and deletes with options are separate kinds, so that those without stay small.
enum class WireKind : uint8_t {
  kPut = 1,
  kDelete = 2,
  kPutWithOptions = 3,
  kDeleteWithOptions = 4,
  kDeleteRange = 5,
  kTransaction = 6,
  kExpire = 7,
  kCheckpoint = 8,
  kReport = 9,
  kClaim = 10,
  kSplit = 11,
  kLoad = 12,
  kFreeze = 13,
  kAbsorb = 14,
  kCancelMerge = 15,
  kThaw = 16,
  kKeepingAbsorb = 23,
  kStep = 32,
  kStore = 33,
};
inline constexpr uint8_t kLastKind = 16;  ///< Of those that cluster version 2 has.
/// Commands of this kind and later ones need version 2 of the cluster.
inline constexpr WireKind kFirstOfVersion2 = WireKind::kClaim;

/// The only flag: the last eight bytes are the time that the leader has appended.
inline constexpr uint8_t kTimed = 1;

/// The payload must have at least two bytes.
inline bool is_known(std::string_view payload) {
  const auto kind = static_cast<uint8_t>(payload[1]);
  return static_cast<uint8_t>(payload[0]) == kCommandVersion && kind != 0 &&
         (kind <= kLastKind || static_cast<WireKind>(kind) == WireKind::kKeepingAbsorb ||
          static_cast<WireKind>(kind) == WireKind::kStep || is_store_command(payload));
}

/// True if any put of the transaction has a time to live.
bool has_ttl(const Transaction& transaction);
/// True if the ids are sorted and unique, as in configurations.
bool are_members(const Offspring& child);

}  // namespace multiraft::kv
