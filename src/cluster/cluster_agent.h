#pragma once
// The implementation of Controller: its parts, and the order in which they learn of events. On the
// controller's executor.

#include <atomic>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "cluster/common/address_publisher.h"
#include "cluster/common/node_context.h"
#include "cluster/common/node_files.h"
#include "cluster/controller.h"
#include "cluster/lifecycle/join.h"
#include "cluster/lifecycle/node_search.h"
#include "cluster/lifecycle/registration.h"
#include "cluster/lifecycle/removal_watcher.h"
#include "cluster/lifecycle/return_check.h"
#include "cluster/lifecycle/rollback_guard.h"
#include "cluster/lifecycle/trust_link.h"
#include "cluster/lifecycle/version_watch.h"
#include "cluster/members/admin_operations.h"
#include "cluster/members/change_requests.h"
#include "cluster/members/deletion_reporter.h"
#include "cluster/members/leader_hints.h"
#include "cluster/members/leadership_drain.h"
#include "cluster/members/membership_reconciler.h"
#include "cluster/members/replica_reconciler.h"
#include "cluster/members/successor_watch.h"
#include "cluster/placer/placement_agent.h"
#include "cluster/ranges/flush_hints.h"
#include "cluster/ranges/range_divider.h"
#include "cluster/ranges/range_keeper.h"
#include "cluster/ranges/range_merger.h"
#include "cluster/recovery/copy_saver.h"
#include "cluster/recovery/group_recovery.h"
#include "cluster/recovery/group_sealer.h"
#include "cluster/recovery/registry_restore.h"
#include "cluster/recovery/remnants.h"

namespace multiraft::cluster {

class Controller::ClusterAgent {
 public:
  ClusterAgent(Controller& owner, host::NodeHost& host);

  /// Compares the identity that the last process saved with the contents of the logs.
  Status check_start() const;
  void start();
  void stop();
  /// Call it after stop(): afterwards no thread of the controller is running. Blocks; not on the
  /// controller's executor.
  void close_files() {
    trust_link_.close();
    files_.close();
    if (restore_) restore_->close();
  }

  NodeContext& context() { return context_; }
  AdminOperations& operations() { return operations_; }
  ChangeRequests& changes() { return changes_; }
  RemovalNotices& notices() { return notices_; }
  TrustLink& trust_link() { return trust_link_; }
  LeaderHints& leader_hints() { return leader_hints_; }
  Remnants& remnants() { return remnants_; }
  RangeDivider& divider() { return divider_; }
  const RangeMerger& merger() const { return merger_; }
  PlacementAgent& placement() { return placement_; }

  /// begin_recovery(), unless nodes run that it would overlook.
  void recover(RecoveryRequest request, Callback<void(RecoveryResult)> done);

  using Respond = JoinServer::Respond;
  /// Answers another node. `from` is 0 if that node is unknown here.
  void on_request(NodeId from, const wire::Request& request, Respond respond);

  void leadership(GroupId group, const raft::SoftState& state);
  void conf_state(GroupId group, const raft::ConfState& state);
  void born(GroupId group, ReplicaId replica) { replicas_.born(group, replica); }
  void rollback_claimed(const transport::StateRollback& claim) { rollback_guard_.on_claim(claim); }
  void address_heard(NodeId node, const env::Address& address);
  void unknown_caller(const transport::UnknownCaller& caller);
  /// The next two may be called from any thread.
  void applied();
  void boots_changed();

 private:
  void resync();
  void on_leading(GroupId group);
  void found_cluster();
  void join();
  std::vector<env::Address> join_targets() const;
  void accepted(const JoinAnswer& answer);
  void enter_registry(const JoinAnswer& answer);
  void registry_replica_created(const Status& status);

  void registry_changed();
  void other_cluster(const std::string& why);
  void called_by_other_cluster(NodeId caller, const std::string& from);
  void check_ready();
  void removed(MembershipStatus verdict);
  void warn_of_spent_flags();
  RegistryRestore& restore();
  RestoreNow restore_now();
  bool is_restoring() const { return restore_ && restore_->is_active(); }
  void follow_new_registry();

  void answer(NodeId from, const AdminRequest& request, Respond respond);
  void answer_leader_query(NodeId from, GroupId group, Respond respond);
  void answer_registry_query(Respond respond);

  const ControllerOptions& options_;
  const RangeStatsTable& range_stats_;
  /// What was on the disk at the start.
  struct Found {
    std::vector<std::pair<GroupId, ReplicaId>> replicas;
    std::string state_dir;
    Result<std::optional<RestorePlan>> plan;
    bool forces_registry;  ///< -force_new_registry is given, and has not done its work yet.
  };
  const Found found_;
  NodeContext context_;
  NodeFiles files_;
  AddressPublisher addresses_;
  CopySaver copy_saver_;
  Remnants remnants_;
  ReplicaReconciler replicas_;
  GroupSealer sealer_{context_, files_, replicas_};
  MembershipReconciler keeper_;
  SuccessorWatch successors_{context_, options_.placement.dead_after_ns};
  RangeKeeper ranges_;
  FlushHints flush_hints_;
  RangeMerger merger_;
  RangeDivider divider_;
  PlacementAgent placement_;
  DeletionReporter deletions_;
  LeadershipDrain drain_;
  LeaderHints leader_hints_;
  AdminOperations operations_;
  ChangeRequests changes_;
  NodeSearch search_;
  Registration registration_;
  VersionWatch version_watch_;
  TrustLink trust_link_{context_, options_};
  RemovalWatcher departure_;
  ReturnCheck return_check_;
  RemovalNotices notices_;
  JoinServer join_server_;
  RollbackGuard rollback_guard_;
  std::optional<Joiner> joiner_;
  std::unique_ptr<RegistryRestore> restore_;

  /// How far the node is on its way into the cluster.
  struct Progress {
    bool following = false;  ///< It is joining a group 0 that was created again.
    bool registry_state_known = false;
    bool ready = false;
    bool other_cluster = false;
    bool established = false;  ///< No other cluster has claimed it soon after the start.
  };
  Progress progress_;
  // Changes that other threads have reported and the controller's executor has not handled yet.
  std::atomic<bool> registry_posted_{false};
  std::atomic<bool> boots_posted_{false};
};

}  // namespace multiraft::cluster
