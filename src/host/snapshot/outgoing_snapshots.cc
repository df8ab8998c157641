#include "host/snapshot/outgoing_snapshots.h"

#include <algorithm>

#include "base/backoff.h"
#include "base/coverage.h"

namespace multiraft::host {
namespace {

/// Pause after the first failure for lack of disk space.
constexpr int64_t kNoSpacePauseNs = 1 * env::kSecond;
/// The longest time that a member waits for its next snapshot after failures.
constexpr int64_t kPauseMaxNs = 10 * env::kSecond;
/// A member that installs a snapshot makes no progress, but still answers heartbeats. One that does
/// not even answer is given up so much sooner: the log grows for it.
constexpr int64_t kSoonerIfSilent = 10;

}  // namespace

OutgoingSnapshots::Snapshot* OutgoingSnapshots::find(uint64_t stream) {
  for (Snapshot& snapshot : snapshots_) {
    if (snapshot.stream == stream && !snapshot.arrived) return &snapshot;
  }
  MR_COVERAGE("outcome of a displaced snapshot ignored");
  return nullptr;
}

void OutgoingSnapshots::sent(ReplicaId to, LogIndex index, uint64_t stream) {
  std::erase_if(snapshots_, [&](const Snapshot& s) { return s.to == to; });
  Snapshot snapshot;
  snapshot.to = to;
  snapshot.index = index;
  snapshot.stream = stream;
  snapshots_.push_back(snapshot);
}

bool OutgoingSnapshots::arrived(uint64_t stream, env::MonotonicTime now) {
  Snapshot* const snapshot = find(stream);
  if (!snapshot) return false;
  snapshot->arrived = true;
  snapshot->progress_at = snapshot->answered_at = now;
  failures_.erase(snapshot->to.value);
  return true;
}

std::optional<int64_t> OutgoingSnapshots::failed(uint64_t stream, StatusCode why,
                                                 int64_t heartbeat_ns, uint64_t random) {
  const Snapshot* const snapshot = find(stream);
  if (!snapshot) return std::nullopt;
  const ReplicaId to = snapshot->to;
  std::erase_if(snapshots_, [&](const Snapshot& s) { return s.to == to; });
  if (why == StatusCode::kOverloaded) {
    // The receiving node is busy with snapshots of other groups. That is no failure of this one: it
    // asks again soon, at a random time so that groups do not ask in step.
    return heartbeat_ns + static_cast<int64_t>(random % static_cast<uint64_t>(heartbeat_ns));
  }
  // Pauses grow, or a member with a full disk would be sent most of a snapshot again and again.
  const uint32_t failures = failures_[to.value]++;
  const int64_t first_ns = why == StatusCode::kNoSpace ? kNoSpacePauseNs
                           : failures == 0             ? 0
                                                       : heartbeat_ns;
  return Backoff(first_ns, kPauseMaxNs).after_ns(failures);
}

bool OutgoingSnapshots::in_flight_to(ReplicaId to) const {
  return std::any_of(snapshots_.begin(), snapshots_.end(),
                     [&](const Snapshot& s) { return s.to == to && !s.arrived; });
}

bool OutgoingSnapshots::any_arrived() const {
  return std::any_of(snapshots_.begin(), snapshots_.end(),
                     [](const Snapshot& s) { return s.arrived; });
}

void OutgoingSnapshots::follow(std::span<const raft::MemberProgress> members, LogIndex applied,
                               uint64_t tail_entries, int64_t silence_ns, env::MonotonicTime now) {
  std::erase_if(snapshots_, [&](Snapshot& snapshot) {
    if (!snapshot.arrived) return false;
    const auto member =
        std::find_if(members.begin(), members.end(),
                     [&](const raft::MemberProgress& m) { return m.id == snapshot.to; });
    if (member == members.end()) return true;  // Removed, or no longer the leader.
    if (member->match_index > snapshot.match) {
      snapshot.match = member->match_index;
      snapshot.progress_at = now;
    }
    // Until the member has installed the snapshot, nothing else keeps the entries after it.
    const bool is_installed = snapshot.match >= snapshot.index;
    if (is_installed && snapshot.match.value + tail_entries / 2 >= applied.value) return true;
    if (member->recent_active) snapshot.answered_at = now;
    return now - snapshot.progress_at >= silence_ns ||
           now - std::max(snapshot.progress_at, snapshot.answered_at) >=
               silence_ns / kSoonerIfSilent;
  });
}

LogIndex OutgoingSnapshots::floor(LogIndex applied) const {
  LogIndex floor = applied;
  for (const Snapshot& snapshot : snapshots_) {
    floor = std::min(floor, std::max(snapshot.index, snapshot.match));
  }
  return floor;
}

}  // namespace multiraft::host
