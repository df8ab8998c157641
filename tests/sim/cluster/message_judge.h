#pragma once
// Checks the invariants of Raft on every message, at the moment at which it leaves its node. The
// numbers are those of docs/internals/invariants.md.

#include <absl/container/flat_hash_map.h>

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "host/results.h"
#include "wire/messages.h"

namespace multiraft::sim {

/// Methods return what is wrong, or an empty string.
class MessageJudge {
 public:
  std::string sent(const wire::GroupMessage& message);

  /// From now on, the node's replicas are held to what this process has promised.
  void process_ended(NodeId node);
  /// Compares the state of a replica with its last one, with what it has promised and with what it
  /// was promised.
  std::string judge(const host::ReplicaStatus& status);

 private:
  /// A vote or an acknowledgement: the term is durable, and so is the log up to the index.
  struct Promise {
    Term term;
    LogIndex index;
    friend auto operator<=>(const Promise&, const Promise&) = default;
  };
  struct Promises {
    Promise latest;
    Promise of_earlier_processes;
  };
  struct KnownEntry {
    uint32_t checksum = 0;
    Term previous;
  };
  struct Committed {
    Term term;     ///< Of the entry.
    Term seen_in;  ///< The term of the leader that called it committed.
  };
  /// What the appends of one term have shown of its leader.
  struct Leadership {
    ReplicaId leader;
    LogIndex last_inherited;  ///< Its log has an entry of an earlier term here.
    std::optional<LogIndex> inherited_commit;
    std::set<LogIndex> changes;  ///< Its log has changes of the configuration here.
  };
  struct Group {
    LogIndex last_change;  ///< No log has a change of the configuration beyond it.
    absl::flat_hash_map<uint64_t, Leadership> leaders;                       ///< By term.
    absl::flat_hash_map<std::pair<uint64_t, uint64_t>, ReplicaId> votes;     ///< By voter and term.
    absl::flat_hash_map<std::pair<uint64_t, uint64_t>, KnownEntry> entries;  ///< By index and term.
    absl::flat_hash_map<uint64_t, Committed> committed;                      ///< By index.
  };

  static std::string leads(Group& group, const raft::Message& message);
  static std::string votes(Group& group, ReplicaId voter, Term term, ReplicaId candidate);
  static std::string appends(Group& group, const raft::Message& message);
  static std::string commits(Leadership& leadership, const raft::Message& append);
  static std::string changes(Group& group, const raft::Message& append);
  static std::string holds(Group& group, const raft::Message& append, LogIndex index, Term term);
  void promises(ReplicaId replica, Promise promise);
  Promises promises_of(ReplicaId replica) const;
  std::string judge_progress(const raft::RaftStatus& before, const host::ReplicaStatus& now);
  bool acknowledged_by_quorum(const std::vector<ReplicaId>& voters,
                              const raft::RaftStatus& leader) const;
  std::string judge_members(const host::ReplicaStatus& leader) const;

  absl::flat_hash_map<uint64_t, Group> groups_;
  absl::flat_hash_map<uint64_t, Promises> promises_;  ///< By replica.
  /// By replica: its last state in the running process.
  absl::flat_hash_map<uint64_t, raft::RaftStatus> last_seen_;
};

}  // namespace multiraft::sim
