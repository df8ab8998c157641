#pragma once
// For every group that this node leads: changes the group's configuration step by step (plan.h)
// until it matches the registry.
//
// How removed replicas are kept from coming back (trap 27): a step is only taken in a term in which
// this node led before it asked group 0 for the newest registry. An old registry may list a replica
// that another leader has removed since. But that leader has a higher term, so nothing that is
// proposed in this node's term can still be committed.

#include <absl/container/flat_hash_map.h>

#include <deque>
#include <optional>
#include <vector>

#include "cluster/common/node_context.h"
#include "cluster/members/plan.h"
#include "cluster/members/registry_voters.h"

namespace multiraft::cluster {

class MembershipReconciler {
 public:
  MembershipReconciler(NodeContext& context, int64_t registry_voter_patience_ns)
      : context_(context), registry_voters_(context, registry_voter_patience_ns, [this] {
          enqueue(registry::kRegistryGroup);
        }) {}

  /// Something about the group changed: checks it, if this node leads it. Cheap if there is nothing
  /// to do. Afterwards the group is only checked again while something is left to do.
  void enqueue(GroupId group);
  /// This node has become, or is no longer, the leader of group 0.
  void on_registry_leadership(bool leads) { registry_voters_.on_leadership(leads); }

 private:
  using Answered = std::optional<std::vector<NodeId>>;
  struct GroupWork {
    enum class State : uint8_t { kQueued, kRunning, kPaused };
    State state = State::kQueued;
    bool again = false;                            ///< enqueue() was called while it was running.
    uint64_t pause = 0;                            ///< Distinguishes this pause from earlier ones.
    int waits = 0;                                 ///< Consecutive checks without a step.
    std::optional<env::MonotonicTime> removal_at;  ///< See waits_for_clients().
    Backoff backoff;
    explicit GroupWork(const Timing& timing)
        : backoff(timing.heartbeat_ns / 5, 10 * timing.heartbeat_ns) {}
  };
  enum class Next : uint8_t { kDone, kAtOnce, kWait, kRetry, kElection };

  void pump();
  void finish(GroupId group, Next next);
  void pause(GroupId group, GroupWork& work, int64_t delay_ns);

  void first_look(GroupId group, const Result<host::ReplicaStatus>& status);
  void confirm_term(GroupId group, Term term);
  void second_look(GroupId group, Term term, Answered answered);
  void ask_members(GroupId group, Term term, const raft::ConfState& conf);
  void set_registry_voters(std::vector<ReplicaId> voters);
  bool waits_for_clients(const registry::RegistryView& view, GroupId group, const Step& step,
                         const std::vector<NodeId>& answered);
  void take(GroupId group, Term term, const Step& step);
  void change(GroupId group, Term term, const Step& step);
  void settle(GroupId group, ReplicaId replica);
  void confirm_removed(GroupId group, ReplicaId replica);
  void confirm_moved(GroupId group, const Step& step);
  void report_after_barrier(GroupId group, const registry::RegistryCommand& command);
  /// Ends the step with a command of the registry.
  void report(GroupId group, const registry::RegistryCommand& command);

  NodeContext& context_;
  RegistryVoters registry_voters_;
  absl::flat_hash_map<GroupId, GroupWork> work_;
  std::deque<GroupId> queue_;
  size_t running_ = 0;
  uint64_t next_pause_ = 1;
};

}  // namespace multiraft::cluster
