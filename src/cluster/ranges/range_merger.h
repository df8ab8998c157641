#pragma once
// This node's part in merges of ranges (docs/adr/0034-merges.md).
//
//   MergeRanges     -> group 0: locks both ranges against splits and moves
//   kFreeze         -> the right range's log: it answers for no key any more
//   MergeReadyQuery -> every member's node: "is the frozen state durable on your disk?"
//   kAbsorb         -> the left range's log: each node takes over the rows that it has
//   MergeDecided    -> group 0: the right range is gone
//
// If a node is not ready in time, or the merged range could lose a pin: kCancelMerge in the left
// log, MergeDecided, kThaw in the right log, RangeThawed. Each leader writes only to its own log
// and to the registry, and a new leader goes on from what it finds there.

#include <absl/container/flat_hash_map.h>
#include <absl/container/flat_hash_set.h>

#include <memory>
#include <string>
#include <vector>

#include "cluster/common/merge_meter.h"
#include "cluster/common/merge_rules.h"
#include "cluster/common/messages.h"
#include "cluster/common/node_context.h"
#include "cluster/common/range_facts.h"
#include "cluster/members/replica_reconciler.h"
#include "cluster/ranges/flush_hints.h"
#include "cluster/ranges/pin_check.h"

namespace multiraft::cluster {

/// On the controller's executor.
class RangeMerger {
 public:
  /// Asks for another look at the range after so many ns.
  using Again = Callback<void(int64_t)>;

  RangeMerger(NodeContext& context, FlushHints& flush_hints, const ReplicaReconciler& replicas,
              uint64_t history_bytes_max)
      : context_(context),
        flush_hints_(flush_hints),
        replicas_(replicas),
        history_bytes_max_(history_bytes_max) {}

  /// Call it once. From then on, merges move to other nodes if only those reach the registry.
  void watch_registry_link();
  /// Does one step for a range that this node leads.
  void step(GroupId range, const MergeDuty& duty, const RangeFacts& facts, Again again);
  /// The range is not led here any more, or takes no part in a merge.
  void forget(GroupId range) {
    attempts_.erase(range);
    merging_.erase(range);
  }
  /// Ok once the frozen state is durable here. It then stays until the left range has used it.
  void get_ready(const MergeReadyQuery& query, Callback<void(Status)> done);
  void on_registry() { meter_.end_pauses(*context_.view(), context_.now()); }
  /// Any thread.
  MergeStats stats() const { return meter_.read(); }

 private:
  /// A merge in which this node leads one of the ranges.
  struct Attempt {
    kv::MergeStep step;
    env::MonotonicTime deadline;
    std::shared_ptr<PinCheck> pins;
    bool has_begun = false;
    std::string obstacle = {};  ///< The last reason why the ranges could not be merged.
  };

  Attempt& attempt_of(GroupId range, const kv::MergeStep& step);
  void hand_over_merge_of(GroupId range);
  /// Does nothing unless this node leads the range.
  void hand_over(GroupId range);
  void look_for_successor(GroupId range, const std::vector<ReplicaId>& voters);
  void freeze(const kv::MergeStep& step, const RangeFacts& facts, Again again);
  void freeze_if_all_answer(const kv::MergeStep& step, const RangeFacts& facts, Again again);
  void decide(const kv::MergeStep& step, const RangeFacts& facts, Again again);
  void check_merge(const kv::MergeStep& step, const RangeFacts& facts, Callback<void(Status)> done);
  void ask_members(const kv::MergeStep& step, const RangeFacts& facts, Callback<void(Status)> done);
  void judge_states(const MergeReadyQuery& query, Callback<void(Status)> done);
  void propose(GroupId range, Term term, kv::CommandKind kind, const kv::MergeStep& step,
               Again again);
  void sweep(GroupId range, const SharedBytes& command);
  void measure(kv::CommandKind applied, const kv::MergeStep& step, env::MonotonicTime proposed);
  void report(const registry::RegistryCommand& command, std::string event, Again again);
  void report_decision(const kv::MergeStep& step, bool absorbed, Again again);

  NodeContext& context_;
  FlushHints& flush_hints_;
  const ReplicaReconciler& replicas_;
  const uint64_t history_bytes_max_;
  absl::flat_hash_map<GroupId, Attempt> attempts_;
  absl::flat_hash_set<GroupId> merging_;  ///< The ranges between step() and forget().
  MergeMeter meter_;
};

}  // namespace multiraft::cluster
