#pragma once
// How a split changes the descriptor of a range; used by both engines.

#include <algorithm>
#include <string>
#include <string_view>

#include "kv/command.h"
#include "kv/range_descriptor.h"

namespace multiraft::kv {

/// The descriptor of the part that leaves, for a split by the entry at `index`. Its log starts at
/// kOffspringIndex. Revisions continue those of the parent, so that a key never repeats one.
inline RangeDescriptor offspring_descriptor(const RangeDescriptor& parent, const SplitRange& split,
                                            LogIndex index) {
  RangeDescriptor child;
  child.kind = RangeDescriptor::Kind::kRange;
  child.base =
      std::max(parent.revision_at(index).value, kOffspringIndex.value) - kOffspringIndex.value;
  child.version = parent.version + 1;
  child.start = split.key;
  child.end = parent.end;
  child.restore = parent.restore.within(child.start, child.end);
  child.fences = parent.fences.within(child.start, child.end);
  child.ticket_floor = parent.ticket_floor;
  child.last_append = parent.last_append;
  child.pins = parent.pins.within(child.start, child.end);
  child.marks = parent.marks.within(child.start, child.end, child.pins);
  child.saved_through = parent.saved_through;
  child.saving_limit_bytes = parent.saving_limit_bytes;
  return child;
}

/// Changes the descriptor of the part that stays.
inline void divide(const SplitRange& split, RangeDescriptor& parent) {
  ++parent.version;
  parent.end = split.key;
  parent.restore = parent.restore.within(parent.start, parent.end);
  parent.fences = parent.fences.within(parent.start, parent.end);
  parent.pins = parent.pins.within(parent.start, parent.end);
  parent.marks = parent.marks.within(parent.start, parent.end, parent.pins);
  parent.last_child = split.child.group;
}

/// The shortest key that is greater than `before` and not greater than `first`.
inline std::string shortest_border(std::string_view before, std::string_view first) {
  size_t common = 0;
  while (common < before.size() && before[common] == first[common]) ++common;
  return std::string(first.substr(0, common + 1));
}

}  // namespace multiraft::kv
