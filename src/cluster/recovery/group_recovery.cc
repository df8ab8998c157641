#include "cluster/recovery/group_recovery.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/coverage.h"
#include "base/sorted_ids.h"
#include "cluster/common/roll_call.h"

namespace multiraft::cluster {
namespace {

/// Groups per command: a registry may know a hundred thousand groups.
constexpr size_t kGroupsAtOnce = 1'000;

std::string list_of(const std::vector<NodeId>& nodes) {
  std::string text = nodes.size() == 1 ? "node " : "nodes ";
  for (const NodeId node : nodes) text += (node == nodes.front() ? "" : ", ") + to_string(node);
  return text;
}

std::vector<NodeId> registered_nodes(const registry::RegistryView& view) {
  std::vector<NodeId> nodes;
  for (const registry::NodeRecord& node : view.nodes()) nodes.push_back(node.id);
  return nodes;
}

}  // namespace

void GroupRecovery::Recovery::finish() {
  reply_on->post(
      [done = std::move(done), result = std::move(result)]() mutable { done(std::move(result)); });
}

void GroupRecovery::Recovery::refuse(Status status, std::string_view reason) {
  result.status = std::move(status);
  result.reason = reason;
  finish();
}

void GroupRecovery::begin(RecoveryRequest request, env::Executor& reply_on,
                          Callback<void(RecoveryResult)> done) {
  auto recovery = std::make_shared<Recovery>();
  recovery->request = std::move(request);
  recovery->deadline = context_.now() + recovery->request.wait_ns;
  recovery->reply_on = &reply_on;
  recovery->done = std::move(done);
  std::vector<NodeId>& lost = recovery->request.lost;
  std::sort(lost.begin(), lost.end());
  lost.erase(std::unique(lost.begin(), lost.end()), lost.end());
  const auto on_registry = [this, recovery](const Status& fresh) {
    if (std::exchange(recovery->is_registry_checked, true)) return;
    if (fresh) return ask(recovery);
    recovery->refuse(
        Status(StatusCode::kUnavailable,
               "group 0, the registry, has no leader. If the majority of its voters is lost for "
               "good, restart one survivor with -force_new_registry first; then repeat this"),
        "registry_lost");
  };
  context_.read_barrier(on_registry);
  // A read waits longer for a leader than an operator should for this answer.
  context_.after(3 * context_.timing.election_ns, [on_registry] {
    on_registry({StatusCode::kUnavailable, "no leader"});
  });
}

void GroupRecovery::ask(const RecoveryPtr& recovery) {
  const std::vector<NodeId> nodes = registered_nodes(*context_.view());
  for (const NodeId node : recovery->request.lost) {
    if (contains(nodes, node)) continue;
    return recovery->refuse(
        Status(StatusCode::kNotFound, "node " + to_string(node) + " is not in the cluster"),
        "no_such_node");
  }
  call_roll(
      context_, nodes, Patience::kElection, [this, recovery](const std::vector<NodeId>& live) {
        std::vector<NodeId> lost_and_live;
        std::set_intersection(live.begin(), live.end(), recovery->request.lost.begin(),
                              recovery->request.lost.end(), std::back_inserter(lost_and_live));
        if (!lost_and_live.empty()) {
          MR_COVERAGE("meta: recovery refused over a node that lives");
          return recovery->refuse(
              Status(StatusCode::kConflict,
                     list_of(lost_and_live) + " answered just now: nothing is lost there"),
              "node_is_live");
        }
        collect_reports(context_, live,
                        [this, recovery](const std::vector<NodeId>& answered,
                                         const std::vector<ReplicaReport>& reports) {
                          judge(recovery, answered, reports);
                        });
      });
}

void GroupRecovery::judge(const RecoveryPtr& recovery, const std::vector<NodeId>& answered,
                          const std::vector<ReplicaReport>& reports) {
  RecoveryPlan& plan = recovery->result.plan;
  plan = plan_recovery(*context_.view(), recovery->request.lost, answered, reports);
  if (!plan.silent.empty()) {
    return recovery->refuse(
        Status(
            StatusCode::kConflict,
            list_of(plan.silent) +
                " gave no answer and may have newer copies: start what is there, and name as lost "
                "what is not"),
        "node_is_silent");
  }
  if (plan.groups.empty() && plan.gone.empty()) {
    return recovery->refuse(
        Status(StatusCode::kConflict,
               "each group has a majority of its members on nodes that are not lost: nothing needs "
               "to be recovered"),
        "quorum_holds");
  }
  if (recovery->request.dry_run) return recovery->finish();
  propose(recovery);
}

void GroupRecovery::propose(const RecoveryPtr& recovery) {
  const std::vector<RecoveryPlan::Group>& groups = recovery->result.plan.groups;
  if (recovery->next == groups.size()) {
    recovery->next = 0;
    return await_leaders(recovery);
  }
  registry::RecoverGroups command;
  for (; recovery->next < groups.size() && command.survivors.size() < kGroupsAtOnce;
       ++recovery->next) {
    const RecoveryPlan::Group& group = groups[recovery->next];
    context_.log(raft::LogLevel::kWarn,
                 "group " + to_string(group.group) + " is recovered from node " +
                     to_string(group.survivor.node()) + ", whose log ends at index " +
                     to_string(group.last_index) + ". An operator gave up " + list_of(group.lost));
    command.survivors.push_back({group.group, group.survivor});
  }
  context_.propose(command, [this, recovery](const Result<registry::RegistryOutcome>& outcome) {
    const Status status = outcome ? outcome->status() : outcome.status();
    if (!status) return recovery->refuse(status, {});
    propose(recovery);
  });
}

void GroupRecovery::await_leaders(const RecoveryPtr& recovery) {
  const std::vector<RecoveryPlan::Group>& groups = recovery->result.plan.groups;
  const int64_t left_ns = recovery->deadline - context_.now();
  if (recovery->next == groups.size() || left_ns <= 0) return recovery->finish();
  const GroupId group = groups[recovery->next].group;
  leaders_.await_leader(group, left_ns, [this, recovery, group](const Status& status) {
    if (status) recovery->result.led.push_back(group);
    ++recovery->next;
    await_leaders(recovery);
  });
}

void GroupRecovery::rebuild_registry(bool dry_run, env::Executor& reply_on,
                                     Callback<void(RebuildResult)> done) {
  auto reply = [&reply_on, done = std::move(done)](RebuildResult result) mutable {
    reply_on.post([done = std::move(done), result = std::move(result)]() mutable {
      done(std::move(result));
    });
  };
  context_.read_barrier([this, dry_run, reply = std::move(reply)](const Status& fresh) mutable {
    if (!fresh) return reply({fresh, {}, {}});
    const std::vector<NodeId> nodes = registered_nodes(*context_.view());
    collect_reports(context_, nodes,
                    [this, dry_run, nodes, reply = std::move(reply)](
                        const std::vector<NodeId>& answered,
                        const std::vector<ReplicaReport>& reports) mutable {
                      RebuildResult result{{}, plan_rebuild(*context_.view(), reports), {}};
                      std::set_difference(nodes.begin(), nodes.end(), answered.begin(),
                                          answered.end(), std::back_inserter(result.silent));
                      if (dry_run || result.plan.groups.empty()) return reply(std::move(result));
                      const registry::LearnGroups command{result.plan.groups};
                      context_.propose(
                          command, [reply = std::move(reply), result = std::move(result)](
                                       const Result<registry::RegistryOutcome>& outcome) mutable {
                            result.status = outcome ? outcome->status() : outcome.status();
                            reply(std::move(result));
                          });
                    });
  });
}

}  // namespace multiraft::cluster
