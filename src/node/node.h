#pragma once
// A whole node for any state machines: state directory, registry, host and controller. Used by
// KvNode and by programs that embed a node with state machines of their own.
//
//   open()   locks and reads the state directory          identity
//   start()  opens logs, engines and the raft port,       registry <- host <-> controller
//            recovers replicas, joins or founds the cluster
//   stop()   the controller first, then the host: nothing calls the listener afterwards

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "base/call_operations.h"
#include "base/call_payload.h"
#include "cluster/controller.h"
#include "env/env.h"
#include "host/node_host.h"
#include "multiraft/state_machine.h"
#include "multiraft/status.h"
#include "multiraft/types.h"
#include "node/gossip.h"
#include "nodes/cluster_clock.h"
#include "nodes/report_table.h"
#include "registry/machine.h"
#include "state_dir/node_identity.h"

namespace multiraft::node {

class ReportExchange;

/// Events of the replicas on this node since it started.
struct ElectionCounts {
  std::atomic<uint64_t> campaigns{0};    ///< One of them asked for votes.
  std::atomic<uint64_t> new_leaders{0};  ///< One of them became leader, or learned of a new one.
};

/// Receives events of a node. Methods are called on any thread, some while a replica is
/// being processed: they must not block or call Node::stop(). By default they do
/// nothing.
class NodeListener : public cluster::ControllerListener {
 public:
  /// Another node says that this node's state directory is older than what it knows. May be
  /// followed by on_state_rollback.
  virtual void on_rollback_claimed(const transport::StateRollback&) {}
  virtual void on_leadership(GroupId, const raft::SoftState&, Term) {}
  /// A configuration change of the group was applied on this node.
  virtual void on_conf_state(GroupId, const raft::ConfState&) {}
  virtual void on_disk_state(host::DiskState, const std::string&) {}
};

/// Answers a request for keys from another node (wire::RequestKind::kKeys), on a worker's thread.
using KeyServer = std::function<void(NodeId from, CallPayload, host::PeerPatience,
                                     Callback<void(Result<CallPayload>)>)>;

/// Events of host::HostListener, for a part of the node that lives beside its replicas.
struct ReplicaEvents {
  std::function<void(GroupId, ReplicaId leader, Term)> on_leadership = [](auto...) {};
  std::function<void(GroupId)> on_applied = [](GroupId) {};
  /// Each result of NodeHost::take_progress(), about once per second, on the first worker.
  std::function<void(const host::ProgressChanges&)> on_progress = [](const auto&) {};
  std::function<void(GroupId)> on_weak = [](GroupId) {};
};

/// The admin request with which a node asks another for its state_dir::EpochRecord.
inline constexpr std::string_view kEpochQuery = kBareRequest<admin_operation::kEpochRecord>;

struct NodeOptions {
  NodeId id;
  std::string state_dir;
  cluster::ControllerOptions cluster;
  /// The node itself fills in the state directory, identity, boot records, the registry's engine
  /// and callbacks. `host.engine` is called for every group except group 0.
  host::HostOptions host;
  GossipOptions gossip;
  KeyServer serve_keys;  ///< Empty: such requests are refused.
  /// Handles an admission::PaceNotice of another node, on any worker. Empty: it is refused.
  std::function<Result<CallPayload>(NodeId from, std::string_view)> serve_pace;
  /// Responds to kEpochQuery, on any worker. Empty: it is refused.
  std::function<std::string()> describe_epoch;
  ReplicaEvents replica_events;
  /// Optional. Adds to what the node reports of itself. Called on any worker, each second.
  std::function<void(nodes::SelfReport&)> describe;
};

/// Not thread-safe, except for host() and controller(); see there for their methods.
class Node {
 public:
  static constexpr int64_t kDrainNs = 5 * env::kSecond;

  /// Both must outlive the node.
  Node(env::Environment& env, NodeListener& listener);
  ~Node();

  /// Locks `state_dir`, creating it if necessary. `founds_cluster`: a new directory starts a new
  /// cluster. After an error it cannot be used: it is locked, damaged, or has another id.
  Status open(NodeId id, const std::string& state_dir, bool founds_cluster);
  /// After open(): the node leaves its cluster with what it has, and start() makes it a cluster of
  /// its own. An error refuses the directory.
  Status separate() { return identity_->separate(env_); }
  /// Call it after open(). The listener may be called before this returns.
  Status start(NodeOptions options);
  /// Announces that the node stops, and waits until others have taken its leaderships, at most for
  /// kDrainNs. Does nothing if the node has not started. Not on a worker.
  void drain();
  /// The same without the wait, for a node that has started. `done` runs on the first worker.
  void begin_drain(Task done);
  /// Ends all work. host() and its executors exist until abandon(). Not on a worker. Idempotent.
  void stop();
  /// Destroys host and controller. Without a stop() before, this is like a sudden end of the
  /// process. The state directory stays locked until the node is destroyed.
  void abandon();

  const state_dir::SavedIdentity& facts() const { return identity_->facts(); }
  host::NodeHost& host() { return *host_; }
  cluster::Controller& controller() { return *controller_; }
  const cluster::Controller& controller() const { return *controller_; }
  Gossip& gossip() { return *gossip_; }
  // -- Any thread.
  nodes::ClusterClock& cluster_clock() { return cluster_clock_; }
  const nodes::ReportTable& reports() const { return reports_; }
  /// After start(). See nodes::ReportCollector.
  void collect_reports(Callback<void(nodes::FreshReports)> done);
  const ElectionCounts& elections() const { return elections_; }

  bool started() const { return host_ != nullptr; }

 private:
  class HostReports;

  void make_gossip(NodeOptions& options);
  host::HostOptions complete(NodeOptions& options);

  env::Environment& env_;
  NodeListener& listener_;
  registry::RegistryEngine registry_;
  nodes::ClusterClock cluster_clock_;
  nodes::ReportTable reports_;
  ElectionCounts elections_;
  std::unique_ptr<state_dir::NodeIdentity> identity_;
  std::unique_ptr<cluster::Controller> controller_;
  std::unique_ptr<Gossip> gossip_;
  std::unique_ptr<ReportExchange> report_exchange_;
  std::unique_ptr<HostReports> host_reports_;
  std::unique_ptr<host::NodeHost> host_;
};

}  // namespace multiraft::node
