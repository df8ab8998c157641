#pragma once
// The information that the planner receives, and the actions that it returns.
//
// Times are milliseconds of a clock that never goes back. 0 means "never" or "not".

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "multiraft/types.h"
#include "placement/fit.h"
#include "placement/labels.h"

namespace multiraft::placement {

/// The latest information about a node of the cluster.
struct Node {
  NodeId id;
  Labels labels;
  uint64_t disk_total_bytes = 0;  ///< 0: not known yet. Such a node receives nothing.
  uint64_t disk_free_bytes = 0;
  /// Size of the engine's files with the data of ranges, including garbage. The rest of the used
  /// space (total - free - store) belongs to other data.
  uint64_t store_bytes = 0;
  uint64_t sync_us_p99 = 0;      ///< Duration of a write to its log. 0: there was none lately.
  bool stalled = false;          ///< Its disk hangs.
  bool disk_low = false;         ///< It refuses writes that need space.
  bool draining = false;         ///< It should not lead.
  bool leaving = false;          ///< It is leaving the cluster: its replicas move.
  uint64_t silent_since_ms = 0;  ///< 0: it responds.
  uint32_t cpu_percent = 0;      ///< Its recent use of the processors that it may run on.

  friend bool operator==(const Node&, const Node&) = default;
};

enum class Phase : uint8_t {
  kSettled,
  kComing,    ///< Its node is to get a replica that is not ready yet.
  kChanging,  ///< It is a member and is to get this role.
  kLeaving,   ///< It is being removed, but still counts for the majority.
  /// Its state is wrong. It counts for the majority until the other voters can do without it, and
  /// is then replaced by a new copy on the same node.
  kRenewing,
};

struct Member {
  NodeId node;
  Role role = Role::kVoter;
  Phase phase = Phase::kSettled;
  friend bool operator==(const Member&, const Member&) = default;
};

/// A range or explicit group, as in the registry. If a member is not settled, an operation is in
/// progress: its effect counts already, and the planner leaves the range alone.
struct Range {
  GroupId id;
  std::string start;
  std::string end;
  std::vector<Member> members;
  bool merging = false;  ///< It is being merged with a neighbour. The planner leaves both alone.
  bool sticky = false;   ///< The border at `start` was requested, and has not expired.
  /// For an explicit group that has lost voters: how many it should have. 0: those in `members`.
  uint32_t target_voters = 0;
  bool has_automatic_start = false;  ///< No operator has set the boundary at `start`.
  /// For an explicit group: the cluster chooses its members, so it is repaired like a range.
  bool is_managed = false;
  friend bool operator==(const Range&, const Range&) = default;
};

/// Reported by the leader of a range. The values are approximate and arrive late.
struct Load {
  NodeId leader;
  uint64_t size_bytes = 0;
  uint64_t ops_per_s = 0;
  uint64_t bytes_per_s = 0;
  std::vector<NodeId> lagging;  ///< Members that lag too far behind to lead.
  bool is_measured = true;      ///< False: no leader has measured the size and the rates yet.
  /// The rest of its footprint, besides `size_bytes`: saved values and remembered requests.
  uint64_t retained_bytes = 0;
  uint32_t pin_percent = 0;  ///< See Footprint.
  friend bool operator==(const Load&, const Load&) = default;
};

enum class ActionKind : uint8_t {
  kMoveReplica,     ///< `to` gets a replica with `role`, which replaces that of `from`.
  kAddReplica,      ///< `to` gets a replica with `role`.
  kRemoveReplica,   ///< The replica of `from` is removed.
  kChangeRole,      ///< The replica of `to` gets `role`; that of `from`, if any, stops voting.
  kCancelMove,      ///< The new replica on `to` is dropped; that of `from`, if any, stays.
  kTransferLeader,  ///< `to` becomes leader instead of `from`.
  kDivide,          ///< The range is split at `key`, where other rules apply.
  kMerge,           ///< `right` moves to the nodes of the range, which then absorbs it.
};

enum class Reason : uint8_t {
  kDeadNode,          ///< The replica's node is dead.
  kLeavingNode,       ///< Its node is leaving the cluster.
  kMissingReplica,    ///< There are fewer replicas than the rule wants.
  kSurplusReplica,    ///< There are more replicas than the rule wants.
  kRole,              ///< A learner should vote, or a voter should not.
  kConstraint,        ///< The node does not meet the rule's constraints.
  kIsolation,         ///< Two replicas share a place, against the rule.
  kSpread,            ///< The replicas can be further apart.
  kNoProgress,        ///< The new replica does not become ready.
  kRuleBorder,        ///< Two rules apply to one range.
  kFullDisk,          ///< The disk of the node is nearly full.
  kDrainingNode,      ///< The node should not lead.
  kSlowNode,          ///< The node's disk is slow or hangs.
  kLeaderPreference,  ///< The rule wants leaders elsewhere.
  kLeaderBalance,     ///< Another member's node leads less.
  kHotNode,           ///< The node has more load than others, and no other member has less.
  kBalance,           ///< Another node is emptier.
  kSmallRanges,       ///< Two neighbours are small and have little load.
};
/// The name used in metrics, events and JSON, such as "dead_node".
std::string_view reason_name(Reason reason);
std::string_view action_name(ActionKind kind);

struct Action {
  ActionKind kind = ActionKind::kMoveReplica;
  GroupId range;
  NodeId from = {};  ///< 0: not used by this kind.
  NodeId to = {};    ///< 0: not used by this kind.
  Role role = Role::kVoter;
  std::string key = {};  ///< Only for kDivide.
  Reason reason = Reason::kBalance;
  GroupId right = {};  ///< Only for kMerge: the range that begins where `range` ends.
  NodeId also = {};    ///< Only for kChangeRole: a second learner that gets a vote.

  /// "move replica of range 7 from node 1 to node 4: dead_node"
  std::string to_string() const;
  friend bool operator==(const Action&, const Action&) = default;
};

struct Options {
  bool paused = false;  ///< Plans nothing.
  /// Only adds missing replicas and empties nodes that leave the cluster.
  bool essentials_only = false;
  /// Also replace replicas of explicit groups on dead nodes, move their voters out of a zone that
  /// has too many, and balance their leaders. Otherwise explicit groups that are not managed only
  /// count as load of their nodes, and get the voters that their target lacks.
  bool explicit_groups = false;
  /// A single voter that should have two or more others gets learners, until two of them can vote
  /// at once. With two voters, the range would stop when either node fails.
  bool skips_two_voters = false;
  /// Size at which a range is split. Tolerances and minimum sizes are derived from it.
  uint64_t range_bytes_max = uint64_t{128} << 20;
  uint64_t dead_after_ms = 300'000;  ///< A silent node's replicas are replaced after this.
  /// A new replica stays at least this long, unless its rule or its node requires a move.
  uint64_t move_pause_ms = 3'600'000;
  uint64_t leader_pause_ms = 300'000;  ///< Between two transfers of the leadership of a range.
  uint64_t split_pause_ms = 10'000;    ///< After a split, until the load of its parts is believed.
  uint64_t stuck_after_ms = 600'000;   ///< If a new replica takes longer, it is dropped.
  uint32_t incoming_per_node = 2;      ///< Replicas that a node receives at a time.
  uint32_t outgoing_per_node = 4;      ///< Replicas that a leader's node sends at a time.
  uint64_t incoming_bytes_per_s = 0;   ///< Data that a node receives, on average. 0: no limit.
  uint32_t moves_max = 256;            ///< Moves in progress in the cluster.
  uint32_t leader_transfers_max = 8;   ///< Transfers in progress in the cluster.
  uint64_t split_ops_per_s = 10'000;   ///< Load at which a range is split. 0: never.
  bool merge = false;                  ///< Merges neighbours that are small and have little load.
  /// How long their borders must have been unchanged. Their load must have been low for as long, or
  /// for ten minutes if that is shorter.
  uint64_t merge_after_ms = 3'600'000;
  uint32_t merges_max = 8;  ///< Merges in progress in the cluster. A node takes part in one.
  /// Merges a tiny range into its left neighbour, if the boundary between them is automatic.
  bool merge_tiny = false;
  /// How long it must have been tiny. If this is shorter, it takes the place of `merge_after_ms`.
  uint64_t tiny_after_ms = 60'000;

  friend bool operator==(const Options&, const Options&) = default;
};

}  // namespace multiraft::placement
