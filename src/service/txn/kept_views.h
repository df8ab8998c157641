#pragma once
// The states of ranges that this node keeps from the cut of a backup until they are read.

#include <cstdint>
#include <map>
#include <memory>
#include <utility>

#include "base/mutex.h"
#include "env/clock.h"
#include "multiraft/state_machine.h"

namespace multiraft::service {

/// One per node. Thread-safe. Must not outlive the engine.
class KeptViews {
 public:
  /// A view keeps old versions of keys on disk. So those of a cut are dropped when none of them was
  /// read or renewed for this long, or when there are too many cuts.
  static constexpr int64_t kUnusedNs = 900 * env::kSecond;
  static constexpr size_t kCutsMax = 8;

  explicit KeptViews(env::Clock& clock) : clock_(clock) {}

  /// Returns the number of the view, which is not used again after a restart.
  uint64_t keep(uint64_t cut, GroupId range, std::unique_ptr<SnapshotReader> view);
  /// Each view can be read once. Null if it is gone.
  std::unique_ptr<SnapshotReader> take(GroupId range, uint64_t number);
  /// Counts as a use of all views of this view's cut. False if the view is gone.
  bool renew(GroupId range, uint64_t number);
  void drop_unused();

 private:
  struct Cut {
    bool is_claimed = false;  ///< It has been read or renewed.
    env::MonotonicTime used;
    std::map<std::pair<GroupId, uint64_t>, std::unique_ptr<SnapshotReader>> views;
  };

  env::Clock& clock_;
  Mutex mutex_;
  std::map<uint64_t, Cut> cuts_ MR_GUARDED_BY(mutex_);
  uint64_t last_number_ MR_GUARDED_BY(mutex_) = 0;
};

}  // namespace multiraft::service
