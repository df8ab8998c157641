#pragma once
// What a replica knows only while it has a certain role. It is destroyed with the role, so that
// vote counts, progress and reads cannot survive into another term or role.

#include <cstdint>
#include <utility>
#include <variant>
#include <vector>

#include "raft/progress.h"
#include "raft/types.h"

namespace multiraft::raft {

/// A read of this replica that waits for the answer of its leader.
struct ForwardedRead {
  ReadId id;
  uint64_t deadline_tick = 0;
};

struct FollowerRole {
  ReplicaId leader;  ///< 0: unknown.
  std::vector<ForwardedRead> reads;
};

/// The answers to one round of votes or pre-votes. Only the first answer of each member counts.
struct Ballot {
  std::vector<std::pair<ReplicaId, bool>> votes;
};

struct PreCandidateRole {
  Ballot ballot;
};

struct CandidateRole {
  Ballot ballot;
};

/// A read that waits at the leader.
struct PendingRead {
  ReadId id;
  ReplicaId from;
  ReadMode mode = ReadMode::kConfirmed;
  LogIndex index;      ///< The commit index when the read was requested.
  uint64_t round = 0;  ///< Confirmed by a quorum for this or a later round.
  uint64_t deadline_tick = 0;
  Term asked_in;  ///< The term of the follower when it asked; 0: it did not say.
};

/// Reads and rounds of heartbeats at the leader; see read_index.cc.
struct ReadRounds {
  /// Reads before the first commit of the term: the commit index is not known yet (trap 13).
  std::vector<PendingRead> held;
  std::vector<PendingRead> waiting;  ///< By round, oldest first.
  /// Number of the newest round of heartbeats.
  uint64_t last_round = 0;
  /// True while the heartbeats of the last round have not been sent: new reads may join it.
  bool open = false;
};

struct LeaderRole {
  ProgressList progress;
  /// Index of the first entry of this term.
  LogIndex term_start;
  /// Up to this index an unapplied configuration change may exist (thesis 4.1).
  LogIndex pending_conf_index;
  ReplicaId transfer_target;  ///< 0: no transfer is under way.
  /// A member was told to campaign. It may do so at any later time, despite all promises.
  bool timeout_now_sent = false;
  size_t uncommitted_bytes = 0;  ///< Payload bytes proposed in this term.
  ReadRounds reads;
  /// From this round on, heartbeats offer to hibernate. 0: they do not.
  uint64_t hibernation_round = 0;
  bool awaits_heartbeat_response = false;  ///< No member has responded to the last one.
};

using RoleState = std::variant<FollowerRole, PreCandidateRole, CandidateRole, LeaderRole>;

}  // namespace multiraft::raft
