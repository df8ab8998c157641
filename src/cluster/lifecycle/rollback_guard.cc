#include "cluster/lifecycle/rollback_guard.h"

#include <string>
#include <utility>

#include "base/coverage.h"
#include "cluster/common/messages.h"

namespace multiraft::cluster {

void RollbackGuard::on_claim(const transport::StateRollback& rollback) {
  if (!why_.is_ok()) return;
  why_ = Status(StatusCode::kStateRollback, rollback.text + " (this is start number " +
                                                std::to_string(boot_count_) + "; node " +
                                                to_string(rollback.teller) + " knows of number " +
                                                std::to_string(rollback.known.number) + ")");
  context_.log(raft::LogLevel::kError, "older state directory: " + why_.message());
  context_.list_replicas([this](const std::vector<host::ReplicaStatus>& replicas) {
    for (const host::ReplicaStatus& replica : replicas) groups_.push_back(replica.group);
    ask_others();
  });
}

void RollbackGuard::ask_others() {
  nodes_ = addresses_.other_ids();
  node_ = asked_ = 0;
  next_question();
}

void RollbackGuard::next_question() {
  if (group_ == groups_.size()) return context_.listener.on_state_rollback(why_);
  if (asked_ == nodes_.size()) return wait(groups_[group_]);
  const auto answered = [this](const Result<bool>& leader_known) {
    if (leader_known && *leader_known) {
      ++group_;
      asked_ = 0;
    } else {
      ++asked_;
      node_ = (node_ + 1) % nodes_.size();
    }
    next_question();
  };
  addresses_.ask(nodes_[node_], LeaderQuery{groups_[group_]}, context_.timing.election_ns,
                 answered);
}

/// Groups that were confirmed earlier stay confirmed, because other nodes served them after the
/// claim. Starting again from the first group might never end if there are many groups.
void RollbackGuard::wait(GroupId group) {
  MR_COVERAGE("meta: older state is kept while a group has no leader elsewhere");
  if (!std::exchange(waiting_reported_, true)) {
    context_.log(
        raft::LogLevel::kError,
        "the replicas of this node are too old to take part, but they are kept: group " +
            to_string(group) +
            " has no leader on another node. Start the other nodes. If their state is lost, "
            "see \"An older state\" in docs/operate/failures.md");
  }
  context_.after(backoff_.next_ns(context_.random), [this] { ask_others(); });
}

}  // namespace multiraft::cluster
