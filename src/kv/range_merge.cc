#include "kv/range_merge.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/range_groups.h"
#include "kv/command_format.h"

namespace multiraft::kv {

SharedBytes encode_keeping_absorb(const MergeStep& step) {
  SharedBytes command = encode_merge_step(CommandKind::kAbsorb, step);
  command.mutable_data()[1] = static_cast<char>(kKeepingAbsorb);
  return command;
}

bool is_keeping_absorb(std::string_view command) { return encoded_kind(command) == kKeepingAbsorb; }

std::optional<MergeStep> absorb_of(std::string_view command) {
  if (!is_merge_step(command)) return std::nullopt;
  CommandView view;
  if (decode_command(command, view) != ResultCode::kApplied || view.kind != CommandKind::kAbsorb) {
    return std::nullopt;
  }
  return std::move(view.merge);
}

bool is_undecided(const MergeStep& step, const RangeDescriptor& left) {
  return left.version == step.left_version && !left.frozen;
}

bool is_frozen_for(const MergeStep& step, const RangeDescriptor& right) {
  return right.frozen && right.frozen->into == step.left &&
         right.frozen->into_version == step.left_version &&
         right.version == frozen_version(step.right_version);
}

ResultCode apply_merge_step(CommandKind kind, const MergeStep& step, LogIndex index,
                            RangeDescriptor& range) {
  const bool untouched = range.version == step.right_version && !range.frozen;
  if (kind == CommandKind::kFreeze && untouched) {
    range.version = frozen_version(step.right_version);
    range.frozen = Freeze{step.left, step.left_version, range.revision_at(index)};
  } else if (kind == CommandKind::kThaw && (untouched || is_frozen_for(step, range))) {
    range.version = thawed_version(step.right_version);
    range.frozen.reset();
  } else if (kind == CommandKind::kCancelMerge && is_undecided(step, range)) {
    range.version = cancelled_version(step.left_version);
  } else {
    return ResultCode::kStaleRange;
  }
  range.last_child = {};
  return ResultCode::kApplied;
}

void absorb(const RangeDescriptor& right, LogIndex index, RangeDescriptor& left) {
  MR_ASSERT_MSG(right.frozen && !left.end.empty() && left.end == right.start,
                "a merge of ranges that are no neighbours");
  left.version = merged_version(left.version, right.version - 1);
  left.end = right.end;
  left.restore.extend(right.restore);
  left.fences = left.fences.joined_with(right.fences);
  left.ticket_floor = std::max(left.ticket_floor, right.ticket_floor);
  left.last_append = std::max(left.last_append, right.last_append);
  left.pins = left.pins.joined_with(right.pins);
  left.marks.absorb(right.marks);
  left.saved_through = std::max(left.saved_through, right.saved_through);
  left.saving_limit_bytes = std::max(left.saving_limit_bytes, right.saving_limit_bytes);
  left.last_child = {};
  left.base = std::max(left.revision_at(index), right.frozen->at).value - index.value;
}

}  // namespace multiraft::kv
