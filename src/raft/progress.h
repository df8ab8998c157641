#pragma once
// What a leader knows about one member's log, and how much it may send there.

#include <cstdint>
#include <optional>
#include <vector>

#include "multiraft/types.h"
#include "raft/inflights.h"
#include "raft/raft.h"
#include "raft/types.h"

namespace multiraft::raft {

/// Progress of one member. Exists only at the leader.
///
///   Probe      the member's log end is not known: one append at a time, until it answers.
///   Replicate  it is known: appends are sent optimistically, as many as the window allows.
///   Snapshot   the member needs what is compacted: nothing is sent until it has the snapshot.
///
/// Invariant: match < next; entries up to `match` are durable at the member.
class Progress {
 public:
  Progress(ReplicaId member, LogIndex first_next, const Config& config)
      : id(member),
        next(first_next),
        inflights(config.inflight_messages_max, config.inflight_bytes_max, config.shared_window) {}

  void become_probe();
  void become_replicate();
  void become_snapshot(LogIndex snapshot_index);

  /// The member has everything up to `index`. Returns false if that was known.
  bool maybe_update(LogIndex index);
  /// The member refused an append that followed entry `rejected`; `hint` is where the logs may
  /// agree. False if the refusal is outdated.
  bool maybe_decrease(LogIndex rejected, LogIndex hint);
  /// Records an append that was just sent.
  void sent_entries(size_t count, size_t bytes);
  void sent_commit(LogIndex commit) { sent_commit_ = commit; }
  /// True if the member could commit more of the entries it was sent, if it learned of `commit`.
  bool can_bump_commit(LogIndex commit) const {
    return commit > sent_commit_ && sent_commit_ < next - 1;
  }

  bool paused() const { return state_ == ProgressState::kSnapshot || append_paused_; }
  /// Allows one more append, after a sign of life or when something new must be tried.
  void unpause() { append_paused_ = false; }
  void pause() { append_paused_ = true; }
  /// The snapshot did not arrive: probe again from what the member had before.
  void snapshot_failed() { pending_snapshot_ = LogIndex(); }

  ProgressState state() const { return state_; }
  LogIndex pending_snapshot() const { return pending_snapshot_; }

  ReplicaId id;
  LogIndex match;
  LogIndex next;
  bool learner = false;
  /// True if the member was heard from since the last check of the quorum.
  bool recent_active = false;
  bool missed_check = false;  ///< It was not `recent_active` at that check.
  bool patient = false;       ///< See Raft::set_patient().
  /// The newest round of heartbeats that the member has answered (read_index.cc).
  uint64_t acked_round = 0;
  /// The newest round answered with a promise at least as long as this leader's own.
  uint64_t promised_round = 0;
  /// The round in whose answer the member said that it hibernates; 0 if it is awake.
  uint64_t hibernation_round = 0;
  Inflights inflights;

 private:
  void reset(ProgressState state);

  LogIndex sent_commit_;
  LogIndex pending_snapshot_;  ///< Index of the snapshot, in state Snapshot.
  ProgressState state_ = ProgressState::kProbe;
  bool append_paused_ = false;
};

/// Sorted by id.
using ProgressList = std::vector<Progress>;

/// Null if `id` is not a member.
inline Progress* find_progress(ProgressList& list, ReplicaId id) {
  for (Progress& progress : list) {
    if (progress.id == id) return &progress;
  }
  return nullptr;
}
inline const Progress* find_progress(const ProgressList& list, ReplicaId id) {
  return find_progress(const_cast<ProgressList&>(list), id);
}

MemberProgress describe(const Progress& progress);

}  // namespace multiraft::raft
