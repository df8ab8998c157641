// The hashes of a whole registry, and of its access.

#include <string>
#include <utility>

#include "base/field_codec.h"
#include "base/limits.h"
#include "registry/codec.h"

namespace multiraft::registry {
namespace {

constexpr uint64_t kFnvBasis = 0xcbf29ce484222325ULL;

/// FNV-1a, 64 bits.
uint64_t extend_fnv(uint64_t hash, std::string_view bytes) {
  for (const char c : bytes) hash = (hash ^ static_cast<unsigned char>(c)) * 0x100000001b3ULL;
  return hash;
}

}  // namespace

uint64_t hash_of(std::shared_ptr<const RegistryView> view) {
  uint64_t hash = kFnvBasis;
  RegistryWriter writer(std::move(view));
  std::string piece;
  for (writer.next(limits::kSnapshotChunkBytes, piece); !piece.empty();
       writer.next(limits::kSnapshotChunkBytes, piece)) {
    hash = extend_fnv(hash, piece);
  }
  return hash;
}

uint64_t access_digest(const RegistryView& view) {
  // The keys of nodes are left out, because a backup without revocations does not have them.
  const KeyTable& keys = *view.keys();
  uint64_t hash = extend_fnv(kFnvBasis, encode_fields(keys.revoked, keys.pending, view.rules()));
  for (const auto& user : view.users()->users()) hash = extend_fnv(hash, encode_fields(*user));
  return hash;
}

}  // namespace multiraft::registry
