#pragma once
// The writes of one replica's clients, from arrival to answer. Knows which of them can be answered
// with "applied", "certainly not applied" or only "unknown" (docs/guarantees.md, "Writes").

#include <absl/functional/function_ref.h>

#include <deque>
#include <string_view>
#include <utility>
#include <vector>

#include "env/clock.h"
#include "host/replica/requests.h"
#include "multiraft/types.h"
#include "raft/types.h"

namespace multiraft::host {

class WriteQueue {
 public:
  /// Adds a write that waits to be proposed or forwarded.
  void add(PendingWrite write) {
    if (waiting_.capacity() == 0) waiting_.reserve(kWritesFirst);
    waiting_.push_back(std::move(write));
  }
  bool waiting() const { return !waiting_.empty(); }
  const std::vector<PendingWrite>& all_waiting() const { return waiting_; }
  size_t size() const { return waiting_.size() + proposed_.size(); }
  /// True if the waiting writes should wait for more, until the next commit: larger batches cost
  /// fewer messages. Only while more writes than these are under way, and only if commits come
  /// quickly.
  bool should_gather() const;
  /// True if writes are under way, and the last one took only moments from proposal to apply.
  bool commit_is_near() const;
  /// How long the leader waits for another append to carry a new commit index, before it sends a
  /// message for that alone. Followers may show a write that much later than the leader.
  int64_t commit_news_delay_ns() const;
  void note_latency(int64_t ns) { last_latency_ns_ = ns; }
  /// Removes and returns all waiting writes, oldest first.
  std::vector<PendingWrite> take_waiting() { return std::exchange(waiting_, {}); }
  /// As many as fit, oldest first. `one_at_least`: the oldest even if it does not fit.
  std::vector<PendingWrite> take_waiting(size_t bytes_max, bool one_at_least);
  /// Gives back what take_waiting() returned. Its memory serves later writes until shrink().
  void recycle(std::vector<PendingWrite> used);
  void shrink();

  /// `writes` were appended to the leader's log in `term`, the first of them at `index`.
  void proposed(std::vector<PendingWrite> writes, LogIndex index, Term term);

  /// The entry at (index, term) was applied. Returns true and sets `out` if it is one of these
  /// writes. An entry with another term at a write's index, or with a newer term before it, proves
  /// that the write was lost, since terms never decrease along a log. Lost writes wait again, or
  /// are refused if they came from another node.
  bool applied(LogIndex index, Term term, PendingWrite& out);
  /// A snapshot replaced the log up to `index`: the fate of writes up to there is unknown.
  void skipped_to(LogIndex index);

  // -- Applied writes. Clients are answered when the engine has committed.
  void answer_at_commit(PendingWrite write, ApplyResult result) {
    if (applied_.capacity() == 0) applied_.reserve(kWritesFirst);
    applied_.emplace_back(std::move(write), std::move(result));
  }
  bool applied_any() const { return !applied_.empty(); }
  /// The engine has committed: answers the clients. Returns how many bytes of commands they had.
  size_t committed(ReplicaId leader);
  /// For an engine that is stalled: answers "unknown" to applied writes past their deadline, or to
  /// all of them. `text` says what they wait for.
  void expire_applied(env::MonotonicTime now, std::string_view text);
  void give_up_applied(std::string_view text) { expire_applied({INT64_MAX}, text); }

  /// Answers "unknown" to all proposed writes, whose fate stays open. `text` says why.
  void give_up_proposed(std::string_view text);

  /// Answers writes past their deadline: waiting ones were not applied, proposed ones are unknown.
  void expire(env::MonotonicTime now, std::string_view no_leader_text);
  /// Removes and returns the waiting writes for which `is_late(write)` holds.
  template <class IsLate>
  std::vector<PendingWrite> take_waiting_if(IsLate is_late) {
    return take_if(waiting_, is_late);
  }
  /// Answers "unknown" to the proposed writes for which it holds.
  void give_up_proposed_if(absl::FunctionRef<bool(const PendingWrite&)> is_late);
  const std::deque<PendingWrite>& all_proposed() const { return proposed_; }
  /// The replica ends. Waiting writes get `not_applied`; proposed ones are unknown.
  void fail_all(const Status& not_applied);

 private:
  /// Initial capacity for the writes of a turn.
  static constexpr size_t kWritesFirst = 8;

  void lost(PendingWrite write);

  std::vector<PendingWrite> waiting_;
  std::deque<PendingWrite> proposed_;  ///< By term, and within a term by index.
  std::vector<std::pair<PendingWrite, ApplyResult>> applied_;
  int64_t last_latency_ns_ = INT64_MAX;
};

}  // namespace multiraft::host
