#pragma once
// What the parts of a controller share. All of it is used on one executor, that of group 0's
// worker.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/backoff.h"
#include "base/lifetime.h"
#include "base/prng.h"
#include "cluster/common/listener.h"
#include "host/node_host.h"
#include "nodes/report_table.h"
#include "registry/command.h"
#include "registry/machine.h"

namespace multiraft::cluster {

struct Timing {
  int64_t heartbeat_ns = 100 * env::kMillisecond;
  int64_t election_ns = 1'000 * env::kMillisecond;
};

/// Whether a command was committed in group 0, and if so, what the registry made of it.
using Outcome = Result<registry::RegistryOutcome>;

class NodeContext {
 public:
  NodeContext(host::NodeHost& node_host, env::Environment& environment,
              const registry::RegistryEngine& engine, NodeId node, StateDirId node_uuid,
              Timing times, ControllerListener& events)
      : host(node_host),
        executor(node_host.executor(node_host.worker_of(registry::kRegistryGroup))),
        env(environment),
        listener(events),
        self(node),
        uuid(node_uuid),
        timing(times),
        random(environment.random_u64()),
        registry_(engine) {}

  host::NodeHost& host;
  env::Executor& executor;
  env::Environment& env;
  ControllerListener& listener;
  const NodeId self;
  const StateDirId uuid;
  const Timing timing;
  Prng random;
  const env::Clock* cluster_clock = &env.clock();  ///< See ControllerOptions.
  const nodes::ReportTable* reports = nullptr;     ///< See ControllerOptions.
  nodes::ReportCollector fresh_reports;

  /// This node's replica of group 0; 0 before it has one.
  ReplicaId registry_replica;
  /// The state of group 0 as this node sees it.
  raft::SoftState registry_state;

  /// The newest state. Another thread may change it at any time.
  std::shared_ptr<const registry::RegistryView> view() const { return registry_.view(); }
  /// The state that all parts of the controller have heard of. What depends on several of them, as
  /// the serial floor does, is decided by this one.
  std::shared_ptr<const registry::RegistryView> followed =
      std::make_shared<const registry::RegistryView>();
  bool leads_registry() const { return registry_state.role == raft::Role::kLeader; }
  env::MonotonicTime now() { return env.clock().now(); }
  uint64_t unix_ms() const {
    return static_cast<uint64_t>(cluster_clock->wall_ns() / env::kMillisecond);
  }
  void log(raft::LogLevel level, std::string_view text) const { listener.log(level, text); }

  /// After this no guarded callback runs any more.
  void stop() { lifetime_.end(); }

  /// Wraps a callback that may come after stop(): it then does nothing.
  Task guard(Task work) const { return if_alive(lifetime_, std::move(work)); }
  /// The same for callbacks that come on another thread, or before the call has returned.
  template <class Answer>
  Callback<void(Answer)> guard_posted(Callback<void(Answer)> work) const {
    return env::posted_to(executor, if_alive(lifetime_, std::move(work)));
  }
  /// Runs guarded work on the executor. Any thread.
  void post(Task work) const { executor.post(guard(std::move(work))); }
  void after(int64_t delay_ns, Task work) {
    executor.run_at(now() + delay_ns, guard(std::move(work)));
  }

  // -- Calls of the host and the transport. Their callbacks are guarded, and run on the executor.
  /// Commits a command in group 0, also from nodes that do not lead it.
  void propose(const registry::RegistryCommand& command, Callback<void(Outcome)> done);
  /// The same for every change that an operator asks for. The registry checks the requester, if
  /// there is one and the cluster version allows it.
  void propose_for(const std::optional<registry::Requester>& requester,
                   const registry::RegistryCommand& command, Callback<void(Outcome)> done);
  /// Like propose(), with one status for both: ok if it was committed and the registry has accepted
  /// it.
  void execute(const registry::RegistryCommand& command, Callback<void(Status)> done);
  /// Calls `done` when the view includes every command that was acknowledged before.
  void read_barrier(Callback<void(Status)> done);
  /// A linearizable read of the group. The state machine in the permit must not be used.
  void confirm_leader(GroupId group, Callback<void(host::ReadPermit)> done);
  void replica_status(GroupId group, Callback<void(Result<host::ReplicaStatus>)> done);
  void list_replicas(Callback<void(std::vector<host::ReplicaStatus>)> done);
  using ReplicaVisit = std::function<void(const host::ReplicaStatus&)>;
  /// Lists the replicas, and visits a few hundred per heartbeat interval, so that the work that
  /// `visit` starts cannot flood the workers. A status may therefore be outdated.
  void visit_replicas(ReplicaVisit visit, Task done);
  /// `founders` are the voters that a new group begins with. Without any, the replica joins an
  /// existing group and waits for a snapshot. The log of founders starts at `floor`, unless it is
  /// 0.
  void create_replica(GroupId group, ReplicaId replica, std::vector<ReplicaId> founders,
                      Callback<void(Status)> done, LogIndex floor = {});
  /// For registry::CreateGroups::created_ms.
  uint64_t creation_ms() const;
  void destroy_replica(GroupId group, ReplicaId replica, Callback<void(Status)> done);
  /// Sends a request on a connection of its own.
  void call(const transport::Callee& callee, wire::RequestKind kind, SharedBytes payload,
            int64_t timeout_ns, Callback<void(Result<wire::Response>)> done);

 private:
  const registry::RegistryEngine& registry_;
  Lifetime lifetime_;
};

}  // namespace multiraft::cluster
