#include "legacy/old_node_files.h"

#include <algorithm>
#include <utility>

#include "base/bytes.h"
#include "base/crc32c.h"

namespace multiraft::legacy {
namespace {

constexpr uint32_t kOldFileVersion = 2;
/// Releases take it for the version of a newer program, and say so.
constexpr uint32_t kCommittedVersion = 0xffff'0002;
constexpr size_t kMagicBytes = 8;

/// The bytes before the checksum at the end; empty if it is wrong.
std::string_view checked_part(std::string_view bytes) {
  if (bytes.size() < sizeof(uint32_t)) return {};
  const std::string_view part = bytes.substr(0, bytes.size() - sizeof(uint32_t));
  return ByteReader(bytes.substr(part.size())).u32() == crc32c(part) ? part : std::string_view();
}

}  // namespace

std::optional<OldIdentity> decode_old_identity(std::string_view bytes) {
  ByteReader in(checked_part(bytes));
  if (in.bytes(kMagicBytes) != "RMFTNODE") return std::nullopt;
  const uint32_t version = in.u32();
  OldIdentity old{{}, version == kCommittedVersion};
  old.facts.phase = static_cast<state_dir::NodePhase>(in.u8());
  old.facts.cluster = ClusterId(in.u64());
  old.facts.node = NodeId(in.u64());
  old.facts.uuid = {in.u64(), in.u64()};
  old.facts.serial_floor = in.u32();
  old.facts.boot_count = in.u64();
  if (!in.complete() || (version != kOldFileVersion && !old.is_committed)) return std::nullopt;
  if (!state_dir::decode_facts(state_dir::encode_facts(old.facts))) return std::nullopt;
  return old;
}

std::string committed_identity(std::string_view old_bytes) {
  std::string bytes(checked_part(old_bytes));
  ByteWriter out(bytes);
  out.patch_u32(kMagicBytes, kCommittedVersion);
  out.u32(crc32c(bytes));
  return bytes;
}

std::optional<state_dir::KnownNodes> decode_old_peers(std::string_view bytes) {
  ByteReader in(checked_part(bytes));
  if (in.bytes(kMagicBytes) != "RMFTPEER" || in.u32() != kOldFileVersion) return std::nullopt;
  state_dir::KnownNodes known;
  known.version = LogIndex(in.u64());
  for (uint32_t left = in.u32(); left > 0 && !in.failed(); --left) {
    known.nodes.push_back({NodeId(in.u64()), std::string(in.sized())});
  }
  for (uint32_t left = in.u32(); left > 0; --left) {
    wire::BootRecord boot;
    if (!wire::decode(in, boot)) return std::nullopt;
    std::fill(boot.durable.begin(), boot.durable.end(), 0);
    known.boots.push_back(std::move(boot));
  }
  if (!in.complete()) return std::nullopt;
  return known;
}

}  // namespace multiraft::legacy
