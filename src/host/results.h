#pragma once
// What the host answers to writes, reads and questions about replicas.

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "env/clock.h"
#include "multiraft/state_machine.h"
#include "multiraft/status.h"
#include "multiraft/types.h"
#include "raft/raft.h"

namespace multiraft::host {

/// How a write ended. `status` has the outcome. Ok: applied; kUnknownOutcome: it may have been
/// applied or may still be; any other error: certainly not applied.
struct WriteResult {
  Status status;
  ApplyResult result;
  LogIndex index;
  Term term;
  ReplicaId leader;
  /// What the state machine has reported for the command (admission/command_costs.h), or 0.
  uint64_t cost = 0;

  static WriteResult failure(Status why, ReplicaId leader = {}) {
    return {std::move(why), {}, {}, {}, leader};
  }
};

/// How current the data of a read must be. Chosen by the caller for each read.
enum class ReadMode : uint8_t {
  kLinearizable,  ///< Includes all acknowledged writes: a quorum confirms the leader.
  /// The same guarantee while clocks run at nearly the same speed (raft/lease.h): a leader with a
  /// valid lease needs no round of messages. Group 0, which controls all others, treats this as
  /// kLinearizable.
  kLease,
  kLocal,  ///< May miss whatever this replica has not applied yet.
};

/// Permission to read from the given state machine, now and on this thread.
struct ReadPermit {
  Status status;  ///< kUnavailable: no leader in time. kNotFound: no such replica.
  StateMachine* state_machine = nullptr;
  LogIndex applied_index;
  /// The state includes everything that was committed at this time, according to the leader. The
  /// smallest value means: unknown.
  env::MonotonicTime current_at{INT64_MIN};
  Term term;
  ReplicaId leader;
  /// The state does not advance: the replica cannot apply its next command, or has long received
  /// none of the entries that it lacks, for example because it has no space for a snapshot.
  bool is_stuck = false;
  /// Clients that stay, such as watches, are better served by another member: the replica has
  /// stopped, or it knows a leader but is stalled or has been behind for a while.
  bool is_weak = false;
  /// A leader has committed more than its log has, or it is installing a snapshot.
  bool lacks_entries = false;
};

/// A replica as it is now. The pointers are valid until the current task ends.
struct ReplicaGlance {
  ReplicaId replica;
  Term term;
  ReplicaId leader;  ///< 0 if it knows none.
  bool leads = false;
  // -- Only for a leader.
  env::MonotonicTime leads_since;
  bool has_committed_in_term = false;
  bool hibernates = false;
  LogIndex last, commit;
  LogIndex applied;  ///< Of the state that readers see.
  const raft::ConfState* members = nullptr;
  StateMachine* state_machine = nullptr;
};

/// The replicas of one worker that may have changed since some time. All others have hibernated
/// without interruption, so they have the same term, role, log and state as then.
struct AwakeGroups {
  std::vector<GroupId> groups;  ///< Ascending. It includes replicas that were removed.
  /// The time is too long ago, so `groups` has all replicas, but none that were removed.
  bool is_all = false;
};

struct ReplicaStatus {
  GroupId group;
  raft::RaftStatus raft;
  LogIndex first_index, last_index;
  Term last_term;  ///< Term of the entry at last_index.
  uint64_t log_bytes = 0;
  /// It leads, and a change of the configuration or a split may be in its log without being
  /// applied.
  bool change_pending = false;
  bool is_stuck = false;  ///< As in ReadPermit.
  bool is_weak = false;   ///< As in ReadPermit.
  std::string stopped;    ///< Why the replica serves nobody any more; empty if it does.
  /// It is installing a snapshot. `raft` and `last_index` already show that snapshot, although the
  /// installation can still fail. `last_term` is that of the former log.
  bool is_installing = false;
  /// The members to which no transfer of leadership should be retried until their pause has ended.
  /// A failed transfer starts such a pause, because it stops all writes for a while. Sorted.
  std::vector<ReplicaId> paused_successors;
};

/// How far a replica has come and, if it leads, how far its members have.
struct ReplicaProgress {
  GroupId group;
  bool has_leader = false;
  /// False before its first snapshot, while it installs one, and while it cannot apply entries.
  bool has_state = false;
  bool stopped = false;
  bool hibernates = false;
  LogIndex group_commit;  ///< The highest commit index that it has heard of.
  LogIndex commit;
  LogIndex applied;
  LogIndex first_index;
  std::optional<raft::RaftStatus> leading;
};

struct ProgressChanges {
  std::vector<GroupId> removed;  ///< A successor of such a replica may be in `replicas`.
  std::vector<ReplicaProgress> replicas;
};

}  // namespace multiraft::host
