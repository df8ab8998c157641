#pragma once
// Reports installed snapshots to the comparer.

#include "kv/change_feed.h"
#include "upkeep/state_comparer.h"

namespace multiraft::upkeep {

/// Passes everything on to `next`. Both must outlive it.
class CopyTap final : public kv::ChangeFeed {
 public:
  CopyTap(StateComparer& comparer, kv::ChangeFeed& next) : comparer_(comparer), next_(next) {}

  void replaced(GroupId group, kv::Revision at) override {
    comparer_.on_copied(group);
    next_.replaced(group, at);
  }

  bool wants(GroupId group) override { return next_.wants(group); }
  void committed(GroupId group, kv::Revision after, kv::Revision through,
                 std::span<const kv::Change> changes) override {
    next_.committed(group, after, through, changes);
  }
  void divided(GroupId group, kv::Revision after, GroupId child,
               const kv::RangeDescriptor& born) override {
    next_.divided(group, after, child, born);
  }
  void absorbed(GroupId group, kv::Revision after, GroupId other, const kv::RangeDescriptor& frozen,
                kv::Revision at) override {
    next_.absorbed(group, after, other, frozen, at);
  }
  void closed(GroupId group) override { next_.closed(group); }

 private:
  StateComparer& comparer_;
  kv::ChangeFeed& next_;
};

}  // namespace multiraft::upkeep
