#pragma once
// All replicas of one worker, with indexes that answer common questions without visiting each one.

#include <absl/container/flat_hash_map.h>
#include <absl/container/flat_hash_set.h>

#include <array>
#include <deque>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "env/clock.h"
#include "host/replica/replica.h"
#include "host/results.h"
#include "host/stats.h"
#include "host/worker/tick_slowdown.h"
#include "multiraft/types.h"

namespace multiraft::host {

/// On the worker's thread.
class ReplicaTable {
 public:
  /// Groups tick in slices that are spread over the heartbeat interval, so that ten thousand groups
  /// do not all tick in one turn.
  static constexpr size_t kTickSlices = 16;

  size_t size() const { return replicas_.size(); }
  /// Null if there is none.
  Replica* find(GroupId group) const;
  Replica* find(GroupId group, ReplicaId replica) const;
  /// Sorted by group number, so that a simulation visits replicas in the same order every time.
  const std::vector<Replica*>& in_order() const { return in_order_; }
  /// Ticks one slice after the other. A replica that needs no ticks leaves its slice.
  void tick_next_slice(env::MonotonicTime now, const TickSlowdown& slowdown);
  /// Puts the replica back into its slice, if it has left it.
  void resume_ticks(Replica& replica) {
    if (!std::exchange(replica.scheduling.ticking, true))
      slice_of(replica.id()).push_back(&replica);
  }
  /// The number of replicas in all slices; the others hibernate.
  size_t ticking() const;
  /// True if all slices have ticked equally often, so that a new interval begins.
  bool interval_begins() const { return next_slice_ == 0; }

  void add(std::unique_ptr<Replica> replica);
  std::unique_ptr<Replica> remove(GroupId group, env::MonotonicTime now);
  void clear();

  /// Replica::known_leader() changed; it was `before`.
  void leader_changed(const Replica& replica, ReplicaId before);
  /// The groups that are led by a replica on `node`, as far as known here; sorted.
  std::vector<Replica*> led_by(NodeId node) const;
  /// This replica has stopped; see Replica::stopped().
  void note_stopped(GroupId group) { stopped_.insert(group); }
  /// Adds the numbers of groups to `stats`; `self` is this node. Called every second and for the
  /// metrics, so it does not visit every group.
  void count(NodeId self, HostStats& stats);
  /// See NodeHost::take_progress().
  void take_progress(ProgressChanges& out);
  /// Its cost follows the result, and not the number of replicas.
  AwakeGroups awake_since(env::MonotonicTime since) const;

 private:
  struct Rest {
    env::MonotonicTime at;
    GroupId group;
  };

  std::vector<Replica*>& slice_of(GroupId group);
  void note_rest(GroupId group, env::MonotonicTime now);

  absl::flat_hash_map<uint64_t, std::unique_ptr<Replica>> replicas_;
  std::vector<Replica*> in_order_;
  std::array<std::vector<Replica*>, kTickSlices> tick_slices_;
  size_t next_slice_ = 0;
  absl::flat_hash_map<uint64_t, absl::flat_hash_set<GroupId>> led_by_;  ///< By the leader's node.
  std::set<GroupId> unfilled_;                                          ///< Updated by count().
  std::set<GroupId> stopped_;
  /// When replicas have left their slices. It has all such events after `rests_after_`.
  std::deque<Rest> rests_;
  env::MonotonicTime rests_after_{INT64_MIN};
  // -- Since the last take_progress().
  absl::flat_hash_set<GroupId> fell_asleep_;
  std::vector<GroupId> removed_;
};

}  // namespace multiraft::host
