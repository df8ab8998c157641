#include "cluster/common/merge_rules.h"

#include <string>

#include "base/range_groups.h"
#include "base/span.h"
#include "kv/range_merge.h"

namespace multiraft::cluster {
namespace {

using Kind = MergeDuty::Kind;
using registry::RangeRecord;
using Phase = registry::MergeRecord::Phase;

// The next two return nullopt if the range is in none of the states that this merge can lead to.
// Then the merge ended long ago, and the view is old or the registry was restored from an old
// state.

std::optional<Kind> duty_of_left(const RangeRecord& left, const RangeRecord& right,
                                 const kv::RangeDescriptor& truth) {
  const bool is_open = left.merge->phase == Phase::kDeciding;
  // It has missed a split. Cutting it back raises its version, which cancels the merge.
  if (truth.version == left.version && truth.end != left.end) return std::nullopt;
  if (truth.version == left.version) return is_open ? Kind::kDecide : Kind::kWait;
  if (truth.version == cancelled_version(left.version) && truth.end == left.end) {
    return is_open ? Kind::kReportCancelled : Kind::kWait;
  }
  const bool absorbed =
      truth.version == merged_version(left.version, right.version) && truth.end == right.end;
  return is_open && absorbed ? std::optional(Kind::kReportAbsorbed) : std::nullopt;
}

std::optional<Kind> duty_of_right(const RangeRecord& record, const kv::RangeDescriptor& truth) {
  if (truth.version < record.version || truth.version > thawed_version(record.version))
    return std::nullopt;
  if (record.merge->phase == Phase::kDeciding) {
    // If it has missed a split, the left range must not get its old copies of others' keys.
    if (truth.end != record.end) return Kind::kWait;
    return truth.version == record.version ? Kind::kFreeze : Kind::kWait;
  }
  // Also if it has never frozen: a kFreeze may still be on its way.
  return truth.version < thawed_version(record.version) ? Kind::kThaw : Kind::kReportThawed;
}

std::optional<MergeDuty> duty_in_merge(const registry::RegistryView& view, GroupId range,
                                       const registry::MergeRecord& merge,
                                       const kv::RangeDescriptor& truth) {
  const RangeRecord& left = *view.group(merge.left)->range;
  const RangeRecord& right = *view.group(merge.right)->range;
  const std::optional<Kind> kind =
      range == merge.left ? duty_of_left(left, right, truth) : duty_of_right(right, truth);
  if (!kind) return std::nullopt;
  return MergeDuty{*kind, {merge.left, merge.right, left.version, right.version}};
}

/// It is frozen for a merge that is not in the registry.
std::optional<MergeDuty> duty_of_frozen(const RangeRecord* record, GroupId range,
                                        const kv::RangeDescriptor& truth) {
  const kv::MergeStep step{truth.frozen->into, range, truth.frozen->into_version,
                           truth.version - 1};
  if (!record) return MergeDuty{Kind::kWait, step};               // It was absorbed.
  if (record->version < step.right_version) return std::nullopt;  // The index is corrected first.
  // Only a thaw gives it a higher version, and a recovery has lost that entry.
  return MergeDuty{record->version > truth.version ? Kind::kThaw : Kind::kResume, step};
}

}  // namespace

std::optional<MergeDuty> merge_duty(const registry::RegistryView& view, GroupId range,
                                    const kv::RangeDescriptor& truth) {
  const registry::GroupRecord* group = view.group(range);
  const RangeRecord* record = group && group->range ? &*group->range : nullptr;
  if (record && record->is_locked()) {
    if (auto duty = duty_in_merge(view, range, *record->merge, truth)) return duty;
  }
  if (truth.frozen) return duty_of_frozen(record, range, truth);
  if (record && truth.version > 0 && truth.version < record->version && truth.end == record->end) {
    return MergeDuty{Kind::kRaiseVersion, {range, range, truth.version, truth.version}};
  }
  return std::nullopt;
}

Status judge_readiness(const kv::MergeStep& step, const kv::RangeDescriptor& left,
                       size_t left_extents, const kv::RangeDescriptor& right,
                       size_t right_extents) {
  if (!kv::is_frozen_for(step, right)) {
    return {StatusCode::kUnavailable, "its replica of the right range is not frozen"};
  }
  if (!kv::is_undecided(step, left)) {
    return {StatusCode::kUnavailable, "its replica of the left range has not caught up"};
  }
  if (left.end.empty() || left.end != right.start) {
    return {StatusCode::kConflict,
            "its replicas are not adjacent, because a recovery has changed their boundaries"};
  }
  if (left_extents + right_extents > kv::kExtentsMax) {
    return {StatusCode::kConflict,
            "it would store the range in more than " + std::to_string(kv::kExtentsMax) +
                " places; moving its replica to another node and back leaves one"};
  }
  return Status::ok();
}

bool may_be_discarded_split(const registry::RegistryView& view, GroupId range, ReplicaId replica) {
  if (view.group(range) != nullptr) return false;
  bool has_recovered = view.precedes_restoration(replica);
  view.ranges().for_each([&](const registry::RangeEntry& other) {
    has_recovered = has_recovered || view.is_superseded(other.group, replica);
  });
  return has_recovered;
}

bool is_superseded(const registry::RangeMap& ranges, const kv::RangeDescriptor& state) {
  if (state.version == 0) return true;  // It has no keys.
  for (const registry::RangeEntry* owner = ranges.find(state.start);
       owner && owner->version > state.version; owner = ranges.find(owner->end)) {
    if (!ends_before(owner->end, state.end)) return true;
  }
  return false;
}

bool may_absorb(const kv::RangeDescriptor& left, const kv::Freeze& frozen) {
  return left.version <= frozen.into_version;
}

}  // namespace multiraft::cluster
