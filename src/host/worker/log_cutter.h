#pragma once
// Deletes the old part of one replica's log, and makes the state durable so that it may be deleted
// (docs/adr/0003-one-log.md).
//
//   start                     released                            applied      last
//     | backlog: a member lacks it | tail, and what is not durable (compaction.h) |...|
//
// An entry is released when compaction.h no longer needs it, when it is old, or when its group is
// idle. It is deleted at once, unless a member lacks it. In that case it joins the backlog, which
// stays until that member has caught up, a snapshot has become smaller than the log, or the worker
// needs the space (log_trimmer.h). None of this is stored: after a restart, the entries are
// released again.

#include <algorithm>
#include <cstdint>
#include <utility>

#include "host/log_retention.h"
#include "host/replica/conf_history.h"
#include "host/replica/replica_context.h"
#include "host/snapshot/outgoing_snapshots.h"
#include "host/snapshot/state_saver.h"
#include "host/worker/backlog_limit.h"
#include "log/log.h"
#include "multiraft/state_machine.h"
#include "raft/raft.h"

namespace multiraft::host {

/// Which entries must leave the segments that overflow.
enum class Vacating : uint8_t {
  kBacklog,
  kUnawaited,   ///< Also the tail, even if it needs a flush first.
  kEverything,  ///< Also those after a snapshot, which its receiver then has got in vain.
};

/// On the worker's thread. Nothing may be cut while the state machine has uncommitted effects or a
/// snapshot is being installed. `core` is the replica's core.
class LogCutter {
 public:
  LogCutter(ReplicaContext& services, log::GroupLog& log, StateMachine& state_machine,
            OutgoingSnapshots& outgoing)
      : services_(services),
        log_(log),
        state_machine_(state_machine),
        outgoing_(outgoing),
        common_(log.log_start().index) {}

  /// Deletes what need not be kept. Call it after each applied batch.
  void cut(const raft::Raft& core);
  /// Releases everything that this replica does not need for its own restart.
  void release_tail(const raft::Raft& core);
  /// Deletes the backlog. The members that lack it get snapshots.
  void drop_backlog();
  /// Deletes the entries in the oldest `segments` of the worker's log, as far as it can now. True
  /// if a member lacked some of them.
  bool vacate(const raft::Raft& core, uint64_t segments, Vacating what);
  /// Call this now and then. If nothing was appended since the last call, releases the entries that
  /// the state no longer needs.
  void trim_if_idle(const raft::Raft& core);
  /// The entries that existed at the previous call count as old from now on.
  void age_entries() { old_through_ = std::exchange(last_when_aged_, log_.last_index()); }
  /// Releases the old entries. False if some of them wait for a flush.
  bool trim_old(const raft::Raft& core);

  /// The last entry that all members have, except those that this log can no longer serve. A leader
  /// sends it with its heartbeats, so that its successor has kept the same entries.
  LogIndex common_index(const raft::Raft& core);
  /// A heartbeat of the leader has brought this value.
  void set_common_index(LogIndex index) {
    // A restarted leader only assumes that an absent member is at the start of the leader's log. A
    // shorter log may well serve that member too, so it must not give the member up.
    if (index) common_ = std::max(index, log_.log_start().index);
  }

  /// The state up to here survives a crash without the log.
  LogIndex durable_index() const;
  void make_state_durable(LogIndex applied);

  /// The entries that are not released.
  LogTail tail() const;
  LogTail backlog() const;
  /// The part of the tail that is kept only for members that receive a snapshot. Takes time linear
  /// in the number of these entries.
  uint64_t bytes_after_snapshots() const;
  bool wants_measurement() const {
    return backlog_limit_.wants_measurement() && backlog().entries > 0;
  }
  BacklogLimit& backlog_limit() { return backlog_limit_; }
  /// The configurations from the start of the log on.
  ConfHistory& configurations() { return configurations_; }
  StateSaver& saver() { return saver_; }
  const StateSaver& saver() const { return saver_; }

 private:
  /// Entries after this index are needed by members that receive, or just received, a snapshot.
  LogIndex snapshot_floor(const raft::Raft& core);
  LogIndex released_index() const;
  uint64_t counted_bytes(LogIndex after, LogIndex through) const;
  void release_through(LogIndex index);
  /// For entries that compaction.h would still keep.
  void release_early(const raft::Raft& core, LogIndex index);
  /// Deletes the part of the backlog that no member lacks, or that is not worth keeping.
  void shorten_backlog(const raft::Raft& core);
  bool is_backlog_worth_keeping();
  void cut_through(LogIndex index);

  ReplicaContext& services_;
  log::GroupLog& log_;
  StateMachine& state_machine_;
  OutgoingSnapshots& outgoing_;
  ConfHistory configurations_;
  StateSaver saver_;
  BacklogLimit backlog_limit_;
  LogIndex last_when_trimmed_;  ///< The end of the log at the last trim_if_idle().
  LogIndex last_when_aged_;
  LogIndex old_through_;
  LogIndex overflowing_through_;  ///< What vacate() would have deleted if the state had been saved.
  /// These two mean nothing once the start of the log has reached `released_`.
  LogIndex released_;
  uint64_t backlog_bytes_ = 0;
  LogIndex common_;
  Term led_term_;
  /// Stands in for the position of members that have not responded in `led_term_`.
  LogIndex common_when_elected_;
};

}  // namespace multiraft::host
