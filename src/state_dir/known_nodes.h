#pragma once
// The file `state_dir/peers`: the last known addresses of other nodes, and what was known of their
// state directories. When the whole cluster restarts, members of group 0 must find each other
// before any of them can read the registry. They must also notice if one of them returns with an
// older state than it had.

#include <string>
#include <string_view>
#include <vector>

#include "base/field_codec.h"
#include "multiraft/status.h"
#include "multiraft/types.h"
#include "wire/boot_record.h"

namespace multiraft::state_dir {

struct NodeAddress {
  NodeId node;
  std::string raft_address;  ///< The most recent one.
  StateDirId uuid = {};      ///< Id of its state directory. Empty: unknown.
  friend bool operator==(const NodeAddress&, const NodeAddress&) = default;

  static constexpr size_t kEncodedBytesMin = 3 * sizeof(uint64_t) + sizeof(uint32_t);
};

template <class Io, MaybeConst<NodeAddress> T>
void fields(Io& io, T& address) {
  io(address.node, address.raft_address, address.uuid);
}

struct KnownNodes {
  /// Version of the registry from which this was taken; 0: from the answer to a join. A restart
  /// replays older states of the registry, which must not replace newer knowledge.
  LogIndex version;
  std::vector<NodeAddress> nodes;
  /// Somewhat outdated: the logs have grown since. New boots are saved soon after they are known.
  std::vector<wire::BootRecord> boots = {};
  friend bool operator==(const KnownNodes&, const KnownNodes&) = default;
};

std::string encode_known_nodes(const KnownNodes& book);
/// kCorruption: the message names the position, but not the file.
Result<KnownNodes> decode_known_nodes(std::string_view bytes);

}  // namespace multiraft::state_dir
