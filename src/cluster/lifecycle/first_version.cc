#include "cluster/lifecycle/first_version.h"

#include <utility>

#include "base/cluster_version.h"

namespace multiraft::cluster {
namespace {

/// The other nodes may still have to register their versions with a new leader of group 0.
constexpr int64_t kSecondVersionElections = 15;

void await_second_version(NodeContext& context, env::MonotonicTime deadline,
                          Callback<void(Status)> done) {
  if (context.view()->cluster_version() > kFirstClusterVersion) return done(Status::ok());
  if (context.now() >= deadline) {
    return done({StatusCode::kUnavailable,
                 "a recovery needs cluster version 2, which has not been reached: start all nodes "
                 "that are not lost with this release, and try again"});
  }
  context.after(context.timing.heartbeat_ns,
                [&context, deadline, done = std::move(done)]() mutable {
                  await_second_version(context, deadline, std::move(done));
                });
}

}  // namespace

void leave_first_version(NodeContext& context, const std::vector<NodeId>& lost,
                         Callback<void(Status)> done) {
  const auto view = context.view();
  for (const NodeId id : lost) {
    const registry::NodeRecord* node = view->node(id);
    if (node == nullptr || node->versions.max > kFirstClusterVersion) continue;
    const VersionRange versions{kFirstClusterVersion, kFirstClusterVersion + 1};
    // If this fails, the version does not rise, which the caller learns below.
    context.propose(
        registry::UpdateNode{id, node->uuid, node->raft_address, node->api_address, versions},
        [](const Outcome&) {});
  }
  await_second_version(context,
                       context.now() + kSecondVersionElections * context.timing.election_ns,
                       std::move(done));
}

}  // namespace multiraft::cluster
