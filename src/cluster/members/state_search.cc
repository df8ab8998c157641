#include "cluster/members/state_search.h"

#include <utility>

#include "cluster/common/ask.h"

namespace multiraft::cluster {
namespace {

constexpr int64_t kStateQueryHeartbeats = 3;

}  // namespace

void find_nodes_with_state(NodeContext& context, GroupId group, std::vector<NodeId> nodes,
                           Callback<void(std::vector<NodeId>)> done) {
  // Each request of a client would otherwise wait for a frozen member.
  const uint32_t worker = context.host.worker_of(registry::kRegistryGroup);
  std::erase_if(nodes, [&](NodeId node) { return context.host.is_silent(worker, node); });
  using Confirmation = AnswerTo<StateQuery>;
  ask_all<Confirmation>(
      nodes,
      [&](NodeId node, Callback<void(Confirmation)> to) {
        const int64_t timeout_ns = kStateQueryHeartbeats * context.timing.heartbeat_ns;
        ask_node(context, node, StateQuery{group}, timeout_ns, std::move(to));
      },
      [done = std::move(done)](const Answers<Confirmation>& answers) mutable {
        std::vector<NodeId> with_state;
        for (const auto& [node, confirmation] : answers) {
          if (confirmation) with_state.push_back(node);
        }
        done(std::move(with_state));
      });
}

void confirm_state(NodeContext& context, GroupId group, Callback<void(Status)> done) {
  context.host.inspect(group, [done = context.guard_posted(std::move(done))](
                                  const host::ReadPermit& permit) mutable { done(permit.status); });
}

}  // namespace multiraft::cluster
