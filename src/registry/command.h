#pragma once
// The registry's commands (docs/formats/meta.md). This file is long because it has all of them.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "auth/user_table.h"
#include "multiraft/bytes.h"
#include "multiraft/state_machine.h"
#include "multiraft/status.h"
#include "multiraft/types.h"
#include "placement/rule.h"
#include "registry/backup.h"
#include "registry/epoch.h"
#include "registry/feed.h"
#include "registry/fence.h"
#include "registry/key_table.h"
#include "registry/operation.h"
#include "registry/precondition.h"
#include "registry/restore.h"
#include "registry/types.h"

namespace multiraft::registry {

/// The first command of a cluster: adds its first node and group. Needs an empty registry.
struct Bootstrap {
  ClusterId cluster;
  NodeId node;
  StateDirId uuid;
  std::string raft_address;
  std::string api_address;
  GroupId initial_group;
  VersionRange versions = kSupportedVersions;  ///< A new cluster uses the newest version.
  friend bool operator==(const Bootstrap&, const Bootstrap&) = default;
};

/// Adds a node to the cluster, to group 0 and to `initial_group`. Idempotent for the same uuid. A
/// new uuid for the same node means a new disk: its replicas are replaced by new ones. From cluster
/// version 3 on, a node whose `initial_group` is 1 joins without it if it is full or missing.
struct RegisterNode {
  NodeId node;
  StateDirId uuid;
  /// The uuid that this id had in the registry when the command was proposed; empty if there was
  /// none. If it is another one by now, the proposer had an outdated state (kStaleDecision).
  StateDirId replaces;
  std::string raft_address;
  std::string api_address;
  GroupId initial_group;
  VersionRange versions = kSupportedVersions;
  /// Refuses to replace a disk that a group needs for its majority (registry/lost_disks.h).
  bool keeps_majorities = false;
  friend bool operator==(const RegisterNode&, const RegisterNode&) = default;
};

struct CreateGroup {
  GroupId group;
  std::vector<NodeId> nodes;  ///< In any order.
  uint64_t created_ms = 0;    ///< See CreateGroups.
  friend bool operator==(const CreateGroup&, const CreateGroup&) = default;
};

/// Makes a node a member of a group. Cancels a removal that is under way.
struct AddMember {
  GroupId group;
  NodeId node;
  bool voter = true;
  friend bool operator==(const AddMember&, const AddMember&) = default;
};

struct RemoveMember {
  GroupId group;
  NodeId node;
  friend bool operator==(const RemoveMember&, const RemoveMember&) = default;
};

/// The group's leader confirms that the replica is no longer in the configuration. If the removal
/// was cancelled later, the node gets a new replica, because replica ids are never reused.
struct ReplicaRemoved {
  GroupId group;
  ReplicaId replica;
  friend bool operator==(const ReplicaRemoved&, const ReplicaRemoved&) = default;
};

struct SetRole {
  GroupId group;
  ReplicaId replica;
  bool voter = true;
  friend bool operator==(const SetRole&, const SetRole&) = default;
};

struct UpdateNode {
  NodeId node;
  StateDirId uuid;
  std::string raft_address;
  std::string api_address;
  VersionRange versions = kSupportedVersions;
  friend bool operator==(const UpdateNode&, const UpdateNode&) = default;
};

/// Makes the node leave all of its groups, and then the cluster.
struct MarkNodeLeaving {
  NodeId node;
  friend bool operator==(const MarkNodeLeaving&, const MarkNodeLeaving&) = default;
};

/// Sets the voters of group 0. Its leader chooses them, because it knows which nodes are alive
/// (registry_voters.h); replicas only check that the set is valid. kStaleDecision if one of them is
/// leaving.
struct SetRegistryVoters {
  std::vector<ReplicaId> voters;  ///< Ascending; 1, 3 or 5 replicas.
  friend bool operator==(const SetRegistryVoters&, const SetRegistryVoters&) = default;
};

/// The group's leader reports that the replica now has its intended role in the configuration.
/// A replica that only a lost registry knew becomes a leaving member, so that its removal is
/// recorded.
struct MemberConfirmed {
  GroupId group;
  ReplicaId replica;
  bool voter = true;
  friend bool operator==(const MemberConfirmed&, const MemberConfirmed&) = default;
};

/// Raises the version of the cluster, because all registered nodes support it. It never goes back.
/// kStaleDecision if a node that does not support it was registered meanwhile.
struct RaiseClusterVersion {
  uint32_t version = 0;
  friend bool operator==(const RaiseClusterVersion&, const RaiseClusterVersion&) = default;
};

/// The first command of a new group 0 after the majority of the old one was lost
/// (docs/adr/0017-a-lost-group-zero.md). Needs an empty registry.
struct RestoreRegistry {
  NodeId node;  ///< The surviving node that proposes this.
  StateDirId uuid;
  ReplicaId replica;  ///< Its replica in the new group 0: restored_replica() of the state.
  std::string state;  ///< The old registry, encoded as in snapshots.
  /// Not 0: the survivor becomes a cluster of its own, with this id. It keeps the groups that it
  /// has a replica of, which are named in `survivors`; the other nodes are not part of it.
  ClusterId new_cluster = {};
  std::vector<RemainingReplica> survivors = {};
  friend bool operator==(const RestoreRegistry&, const RestoreRegistry&) = default;
};

/// A group to be created.
struct NewGroup {
  GroupId group;                     ///< 0: the registry chooses a number.
  std::vector<MemberPlace> members;  ///< In any order; at least one voter.
  /// Makes it a store. The registry sets id, epoch and version. Encoded behind all groups.
  std::optional<StoreRecord> store = {};
  /// The number of voters that placement adds up to; 0: only `members`. Encoded behind all stores.
  uint32_t target_voters = 0;

  static constexpr size_t kEncodedBytesMin = 12;
  /// For a store. The default is etcd's format if the cluster version allows it. Encoded next.
  std::optional<SnapshotFormat> snapshot_format = {};
  bool is_managed = false;  ///< See GroupRecord. Encoded behind all formats.
  friend bool operator==(const NewGroup&, const NewGroup&) = default;
};

template <class Io, MaybeConst<NewGroup> T>
void fields(Io& io, T& group) {
  io(group.group, group.members);
}

/// Creates several groups. Each succeeds or fails by itself; see RegistryOutcome::groups.
struct CreateGroups {
  std::vector<NewGroup> groups;
  /// The time, for GroupRecord::floor. It must be 0 before Feature::kGroupFloors.
  uint64_t created_ms = 0;
  friend bool operator==(const CreateGroups&, const CreateGroups&) = default;
};

/// Deletes a group at once. Its number can be used again when all its nodes have confirmed that
/// their replicas are deleted. Starts an operation.
struct DeleteGroup {
  GroupId group;
  uint64_t now_ms = 0;  ///< For OperationRecord::started_ms; also below.
  Precondition precondition = {};
  friend bool operator==(const DeleteGroup&, const DeleteGroup&) = default;
};

/// These replicas of deleted groups are completely deleted and will not be created again.
struct ReplicasDestroyed {
  std::vector<RemainingReplica> replicas;
  friend bool operator==(const ReplicasDestroyed&, const ReplicasDestroyed&) = default;
};

/// Changes the members of a group in a single step. Starts an operation, unless nothing has to
/// change. kInProgress if another operation is about to do the opposite.
struct ChangeMembers {
  GroupId group;
  bool whole = false;  ///< Members that are not listed leave the group.
  /// If this was the last group of a node, the node still stays in the cluster.
  bool node_stays = true;
  std::vector<MemberPlace> members;  ///< In any order.
  uint64_t now_ms = 0;
  friend bool operator==(const ChangeMembers&, const ChangeMembers&) = default;
};

/// Makes the node leave all of its groups, and then the cluster. In each explicit group one of
/// `successors` without a replica there takes its place, if possible. Its replicas of ranges stay
/// until placement has moved them. Starts an operation.
struct RemoveNode {
  NodeId node;
  std::vector<NodeId> successors;  ///< Nodes that are alive, in any order.
  uint64_t now_ms = 0;
  friend bool operator==(const RemoveNode&, const RemoveNode&) = default;
};

/// Makes the node give up all leaderships and accept none, or makes it a normal node again. Starts
/// an operation in the first case.
struct DrainNode {
  NodeId node;
  bool drain = true;
  uint64_t now_ms = 0;
  friend bool operator==(const DrainNode&, const DrainNode&) = default;
};

/// The node leads only groups that no other node could lead.
struct NodeDrained {
  NodeId node;
  friend bool operator==(const NodeDrained&, const NodeDrained&) = default;
};

/// Cancels an operation. Places that it has not reached yet are reset to what they were.
struct CancelOperation {
  OperationId operation;
  friend bool operator==(const CancelOperation&, const CancelOperation&) = default;
};

/// Starts the sharded keyspace with a single range on these nodes, at most three. No effect if
/// there are ranges already.
struct EnableRanges {
  std::vector<NodeId> nodes;
  friend bool operator==(const EnableRanges&, const EnableRanges&) = default;
};

/// Reserves a group for the upper part of a range that will be split, with replicas on the same
/// nodes as the range. Proposed by the range's leader, after it has seen in its own term that the
/// range has this version. So no split that an earlier leader proposed can still happen, and the
/// reservation of that leader ends. kStaleDecision: the range has other borders, or a newer leader.
struct ReserveSplit {
  GroupId range;
  uint64_t version = 0;
  Term term;
  std::vector<ReplicaId> voters;  ///< Voters of the range; likewise learners.
  std::vector<ReplicaId> learners;
  bool is_automatic = false;  ///< See RangeRecord::has_automatic_start().
  friend bool operator==(const ReserveSplit&, const ReserveSplit&) = default;
};

/// The range was split at `key`. It and the new range now have this version.
struct SplitDone {
  GroupId range;
  GroupId offspring;
  std::string key;
  uint64_t version = 0;
  friend bool operator==(const SplitDone&, const SplitDone&) = default;
};

/// The reserved group will not be used for a split. From the range's leader, as above.
struct DropReservation {
  GroupId range;
  Term term;
  friend bool operator==(const DropReservation&, const DropReservation&) = default;
};

/// Recovers groups whose majority is lost for good. Each continues with the state of one replica
/// that is left; all members get new replicas. By an operator's word; whoever proposes it has
/// chosen the replicas with the newest logs. kStaleDecision if one of them is not known.
struct RecoverGroups {
  std::vector<RemainingReplica> survivors;
  /// The proposer has seen no takeover of these groups, so it must not replace one.
  bool keeps_takeovers = false;
  friend bool operator==(const RecoverGroups&, const RecoverGroups&) = default;
};

/// A group as its replicas know it.
struct KnownGroup {
  GroupId group;
  std::vector<ReplicaId> voters;  ///< Ascending, as are the learners.
  std::vector<ReplicaId> learners;
  /// Version of the borders of a range; 0: an explicit group.
  uint64_t version = 0;
  std::string start = {};
  std::string end = {};

  static constexpr size_t kEncodedBytesMin = 32;
  friend bool operator==(const KnownGroup&, const KnownGroup&) = default;
};

template <class Io, MaybeConst<KnownGroup> T>
void fields(Io& io, T& group) {
  io(group.group, group.voters, group.learners, group.version, group.start, group.end);
}

/// Corrects a registry that was made again and misses the last changes of the lost one: adds
/// groups, and gives ranges the borders that they have. A range whose first key belongs to one of a
/// higher version was merged into it, and goes. kStaleDecision if two ranges would overlap.
struct LearnGroups {
  std::vector<KnownGroup> groups;
  friend bool operator==(const LearnGroups&, const LearnGroups&) = default;
};

/// Adds a placement rule, or replaces the one with the same id.
struct PutRule {
  placement::Rule rule;
  Precondition precondition = {};
  friend bool operator==(const PutRule&, const PutRule&) = default;
};

struct DeleteRule {
  std::string id;
  Precondition precondition = {};
  friend bool operator==(const DeleteRule&, const DeleteRule&) = default;
};

/// Stops or resumes placement. Operations that have begun continue.
struct PausePlacement {
  bool paused = true;
  friend bool operator==(const PausePlacement&, const PausePlacement&) = default;
};

/// Like ChangeMembers, but only if the range or explicit group still has the members that the
/// decision was based on; otherwise kStaleDecision. So two planners never each remove "the one
/// replica too many".
struct PlaceReplicas {
  GroupId group;
  std::vector<MemberPlace> expected;  ///< From places_of().
  std::vector<MemberPlace> changes;
  uint64_t now_ms = 0;
  friend bool operator==(const PlaceReplicas&, const PlaceReplicas&) = default;
};
/// The members that are not leaving, sorted by node.
std::vector<MemberPlace> places_of(const GroupRecord& group);

/// Starts the operation that merges a range with its right neighbour, which first moves to the
/// same nodes. kStaleDecision if `right` is given and the two are not, or no longer, as named.
struct MergeRanges {
  GroupId left;
  GroupId right = {};  ///< 0: whichever it is, at whatever versions.
  uint64_t left_version = 0;
  uint64_t right_version = 0;
  uint64_t now_ms = 0;
  /// kStaleDecision unless the boundary between the two ranges is still automatic.
  bool expects_automatic = false;
  friend bool operator==(const MergeRanges&, const MergeRanges&) = default;
};

/// The left range's log has decided the merge that began at `version`. From that range's leader.
struct MergeDecided {
  GroupId left;
  uint64_t version = 0;
  bool absorbed = false;
  std::string why = {};  ///< Why it was cancelled, for the operation.
  friend bool operator==(const MergeDecided&, const MergeDecided&) = default;
};

/// The right range of the cancelled merge that began at `version` serves its keys again.
struct RangeThawed {
  GroupId right;
  uint64_t version = 0;
  friend bool operator==(const RangeThawed&, const RangeThawed&) = default;
};

/// A range is frozen for a merge that a registry from an older state does not know: the merge is
/// recorded again, so that it gets decided. The versions are those with which it began.
struct ResumeMerge {
  GroupId left;
  GroupId right;
  uint64_t left_version = 0;
  uint64_t right_version = 0;
  friend bool operator==(const ResumeMerge&, const ResumeMerge&) = default;
};

/// Decides whether placement may remove the boundaries at these keys. Other keys are ignored.
struct KeepBorders {
  enum class Action : uint8_t {
    kStick,    ///< No automatic merge removes them for `seconds`.
    kPin,      ///< They are no longer automatic. kMerging if it is too late for one of them.
    kRelease,  ///< They become automatic.
  };
  std::vector<std::string> keys;
  uint32_t seconds = 0;
  uint64_t now_ms = 0;
  Action action = Action::kStick;
  friend bool operator==(const KeepBorders&, const KeepBorders&) = default;
};
constexpr KeepBorders::Action last_of(KeepBorders::Action) { return KeepBorders::Action::kRelease; }

/// The result of a comparison of a group's replicas. Those that differ from a majority are
/// replaced, if the group is at rest and still as it was when the comparison began. A majority that
/// needs the votes of copies counts as none.
struct RecordComparison {
  GroupId group;
  uint64_t version = 0;            ///< Of the borders of a range; 0: an explicit group.
  std::vector<ReplicaId> members;  ///< All of them, ascending.
  Agreement agreement = Agreement::kEqual;
  /// For Agreement::kMinorityDiffers. Empty: members that have not reported must decide.
  std::vector<ReplicaId> differing;
  uint32_t damaged = 0;  ///< How many of those cannot read their state.
  /// From Feature::kSuspectReplicas on, for Agreement::kMinorityDiffers: members that agree with
  /// each other, while nobody or only a minority has reported another readable state.
  std::vector<ReplicaId> agreeing = {};
  friend bool operator==(const RecordComparison&, const RecordComparison&) = default;
};
/// The node's replica has installed a snapshot; see MemberRecord::is_copy.
struct RecordCopy {
  GroupId group;
  NodeId node;
  friend bool operator==(const RecordCopy&, const RecordCopy&) = default;
};
/// Describes the group at the start of a comparison.
RecordComparison comparison_of(const GroupRecord& group);
/// True if neither the members nor the borders of the group are changing.
bool is_at_rest(const GroupRecord& group);

/// Removes nodes that are lost for good from the cluster, at once and without asking their groups.
/// Their members become leaving ones. In each explicit group one of `successors` takes the place,
/// if possible. The nodes need not be registered any more.
struct GiveUpNodes {
  std::vector<NodeId> nodes;
  std::vector<NodeId> successors;  ///< Nodes that are alive, in any order.
  friend bool operator==(const GiveUpNodes&, const GiveUpNodes&) = default;
};

/// Gives the keys [start, end), of which no copy is left, to a new, empty range. Or to `heir`, the
/// range before them, if its replicas still hold them. kStaleDecision if a range other than `lost`
/// has one of the keys.
struct FillGap {
  std::string start;
  std::string end;            ///< Empty: the end of the keyspace.
  GroupId lost = {};          ///< A range without a copy, which is erased; or 0.
  uint64_t lost_version = 0;  ///< Of its borders.
  GroupId heir = {};
  std::vector<NodeId> nodes = {};  ///< Nodes that are alive, for the replicas of a new range.
  /// If the keys start empty: the time of the recovery. They then get a fence of kLossHolder.
  uint64_t emptied_ms = 0;
  friend bool operator==(const FillGap&, const FillGap&) = default;
};

/// Adds a user, or replaces the grants of one. Its tokens stay.
struct PutUser {
  std::string name;
  std::vector<auth::Grant> grants;
  Precondition precondition = {};
  friend bool operator==(const PutUser&, const PutUser&) = default;
};

/// Removes a user with all its tokens.
struct DeleteUser {
  std::string name;
  Precondition precondition = {};
  friend bool operator==(const DeleteUser&, const DeleteUser&) = default;
};

/// Also removes the user's tokens that had expired when this one was created; and those of all
/// users, if the cluster has as many tokens as it may.
struct AddToken {
  std::string user;
  auth::Token token;
  friend bool operator==(const AddToken&, const AddToken&) = default;
};

struct RevokeToken {
  std::string user;
  uint64_t id = 0;
  friend bool operator==(const RevokeToken&, const RevokeToken&) = default;
};

/// Changes the settings of a store. kConflict: the group is none, or another store has the port.
struct ChangeStore {
  GroupId group;
  StoreChange change;
  Precondition precondition = {};
  friend bool operator==(const ChangeStore&, const ChangeStore&) = default;
};

/// Sets NodeRecord::etcd_host.
struct SetEtcdHost {
  NodeId node;
  StateDirId uuid;
  std::string host;
  friend bool operator==(const SetEtcdHost&, const SetEtcdHost&) = default;
};

/// Withdraws all certificates with one key. kConflict: a member uses the key.
struct RevokeKey {
  Revocation revocation;
  friend bool operator==(const RevokeKey&, const RevokeKey&) = default;
};

/// Deletes a revocation.
struct ReinstateKey {
  std::string fingerprint;
  friend bool operator==(const ReinstateKey&, const ReinstateKey&) = default;
};

/// A node reports the key of its certificate; see NodeKeys.
struct SetNodeKey {
  NodeId node;
  StateDirId uuid;
  std::string fingerprint;
  friend bool operator==(const SetNodeKey&, const SetNodeKey&) = default;
};

/// Sets NodeRecord::labels.
struct SetNodeLabels {
  NodeId node;
  StateDirId uuid;
  std::string labels;  ///< As placement::Labels::parse() takes them.
  friend bool operator==(const SetNodeLabels&, const SetNodeLabels&) = default;
};

/// The credentials with which an operator has asked for a change.
struct Requester {
  std::string user = {};  ///< Empty for a node and for the built-in admin.
  std::optional<uint64_t> token_id = {};
  std::string fingerprint = {};  ///< Of the certificate; empty if there was none.
  /// What `user` must have. kReader stands for none, for commands that check the user themselves.
  auth::Role role = auth::Role::kAdmin;
  friend bool operator==(const Requester&, const Requester&) = default;
};

/// Executes another command, unless the requester's access has been withdrawn (kDenied).
struct CheckedCommand {
  Requester requester;
  std::string command;  ///< Encoded. Never a CheckedCommand itself.
  friend bool operator==(const CheckedCommand&, const CheckedCommand&) = default;
};

/// From a group's leader: `to` votes, and `from` has left the configuration. One command reports
/// both, so that no cancellation undoes only one of them. If their change was cancelled too late,
/// `to` stays and `from` leaves nevertheless; `from` can then also be a later replica on the node
/// of `to`. kStaleDecision if the members do not fit.
struct VoteMoved {
  GroupId group;
  ReplicaId from;
  ReplicaId to;
  bool is_demotion = false;  ///< `from` has become a learner instead.
  friend bool operator==(const VoteMoved&, const VoteMoved&) = default;
};

/// Stops waiting for future voters of explicit groups whose nodes have been away for too long. If
/// the cluster has chosen such a voter, one of `alive` takes its place. Otherwise, or if there is
/// none, the operations that wait for it fail and are rolled back.
struct AbandonSuccessors {
  std::vector<NodeId> unreachable;  ///< All three in any order.
  std::vector<NodeId> impaired;     ///< They respond, but their disks are full or stalled.
  std::vector<NodeId> alive;
  friend bool operator==(const AbandonSuccessors&, const AbandonSuccessors&) = default;
};

/// Ends RegistryView::is_unused().
struct NoteFirstWrite {
  friend bool operator==(const NoteFirstWrite&, const NoteFirstWrite&) = default;
};

/// The position in this list, from 1, is the number of the command in the log: only append here.
using CommandVariant = std::variant<
    Bootstrap, RegisterNode, CreateGroup, AddMember, RemoveMember, ReplicaRemoved, SetRole,
    UpdateNode, MarkNodeLeaving, SetRegistryVoters, MemberConfirmed, RaiseClusterVersion,
    RestoreRegistry, CreateGroups, DeleteGroup, ReplicasDestroyed, ChangeMembers, RemoveNode,
    DrainNode, NodeDrained, CancelOperation, EnableRanges, ReserveSplit, SplitDone, DropReservation,
    RecoverGroups, LearnGroups, PutRule, DeleteRule, PausePlacement, PlaceReplicas, MergeRanges,
    MergeDecided, RangeThawed, ResumeMerge, KeepBorders, RecordComparison, RecordCopy, GiveUpNodes,
    FillGap, PutUser, DeleteUser, AddToken, RevokeToken, ChangeStore, SetEtcdHost, RevokeKey,
    ReinstateKey, SetNodeKey, UpdateRestore, SetNodeLabels, CheckedCommand, PutFeed, DeleteFeed,
    FeedPinned, ReportBackup, DeleteBackup, VoteMoved, AbandonSuccessors, SetFeedConsumer,
    NoteBackupEvent, BeginEpoch, UpdateFence, NoteFirstWrite, NoteFeedRestart>;

/// Code that copies, moves, destroys or compares so large a variant takes seconds to compile. With
/// this class only command.cc has such code.
struct RegistryCommand : CommandVariant {
  using CommandVariant::CommandVariant;
  RegistryCommand();
  RegistryCommand(const RegistryCommand&);
  RegistryCommand(RegistryCommand&&) noexcept;
  RegistryCommand& operator=(const RegistryCommand&);
  RegistryCommand& operator=(RegistryCommand&&) noexcept;
  ~RegistryCommand();
  bool operator==(const RegistryCommand& other) const;
};

/// The result of a command (ApplyResult::code). Stored by all replicas, so values must not change.
enum class RegistryCode : uint64_t {
  kOk = 0,
  kInvalid = 1,  ///< Wrong in any state of the registry.
  kNotFound = 2,
  kConflict = 3,
  kExhausted = 4,      ///< A limit of base/limits.h was reached.
  kStaleDecision = 5,  ///< Based on an outdated state of the registry.
  kInProgress = 6,     ///< Contradicts the operation in the outcome.
  kMerging = 7,        ///< The range is being merged.
  kDenied = 8,         ///< See CheckedCommand.
  kWrongLocation = 9,  ///< The record of a backup has the id of another location.
  kWrongEpoch = 10,    ///< A backup agent is saving another history.
  kFenceOverlaps = 11,
  kFenceTakenOver = 12,
  kWrongHead = 13,  ///< See BackupCheckReport::previous_head.
  kPreconditionFailed = 14,
};
constexpr RegistryCode last_of(RegistryCode) { return RegistryCode::kPreconditionFailed; }

/// The result for one group of CreateGroups.
struct NewGroupOutcome {
  RegistryCode code = RegistryCode::kOk;
  bool created = false;  ///< If ok: false if the same group existed already.
  GroupId group;
  std::string text;  ///< Why it failed.

  static constexpr size_t kEncodedBytesMin = 14;
  friend bool operator==(const NewGroupOutcome&, const NewGroupOutcome&) = default;
};

template <class Io, MaybeConst<NewGroupOutcome> T>
void fields(Io& io, T& outcome) {
  io(outcome.code, outcome.created, outcome.group, outcome.text);
}

/// The text of an error, or the results of a successful command.
struct RegistryOutcome {
  RegistryCode code = RegistryCode::kOk;
  std::string text = {};  ///< Why it failed, for the caller.
  /// RegisterNode: the node's replica of group 0. Add/RemoveMember: the member.
  ReplicaId replica = {};
  uint32_t serial_floor = 0;  ///< For RegisterNode.
  /// The operation that this command has started, or one that already does the same, or (with
  /// kInProgress) the opposite. 0: there was nothing to do.
  OperationId operation = {};
  std::vector<NewGroupOutcome> groups = {};  ///< For CreateGroups, in the same order.
  bool changed = false;                      ///< Not sent to the caller.

  bool is_ok() const { return code == RegistryCode::kOk; }
  Status status() const;
};
/// Converts an error into a Status with this text.
Status status_of(RegistryCode code, const std::string& text);
/// True for the status of RegistryCode::kDenied.
bool is_denial(const Status& status);

/// The oldest version of the cluster in which this command may be proposed. In older clusters every
/// replica that knows the command refuses it.
uint32_t version_needed(const RegistryCommand& command);

SharedBytes encode_command(const RegistryCommand& command);
/// kUnsupported if this program does not know the command's version or number; kCorruption if it is
/// malformed.
Result<RegistryCommand> decode_command(std::string_view bytes);

ApplyResult encode_outcome(const RegistryOutcome& outcome);
/// kInternal if it is malformed, which can only happen with another version.
Result<RegistryOutcome> decode_outcome(const ApplyResult& result);

}  // namespace multiraft::registry
