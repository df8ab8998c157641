#pragma once
// Decides the next step by which a group's leader brings the group's configuration closer to what
// the registry wants. A pure function. All voters change together: if more than one differs, by
// joint consensus (thesis 4.3), so that no intermediate set of voters exists.
//
// Example: {1,2,3} should become voter 1 with learner 2, and node 3 is about to fail. Demoting 2
// first leaves {1,3}, which is lost with node 3; removing 3 first leaves {1,2}. The joint
// configuration {1,2,3}&{1} only needs a majority of the old set, whichever of 2 and 3 fails.

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "multiraft/types.h"
#include "raft/raft.h"
#include "registry/types.h"

namespace multiraft::cluster {

enum class StepKind : uint8_t {
  kNothing,         ///< The goal is reached and all removals are confirmed.
  kWait,            ///< Nothing can be done until something else changes.
  kConfirmRemoved,  ///< Report that this replica is no longer in the configuration.
  kSettle,          ///< Report that this member has its intended role.
  kConfirmMoved,    ///< Report both at once: this member votes instead of Step::predecessor.
  kAddLearner,
  kPromote,
  kRemove,
  kDemote,
  kChangeVoters,  ///< Several voters at once; see Step::changes.
  kTransfer,      ///< Transfer leadership to this voter, since the leader must go.
};
std::string_view step_name(StepKind kind);

struct Step {
  StepKind kind = StepKind::kNothing;
  ReplicaId replica;
  /// For kChangeVoters: the complete change.
  std::vector<raft::ConfChangeSingle> changes;
  /// For kConfirmMoved; see registry::VoteMoved.
  ReplicaId predecessor = {};
  bool is_demotion = false;
  friend bool operator==(const Step&, const Step&) = default;
};

/// The state of a group as its leader sees it.
struct GroupFacts {
  GroupId group;
  ReplicaId leader;
  raft::ConfState conf;
  LogIndex last_index;
  /// One entry for each member; that of the leader is ignored.
  std::span<const raft::MemberProgress> members;
  /// Nodes that answered a request sent after the decision to change something, sorted; nullopt if
  /// none was sent. Raft's own `recent_active` may be an election timeout old.
  std::optional<std::vector<NodeId>> answered;
  /// The new voters must take over together, in one change, when all of them have caught up.
  bool together = false;
  /// The members for which registry::may_stay_after_cancellation() holds, sorted.
  std::vector<ReplicaId> may_stay;
  /// The members that should lead only if no other one can, sorted.
  std::vector<ReplicaId> drained = {};
  /// The zones of the members' nodes. A node without a zone has no entry.
  std::map<NodeId, std::string_view> zones = {};
  /// The members for which registry::is_lost() holds, sorted.
  std::vector<ReplicaId> lost = {};
  /// As in host::ReplicaStatus.
  std::vector<ReplicaId> paused_successors = {};
};

/// A learner counts as caught up if it lacks no more entries than this.
inline constexpr uint64_t kCaughtUpEntries = 1000;

/// The next step from `facts` towards `wanted` (GroupRecord::members). In order of preference:
/// confirmations, adding learners, changing the voters, removing learners.
///
/// The new set of voters contains the voters that stay, learners that have caught up, and voters
/// that cannot leave yet.
///
/// - The number of voters falls only to the number that is wanted. So a voter, even a silent one,
///   leaves only in the change that promotes its successor, however long that takes. A lost replica
///   does not wait, and neither does one whose successor needs its node.
/// - A majority of the new voters must be alive, so the last one never leaves.
/// - A voter is demoted only while all new voters are alive, or if it is dead and a learner takes
///   its place.
/// - An odd number of voters does not become even while more are on their way, and the voters do
///   not come to depend on one zone meanwhile.
/// - A leader that must leave first transfers leadership. If no voter can take over yet, it
///   promotes its successors, except the one in its own zone, which the next leader swaps for it.
Step next_step(std::span<const registry::MemberRecord> wanted, const GroupFacts& facts);

/// True if the step changes the set of voters.
bool changes_voters(const Step& step);

/// The configuration change for this step; empty if it needs none.
raft::ConfChange change_for(const Step& step);

}  // namespace multiraft::cluster
