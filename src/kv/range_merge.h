#pragma once
// How the steps of a merge change the descriptors of two neighbours; used by both engines
// (docs/adr/0034-merges.md).
//
//   right:  live --kFreeze--> frozen --(kAbsorb in the left log)--> is destroyed
//              \                 \--kThaw--> live
//               \--kThaw--> live, so that a late kFreeze has no effect
//   left:   live --kAbsorb or kCancelMerge, whichever comes first--> live
//
// Every step names the version that it expects and raises it. So each has its effect at most once,
// and the left range's log alone decides whether the merge happens.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "kv/command.h"
#include "kv/range_descriptor.h"

namespace multiraft::kv {

/// A replica whose rows lie in so many places on its node absorbs no more: the list of places is
/// written with every commit.
inline constexpr size_t kExtentsMax = 64;

/// A kAbsorb after which the range keeps the idempotency keys of both ranges (idempotency.h). It
/// needs Feature::kKeepingAbsorb. After the plain one the range treats them as one log.
SharedBytes encode_keeping_absorb(const MergeStep& step);
bool is_keeping_absorb(std::string_view command);

/// The step in this payload if it is a kAbsorb.
std::optional<MergeStep> absorb_of(std::string_view command);

/// True if a kAbsorb or kCancelMerge with this step has an effect on the left range.
bool is_undecided(const MergeStep& step, const RangeDescriptor& left);
/// True if the right range is frozen for this merge.
bool is_frozen_for(const MergeStep& step, const RangeDescriptor& right);

/// Applies kFreeze, kThaw or kCancelMerge, the entry at `index`. kApplied or kStaleRange.
ResultCode apply_merge_step(CommandKind kind, const MergeStep& step, LogIndex index,
                            RangeDescriptor& range);
/// Applies a kAbsorb that is_undecided(). Revisions continue above those of both ranges.
void absorb(const RangeDescriptor& right, LogIndex index, RangeDescriptor& left);

}  // namespace multiraft::kv
