#pragma once
// Saves explicit groups, etcd stores and users between the bases, and independently of them.

#include <cstdint>
#include <map>
#include <set>

#include "backup/agent/catalog.h"
#include "backup/agent/group_planner.h"
#include "backup/agent/group_set.h"
#include "backup/agent/routine.h"
#include "backup/agent/saved_registries.h"
#include "backup/agent/workplace.h"
#include "base/mutex.h"

namespace multiraft::agent {

/// Does the I/O that a GroupPlanner asks for. Each set has the registry and the groups that have
/// changed. A group that fails is left out and tried again. A large group gets its own set on a
/// second thread, so that it delays no small one, and a change of access gets one on a third, so
/// that no group delays it. Any thread may call it.
class GroupSaver {
 public:
  /// `place` outlives it.
  explicit GroupSaver(Workplace& place);
  /// End the turn first.
  ~GroupSaver();

  /// Learns which copies the location has. The rounds begin with the first `plan`, which is that of
  /// the newest restore point, or null. `now_ms` is the cluster's time.
  void take_stock(const Catalog& catalog, const RestorePlan* plan, uint64_t now_ms);
  /// Blocks for a round that writes nothing unless a group or the access has changed. Ok means that
  /// the location has all their changes from before the call.
  Status save_changed();

 private:
  using Round = GroupPlanner::Round;

  env::MonotonicTime save_if_due();
  env::MonotonicTime save_access();
  env::MonotonicTime save_large_group();
  /// Fails if the round does as a whole. `set` knows the failures of single groups.
  Status run_round(Round round, GroupSet& set);
  Status save(GroupSet& set, const GroupPlanner::Order& order);
  std::map<GroupId, GroupCopy> known_copies();
  void report() MR_REQUIRES(mutex_);

  Workplace& place_;
  env::Clock& clock_;
  SavedRegistries registries_;
  Mutex mutex_;
  GroupPlanner planner_ MR_GUARDED_BY(mutex_);
  Routine rounds_;
  Routine access_;
  Routine large_groups_;
};

}  // namespace multiraft::agent
