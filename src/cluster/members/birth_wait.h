#pragma once
// Decides how long a node waits for a split to create its replica of a range.
//
// A node that was down during a split learns of the new range from the registry at once, but may
// need much longer to reach the split in the parent's log. An empty replica would meanwhile be sent
// a snapshot of rows that the node already has.

#include <cstdint>

#include "multiraft/types.h"

namespace multiraft::cluster {

/// For one replica that does not exist yet. No I/O, no clock.
class BirthWait {
 public:
  enum class Step : uint8_t { kLookAtParent, kLooking, kCreate };

  /// What to do once the current period of waiting has ended.
  Step step() const { return step_; }
  void began_to_look() { step_ = Step::kLooking; }
  /// This node's replica of `parent` has applied this index, and may still own the first key of the
  /// new range. Returns true if another period of waiting should follow. A parent that stands still
  /// ends the wait, because the new range may need this node's vote.
  bool saw_parent(GroupId parent, LogIndex applied, bool owns_key) {
    const bool is_coming = owns_key && (parent != parent_ || applied > applied_);
    parent_ = parent;
    applied_ = applied;
    step_ = is_coming ? Step::kLookAtParent : Step::kCreate;
    return is_coming;
  }

 private:
  Step step_ = Step::kLookAtParent;
  GroupId parent_;
  LogIndex applied_;
};

}  // namespace multiraft::cluster
