#pragma once
// Limits how many idle groups of a worker wake at the same time because a node has stopped or
// started. Each of them sends heartbeats until it hibernates again, so all of them together could
// keep the worker too busy to read the responses.

#include <absl/container/flat_hash_set.h>
#include <absl/functional/function_ref.h>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "env/clock.h"
#include "multiraft/types.h"

namespace multiraft::host {

class WakeQueue {
 public:
  static constexpr size_t kAwakeMax = 1'024;
  /// A worker that is behind still wakes this many, so that the queue ends.
  static constexpr size_t kAwakeWhileBehindMax = 64;

  /// `patience_ns`: a group that stays awake for longer no longer delays others.
  explicit WakeQueue(int64_t patience_ns) : patience_ns_(patience_ns) {}

  /// No effect if the group is already waiting.
  void add(GroupId group);
  /// Frees the places of the groups that are settled, or have been awake for too long.
  void sweep(env::MonotonicTime now, absl::FunctionRef<bool(GroupId)> is_settled);
  /// The next group that may wake, if any.
  std::optional<GroupId> next(env::MonotonicTime now, bool is_behind);
  bool empty() const { return waiting_.empty(); }

 private:
  struct Awake {
    GroupId group;
    env::MonotonicTime since;
  };

  const int64_t patience_ns_;
  std::deque<GroupId> waiting_;
  absl::flat_hash_set<GroupId> is_waiting_;
  std::vector<Awake> awake_;
};

}  // namespace multiraft::host
