#pragma once
// Checks invariant 31 on every change of a group's voters, when its leader proposes it.
// docs/internals/invariants.md says what exactly is promised. Also counts the seeds in which a
// move, a repair and a drain were completed.

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "operators.h"
#include "wiretap.h"

namespace multiraft::sim {

/// Anything that is wrong is a violation at once.
class VoterJudge {
 public:
  /// Why a voter is replaced.
  enum class Cause : uint8_t { kMove, kRepair, kDrain };

  VoterJudge(Machines& machines, Operators& operators);
  ~VoterJudge();

  void sent(const wire::GroupMessage& message);
  /// Looks for moves that the registry shows as complete.
  void look();
  /// True if look() has found a complete one with this cause.
  bool has_seen(Cause cause) const { return completed_.contains(cause); }

 private:
  /// A change that replaces one voter by another.
  struct Replacement {
    GroupId range;
    ReplicaId from;
    ReplicaId to;
    Cause cause = Cause::kMove;
  };

  /// What the leaders of a group have read in the registry.
  struct Intent {
    size_t voters = 0;
    /// A cancellation can raise `voters` between a leader's decision and its proposal.
    size_t voters_before = 0;
    env::MonotonicTime changed_at;
    /// The node of a voter was removed from the cluster, and no successor could be demanded.
    bool has_lost_a_node = false;
  };

  /// For each explicit group of a node: the nodes that could have taken its place whenever its
  /// removal was proposed. Empty if it was ever silent then.
  using Spares = std::map<GroupId, std::vector<NodeId>>;

  void note_removals(const raft::Message& append);
  bool needs_successor(const registry::RegistryView& view, GroupId group, NodeId removed) const;
  void note_intent(GroupId group, NodeId leader);
  void ask_leader(const ProposedChange& proposal);
  void judge(const ProposedChange& proposal, const raft::ConfState& before);
  std::string judge_newcomers(const ProposedChange& proposal,
                              const std::vector<ReplicaId>& newcomers) const;
  std::string judge_leavers(const registry::RegistryView& view, const registry::GroupRecord& group,
                            const std::vector<ReplicaId>& before,
                            const std::vector<ReplicaId>& after) const;
  bool was_asked_to_shrink(GroupId group) const;
  Cause cause_of(const registry::RegistryView& view, NodeId from) const;
  void count(Cause cause);

  Machines& machines_;
  Operators& operators_;
  env::SimExecutor executor_;
  std::map<GroupId, std::pair<Term, LogIndex>> last_proposals_;
  std::map<ReplicaId, Term> acknowledged_in_;  ///< The last term in which it accepted entries.
  std::set<ReplicaId> unconfirmed_;  ///< Was to get a vote, which the registry has not confirmed.
  std::map<GroupId, Intent> intents_;
  std::map<NodeId, Spares> removals_;
  bool lacked_nodes_ = false;  ///< At some time fewer than three nodes were to stay.
  std::vector<Replacement> under_way_;
  std::set<Cause> completed_;
};

}  // namespace multiraft::sim
