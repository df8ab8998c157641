#pragma once
// The decisions of a merge that nodes make (docs/adr/0034-merges.md), as pure functions.

#include <cstdint>
#include <optional>

#include "kv/command.h"
#include "kv/range_descriptor.h"
#include "registry/view.h"

namespace multiraft::cluster {

/// What the leader of a range has to do for a merge.
struct MergeDuty {
  enum class Kind : uint8_t {
    kWait,  ///< It is the other range's turn.
    // The right range.
    kFreeze,
    kThaw,
    kReportThawed,
    kResume,  ///< It is frozen, and the registry knows of no merge.
    // The left range.
    kDecide,  ///< Absorb once every member is ready; cancel if that takes too long.
    kReportAbsorbed,
    kReportCancelled,
    /// Either range: a recovery has lost the entries of a cancelled merge, so that the registry
    /// knows a higher version than the range. kCancelMerge raises it.
    kRaiseVersion,
  };
  Kind kind = Kind::kWait;
  kv::MergeStep step;
};

/// nullopt if the range takes no part in a merge. `truth` is from a linearizable read. The view may
/// be outdated: a step or report that follows from an old one has no effect.
std::optional<MergeDuty> merge_duty(const registry::RegistryView& view, GroupId range,
                                    const kv::RangeDescriptor& truth);

/// Ok if a node with these states of the two ranges can apply the kAbsorb, once the right one is
/// durable. Otherwise the reason, for operators.
Status judge_readiness(const kv::MergeStep& step, const kv::RangeDescriptor& left,
                       size_t left_extents, const kv::RangeDescriptor& right, size_t right_extents);

/// True if the index gives all keys of this state to ranges with higher versions. A range that has
/// left the registry is only destroyed then: otherwise it may hold the only copy of its keys.
bool is_superseded(const registry::RangeMap& ranges, const kv::RangeDescriptor& state);

/// For a removed replica that is not frozen. True if its range may have ended because a recovery
/// discarded the split that made it, and not by a merge. A recovery below cluster version 4 leaves
/// no mark on such a range, and the node may return after an upgrade, so any recovery since the
/// creation of the replica counts.
bool may_be_discarded_split(const registry::RegistryView& view, GroupId range, ReplicaId replica);

/// True if `left`, a replica on the same node as the frozen one, may still have to absorb it. That
/// the registry knows the end of the merge says nothing about this node.
bool may_absorb(const kv::RangeDescriptor& left, const kv::Freeze& frozen);

}  // namespace multiraft::cluster
