#pragma once
// Decides which replicas have caught up, from the progress that this node's host reports.

#include <absl/container/btree_map.h>
#include <absl/container/btree_set.h>

#include <cstdint>
#include <map>
#include <vector>

#include "env/clock.h"
#include "host/results.h"
#include "nodes/replication_report.h"

namespace multiraft::cluster {

/// Remembers its verdict for each replica, so that groups which hibernate cost nothing. It has no
/// clock and does no I/O. Use it on one thread.
class ProgressTracker {
 public:
  /// Under load every follower lacks the newest entries. So a replica only needs to have what was
  /// committed this long ago; the index that it must reach advances at this interval.
  static constexpr int64_t kLagAllowedNs = 1'500 * env::kMillisecond;
  /// Some group of a large cluster is always being split or changing its leader. So a replica that
  /// was well, or is new, counts as well for this long after it has lost its leader, and so do the
  /// members of a new leader. Replicas get no such grace when their node starts.
  static constexpr int64_t kElectionAllowedNs = 2'500 * env::kMillisecond;

  /// Returns true if the result of one of the other methods may have changed.
  bool update(const host::ProgressChanges& changes, env::MonotonicTime now);

  /// Leaves `revision` and `unheard` to the caller.
  nodes::ReplicationReport report() const;
  std::vector<GroupId> leaderless() const;  ///< Ascending.
  uint64_t stopped() const;

 private:
  struct Verdict {
    bool has_leader = false;
    bool stopped = false;
    bool caught_up = false;
    std::vector<nodes::Copy> copies;  ///< Empty unless the replica leads.
    friend bool operator==(const Verdict&, const Verdict&) = default;
  };
  struct Tracked {
    LogIndex due;  ///< What a replica must have now.
    LogIndex next_due;
    env::MonotonicTime advanced_at;
    bool had_leader = false;
    bool was_well = false;                         ///< Before any grace.
    env::MonotonicTime excused_until{INT64_MIN};   ///< For the replica itself.
    env::MonotonicTime members_due_at{INT64_MIN};  ///< While it leads.
    Verdict verdict;
  };

  /// The number of led groups with each lineup.
  using Lineups = std::map<std::vector<nodes::Copy>, size_t>;

  /// `copies` is empty unless this node leads the group.
  void set_lineup(GroupId group, const std::vector<nodes::Copy>& copies);
  static Verdict assess(const host::ReplicaProgress& replica, env::MonotonicTime now,
                        Tracked& tracked);
  /// Hides what an election explains.
  void excuse(const host::ReplicaProgress& replica, bool is_new, env::MonotonicTime now,
              Tracked& tracked, Verdict& verdict) const;

  std::map<GroupId, Tracked> replicas_;
  // These follow from the verdicts, so that a report need not visit each of them.
  absl::btree_set<GroupId> unwell_;
  Lineups lineups_;
  absl::btree_map<GroupId, Lineups::iterator> led_;
  bool has_started_ = false;
};

}  // namespace multiraft::cluster
