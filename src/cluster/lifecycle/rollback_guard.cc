#include "cluster/lifecycle/rollback_guard.h"

#include <utility>

#include "base/coverage.h"
#include "cluster/common/messages.h"

namespace multiraft::cluster {

void RollbackGuard::on_claim(const transport::StateRollback& rollback) {
  if (std::exchange(told_, true)) return;
  why_ = Status(StatusCode::kStateRollback, rollback.text + " (this is start number " +
                                                std::to_string(boot_count_) + "; node " +
                                                to_string(rollback.teller) + " knows of number " +
                                                std::to_string(rollback.known.number) + ")");
  context_.log(raft::LogLevel::kError, "older state directory: " + why_.message());
  begin_questions();
}

void RollbackGuard::begin_questions() {
  context_.list_replicas([this](const std::vector<host::ReplicaStatus>& replicas) {
    auto round = std::make_shared<Round>();
    for (const host::ReplicaStatus& replica : replicas) round->groups.push_back(replica.group);
    ask_others(std::move(round));
  });
}

void RollbackGuard::ask_others(std::shared_ptr<Round> round) {
  round->nodes = addresses_.other_ids();
  round->node = round->asked = 0;
  next_question(std::move(round));
}

void RollbackGuard::next_question(std::shared_ptr<Round> round) {
  if (round->group == round->groups.size()) {
    give_up_(why_);
    return;
  }
  const GroupId group = round->groups[round->group];
  if (round->asked == round->nodes.size()) {
    MR_COVERAGE("meta: older state is kept while a group has no leader elsewhere");
    return wait(std::move(round), "group " + to_string(group) + " has no leader on another node");
  }
  const NodeId node = round->nodes[round->node];
  addresses_.ask(node, LeaderQuery{group}, context_.timing.election_ns,
                 [this, round = std::move(round)](const Result<bool>& known) mutable {
                   answered(std::move(round), known && *known);
                 });
}

void RollbackGuard::answered(std::shared_ptr<Round> round, bool leader_known) {
  if (leader_known) {
    ++round->group;
    round->asked = 0;
  } else {
    ++round->asked;
    round->node = (round->node + 1) % round->nodes.size();
  }
  next_question(std::move(round));
}

/// Groups that were confirmed earlier stay confirmed, because other nodes served them after the
/// claim. Starting again from the first group might never end if there are many groups.
void RollbackGuard::wait(std::shared_ptr<Round> round, const std::string& for_what) {
  if (!std::exchange(waiting_reported_, true)) {
    context_.log(
        raft::LogLevel::kError,
        "the replicas of this node are too old to take part, but they are kept: " + for_what +
            ". Start the other nodes. If their state is lost, see \"An older state\" in "
            "docs/operate/failures.md");
  }
  context_.after(backoff_.next_ns(context_.random),
                 [this, round = std::move(round)]() mutable { ask_others(std::move(round)); });
}

}  // namespace multiraft::cluster
