#pragma once
// Invariants that must hold after every step, in one place. Called by tests and simulations, not by
// the product.

#include <map>
#include <string>
#include <utility>

#include "raft/raft.h"

namespace multiraft::raft {

/// Checks a single replica. Returns what is wrong, or an empty string.
std::string check_invariants(const Raft& raft);

/// Checks invariants between the replicas of one group, and over time (thesis figure 3.2). Call it
/// for every replica after each step, from the start.
class GroupInvariants {
 public:
  /// Returns what is wrong, also according to check_invariants(), or an empty string.
  std::string after_step(const Raft& raft);
  /// State machine safety: all replicas apply the same entry at an index.
  std::string on_applied(ReplicaId replica, const Entry& entry);
  /// The replica lost all volatile state. `durable` is what it restarts from.
  void on_restart(ReplicaId replica, const HardState& durable);

 private:
  std::string check_leader(const Raft& raft);
  std::string check_progress_in_time(const Raft& raft);
  std::string check_commits(const Raft& raft);

  std::map<Term, ReplicaId> leaders_;
  std::map<ReplicaId, HardState> last_;
  /// Votes by (voter, term). They survive crashes, since a vote is durable before it is sent.
  std::map<std::pair<ReplicaId, Term>, ReplicaId> votes_;
  struct Commit {
    Term entry_term;
    Term committed_in;  ///< The term of the first replica that knew of the commit.
  };
  std::map<LogIndex, Commit> commits_;
  std::map<LogIndex, Entry> applied_;
};

}  // namespace multiraft::raft
