#pragma once
// Spreads the leaders of explicit groups over their nodes, for example after a node has restarted
// and leads nothing. The leaders of ranges are balanced by placement.

#include <functional>
#include <optional>
#include <span>
#include <vector>

#include "base/lifetime.h"
#include "env/clock.h"
#include "env/executor.h"
#include "host/node_host.h"
#include "multiraft/types.h"

namespace multiraft::upkeep {

struct HandOver {
  GroupId group;
  ReplicaId to;
};
using MayLead = std::function<bool(GroupId, NodeId)>;

/// The leaderships that a node should give away. `replicas` are its own, by group.
///
/// Groups with voters on the same nodes are shared equally among those nodes. Each of them knows
/// all these groups and their leaders, so they agree on the shares without a message. A leadership
/// only moves from a node above its share to one below, and only to a member that keeps up.
std::vector<HandOver> plan_hand_overs(std::span<const host::ReplicaStatus> replicas,
                                      const MayLead& may_lead);

/// One per node. Works on one executor of the host, where it calls `may_lead`.
class LeaderBalancer {
 public:
  static constexpr size_t kHandOversPerRound = 32;  ///< To each other node.

  /// `host` and `clock` must outlive this object. The first round begins after `interval_ns`.
  LeaderBalancer(host::NodeHost& host, const env::Clock& clock, int64_t interval_ns,
                 MayLead may_lead);
  /// Destroy it before the host stops, and not on one of the host's threads.
  ~LeaderBalancer();
  LeaderBalancer(const LeaderBalancer&) = delete;
  LeaderBalancer& operator=(const LeaderBalancer&) = delete;

 private:
  void wait_for_round();
  void run_round();
  void hand_over_if_fit(NodeId node, std::vector<HandOver> moves);

  host::NodeHost& host_;
  const env::Clock& clock_;
  env::Executor& executor_;
  const int64_t interval_ns_;
  const MayLead may_lead_;
  std::optional<Lifetime> lifetime_{std::in_place};  ///< Destroyed on the executor.
};

}  // namespace multiraft::upkeep
