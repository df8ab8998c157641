// Adds stamps to commands, and reads them (docs/formats/kv.md).

#include <algorithm>
#include <string>

#include "base/assert.h"
#include "base/field_codec.h"
#include "kv/command.h"
#include "kv/command_format.h"
#include "kv/snapshot_format.h"

namespace multiraft::kv {
namespace {

constexpr uint8_t kOnlyLooksUp = 1;
constexpr uint8_t kSavesMemory = 2;
constexpr uint8_t kSweepsKeys = 4;
constexpr uint8_t kKeepsLong = 8;
constexpr uint8_t kResumes = 16;
constexpr size_t kTokenSizeOffset = 3;

/// The bytes between the version and the stamp.
std::string_view fields_of(std::string_view command) {
  if (is_stamped(command)) command.remove_suffix(kStampBytes);
  return command.substr(1);
}

bool are_stamp_flags(uint8_t flags) {
  const int others = flags & ~kKeepsLong;
  if ((flags & kSavesMemory) != 0) return flags <= (kOnlyLooksUp | kSavesMemory);
  return others <= kOnlyLooksUp || others == (kOnlyLooksUp | kSweepsKeys) || others == kResumes;
}

}  // namespace

bool has_idempotency_key(std::string_view command) {
  return command.size() > kTokenSizeOffset && encoded_kind(command) > CommandKind::kDelete &&
         command[kTokenSizeOffset] != 0;
}

bool is_stamped(std::string_view command) {
  return command.size() > kTokenSizeOffset + kStampBytes && command[0] == kStampedCommandVersion;
}

SharedBytes with_stamp(std::string_view command, const Stamp& stamp) {
  MR_ASSERT(has_idempotency_key(command) || is_load(command));
  const std::string_view fields = fields_of(command);
  return SharedBytes::make(1 + fields.size() + kStampBytes, [&](char* out) {
    *out++ = kStampedCommandVersion;
    out += fields.copy(out, fields.size());
    for (const uint64_t number : {stamp.first_attempt.value, stamp.fingerprint}) {
      out = std::copy_n(reinterpret_cast<const char*>(&number), sizeof number, out);
    }
    *out = static_cast<char>((stamp.only_looks_up ? kOnlyLooksUp : 0) |
                             (stamp.saves_memory ? kSavesMemory : 0) |
                             (stamp.sweeps ? kSweepsKeys : 0) |
                             (stamp.keeps_long ? kKeepsLong : 0) | (stamp.resumes ? kResumes : 0));
  });
}

std::optional<Stamp> decode_stamp(std::string_view bytes) {
  Stamp stamp;
  uint8_t flags = 0;
  if (!decode_fields(bytes, stamp.first_attempt, stamp.fingerprint, flags) ||
      !are_stamp_flags(flags)) {
    return std::nullopt;
  }
  stamp.only_looks_up = (flags & kOnlyLooksUp) != 0;
  stamp.saves_memory = (flags & kSavesMemory) != 0;
  stamp.sweeps = (flags & kSweepsKeys) != 0;
  stamp.keeps_long = (flags & kKeepsLong) != 0;
  stamp.resumes = (flags & kResumes) != 0;
  return stamp;
}

std::optional<Stamp> stamp_of(std::string_view command) {
  if (!is_stamped(command)) return std::nullopt;
  return decode_stamp(command.substr(command.size() - kStampBytes));
}

// The result is the checksum of the command without a stamp, which is also what 0.2.0 has stored.
uint64_t fingerprint_of(std::string_view command) {
  static const uint64_t version_checksum = crc64(std::string(1, kCommandVersion));
  const CommandKind kind = encoded_kind(command);
  if (kind != kStrictTransaction && kind != kStrictSharingTransaction) {
    return crc64(fields_of(command), version_checksum);
  }
  // A request remains the same if the cluster version rises between two of its attempts.
  const auto former =
      static_cast<char>(kind == kStrictTransaction ? kExtendedTransaction : kSharingTransaction);
  return crc64(fields_of(command).substr(1), crc64(std::string_view(&former, 1), version_checksum));
}

// Any command with this key would do. A delete is small, and is accepted when the disk is full.
SharedBytes encode_lookup(std::string_view key, std::string_view token, Stamp stamp) {
  stamp.only_looks_up = true;
  return with_stamp(encode_delete(key, {.token = token}), stamp);
}

SharedBytes encode_sweep(std::string_view start, bool keeps_long) {
  return encode_lookup(std::max(start, kLowestKey), "sweep",
                       {.first_attempt = {}, .sweeps = true, .keeps_long = keeps_long});
}

}  // namespace multiraft::kv
