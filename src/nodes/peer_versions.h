#pragma once
// Decides which members are too old to take part, and remembers them for health
// (docs/adr/0016-the-cluster-version.md).

#include <absl/container/flat_hash_set.h>

#include <cstdint>

#include "base/mutex.h"
#include "multiraft/status.h"
#include "multiraft/types.h"

namespace multiraft::nodes {

/// A node announces its newest cluster version in the handshake, and must support
/// kOldestPeerVersion. A release that supports no newer one is admitted only once the cluster has
/// that version, because below it that release would serve clients in ways that this one lacks.
///
/// One per process. Any thread.
class PeerVersions {
 public:
  /// `cluster_version` is the newest one that the state directory has seen. It is 0 for a node that
  /// is joining, and then the join checks the cluster version.
  explicit PeerVersions(uint32_t cluster_version);

  /// A low version has no effect, because a new member replays the registry from its beginning.
  void on_cluster_version(uint32_t cluster_version);

  /// `node` must be a member, which limits the size of this table. `announced` is 0 if the node
  /// announces no version. The error names the upgrade path.
  Status admit(NodeId node, uint32_t announced);
  /// True if the last handshake with the node was refused.
  bool is_too_old(NodeId node) const;
  void forget(NodeId node);

 private:
  mutable Mutex mutex_;
  bool is_cluster_old_ MR_GUARDED_BY(mutex_);
  absl::flat_hash_set<uint64_t> too_old_ MR_GUARDED_BY(mutex_);
};

}  // namespace multiraft::nodes
