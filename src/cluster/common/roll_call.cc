#include "cluster/common/roll_call.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/sorted_ids.h"
#include "cluster/common/ask.h"

namespace multiraft::cluster {
namespace {

constexpr int64_t kRollCallHeartbeats = 3;

}  // namespace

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
  auto count = [view = context.view(), self = context.self,
                done = std::move(done)](const Answers<Result<StateDirId>>& answers) mutable {
    std::vector<NodeId> answered = {self};
    for (const auto& [node, uuid] : answers) {
      const registry::NodeRecord* record = view->node(node);
      if (uuid && record && *uuid == record->uuid) insert_id(answered, node);
    }
    done(std::move(answered));
  };
  // Posted, so that `done` never runs within this call.
  ask_all<Result<StateDirId>>(nodes, probe, context.guard_posted(std::move(count)));
}

}  // namespace multiraft::cluster
