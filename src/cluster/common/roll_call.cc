#include "cluster/common/roll_call.h"

#include <algorithm>
#include <utility>

#include "base/sorted_ids.h"
#include "cluster/common/ask.h"

namespace multiraft::cluster {
namespace {

constexpr int64_t kRollCallHeartbeats = 3;

}  // namespace

std::vector<NodeId> registered_nodes(const registry::RegistryView& view) {
  std::vector<NodeId> nodes;
  for (const registry::NodeRecord& node : view.nodes()) nodes.push_back(node.id);
  return nodes;
}

std::vector<NodeId> nodes_of(const std::vector<ReplicaId>& replicas) {
  std::vector<NodeId> nodes;
  for (const ReplicaId replica : replicas) nodes.push_back(replica.node());
  return nodes;
}

void call_roll(NodeContext& context, std::vector<NodeId> nodes, Patience patience,
               Callback<void(std::vector<NodeId>)> done) {
  std::sort(nodes.begin(), nodes.end());
  nodes.erase(std::unique(nodes.begin(), nodes.end()), nodes.end());
  std::erase(nodes, context.self);
  const int64_t patience_ns = patience == Patience::kElection
                                  ? context.timing.election_ns
                                  : kRollCallHeartbeats * context.timing.heartbeat_ns;
  const auto probe = [&](NodeId node, Callback<void(Result<StateDirId>)> answer) {
    ask_node(context, node, IdentityProbe{}, patience_ns, std::move(answer));
  };
  // Posted, so that `done` never runs within this call.
  done = context.guard_posted(std::move(done));
  auto count = [view = context.view(), self = context.self,
                done = std::move(done)](const Answers<Result<StateDirId>>& answers) mutable {
    std::vector<NodeId> answered = {self};
    for (const auto& [node, uuid] : answers) {
      const registry::NodeRecord* record = view->node(node);
      if (uuid && record && *uuid == record->uuid) insert_id(answered, node);
    }
    done(std::move(answered));
  };
  ask_all<Result<StateDirId>>(nodes, probe, std::move(count));
}

void ask_if_led(NodeContext& context, const std::vector<NodeId>& nodes, GroupId group,
                Callback<void(bool)> done) {
  const auto ask_one = [&](NodeId node, Callback<void(bool)> answer) {
    if (node == context.self) {
      return context.confirm_leader(group,
                                    [answer = std::move(answer)](const auto& permit) mutable {
                                      answer(permit.status.is_ok());
                                    });
    }
    ask_node(
        context, node, LeaderQuery{group}, context.timing.election_ns,
        [answer = std::move(answer)](const Result<bool>& led) mutable { answer(led && *led); });
  };
  ask_all<bool>(nodes, ask_one, [done = std::move(done)](const Answers<bool>& all) mutable {
    done(std::any_of(all.begin(), all.end(), [](const auto& each) { return each.second; }));
  });
}

}  // namespace multiraft::cluster
