#pragma once
// The certificate keys that the registry knows: those of the nodes, and the revoked ones. A key is
// named by its fingerprint (env::Peer).

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/field_codec.h"
#include "multiraft/types.h"

namespace multiraft::registry {

/// True for 64 hexadecimal digits in lower case.
bool is_fingerprint(std::string_view text);

struct Revocation {
  static constexpr size_t kNoteBytesMax = 128;
  static constexpr size_t kEncodedBytesMin = 8;

  std::string fingerprint;
  std::string note = {};  ///< Printable ASCII, for people.
  friend bool operator==(const Revocation&, const Revocation&) = default;
};
/// Explains why no revocation can look like this. Empty if one can.
std::string fault_of(const Revocation& revocation);

struct NodeKeys {
  static constexpr size_t kKeysMax = 8;
  static constexpr size_t kEncodedBytesMin = 12;

  NodeId node;
  /// The latest keys of the node, ending with the one in use. An empty string stands for the
  /// certificates that a node issues itself, which it would be useless to revoke.
  std::vector<std::string> fingerprints = {};
  friend bool operator==(const NodeKeys&, const NodeKeys&) = default;
};

struct KeyTable {
  static constexpr size_t kRevocationsMax = 5'000;

  std::vector<Revocation> revoked;  ///< Sorted by fingerprint.
  std::vector<NodeKeys> nodes;      ///< Sorted by node.
  /// Keys of removed nodes. They wait here until all members have reported their keys, because a
  /// member that has not might share one of them.
  std::vector<Revocation> pending;

  bool is_revoked(const std::string& fingerprint) const;
  bool is_full() const { return revoked.size() + pending.size() >= kRevocationsMax; }
  /// Null if the node has not reported a key.
  const NodeKeys* keys_of(NodeId node) const;
  /// How many members use this key, or have used it.
  size_t holder_count(const std::string& fingerprint) const;
  /// True if removing this node would revoke the key that it uses.
  bool is_revoked_on_removal(const NodeKeys& keys) const;
  /// Does nothing if the key is revoked already.
  void revoke(Revocation revocation);
  bool is_valid() const;
  friend bool operator==(const KeyTable&, const KeyTable&) = default;
};

template <class Io, MaybeConst<Revocation> T>
void fields(Io& io, T& revocation) {
  io(revocation.fingerprint, revocation.note);
}

template <class Io, MaybeConst<NodeKeys> T>
void fields(Io& io, T& keys) {
  io(keys.node, keys.fingerprints);
}

template <class Io, MaybeConst<KeyTable> T>
void fields(Io& io, T& table) {
  io(table.revoked, table.nodes, table.pending);
  if constexpr (Io::kDecodes) io.require(table.is_valid());
}

}  // namespace multiraft::registry
