// The agent's part in a recovery: begins one, creates group 0 again, or follows another node's.

#include <utility>

#include "base/coverage.h"
#include "cluster/cluster_agent.h"
#include "cluster/lifecycle/first_version.h"
#include "cluster/recovery/registry_recovery.h"

namespace multiraft::cluster {
namespace {

/// At version 1, the first run only gets as far as checking the lost nodes and restoring group 0.
void recover_at_any_version(NodeContext& context, Remnants& remnants, const RestoreNow& restore,
                            RecoveryRequest request, Callback<void(RecoveryResult)> done) {
  auto again = [&context, &remnants, restore, request,
                done = std::move(done)](RecoveryResult first) mutable {
    if (first.status.code() != StatusCode::kUnsupported ||
        context.view()->cluster_version() != kFirstClusterVersion) {
      return done(std::move(first));
    }
    request.resume = true;
    leave_first_version(context, request.lost,
                        [&context, &remnants, restore, request, first = std::move(first),
                         done = std::move(done)](const Status& status) mutable {
                          if (status)
                            return begin_recovery(context, remnants, restore, request,
                                                  std::move(done));
                          first.status = status;
                          done(std::move(first));
                        });
  };
  begin_recovery(context, remnants, restore, std::move(request), std::move(again));
}

}  // namespace

/// With a leader of group 0 the recovery brings this node's registry up to date by itself.
void Controller::ClusterAgent::recover(RecoveryRequest request,
                                       Callback<void(RecoveryResult)> done) {
  auto begin = [this, request = std::move(request),
                done = std::move(done)](const std::vector<NodeId>& unlisted) mutable {
    if (unlisted.empty()) {
      return recover_at_any_version(context_, remnants_, restore_now(), request, std::move(done));
    }
    RecoveryResult refusal;
    refusal.status = {
        StatusCode::kConflict,
        "the registry of node " + to_string(context_.self) + " lacks " + nodes_text(unlisted) +
            ", which responded just now and may have newer copies: send this request to node " +
            to_string(unlisted.back()) +
            ". If that node was removed from the cluster, stop it instead"};
    refusal.reason = "node_is_live";
    done(std::move(refusal));
  };
  if (context_.registry_state.leader != raft::kNoReplica || context_.view()->empty())
    return begin({});
  search_.find_unlisted(std::move(begin));
}

RestoreNow Controller::ClusterAgent::restore_now() {
  return [this](const std::vector<NodeId>& lost, Callback<void(Status)> done) {
    if (progress_.following) {
      return done({StatusCode::kUnavailable, "another node has created it again already"});
    }
    restore().start_now(lost, std::move(done));
  };
}

RegistryRestore& Controller::ClusterAgent::restore() {
  if (restore_) return *restore_;
  const auto restored = [this] {
    files_.set_phase(state_dir::NodePhase::kMember, [this] { registry_changed(); });
  };
  const bool separates = files_.facts().phase == state_dir::NodePhase::kSeparating;
  restore_ =
      std::make_unique<RegistryRestore>(context_, addresses_, found_.state_dir,
                                        separates ? files_.facts().cluster : ClusterId(), restored);
  return *restore_;
}

/// Another node has created group 0 again: this node continues with the replica there that was
/// assigned to it. Its old replica is useless. Replicas of other groups stay.
void Controller::ClusterAgent::follow_new_registry() {
  if (progress_.following || is_restoring()) return;
  MR_COVERAGE("meta: node follows a group 0 that was made again");
  progress_.following = true;
  return_check_.check();
  context_.log(raft::LogLevel::kWarn,
               "group 0 was created again on another node: this node follows that node now");
  // That node may be one that this node's registry lacks, and the join needs its address.
  state_dir::KnownNodes book = files_.addresses();
  book.nodes = addresses_.all();
  files_.save_addresses(std::move(book));
  // Saved as for a joining node, so that a restart in between continues with the join.
  const auto leave = [floor = context_.registry_replica.serial()](state_dir::SavedIdentity& facts) {
    facts.phase = state_dir::NodePhase::kJoining;
    facts.registry_floor = floor;
  };
  files_.change(leave, [this] {
    const ReplicaId former = std::exchange(context_.registry_replica, ReplicaId{});
    context_.registry_state = {};
    keeper_.on_registry_leadership(false);
    placement_.on_registry();
    context_.destroy_replica(registry::kRegistryGroup, former, [this](const Status& status) {
      if (status) return join();
      context_.listener.on_fatal(status);
    });
  });
}

}  // namespace multiraft::cluster
