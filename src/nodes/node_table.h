#pragma once
// Everything that this process knows about other nodes, in one place. It is filled by the
// transport, from connections; by the controller, from the registry; and by gossip.

#include <absl/container/flat_hash_map.h>

#include <optional>
#include <vector>

#include "base/mutex.h"
#include "env/network.h"
#include "nodes/boot_table.h"
#include "nodes/contact_table.h"
#include "nodes/leader_table.h"
#include "nodes/member_state.h"
#include "nodes/node_facts.h"
#include "nodes/peer_versions.h"

namespace multiraft::nodes {

/// What gossip says about a node.
struct MemberView {
  NodeId node;
  MemberState state = MemberState::kLive;
  NodeFacts facts;
  /// When this process received `facts`. The smallest time means never.
  env::MonotonicTime told_at{INT64_MIN};
  /// When a datagram from the node itself last arrived. The smallest time means never.
  env::MonotonicTime heard_at{INT64_MIN};

  /// True if the node is known not to answer.
  bool gone() const { return state >= MemberState::kDead; }
};

/// One per process. Any thread.
class NodeTable {
 public:
  /// For `cluster_version`, see PeerVersions.
  explicit NodeTable(NodeId self, uint32_t cluster_version = 0)
      : boots_(self), versions_(cluster_version) {}

  BootTable& boots() { return boots_; }           ///< History of their state directories.
  ContactTable& contacts() { return contacts_; }  ///< Whether they are alive, by our connections.
  LeaderTable& leaders() { return leaders_; }     ///< Which groups they lead.
  PeerVersions& versions() { return versions_; }  ///< Whether they are too old to take part.

  /// The addresses at which the node may be, the most recent one first. Not empty.
  void set_addresses(NodeId node, std::vector<env::Address> addresses);
  /// The node has accepted a connection there. Ignored if that is no longer one of its addresses.
  void answered_at(NodeId node, const env::Address& address);
  /// Of its addresses, the one at which the node has last answered, or else the first.
  std::optional<env::Address> address(NodeId node) const;

  void set_member(MemberView member);
  void erase_member(NodeId node);
  /// nullopt if gossip does not know the node.
  std::optional<MemberView> member(NodeId node) const;
  std::vector<MemberView> members() const;  ///< Sorted by id.

  /// The node has left forever. Its gossip state stays until gossip calls erase_member().
  void forget(NodeId node);

 private:
  struct Addresses {
    std::vector<env::Address> all;
    std::optional<env::Address> answered;  ///< One of them.
  };

  BootTable boots_;
  ContactTable contacts_;
  LeaderTable leaders_;
  PeerVersions versions_;
  mutable Mutex mutex_;
  absl::flat_hash_map<uint64_t, Addresses> addresses_ MR_GUARDED_BY(mutex_);
  absl::flat_hash_map<uint64_t, MemberView> members_ MR_GUARDED_BY(mutex_);
};

}  // namespace multiraft::nodes
