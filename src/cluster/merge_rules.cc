#include "cluster/merge_rules.h"

#include <string>

#include "base/range_groups.h"
#include "kv/range_merge.h"

namespace multiraft::cluster {
namespace {

using Kind = MergeDuty::Kind;
using Phase = registry::MergeRecord::Phase;

Kind duty_of_left(const registry::RangeRecord& record, const kv::RangeDescriptor& truth) {
  if (record.merge->phase != Phase::kDeciding || truth.version < record.version) return Kind::kWait;
  if (truth.version == record.version) return Kind::kDecide;
  const bool cancelled =
      truth.version == cancelled_version(record.version) && truth.end == record.end;
  return cancelled ? Kind::kReportCancelled : Kind::kReportAbsorbed;
}

Kind duty_of_right(const registry::RangeRecord& record, const kv::RangeDescriptor& truth) {
  if (record.merge->phase == Phase::kDeciding) {
    return truth.version == record.version ? Kind::kFreeze : Kind::kWait;
  }
  // Also if it has never frozen: a kFreeze may still be on its way.
  return truth.version < thawed_version(record.version) ? Kind::kThaw : Kind::kReportThawed;
}

}  // namespace

std::optional<MergeDuty> merge_duty(const registry::RegistryView& view, GroupId range,
                                    const kv::RangeDescriptor& truth) {
  const registry::GroupRecord* group = view.group(range);
  if (!group || !group->range || !group->range->is_locked()) {
    if (!truth.frozen) return std::nullopt;
    return MergeDuty{group ? Kind::kResume : Kind::kWait,
                     {truth.frozen->into, range, truth.frozen->into_version, truth.version - 1}};
  }
  const registry::RangeRecord& record = *group->range;
  const registry::MergeRecord& merge = *record.merge;
  return MergeDuty{range == merge.left ? duty_of_left(record, truth) : duty_of_right(record, truth),
                   {merge.left, merge.right, view.group(merge.left)->range->version,
                    view.group(merge.right)->range->version}};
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
  if (left_extents + right_extents > kv::kExtentsMax) {
    return {StatusCode::kConflict,
            "it would store the range in more than " + std::to_string(kv::kExtentsMax) +
                " places; moving its replica to another node and back leaves one"};
  }
  return Status::ok();
}

bool is_superseded(const registry::RangeMap& ranges, const kv::RangeDescriptor& state) {
  if (state.version == 0) return true;  // It has no keys.
  for (const registry::RangeEntry* owner = ranges.find(state.start);
       owner && owner->version > state.version; owner = ranges.find(owner->end)) {
    if (owner->end.empty() || (!state.end.empty() && owner->end >= state.end)) return true;
  }
  return false;
}

bool may_absorb(const kv::RangeDescriptor& left, const kv::Freeze& frozen) {
  return left.version <= frozen.into_version;
}

}  // namespace multiraft::cluster
