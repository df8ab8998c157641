#pragma once
// Shows upkeep the changes that are on their way from the engine to another feed.

#include "base/range_groups.h"
#include "kv/change_observer.h"
#include "upkeep/range_meter.h"
#include "upkeep/state_comparer.h"

namespace multiraft::upkeep {

/// Counts the changes of ranges, reports installed snapshots to the comparer, and passes everything
/// on to `next`. Only the changes that `next` wants are counted.
class ChangeTap final : public kv::ChangeObserver {
 public:
  /// All must outlive this object.
  ChangeTap(RangeMeter& meter, StateComparer& comparer, kv::ChangeObserver& next)
      : meter_(meter), comparer_(comparer), next_(next) {}

  bool wants(GroupId group) override { return next_.wants(group); }
  void committed(GroupId group, kv::Revision after, kv::Revision through,
                 std::span<const kv::Change> changes) override {
    if (is_range_group(group)) meter_.count_writes(group, changes);
    next_.committed(group, after, through, changes);
  }
  void replaced(GroupId group, kv::Revision at) override {
    comparer_.on_copied(group);
    next_.replaced(group, at);
  }
  void divided(GroupId group, kv::Revision after, GroupId child,
               const kv::RangeDescriptor& born) override {
    next_.divided(group, after, child, born);
  }
  void absorbed(GroupId group, kv::Revision after, GroupId other, const kv::RangeDescriptor& frozen,
                kv::Revision at) override {
    next_.absorbed(group, after, other, frozen, at);
  }
  void closed(GroupId group) override {
    if (is_range_group(group)) meter_.forget(group);
    next_.closed(group);
  }

 private:
  RangeMeter& meter_;
  StateComparer& comparer_;
  kv::ChangeObserver& next_;
};

}  // namespace multiraft::upkeep
