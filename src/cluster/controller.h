#pragma once
// Joins the node to its cluster, then makes its replicas and the groups it leads follow the
// registry, and executes requests of operators (README.md). One per node.
//
// Works on the executor of group 0's worker. Public methods may be called from any thread.

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/call_payload.h"
#include "base/mutex.h"
#include "cluster/common/listener.h"
#include "cluster/common/merge_meter.h"
#include "cluster/common/range_stats.h"
#include "cluster/lifecycle/serving_gate.h"
#include "cluster/lifecycle/unconfirmed.h"
#include "cluster/members/change_requests.h"
#include "cluster/placer/placement_board.h"
#include "cluster/placer/placement_options.h"
#include "cluster/recovery/group_recovery.h"
#include "cluster/recovery/set_aside_store.h"
#include "host/node_host.h"
#include "nodes/report_table.h"
#include "registry/machine.h"
#include "state_dir/node_identity.h"

namespace multiraft::cluster {

/// How the controller reaches the security of its node. None of these may block. `enforced` is
/// called on any thread once the records are in force, unless later ones have replaced them.
struct SecurityHooks {
  /// Called when the leader of group 0 has first confirmed this node's registry, and then whenever
  /// its revocations or stores change.
  std::function<void(const registry::RegistryView&, Task enforced)> on_records;
  /// Adds the revoked keys that the response to a join has listed.
  std::function<void(std::vector<std::string>, Task enforced)> on_revoked_keys;
  /// The registry here has become too old for decisions about access, or has caught up. Any thread.
  std::function<void(bool is_behind)> on_behind;
  /// From this time on the node counts as behind, unless a later call extends it. A process that
  /// was frozen thus refuses its first request, whichever of its threads wakes first. Any thread.
  std::function<void(env::MonotonicTime)> on_watched_until = [](env::MonotonicTime) {};
  /// The key to report in registry::SetNodeKey.
  std::function<std::string()> certificate_key;
};

struct ControllerOptions {
  std::string raft_address;  ///< The address at which others reach this node.
  std::string api_address;
  std::string etcd_host;  ///< See registry::NodeRecord.
  /// Nodes of the cluster to join, tried in turn. A node that is already a member uses them only to
  /// find the others, if all addresses have changed.
  std::vector<env::Address> join;
  bool replaces_lost_disk = false;  ///< See JoinRequest.
  /// The same, but only if the registered state directory has this id, as a refused join prints it.
  std::string replaced_disk;
  /// Group 0 has lost the majority of its voters forever: this node creates it again
  /// (registry_restore.h).
  bool force_new_registry = false;
  /// How long a node waits before it founds a cluster. If a node of an existing cluster connects in
  /// this time and believes this one is a member, this node has lost its disk and must not found
  /// one. Negative: ignore such nodes, also later.
  int64_t founding_wait_ns = 0;
  /// The group to create or to join. With 0, a new cluster has none, and a node joins group 1 only
  /// if the cluster has it.
  GroupId initial_group{1};
  /// Whether the cluster has the sharded keyspace beside its groups. Only if all state machines are
  /// those of src/kv; the same on all nodes.
  bool has_keyspace = true;
  PlacementOptions placement;
  uint64_t history_bytes_max = UINT64_MAX;  ///< For the saved rows of a range; merges heed it.
  VersionRange versions = kSupportedVersions;
  uint32_t hold_cluster_version = 0;  ///< See lifecycle/version_hold.h. 0: none.
  int64_t heartbeat_ns = 100 * env::kMillisecond;
  int64_t election_ns = 1'000 * env::kMillisecond;
  /// Time limit for create_group and remove_member.
  int64_t operation_timeout_ns = 20 * env::kSecond;
  /// A voter of group 0 that is silent for this long is replaced by a live learner.
  int64_t registry_voter_patience_ns = 30 * env::kSecond;
  /// The time of day for the registry's records. Null: that of the machine.
  const env::Clock* cluster_clock = nullptr;
  /// Optional, both or neither. With them, a change of members is also refused if it would rely on
  /// voters that have not caught up. `reports` must outlive the controller.
  const nodes::ReportTable* reports = nullptr;
  nodes::ReportCollector collect_reports = {};
  /// Optional. Starts the parts of the node that must know its cluster, just before it is ready.
  std::function<void()> before_ready;
  std::optional<SecurityHooks> security = {};  ///< Only on a secure node.
  /// Optional. Called before a range with a replica on this node is split. Makes the states of the
  /// ranges durable without blocking, then calls `done` on any thread, also after a failure.
  std::function<void(Task done)> flush_engine;
  /// Optional. Called when the node file has durably recorded a higher cluster version.
  std::function<void(uint32_t cluster_version)> on_version_saved = {};
};

/// Order of use: construct it, start the NodeHost with it as listener, attach(); at the end stop(),
/// stop and destroy the host, destroy it.
class Controller final : public host::HostListener {
 public:
  /// All must outlive this object. `registry` is the engine that the host uses for group 0. The
  /// identity belongs to the controller from attach() until stop() returns.
  Controller(state_dir::NodeIdentity& identity, registry::RegistryEngine& registry,
             env::Environment& env, ControllerOptions options, ControllerListener& listener);
  ~Controller() override;

  /// Starts to work. On error the process should end with status 3. Not on a worker's thread.
  Status attach(host::NodeHost& host);
  /// Ends all work; waiting requests get kUnavailable. Call it before the host stops, and not on a
  /// worker's thread.
  void stop();

  /// The newest registry that this node has.
  std::shared_ptr<const registry::RegistryView> view() const { return registry_.view(); }
  /// Whether that has any store. Cheap enough for every request.
  bool has_stores() const { return registry_.has_stores(); }
  /// The same for a restore that is running or was interrupted.
  bool has_unfinished_restore() const { return registry_.has_unfinished_restore(); }
  /// The same for a fence around lost keys.
  bool has_lost_keys() const { return registry_.has_lost_keys(); }
  /// The same for a group whose replicas differ.
  bool has_differing_groups() const { return registry_.has_differing_groups(); }
  const ServingGate& serving_gate() const { return serving_gate_; }

  /// Starts a change that may take a while, and waits for its end as long as the options say.
  /// change_requests.h describes the commands and the results.
  void change(registry::RegistryCommand command, const ChangeOptions& options,
              env::Executor& reply_on, Callback<void(ChangeResult)> done);
  /// Waits for the end of an operation that was started earlier, on any node.
  void await_operation(registry::OperationId operation, int64_t wait_ns, env::Executor& reply_on,
                       Callback<void(ChangeResult)> done);

  /// Asks all nodes, including this one, to confirm that they enforce the changes of access that
  /// were committed before this call. Returns those that have not done so within `wait_ns`. A node
  /// without security returns none.
  void find_unconfirmed_nodes(int64_t wait_ns, env::Executor& reply_on,
                              Callback<void(Result<Unconfirmed>)> done);

  /// Recovers groups whose majority is lost for good, or says what it would do.
  void recover_groups(RecoveryRequest recovery, env::Executor& reply_on,
                      Callback<void(RecoveryResult)> done);
  /// Adds to the registry what it lacks and the replicas know, or says what that is.
  void rebuild_registry(bool dry_run, env::Executor& reply_on, Callback<void(RebuildResult)> done,
                        const std::optional<registry::Requester>& requester = {});
  /// The copies that recoveries have set aside on this node.
  SetAsideStore& set_aside() { return set_aside_; }

  /// `done` comes when the group exists and has a leader. Idempotent. kInvalidArgument: unknown
  /// nodes; kConflict: it has other members; kUnavailable: not created; kUnknownOutcome: created or
  /// not, or still without a leader.
  void create_group(GroupId group, std::vector<NodeId> nodes, env::Executor& reply_on,
                    Callback<void(Status)> done,
                    const std::optional<registry::Requester>& requester = {});
  /// For clusters of version 1, which do not know ChangeMembers.
  /// `done` comes when the group has committed the change. If this was the node's last group, it
  /// has also left group 0. kNotFound: no such group or member; kConflict: the last voter. After
  /// other errors the removal may still continue.
  void remove_member(GroupId group, NodeId node, env::Executor& reply_on,
                     Callback<void(Status)> done);

  /// Splits a range that this node leads at `key`. `done` comes when both halves have leaders, or
  /// at once if there is a border already. kNotLeader; kConflict: the key belongs to another range
  /// by now; kUnavailable: certainly not split; kUnknownOutcome.
  void split_range(GroupId range, std::string key, env::Executor& reply_on,
                   Callback<void(Status)> done);
  /// The same for a key that the cluster has chosen. Placement may remove this boundary again.
  void split_automatically(GroupId range, std::string key, env::Executor& reply_on,
                           Callback<void(Status)> done);
  /// Number of splits of ranges that this node led. Any thread.
  uint64_t range_splits() const;
  /// Any thread.
  MergeStats merge_stats() const;
  /// Measurements of the ranges that this node leads. The program has to provide them.
  RangeStatsTable& range_stats() { return range_stats_; }
  /// Asks the leader of group 0 what placement does and why, also with `range` unless that is 0.
  /// kUnavailable: there is no such leader, or no sharded keyspace.
  void explain_placement(GroupId range, env::Executor& reply_on,
                         Callback<void(Result<PlacementStatus>)> done);
  /// The same, after telling that leader to repair although more than a third of the nodes are
  /// silent (placement::Planner::force()). A later leader does not know of it.
  void force_placement(env::Executor& reply_on, Callback<void(Result<PlacementStatus>)> done);
  PlacementStats placement_stats() const { return placement_board_.read(); }
  /// True if the replica was destroyed on this node, or was on an earlier disk of it. Any thread,
  /// also before attach().
  bool was_destroyed(ReplicaId replica) const { return replica.serial() <= serial_floor_.load(); }

  /// Finds the node that leads a group without a replica here, by asking its members. 0: they do
  /// not know one, or do not answer soon.
  void find_leader(GroupId group, env::Executor& reply_on, Callback<void(NodeId)> done);
  /// `done` gets those of `nodes` that confirm soon that they have the state of the group.
  void find_state(GroupId group, std::vector<NodeId> nodes, env::Executor& reply_on,
                  Callback<void(std::vector<NodeId>)> done);

  // -- host::HostListener
  void on_leadership(GroupId group, const raft::SoftState& state, Term term) override;
  void on_conf_state(GroupId group, const raft::ConfState& state) override;
  void on_born(GroupId group, ReplicaId replica) override;
  void on_applied(GroupId group, LogIndex applied) override;
  void on_stray_message(GroupId group, NodeId from_node, ReplicaId from, ReplicaId to) override;
  void on_request(NodeId from, wire::Request request,
                  Callback<void(StatusCode, CallPayload)> respond) override;
  void on_node_down(NodeId node) override;
  void on_boots_changed() override;
  void on_state_rollback(const transport::StateRollback& rollback) override;
  void on_address(NodeId node, const env::Address& address) override;
  void on_unknown_caller(const transport::UnknownCaller& caller) override;
  void on_fatal(const Status& status) override;

 private:
  class ClusterAgent;

  /// Runs `work(agent)` on the controller's executor. Does nothing unless the controller runs.
  template <class Work>
  void post(Work work);
  /// Runs `work(agent, reply)` there, or refuses. `reply` posts the answer to `done` on `reply_on`.
  template <class Answer, class Work>
  void request(env::Executor& reply_on, Callback<void(Answer)> done, Work work);
  /// Null before attach() and after stop(). Any thread.
  ClusterAgent* live() const { return live_.load(std::memory_order_acquire); }
  std::vector<std::pair<GroupId, raft::SoftState>> take_leadership();

  state_dir::NodeIdentity& identity_;
  registry::RegistryEngine& registry_;
  env::Environment& env_;
  const ControllerOptions options_;
  ControllerListener& listener_;
  std::atomic<uint32_t> serial_floor_;  ///< See SavedIdentity::serial_floor.
  ServingGate serving_gate_;
  SetAsideStore set_aside_;
  RangeStatsTable range_stats_;
  PlacementBoard placement_board_;
  std::unique_ptr<ClusterAgent> work_;
  std::atomic<ClusterAgent*> live_{nullptr};
  Mutex leadership_mutex_;
  /// Changes that the agent has not processed yet, oldest first.
  std::vector<std::pair<GroupId, raft::SoftState>> leadership_ MR_GUARDED_BY(leadership_mutex_);
};

}  // namespace multiraft::cluster
