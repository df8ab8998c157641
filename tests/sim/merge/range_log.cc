#include "range_log.h"

#include <utility>

#include "kv/range_merge.h"
#include "kv/range_split.h"

namespace multiraft::merge_sim {

bool absorbs(const Entry& entry, const State& state) {
  return entry.kind == Entry::Kind::kMergeStep && entry.step_kind == kv::CommandKind::kAbsorb &&
         kv::is_undecided(entry.step, state.descriptor);
}

void apply_entry(const Entry& entry, State& state, const State* right, State& child) {
  const LogIndex index = ++state.index;
  kv::RangeDescriptor& range = state.descriptor;
  if (absorbs(entry, state)) {
    kv::absorb(right->descriptor, index, range);
    for (size_t key = 0; key < kKeys; ++key) state.values[key] += right->values[key];
  } else if (entry.kind == Entry::Kind::kMergeStep) {
    (void)kv::apply_merge_step(entry.step_kind, entry.step, index, range);
  } else if (entry.kind == Entry::Kind::kReplaceMember) {
    ++state.members[entry.number];
  } else if (entry.kind == Entry::Kind::kSplit) {
    const std::string border = key_of(entry.number);
    const kv::SplitRange split{range.version, border, {entry.child}};
    child = {kOffspringIndex, kv::offspring_descriptor(range, split, index)};
    kv::divide(split, range);
    for (size_t key = entry.number; key < kKeys; ++key) {
      child.values[key] = std::exchange(state.values[key], 0);
    }
  } else if (range.owns(key_of(entry.number))) {
    state.values[entry.number] = range.revision_at(index).value;
  }
}

}  // namespace multiraft::merge_sim
