#pragma once
// Chooses the voters of group 0. Its leader decides, because it knows which nodes are alive, and
// announces them with a command (SetRegistryVoters). A live learner replaces a voter that is dead
// for a while, so group 0 survives if nodes fail one after the other and are replaced. A live
// learner also replaces a voter at once if that spreads the voters better over the zones.

#include <absl/container/flat_hash_map.h>

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "cluster/common/node_context.h"
#include "placement/choice.h"

namespace multiraft::cluster {

enum class Health : uint8_t {
  kLive,
  kSilent,  ///< Not heard for a moment; may be restarting.
  kDead,    ///< Silent for longer than a restart takes.
};
using HealthOf = std::function<Health(ReplicaId)>;

/// The number of voters for a cluster of `nodes` nodes, of which `present` are not dead: 1, from
/// three nodes on 3, from five on 5; fewer if that survives more failures.
size_t registry_voters_for(size_t nodes, size_t present);

/// The replicas that should vote, sorted. Keeps the current ones unless others are alive or further
/// apart. The leader is always chosen. Among equally placed members it prefers live voters, then
/// live learners, silent and dead ones; older replicas first. While a voter is leaving, dead
/// members count only if they vote already, or if that voter is alive and only two others are left.
/// There are three instead of five if only three survive the loss of any zone. Empty if all members
/// are leaving.
std::vector<ReplicaId> choose_registry_voters(
    const registry::GroupRecord& registry, ReplicaId leader, const HealthOf& health,
    const placement::Topology& topology = placement::Topology());
/// The voters according to the registry, sorted.
std::vector<ReplicaId> registry_voters(const registry::GroupRecord& registry);

/// At the leader of group 0: observes which nodes are alive. On the controller's executor.
class RegistryVoters {
 public:
  /// `reconsider` is called when the best choice may have changed.
  RegistryVoters(NodeContext& context, int64_t patience_ns, Task reconsider)
      : context_(context), patience_ns_(patience_ns), reconsider_(std::move(reconsider)) {}

  /// This node has become, or is no longer, the leader of group 0.
  void on_leadership(bool leads);

  /// The new set of voters, if the registry should change it. `answered`: see GroupFacts.
  std::optional<std::vector<ReplicaId>> choose(const registry::GroupRecord& registry,
                                               const raft::RaftStatus& raft,
                                               const std::optional<std::vector<NodeId>>& answered);

 private:
  void tick(uint64_t reign);
  void observe(const raft::RaftStatus& raft);

  NodeContext& context_;
  const int64_t patience_ns_;
  Task reconsider_;
  uint64_t reign_ = 0;
  bool leads_ = false;
  /// When each node was last known to be alive, starting with this node's leadership.
  absl::flat_hash_map<NodeId, env::MonotonicTime> heard_;
};

}  // namespace multiraft::cluster
