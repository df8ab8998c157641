#pragma once
// Saves explicit groups, etcd stores and users between the bases, and independently of them.

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "base/backoff.h"
#include "base/mutex.h"
#include "continuous/catalog.h"
#include "continuous/group_set.h"
#include "continuous/routine.h"
#include "continuous/workplace.h"

namespace multiraft::continuous {

/// Each round writes a set with the registry and the groups that have changed. A group that fails
/// is left out and tried again. A large group gets its own set on a second thread, so that it
/// delays no small one. A new group does not wait for the next round. Any thread may call it.
class GroupSaver {
 public:
  /// `place` outlives it.
  explicit GroupSaver(Workplace& place);
  /// End the turn first.
  ~GroupSaver();

  /// Learns which copies the location has. The rounds begin with the first `plan`, which is that of
  /// the newest restore point, or null. `now_ms` is the cluster's time.
  void take_stock(const Catalog& catalog, const RestorePlan* plan, uint64_t now_ms);
  /// Blocks for a round that writes nothing unless a group or a user has changed.
  void save_changed();

 private:
  enum class Round : uint8_t { kRegular, kIfChanged, kNewGroups, kLast };

  env::MonotonicTime save_if_due();
  /// True once for each group that is not known from the location.
  std::optional<Round> round_for_new_groups();
  env::MonotonicTime save_large_group();
  Status run_round(Round round);
  Status save(GroupSet& set, const std::set<GroupId>& changed);
  std::map<GroupId, GroupCopy> known_copies();
  void report() MR_REQUIRES(mutex_);

  Workplace& place_;
  env::Clock& clock_;
  // -- Used on the thread for rounds.
  Backoff pauses_{env::kSecond, 3'600 * env::kSecond};
  bool is_set_owed_ = false;  ///< The last regular round has failed as a whole.
  std::set<GroupId> failed_;  ///< In the last round.
  env::MonotonicTime list_at_;
  FoundersByGroup listed_;
  // -- Used on the thread for large groups.
  GroupId last_large_;

  Mutex mutex_;
  std::optional<env::MonotonicTime> due_at_ MR_GUARDED_BY(mutex_);
  std::optional<env::MonotonicTime> retry_at_ MR_GUARDED_BY(mutex_);
  /// All groups of the newest registry. The directory is empty for one without a copy.
  std::map<GroupId, GroupCopy> copies_ MR_GUARDED_BY(mutex_);
  GroupCopy users_ MR_GUARDED_BY(mutex_);
  std::set<GroupId> large_ MR_GUARDED_BY(mutex_);  ///< Changed, and not saved yet.
  RunId newest_set_ MR_GUARDED_BY(mutex_);

  Routine rounds_;
  Routine large_groups_;
};

}  // namespace multiraft::continuous
