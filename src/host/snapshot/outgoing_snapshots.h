#pragma once
// Snapshots that one replica sends to members that are too far behind.
//
//   sent() -> in flight --arrived()--> the member catches up --follow()--> forgotten
//                 \____ failed(): sent again after a pause
//
// The log is kept for a member until it has caught up (floor()). Otherwise entries written while
// the snapshot was on its way would be deleted, and the member would need another snapshot, and so
// on forever (trap 43).

#include <absl/container/flat_hash_map.h>

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "env/clock.h"
#include "multiraft/status.h"
#include "multiraft/types.h"
#include "raft/raft.h"

namespace multiraft::host {

/// Bookkeeping only: no I/O, no clock.
class OutgoingSnapshots {
 public:
  /// A stream to `to` begins. Only the newest stream to a member counts: a replica that leads again
  /// may still be sending one from an earlier term, which the member aborts.
  void sent(ReplicaId to, LogIndex index, uint64_t stream);
  /// The stream arrived completely. False, without effect, if its member has a newer one.
  bool arrived(uint64_t stream, env::MonotonicTime now);
  /// The stream failed. Returns how long its member must wait for the next one; nullopt if the
  /// stream is not the newest. Reporting an old failure would start a third stream, which would
  /// displace the second, and so on forever. `random` keeps groups out of step.
  std::optional<int64_t> failed(uint64_t stream, StatusCode why, int64_t heartbeat_ns,
                                uint64_t random);
  bool in_flight_to(ReplicaId to) const;

  /// True if some member is catching up after a snapshot, so that follow() has something to do.
  bool any_arrived() const;
  /// Forgets members that have almost caught up with `applied` (within half of `tail_entries`: the
  /// tail of the log is kept anyway), members that left, and members without progress for
  /// `silence_ns`, or for a tenth of it if they do not answer either.
  void follow(std::span<const raft::MemberProgress> members, LogIndex applied,
              uint64_t tail_entries, int64_t silence_ns, env::MonotonicTime now);
  /// Entries after the returned index are still needed for a member; `applied` if none are.
  LogIndex floor(LogIndex applied) const;

 private:
  struct Snapshot {
    ReplicaId to;
    LogIndex index;
    uint64_t stream;  ///< See wire::SnapshotHeader::stream.
    bool arrived = false;
    LogIndex match;                    ///< The member's match after the snapshot arrived.
    env::MonotonicTime progress_at{};  ///< When `match` last increased.
    env::MonotonicTime answered_at{};  ///< When the member was last known to answer.
  };

  /// The snapshot under way with this stream; null if it is not the newest to its member.
  Snapshot* find(uint64_t stream);

  std::vector<Snapshot> snapshots_;
  absl::flat_hash_map<uint64_t, uint32_t> failures_;  ///< Consecutive failures of each member.
};

}  // namespace multiraft::host
