#pragma once
// The state of the registry, and the effect of each command on it. Deterministic; no I/O.

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "multiraft/types.h"
#include "registry/command.h"
#include "registry/view.h"

namespace multiraft::registry {

/// The replica of the surviving node in a group 0 that is created again from this state. Its serial
/// number, and all later ones, were certainly never used by the lost group 0.
ReplicaId restored_replica(const RegistryView& state, NodeId survivor);

/// Used by one thread, which can pass immutable views of the state to others.
class Registry {
 public:
  Registry() = default;
  explicit Registry(RegistryView state);

  /// Executes one command completely or not at all. `index` is its position in group 0's log.
  RegistryOutcome apply(const RegistryCommand& command, LogIndex index);

  const RegistryView& state() const { return *view_; }
  /// The current state, which other threads may keep. Later commands do not change it.
  std::shared_ptr<const RegistryView> share() {
    shared_ = true;
    return view_;
  }

 private:
  RegistryOutcome run(const Bootstrap& command);
  RegistryOutcome run(const RegisterNode& command);
  RegistryOutcome run(const CreateGroup& command);
  RegistryOutcome run(const AddMember& command);
  RegistryOutcome run(const RemoveMember& command);
  RegistryOutcome run(const ReplicaRemoved& command);
  RegistryOutcome run(const SetRole& command);
  RegistryOutcome run(const UpdateNode& command);
  RegistryOutcome run(const MarkNodeLeaving& command);
  RegistryOutcome run(const SetRegistryVoters& command);
  RegistryOutcome run(const MemberConfirmed& command);
  RegistryOutcome run(const RaiseClusterVersion& command);
  RegistryOutcome run(const RestoreRegistry& command);
  // -- registry_operations.cc
  RegistryOutcome run(const CreateGroups& command);
  RegistryOutcome run(const DeleteGroup& command);
  RegistryOutcome run(const ReplicasDestroyed& command);
  RegistryOutcome run(const ChangeMembers& command);
  RegistryOutcome run(const RemoveNode& command);
  RegistryOutcome run(const DrainNode& command);
  RegistryOutcome run(const NodeDrained& command);
  RegistryOutcome run(const CancelOperation& command);
  RegistryOutcome remove_node(const RemoveNode& command);
  /// Resets the places that the operation has not reached, and ends it. Refused if it is too late.
  RegistryOutcome roll_back(OperationRecord operation, OperationState state, std::string detail);
  // -- registry_successors.cc
  RegistryOutcome run(const VoteMoved& command);
  RegistryOutcome run(const AbandonSuccessors& command);
  /// In each pair, the operation now waits for that node instead of the target's.
  void replace_targets(OperationId id,
                       const std::vector<std::pair<OperationTarget, NodeId>>& successors);
  /// Rolls back the changes of explicit groups in which the node is to take over a vote.
  void fail_changes_towards(NodeId node);
  // -- registry_ranges.cc
  RegistryOutcome run(const EnableRanges& command);
  RegistryOutcome run(const ReserveSplit& command);
  RegistryOutcome run(const SplitDone& command);
  RegistryOutcome run(const DropReservation& command);
  // -- registry_merges.cc
  RegistryOutcome run(const MergeRanges& command);
  RegistryOutcome run(const MergeDecided& command);
  RegistryOutcome run(const RangeThawed& command);
  RegistryOutcome run(const ResumeMerge& command);
  RegistryOutcome run(const KeepBorders& command);
  RegistryOutcome judge_merge(const GroupRecord& left, const GroupRecord& right) const;
  /// Changes both records. nullopt: the merge has ended.
  void set_merge_phase(MergeRecord merge, std::optional<MergeRecord::Phase> phase);
  /// Its operation ends too, once the moves that it has begun are over.
  void end_merge(const MergeRecord& merge, OperationState state, std::string why);
  void follow_merge(OperationRecord operation);
  /// After records were replaced: ends the merges of which only a part is left.
  void drop_broken_merges();
  // -- registry_placement.cc
  RegistryOutcome run(const PutRule& command);
  RegistryOutcome run(const DeleteRule& command);
  RegistryOutcome run(const PausePlacement& command);
  RegistryOutcome run(const PlaceReplicas& command);
  /// After each command: removes replicas of ranges from leaving nodes if the cluster has become
  /// too small to move them. `changed`: the only group to look at; nullopt: all.
  void shrink_ranges(std::optional<GroupId> changed);
  /// A voter that the range has counted on was not in its configuration any more. This cancels the
  /// removal or demotion of another voter, which has only seemed to be surplus.
  void keep_needed_voters(GroupId range);
  // registry_recovery.cc
  RegistryOutcome run(const GiveUpNodes& command);
  RegistryOutcome run(const RecoverGroups& command);
  RegistryOutcome run(const LearnGroups& command);
  RegistryOutcome run(const FillGap& command);
  void erase_lost_range(GroupId range);
  void recover(GroupId group, ReplicaId survivor);
  void become_cluster(const RestoreRegistry& command);
  void replace_lost_members(GroupRecord& range);
  // -- registry_comparisons.cc
  RegistryOutcome run(const RecordComparison& command);
  RegistryOutcome run(const RecordCopy& command);
  /// Passes the suspects of a range on to those that have its rows, or are about to get them.
  void spread_suspects(const GroupRecord& range, const RecordComparison& result);
  void replace_differing(GroupRecord& group, const std::vector<ReplicaId>& differing);
  void distrust_all_groups();
  // -- registry_targets.cc
  static bool can_shrink_groups(const RegistryCommand& command);
  /// Runs after each successful command. `before` is the earlier state if can_shrink_groups().
  /// Returns true if it has changed the group that the command names.
  bool update_targets(const RegistryCommand& command, const RegistryView* before,
                      std::optional<GroupId> named);
  void remember_lost_voters(const RegistryView& before);
  // -- registry_zones.cc
  RegistryOutcome run(const SetNodeLabels& command);
  /// Sets GroupRecord::is_automatic when the cluster reaches Feature::kZones.
  void adopt_default_group();
  // -- registry_users.cc
  RegistryOutcome run(const PutUser& command);
  RegistryOutcome run(const DeleteUser& command);
  RegistryOutcome run(const AddToken& command);
  RegistryOutcome run(const RevokeToken& command);
  /// Makes `users` the table of the registry, if `user` can be put into it.
  RegistryOutcome store_user(auth::UserTable users, auth::User user);
  /// After each command: removes the grants for groups that no longer exist.
  void withdraw_orphaned_grants(const RegistryCommand& command);

  // -- registry_keys.cc
  RegistryOutcome run(const RevokeKey& command);
  RegistryOutcome run(const ReinstateKey& command);
  RegistryOutcome run(const SetNodeKey& command);
  enum class FormerKeys : uint8_t { kRevoke, kKeepValid };
  /// What a recovery does. A lost node that returns learns of it from the refusal of its key.
  FormerKeys keys_of_lost_nodes() const;
  /// Erases the records of a node and of its keys.
  void erase_node(NodeId node, FormerKeys former);
  void put_operation(OperationRecord operation);
  /// Makes `table` that of the registry, and decides its pending revocations if that is possible.
  RegistryOutcome store_keys(KeyTable table);

  // -- registry_requesters.cc
  RegistryOutcome run(const CheckedCommand& command);

  // -- registry_restores.cc
  RegistryOutcome run(const UpdateRestore& command);
  /// After each command: if it may have lost loaded keys, an unfinished restore must start over.
  void rewind_restore(const RegistryCommand& command);

  // -- registry_epochs.cc
  RegistryOutcome run(const BeginEpoch& command);
  RegistryOutcome run(const NoteFirstWrite& command);

  // -- registry_fences.cc
  RegistryOutcome run(const UpdateFence& command);
  /// After each command: if it may have lost writes, no holder may finish as if it had not.
  void interrupt_fences(const RegistryCommand& command);
  void close_lost_keys(const std::string& start, const std::string& end, uint64_t lost_ms);
  /// For a restore that finishes, while it still has its scope.
  void open_restored_keys(const RestoreRecord& restore);

  // -- registry_feeds.cc
  RegistryOutcome run(const PutFeed& command);
  RegistryOutcome run(const DeleteFeed& command);
  RegistryOutcome run(const FeedPinned& command);
  RegistryOutcome run(const SetFeedConsumer& command);
  RegistryOutcome run(const NoteFeedRestart& command);
  RegistryOutcome store_feeds(FeedTable feeds);

  // -- registry_backups.cc
  RegistryOutcome run(const ReportBackup& command);
  RegistryOutcome run(const DeleteBackup& command);
  RegistryOutcome run(const NoteBackupEvent& command);
  template <class Command>
  RegistryOutcome change_backups(const Command& command);

  // -- registry_stores.cc
  RegistryOutcome run(const ChangeStore& command);
  RegistryOutcome run(const SetEtcdHost& command);
  /// Checks whether `group` may have these settings; the error says why not.
  RegistryOutcome judge_store(GroupId group, const StoreSettings& settings) const;

  NewGroupOutcome create(const NewGroup& group, uint64_t now_ms);
  /// `hands_over`: new voters may take over from all present ones.
  RegistryOutcome change_members(const ChangeMembers& command, bool hands_over);
  /// Checks whether the nodes can get these places; the error says why not.
  RegistryOutcome judge_places(const GroupRecord& group, const std::vector<MemberPlace>& places,
                               bool whole) const;
  /// Gives the node this place and returns its member. The caller must have checked the limits.
  ReplicaId give_place(GroupId group, NodeId node, Place place, bool node_stays);
  bool has_no_group_left(NodeId node) const;
  void take_over_targets(NodeId node);
  bool is_leaving(NodeId node) const;
  /// Starts an operation and returns its id.
  OperationId begin(OperationRecord operation);
  void end(OperationRecord operation, OperationState state, std::string detail);
  /// After each command: ends the operations that have reached their goal.
  void follow_operations(std::optional<GroupId> changed);
  /// `changed`: the only group besides group 0 that the command may have changed; nullopt: any.
  void follow(const OperationRecord& operation, std::optional<GroupId> changed);

  /// Checks whether a node with this program can be in the cluster.
  RegistryOutcome judge_versions(NodeId node, const VersionRange& versions) const;
  /// Replaces the record of a registered node, if this one differs.
  RegistryOutcome update_node(NodeRecord node);
  void set_state(NodeId node, NodeState state);
  RegistryOutcome register_again(const NodeRecord& node, const RegisterNode& command);
  RegistryOutcome judge_replacement(NodeId node) const;
  void replace_replicas(NodeId node);
  void finish_departure(NodeId node);
  /// The same for those nodes of an erased group that are leaving.
  void finish_departures(const std::vector<MemberRecord>& members);
  /// A new group with a new replica on each of these nodes.
  GroupRecord found_group(GroupId id, const std::vector<NodeId>& voters);
  ReplicaId take_serial(NodeId node);
  bool serials_left(size_t count) const;

  LogIndex index_;  ///< Index of the current command.
  /// The version that the current command gives the registry.
  uint64_t new_version() const { return view_->version_base_ + index_.value; }
  /// The same for stores and pins, which remember the versions of a lost registry too.
  uint64_t new_lasting_version() const { return view_->lasting(new_version()); }

  /// The state for changing; copied first if other threads may have it.
  RegistryView& edit();

  std::shared_ptr<RegistryView> view_ = std::make_shared<RegistryView>();
  /// A flag instead of the use count: that may already be one while the last read of another thread
  /// is not finished for this one.
  bool shared_ = false;
};

}  // namespace multiraft::registry
