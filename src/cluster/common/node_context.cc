#include "cluster/common/node_context.h"

#include <algorithm>

#include "base/feature.h"
#include "base/small_limits.h"
#include "base/upgrade_advice.h"

namespace multiraft::cluster {

void NodeContext::propose(const registry::RegistryCommand& command, Callback<void(Outcome)> done) {
  const uint32_t needed = registry::version_needed(command);
  if (const uint32_t version = view()->cluster_version(); needed > std::max(1U, version)) {
    return post([done = std::move(done), needed, version]() mutable {
      done(Status(StatusCode::kUnsupported, "this needs cluster version " + std::to_string(needed) +
                                                ", and the cluster is at " +
                                                std::to_string(version) + MR_UPGRADE_ADVICE));
    });
  }
  auto written = [done = std::move(done)](const host::WriteResult& result) mutable {
    if (result.status) return done(registry::decode_outcome(result.result));
    if (result.status.code() != StatusCode::kNotFound) return done(result.status);
    done(Status(StatusCode::kUnavailable, "this node is not a member of a cluster yet"));
  };
  host.write(registry::kRegistryGroup, registry::encode_command(command), executor,
             guard_posted<host::WriteResult>(std::move(written)));
}

void NodeContext::propose_for(const std::optional<registry::Requester>& requester,
                              const registry::RegistryCommand& command,
                              Callback<void(Outcome)> done) {
  const uint32_t version = view()->cluster_version();
  if (!requester || !has_feature(version, Feature::kCheckedCallers) ||
      registry::version_needed(command) > version) {
    return propose(command, std::move(done));
  }
  const SharedBytes bytes = registry::encode_command(command);
  propose(registry::CheckedCommand{*requester, std::string(bytes.view())}, std::move(done));
}

void NodeContext::execute(const registry::RegistryCommand& command, Callback<void(Status)> done) {
  propose(command, [done = std::move(done)](const Outcome& outcome) mutable {
    done(outcome ? outcome->status() : outcome.status());
  });
}

void NodeContext::read_barrier(Callback<void(Status)> done) {
  confirm_leader(
      registry::kRegistryGroup,
      [done = std::move(done)](const host::ReadPermit& permit) mutable { done(permit.status); });
}

void NodeContext::confirm_leader(GroupId group, Callback<void(host::ReadPermit)> done) {
  host.read(group, host::ReadMode::kLinearizable, guard_posted(std::move(done)));
}

void NodeContext::replica_status(GroupId group, Callback<void(Result<host::ReplicaStatus>)> done) {
  host.status(group, executor, guard_posted(std::move(done)));
}

namespace {

constexpr size_t kReplicasPerHeartbeat = 512;

void visit_from(NodeContext& context, std::vector<host::ReplicaStatus> all, size_t next,
                NodeContext::ReplicaVisit visit, Task done) {
  const size_t end =
      std::min(all.size(), next + limit_of("replicas visited at once", kReplicasPerHeartbeat, 8));
  for (; next < end; ++next) visit(all[next]);
  if (end == all.size()) return done();
  context.after(context.timing.heartbeat_ns,
                [&context, all = std::move(all), end, visit = std::move(visit),
                 done = std::move(done)]() mutable {
                  visit_from(context, std::move(all), end, std::move(visit), std::move(done));
                });
}

}  // namespace

void NodeContext::visit_replicas(ReplicaVisit visit, Task done) {
  list_replicas([this, visit = std::move(visit),
                 done = std::move(done)](std::vector<host::ReplicaStatus> all) mutable {
    visit_from(*this, std::move(all), 0, std::move(visit), std::move(done));
  });
}

void NodeContext::list_replicas(Callback<void(std::vector<host::ReplicaStatus>)> done) {
  host.list(executor, guard_posted(std::move(done)));
}

void NodeContext::create_replica(GroupId group, ReplicaId replica, std::vector<ReplicaId> founders,
                                 Callback<void(Status)> done, LogIndex floor) {
  raft::Snapshot log_start{};
  if (!founders.empty()) log_start = {floor ? floor : LogIndex(1), Term(1), {}};
  log_start.conf_state.voters = std::move(founders);
  host.create_replica(group, replica, log_start, executor, guard_posted(std::move(done)));
}

uint64_t NodeContext::creation_ms() const {
  return has_feature(view()->cluster_version(), Feature::kGroupFloors) ? unix_ms() : 0;
}

void NodeContext::destroy_replica(GroupId group, ReplicaId replica, Callback<void(Status)> done) {
  host.destroy_replica(group, replica, executor, guard_posted(std::move(done)));
}

void NodeContext::call(const transport::Callee& callee, wire::RequestKind kind, SharedBytes payload,
                       int64_t timeout_ns, Callback<void(Result<wire::Response>)> done) {
  wire::Request request;
  request.kind = kind;
  request.payload = std::move(payload);
  host.transport().call(callee, std::move(request), timeout_ns, executor,
                        guard_posted(std::move(done)));
}

}  // namespace multiraft::cluster
