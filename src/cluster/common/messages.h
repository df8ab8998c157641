#pragma once
// Requests between nodes that are not Raft messages: payloads of kind kJoin and kAdmin, and their
// answers (docs/formats/meta.md). Decoders trust no byte; they return kCorruption.

#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/call_payload.h"
#include "cluster/common/measurements.h"
#include "cluster/common/range_stats.h"
#include "cluster/common/registry_mark.h"
#include "cluster/placer/placement_messages.h"
#include "cluster/recovery/replica_reports.h"
#include "multiraft/bytes.h"
#include "multiraft/status.h"
#include "multiraft/types.h"
#include "registry/types.h"
#include "state_dir/known_nodes.h"

namespace multiraft::cluster {

// -- Joining.

struct JoinRequest {
  ClusterId cluster;  ///< Remembered from an earlier answer; or 0.
  NodeId node;
  StateDirId uuid;
  std::string raft_address;
  std::string api_address;
  GroupId initial_group;
  /// The operator confirms that the disk of the node that is registered with this id is lost
  /// forever, and that this node replaces it.
  bool replaces_lost_disk = false;
  VersionRange versions = kSupportedVersions;
  /// The operator has named the lost disk, so it is replaced even if a group loses its majority.
  /// It is set only in reply to a leader's objection.
  bool names_lost_disk = false;
  friend bool operator==(const JoinRequest&, const JoinRequest&) = default;
};

struct JoinAnswer {
  enum class Kind : uint8_t {
    kAccepted = 1,
    kAskLeader = 2,  ///< Ask the leader, at `leader_address`.
    kTryAgain = 3,
    kRefused = 4,  ///< Asking again does not help; see `text`.
  };
  Kind kind = Kind::kTryAgain;
  std::string text;
  std::string leader_address = {};
  // -- If accepted:
  ClusterId cluster = {};
  ReplicaId registry_replica = {};  ///< The node's replica of group 0.
  uint32_t serial_floor = 0;
  /// A refusal because the id has another state directory lists that registered node.
  std::vector<state_dir::NodeAddress> nodes = {};
  /// If accepted: the fingerprints of all revoked keys. Only for a node that supports
  /// Feature::kCheckedCallers, because older ones cannot decode them.
  std::vector<std::string> revoked_keys = {};
  friend bool operator==(const JoinAnswer&, const JoinAnswer&) = default;
};

SharedBytes encode(const JoinRequest& request);
SharedBytes encode(const JoinAnswer& answer);
Result<JoinRequest> decode_join_request(std::string_view bytes);
Result<JoinAnswer> decode_join_answer(std::string_view bytes);

// -- Administration. Each comment names the type of the answer.

/// -> MembershipStatus. "Is this replica still a member?"
struct MembershipCheck {
  GroupId group;
  ReplicaId replica;
  friend bool operator==(const MembershipCheck&, const MembershipCheck&) = default;
};
/// -> nothing. "Your replica may have been removed; ask other nodes." This is only a hint, and the
/// receiver must not rely on it.
struct RemovedNotice {
  GroupId group;
  ReplicaId replica;
  friend bool operator==(const RemovedNotice&, const RemovedNotice&) = default;
};
/// -> LeaderKnown. "Does your replica of the group know a leader on a node other than mine,
/// confirmed by a quorum after this request?"
struct LeaderQuery {
  GroupId group;
  friend bool operator==(const LeaderQuery&, const LeaderQuery&) = default;
};
/// -> StateDirId. "Which state directory do you have?"
struct IdentityProbe {
  friend bool operator==(const IdentityProbe&, const IdentityProbe&) = default;
};
/// -> Members. "Which nodes are in the cluster, and at which addresses were they last known?"
struct MembersQuery {
  friend bool operator==(const MembersQuery&, const MembersQuery&) = default;
};
/// -> NodeId. "Who leads the group, according to your replica?" 0: unknown. A hint for redirecting
/// clients.
struct LeaderHint {
  GroupId group;
  friend bool operator==(const LeaderHint&, const LeaderHint&) = default;
};
/// -> RegistryPosition. "How much of group 0 do you have?"
struct RegistryQuery {
  friend bool operator==(const RegistryQuery&, const RegistryQuery&) = default;
};
/// -> ReplicaReports. Which replicas does the receiver have, from this group on?
struct ReplicasQuery {
  GroupId from;
  friend bool operator==(const ReplicasQuery&, const ReplicasQuery&) = default;
};
/// -> RangeStats, or kNotFound. "What have you measured of this range, which you lead?"
struct RangeStatsQuery {
  GroupId range;
  friend bool operator==(const RangeStatsQuery&, const RangeStatsQuery&) = default;
};
/// -> nothing, once the receiver has flushed its engine. "A range of yours is about to be split."
struct FlushHint {
  friend bool operator==(const FlushHint&, const FlushHint&) = default;
};
/// -> nothing, or why not. "Can your replica `member` of the left range absorb the right one?" The
/// versions are those with which the merge began.
struct MergeReadyQuery {
  ReplicaId member;
  GroupId left;
  GroupId right;
  uint64_t left_version = 0;
  uint64_t right_version = 0;
  friend bool operator==(const MergeReadyQuery&, const MergeReadyQuery&) = default;
};
/// -> nothing once it is done, or why not. "An operator has given up these nodes, and you have the
/// newest copy of group 0: create it again." Needs Feature::kRecoveryRemovals.
struct RestoreOrder {
  std::vector<NodeId> lost;
  friend bool operator==(const RestoreOrder&, const RestoreOrder&) = default;
};
/// -> ReplicaReports. "Which remnants have you set aside?" Needs Feature::kRecoveryMarks.
struct RemnantsQuery {
  friend bool operator==(const RemnantsQuery&, const RemnantsQuery&) = default;
};
/// -> nothing. "Your copy of the registry should have this state by now." Only secure nodes send
/// it.
struct RegistryNotice {
  RegistryMark mark;
  friend bool operator==(const RegistryNotice&, const RegistryNotice&) = default;
};
/// -> Silences, or why not. "Do you enforce every change of access that is committed now?"
struct EnforcementCheck {
  friend bool operator==(const EnforcementCheck&, const EnforcementCheck&) = default;
};
/// -> ReplicaReports. "Seal this replica of group 1, and report its log." Needs Feature::kSeals.
struct SealOrder {
  ReplicaId replica;
  friend bool operator==(const SealOrder&, const SealOrder&) = default;
};
/// -> ReplicaReports. See Remnants::save_and_report(). Needs Feature::kRecoveryCleanup.
struct RemnantsOrder {
  friend bool operator==(const RemnantsOrder&, const RemnantsOrder&) = default;
};
/// -> nothing, or why not. "Does your replica of the group have its state?"
struct StateQuery {
  GroupId group;
  friend bool operator==(const StateQuery&, const StateQuery&) = default;
};
/// -> nothing, or why not. "Have you seen this cluster version, or a higher one?"
struct VersionCheck {
  uint32_t version = 0;
  friend bool operator==(const VersionCheck&, const VersionCheck&) = default;
};
using AdminRequest =
    std::variant<MembershipCheck, RemovedNotice, LeaderQuery, IdentityProbe, MembersQuery,
                 LeaderHint, RegistryQuery, ReplicasQuery, RangeStatsQuery, LoadQuery,
                 TransferOrder, BorderOrder, PlacementQuery, FlushHint, MergeReadyQuery, ForceOrder,
                 RestoreOrder, RemnantsQuery, RegistryNotice, EnforcementCheck, SealOrder,
                 RemnantsOrder, StateQuery, VersionCheck, MeasurementsQuery>;

enum class MembershipStatus : uint8_t {
  kUnknown = 0,
  kMember = 1,
  kRemoved = 2,
  kReplaced = 3,  ///< Removed, because another state directory now has the node's id.
  /// Group 0 was created again after it lost its majority. The node has a new replica there.
  kSuperseded = 4,
  /// Removed, and of a group 0 that has been created again since. From cluster version 3 on.
  kGivenUp = 5,
};

/// What a node knows about the members of the cluster.
struct Members {
  LogIndex version;  ///< Index of that node's registry state.
  NodeId self;
  std::vector<state_dir::NodeAddress> nodes;  ///< Including that node.
  friend bool operator==(const Members&, const Members&) = default;
};

/// How much of group 0 a node has.
struct RegistryPosition {
  uint32_t restorations = 0;  ///< See RegistryView::restorations().
  bool leader_known = false;
  Term last_term;  ///< Term of the last entry in its log.
  LogIndex last_index;
  friend bool operator==(const RegistryPosition&, const RegistryPosition&) = default;
};

/// For how long the responding node has had no pulse from another one.
struct Silence {
  static constexpr size_t kEncodedBytesMin = 12;

  NodeId node;
  uint32_t seconds = 0;
  friend bool operator==(const Silence&, const Silence&) = default;
};
using Silences = std::vector<Silence>;

SharedBytes encode(const AdminRequest& request);
Result<AdminRequest> decode_admin_request(std::string_view bytes);

SharedBytes encode(MembershipStatus verdict);
Result<MembershipStatus> decode_verdict(std::string_view bytes);
SharedBytes encode(const Members& members);
Result<Members> decode_members(std::string_view bytes);
SharedBytes encode(const RegistryPosition& position);
Result<RegistryPosition> decode_registry_position(std::string_view bytes);
CallPayload encode(const Silences& silences);
Result<Silences> decode_silences(const CallPayload& payload);
SharedBytes encode(const ReplicaReports& reports);
Result<ReplicaReports> decode_replica_reports(std::string_view bytes);
SharedBytes encode(const RangeStats& stats);
Result<RangeStats> decode_range_stats(std::string_view bytes);
SharedBytes encode(const Measurements& measurements);
Result<Measurements> decode_measurements(std::string_view bytes);
SharedBytes encode_leader_known(bool known);
Result<bool> decode_leader_known(std::string_view bytes);
SharedBytes encode_leader_hint(NodeId leader);
Result<NodeId> decode_leader_hint(std::string_view bytes);
SharedBytes encode(const StateDirId& uuid);
Result<StateDirId> decode_uuid(std::string_view bytes);

}  // namespace multiraft::cluster
