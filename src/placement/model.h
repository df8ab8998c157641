#pragma once
// The current distribution of replicas. Operations in progress count as if they were finished.

#include <absl/container/flat_hash_map.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/range_groups.h"
#include "placement/fit.h"
#include "placement/rule.h"
#include "placement/standing.h"
#include "placement/types.h"

namespace multiraft::placement {

/// Indexes of nodes and ranges in the model. They are valid until the node or range is erased.
using NodeIndex = uint32_t;
using RangeIndex = uint32_t;
inline constexpr uint32_t kNowhere = UINT32_MAX;

struct Replica {
  Member member;
  NodeIndex node = kNowhere;
  uint32_t place_on_node = kNowhere;  ///< Index in NodeState::held. kNowhere: it is leaving.
  uint64_t came_ms = 0;               ///< When it arrived. 0: before observation began.
};

struct RangeState {
  GroupId id;  ///< 0: this entry is not used.
  std::string start;
  std::string end;
  std::vector<Replica> replicas;
  uint32_t rule = 0;     ///< Index in the rule set.
  bool merging = false;  ///< Also if the merge is only planned.
  bool sticky = false;
  bool has_automatic_start = false;
  uint32_t target_voters = 0;  ///< See Range.
  bool is_managed = false;     ///< See Range. True for every range of the keyspace.

  bool has_load = false;
  bool is_measured = false;
  NodeId leader;
  uint64_t size_bytes = 0;
  uint64_t retained_bytes = 0;
  uint32_t pin_percent = 0;
  uint64_t load = 0;  ///< In operations per second; see load_of().
  std::vector<NodeId> lagging;

  uint64_t changed_ms = 0;      ///< When it was created, or its borders last changed.
  uint64_t hot_ms = 0;          ///< When its load was last too high for a merge.
  uint64_t large_ms = 0;        ///< When it was last not known to be tiny.
  uint64_t busy_ms = 0;         ///< When its members last began to change.
  uint64_t led_ms = 0;          ///< When a transfer of its leadership last began.
  uint64_t merge_ended_ms = 0;  ///< When its last merge was finished, refused or given up.
  uint32_t failed_merges = 0;   ///< Since its borders last changed.
  uint64_t avoided_until_ms = 0;
  NodeId avoided;      ///< A replica did not become ready there.
  uint8_t queues = 0;  ///< Bits of the work lists that contain it.

  const Replica* replica_on(NodeId node) const;
  bool is_changing() const;
  /// What a replica stores, and a move copies.
  uint64_t footprint_bytes() const { return size_bytes + retained_bytes; }
};

struct HeldReplica {
  RangeIndex range = kNowhere;
  uint32_t replica = 0;
};

struct NodeState {
  Node facts;               ///< If the id is 0, this entry is not used.
  bool is_known = false;    ///< False: it is only known as a member of a range.
  std::vector<Site> sites;  ///< One for each rule.

  std::vector<HeldReplica> held;  ///< Without those that are leaving.
  uint64_t data_bytes = 0;        ///< Size of `held`.
  uint64_t incoming_bytes = 0;    ///< The part of it that has not arrived yet.
  uint64_t outgoing_bytes = 0;    ///< Size of replicas that are leaving.
  uint32_t incoming = 0;
  uint32_t outgoing = 0;
  uint32_t sending = 0;     ///< Replicas that its ranges, as leader, are sending to others.
  uint32_t references = 0;  ///< Replicas in any phase.
  uint32_t merging = 0;     ///< Those of them whose range is being merged.
  uint64_t leaders = 0;
  uint64_t load = 0;  ///< Load of the ranges that it leads.

  NodeHistory history;
  Standing standing;

  /// How full the node is, or would be with `more_bytes` more.
  double score(double more_bytes = 0) const;
  /// True if enough space stays free after adding a replica of this size.
  bool has_room(uint64_t bytes) const;
  /// True if its disk has too little free space for any replica.
  bool is_full() const;
  /// The free space after all moves are finished and removed data is gone from the disk.
  uint64_t expected_free_bytes() const;
  uint64_t other_bytes() const;  ///< Used space besides the data of replicas.
};

class Model {
 public:
  /// A planned action counts for this long without any sign that it has begun.
  static constexpr uint64_t kPlannedMs = 10'000;

  /// Each range counts as at least this many bytes, because even an empty one has a cost.
  void set_smallest_weight(uint64_t bytes);
  uint64_t smallest_weight() const { return smallest_weight_; }
  void set_rules(RuleSet rules);
  const RuleSet& rules() const { return rules_; }
  /// Forgets planned actions that never began, and returns their ranges.
  std::vector<RangeIndex> advance(uint64_t now_ms);
  uint64_t now_ms() const { return now_ms_; }

  /// Returns the index of the node, or kNowhere if nothing changed that matters to rules.
  NodeIndex put_node(const Node& node);
  void erase_node(NodeId id);
  /// Returns the index of the range, or kNowhere if nothing changed.
  RangeIndex put_range(const Range& range);
  void erase_range(GroupId id);
  /// Returns the index of the range, or kNowhere if it is unknown or has the same leader.
  RangeIndex put_load(GroupId id, const Load& load);

  /// From now on the action counts as if it were finished.
  void begin(const Action& action);
  /// Cancels the action planned for the range. Returns kNowhere if there was none.
  RangeIndex revert(GroupId id);
  /// The right-hand range of the merge that is planned for this one. 0: there is none.
  GroupId planned_right(GroupId left) const;

  const std::vector<NodeState>& nodes() const { return nodes_; }
  NodeState& node(NodeIndex index) { return nodes_[index]; }
  const std::vector<RangeState>& ranges() const { return ranges_; }
  RangeState& range(RangeIndex index) { return ranges_[index]; }
  RangeIndex find_range(GroupId id) const;
  NodeIndex find_node(NodeId id) const;
  /// The range that begins with this key.
  RangeIndex find_start(const std::string& start) const;

  /// True if an operation on the range is in progress or planned.
  bool is_busy(RangeIndex index) const;
  bool is_planned(RangeIndex index) const { return planned_.contains(index); }
  /// Labels of the nodes that are neither dead nor leaving.
  std::vector<const Labels*> lasting_labels() const;
  uint64_t weight(const RangeState& range) const {
    // Thousands of explicit groups of unknown size must not make their nodes seem full.
    return std::max(range.footprint_bytes(), is_range_group(range.id) ? smallest_weight_ : 0);
  }
  size_t range_count() const { return range_indexes_.size(); }
  uint64_t data_bytes() const { return data_bytes_; }             ///< One replica per range.
  uint32_t moves() const { return moves_; }                       ///< New replicas being created.
  uint32_t transfers() const;                                     ///< Transfers in progress.
  uint32_t merges() const { return (merging_ranges_ + 1) / 2; }   ///< Merges in progress.
  const std::set<RangeIndex>& moving() const { return moving_; }  ///< Ranges with new replicas.

 private:
  struct Planned {
    uint64_t until_ms = 0;
    ActionKind kind = ActionKind::kMoveReplica;
    // The members that were known before the action.
    std::vector<Member> members;
    NodeId leader;
    uint64_t led_ms = 0;
    GroupId right = {};  // See Action.
  };

  NodeIndex node_index(NodeId id);
  void release_if_unused(NodeIndex index);
  void find_sites(NodeState& node);
  void find_rule(RangeState& range) const;
  /// Adds the effect of the range to its nodes, or removes it.
  void attach(RangeIndex index);
  void detach(RangeIndex index);
  void update_sums(const RangeState& range, bool adds);
  void set_members(RangeIndex index, const std::vector<Member>& members);
  void set_leader(RangeIndex index, NodeId leader);
  void set_merging(RangeIndex index, bool merging);
  /// Marks the right-hand range of a merge, and moves it to the nodes of the left one.
  void begin_absorbed(RangeIndex index, const RangeState& left);

  RuleSet rules_;
  uint64_t smallest_weight_ = 0;
  uint64_t now_ms_ = 0;
  std::vector<NodeState> nodes_;
  std::vector<RangeState> ranges_;
  std::vector<NodeIndex> free_nodes_;
  std::vector<RangeIndex> free_ranges_;
  absl::flat_hash_map<NodeId, NodeIndex> node_indexes_;
  absl::flat_hash_map<GroupId, RangeIndex> range_indexes_;
  absl::flat_hash_map<std::string, RangeIndex> starts_;
  // Ordered containers, because the same information must always give the same plan.
  std::map<RangeIndex, Planned> planned_;
  std::set<RangeIndex> moving_;
  uint64_t data_bytes_ = 0;
  uint32_t moves_ = 0;
  uint32_t merging_ranges_ = 0;
};

}  // namespace multiraft::placement
