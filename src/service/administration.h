#pragma once
// Requests of operators that concern the cluster: changes of groups, members and nodes, the
// resulting operations, and snapshots.
//
// One per worker, like Service: all calls are made and all callbacks come on that worker's thread.
// Calls that name their Caller fail with the reason kForbidden if its user may not make them.

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <variant>
#include <vector>

#include "cluster/lifecycle/unconfirmed.h"
#include "cluster/members/change_requests.h"
#include "cluster/placer/placement_commands.h"
#include "cluster/recovery/group_recovery.h"
#include "cluster/recovery/set_aside_store.h"
#include "env/event_history.h"
#include "registry/command.h"
#include "service/event_watch.h"
#include "service/group_backup.h"
#include "service/health/health.h"
#include "service/range_survey.h"
#include "service/service.h"

namespace multiraft::service {

using cluster::ChangeOptions;
using cluster::MoveReplica;
using cluster::NewGroupResult;
using cluster::PlacementStatus;
using cluster::RecoveryPlan;
using cluster::RecoveryRequest;
using registry::AddToken;
using registry::CancelOperation;
using registry::ChangeMembers;
using registry::ChangeStore;
using registry::CreateGroups;
using registry::DeleteFeed;
using registry::DeleteGroup;
using registry::DeleteRule;
using registry::DeleteUser;
using registry::DrainNode;
using registry::etag_of;
using registry::KeepBorders;
using registry::KeyTable;
using registry::MemberPlace;
using registry::MergeRanges;
using registry::NewGroup;
using registry::OperationId;
using registry::OperationKind;
using registry::OperationRecord;
using registry::OperationState;
using registry::PausePlacement;
using registry::Place;
using registry::Precondition;
using registry::PutRule;
using registry::PutUser;
using registry::RegistryCode;
using registry::ReinstateKey;
using registry::RemoveNode;
using registry::Revocation;
using registry::RevokeKey;
using registry::RevokeToken;
using registry::SetFeedConsumer;
using registry::status_of;
using registry::StoreChange;
using registry::StoreRecord;

using Change =
    std::variant<CreateGroups, DeleteGroup, ChangeMembers, RemoveNode, DrainNode, CancelOperation,
                 PutRule, DeleteRule, PausePlacement, MoveReplica, MergeRanges, KeepBorders,
                 PutUser, DeleteUser, AddToken, RevokeToken, ChangeStore, RevokeKey, ReinstateKey,
                 registry::UpdateRestore, registry::PutFeed, registry::DeleteFeed,
                 registry::FeedPinned, registry::SetFeedConsumer, registry::ReportBackup,
                 registry::DeleteBackup, registry::NoteBackupEvent, registry::BeginEpoch,
                 registry::UpdateFence, registry::NoteFirstWrite, registry::NoteFeedRestart>;

using Users = std::shared_ptr<const auth::UserTable>;
using CertificateKeys = std::shared_ptr<const KeyTable>;

struct ChangeAnswer {
  OperationId operation;  ///< 0: there was nothing to do.
  bool goes_on = false;   ///< It is still running.
  std::vector<NewGroupResult> groups;
};

struct OperationPage {
  std::vector<std::shared_ptr<const OperationRecord>> operations;  ///< Sorted by id.
  bool more = false;
  /// For each running deletion of a group: the nodes that still have to remove their replica.
  std::map<OperationId, std::vector<NodeId>> pending_nodes = {};
};

struct FeedList {
  std::shared_ptr<const registry::FeedTable> feeds = std::make_shared<const registry::FeedTable>();
  std::vector<FeedHealth> health = {};  ///< One for each feed. It lags by a few seconds.
  bool is_current = true;  ///< False if the registry could not be read, so feeds may be missing.
};

struct FenceList {
  registry::FenceTable table;
  std::string epoch;  ///< That of the cluster, for clients that may not read its status.
};
/// Set below Feature::kWriteFences.
std::optional<Error> fences_upgrade_error(uint32_t cluster_version);

struct SnapshotAnswer {
  LogIndex index;  ///< The state here is durable up to this index; the log begins after it.
};

/// A consistent state of a group, which has everything that was acknowledged before it was asked
/// for.
struct BackupAnswer {
  ClusterId cluster;
  LogIndex index;  ///< Where the state stands in the group's log.
  Term term;
  std::unique_ptr<GroupBackup> backup;
  std::optional<StoreRecord> store = {};
  GroupId group = {};
};

/// Which state of a group a backup gets. Views are those of rest::SnapshotCuts.
struct KeptView {
  NodeId node;
  uint64_t number = 0;  ///< 0: none.
  /// Without a view: locked keys are saved with their earlier values, instead of being waited for.
  bool skips_locks = false;
  uint64_t snapshot = 0;  ///< Without a view: if set, the range is saved at this kv::Pin::id.
};

struct RecoveryAnswer {
  RecoveryPlan plan;
  std::vector<GroupId> led;  ///< Recovered groups that have leaders already, ascending.
};

struct RebuildAnswer {
  cluster::RebuildPlan plan;
  std::vector<NodeId> silent;  ///< Nodes that did not answer, ascending.
};

struct SetAsidePage {
  /// Sorted by id. A copy whose file cannot be read has the error in place of its description.
  std::vector<std::pair<std::string, Result<cluster::SetAsideCopy>>> copies;
  bool more = false;
};

class Administration {
 public:
  virtual ~Administration() = default;

  /// Starts a change and waits for its end as long as the options say. If the `reason` of an error
  /// is "change_in_progress", it also names the operation that prevents the change.
  virtual void change(const Caller& caller, Change change, const ChangeOptions& options,
                      Callback<void(Reply<ChangeAnswer>)> done) = 0;

  /// Operations with ids from `from` on. If group 0 has a leader, the list includes every operation
  /// that any node has reported before the call.
  virtual void list_operations(OperationId from, size_t limit,
                               Callback<void(Reply<OperationPage>)> done) = 0;
  /// Returns the operation when it ends, or its current state after `wait_ns`.
  virtual void operation(OperationId id, int64_t wait_ns,
                         Callback<void(Reply<OperationPage>)> done) = 0;

  /// The restores of backups, as up to date as list_operations().
  virtual void list_restores(Callback<void(Reply<registry::Restores>)> done) = 0;

  /// The feeds in this node's copy of the registry. Never null.
  virtual std::shared_ptr<const registry::FeedTable> known_feeds() const = 0;
  /// The feeds, as up to date as list_operations(). It waits for no other group.
  virtual void list_feeds(Callback<void(FeedList)> done) = 0;

  /// The records of backups, by name. Followers decide by them which one is active, so this fails
  /// unless the read is linearizable.
  virtual void list_backups(Callback<void(Reply<std::vector<BackupHealth>>)> done) = 0;

  /// The write fences, by a linearizable read. Fails with fences_upgrade_error().
  virtual void list_fences(Callback<void(Reply<FenceList>)> done) = 0;

  /// What placement does and why, also with `range` unless that is 0.
  virtual void explain_placement(GroupId range, Callback<void(Reply<PlacementStatus>)> done) = 0;
  /// Lets placement repair although more than a third of the nodes are silent.
  virtual void force_placement(const Caller& caller,
                               Callback<void(Reply<PlacementStatus>)> done) = 0;
  /// All placement rules in order of precedence; as up to date as list_operations().
  virtual void list_rules(Callback<void(std::shared_ptr<const placement::RuleSet>)> done) = 0;

  /// The users in this node's copy of the registry. Null while that does not list this node.
  virtual Users known_users() const = 0;
  /// False while the node starts or restores a backup: its copy may still lack users.
  virtual bool has_caught_up() const = 0;
  /// The time by which tokens expire, in milliseconds since 1970.
  virtual uint64_t unix_ms() const = 0;
  /// The users, as up to date as list_operations().
  virtual void list_users(const Caller& caller, Callback<void(Reply<Users>)> done) = 0;
  /// The revoked keys and those of the nodes, equally up to date.
  virtual void list_revocations(const Caller& caller,
                                Callback<void(Reply<CertificateKeys>)> done) = 0;
  /// The nodes that have not confirmed within `wait_ns` that they enforce all earlier changes of
  /// access.
  using Unconfirmed = cluster::Unconfirmed;
  virtual void find_unconfirmed_nodes(int64_t wait_ns, Callback<void(Unconfirmed)> done) = 0;

  virtual void health(Callback<void(const Health&)> done) = 0;
  /// Asks all nodes whether every group would keep a quorum of current voters without the node.
  virtual void check_stop(StopRequest request, Callback<void(Reply<StopVerdict>)> done) = 0;
  /// Whether the voters on this node have caught up with their leaders since it started.
  virtual ReadinessCheck voters_caught_up() = 0;
  /// Events of this node with ids above `after`.
  virtual std::vector<env::KeptEvent> events(uint64_t after, size_t limit) const = 0;
  virtual std::unique_ptr<EventWatch> watch_events(uint64_t after, Task wake) = 0;
  /// Prometheus text with some lines for each group that has a replica here.
  virtual void group_metrics(Callback<void(std::string)> done) = 0;

  /// Makes the state of this node's replica durable, and compacts its log up to there.
  virtual void take_snapshot(const Caller& caller, GroupId group,
                             Callback<void(Reply<SnapshotAnswer>)> done) = 0;
  /// From this node's replica, also of group 0. `wake`: of the GroupBackup. kOverloaded while this
  /// worker sends as many as it may.
  /// A `view` with a number is one that the caller has not found, so it gets view_missing().
  virtual void backup(const Caller& caller, GroupId group, KeptView view, Task wake,
                      Callback<void(Reply<BackupAnswer>)> done) = 0;
  /// The error for a view of a cut that this node does not have. It names the keeper if that is
  /// another node.
  virtual Error view_missing(GroupId group, NodeId keeper) const = 0;
  /// Recovers the groups that have lost their majority for good, or plans it.
  virtual void recover(const Caller& caller, RecoveryRequest request,
                       Callback<void(Reply<RecoveryAnswer>)> done) = 0;
  /// Adds to the registry what it lacks and the replicas know, or says what that is.
  virtual void rebuild_registry(const Caller& caller, bool dry_run,
                                Callback<void(Reply<RebuildAnswer>)> done) = 0;

  // -- The copies that recoveries have set aside on `node`. Any other node returns kWrongNode.
  virtual void list_set_aside(const Caller& caller, NodeId node, std::string after, size_t limit,
                              Callback<void(Reply<SetAsidePage>)> done) = 0;
  virtual void read_set_aside(const Caller& caller, NodeId node, std::string id, Task wake,
                              Callback<void(Reply<BackupAnswer>)> done) = 0;
  virtual void delete_set_aside(const Caller& caller, NodeId node, std::string id,
                                Callback<void(Reply<ChangeAnswer>)> done) = 0;

  // -- Many ranges at once. None of these needs a leader of group 0.
  /// What `leader` has measured of at most 1,000 ranges. Those that it does not lead are left out.
  virtual void measure_ranges(NodeId leader, std::vector<GroupId> ranges,
                              Callback<void(Result<Measurements>)> done) = 0;
  /// Makes one call to each node that has ranges, and waits a second at most.
  virtual void rank_ranges(Callback<void(RangeRanking)> done) = 0;
  virtual RangePage find_range_page(const PageChoice& choice) const = 0;
};

}  // namespace multiraft::service
