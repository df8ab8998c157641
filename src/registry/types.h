#pragma once
// The records of the registry: nodes, groups and their intended members.

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/version_range.h"
#include "multiraft/types.h"
#include "placement/labels.h"
#include "registry/store.h"

namespace multiraft::registry {

/// Group 0. Its state machine is the registry itself.
inline constexpr GroupId kRegistryGroup{0};
/// The group of a node that names none. Such a node may be meant for ranges only, so it joins the
/// cluster even if this group is full or deleted.
inline constexpr GroupId kDefaultGroup{1};

enum class NodeState : uint8_t {
  kMember = 1,
  kLeaving = 2,  ///< Gets no new replicas; removed when its last replica has left.
};
constexpr NodeState last_of(NodeState) { return NodeState::kLeaving; }

struct NodeRecord {
  static constexpr size_t kLabelsBytesMax = 4096;  ///< As text.

  NodeId id;
  StateDirId uuid;
  NodeState state = NodeState::kMember;
  /// This node's replicas with serial numbers up to this one were on an earlier disk.
  uint32_t serial_floor = 0;
  std::string raft_address;
  std::string api_address;
  VersionRange versions;  ///< Supported by its program at its last start.
  bool draining = false;  ///< It should not lead any group.
  /// Where clients and other nodes reach its ports of stores. Empty: it opens none.
  std::string etcd_host = {};
  placement::Labels labels = {};  ///< Those of its last start. Empty below Feature::kZones.
  friend bool operator==(const NodeRecord&, const NodeRecord&) = default;
};

/// What a member should become. What it is now is in the configuration of the group.
struct MemberRecord {
  ReplicaId replica;
  bool voter = true;
  /// Being removed. The record is deleted when the group's leader has confirmed that the replica is
  /// no longer in the configuration. The replica id is never used again.
  bool leaving = false;
  /// The group's leader has reported that the configuration contains the replica in this role.
  /// Before that nobody may rely on it.
  bool confirmed = false;
  /// For a leaving member: its node stays in the cluster, even without any group.
  bool node_stays = false;
  /// For a leaving member: its state differs from that of the majority, so it is never called back.
  bool differs = false;
  /// It has installed a snapshot since the members were last found equal. So it has the faults of
  /// its source, and agreeing with it proves nothing.
  bool is_copy = false;
  /// From Feature::kSuspectReplicas on. A comparison has found that its state may be wrong, so it
  /// serves no results until a later one finds it right. See replica_trust.h.
  bool is_suspect = false;
  friend bool operator==(const MemberRecord&, const MemberRecord&) = default;
};

/// Two neighbours are about to become one range (docs/adr/0034-merges.md). Both records have it,
/// and keep the versions with which the merge began until it has ended.
struct MergeRecord {
  enum class Phase : uint8_t {
    kAligning,   ///< The right range moves to the nodes of the left one.
    kDeciding,   ///< The right range freezes, and the left one absorbs it or cancels.
    kCancelled,  ///< The left range has cancelled; the right one has yet to thaw.
  };
  GroupId left;
  GroupId right;
  Phase phase = Phase::kAligning;
  friend bool operator==(const MergeRecord&, const MergeRecord&) = default;
};
constexpr MergeRecord::Phase last_of(MergeRecord::Phase) { return MergeRecord::Phase::kCancelled; }

/// The part of the sharded keyspace that belongs to a range: the keys in [start, end). The range's
/// own replicated state is authoritative; this record helps others to find it.
struct RangeRecord {
  std::string start;
  std::string end;  ///< Empty: the end of the keyspace.
  /// Grows with every change of the borders. 0: the group is reserved for a split that may still
  /// happen. The split will create its replicas; until then it is in no index.
  uint64_t version = 1;
  /// The group that the range's current leader has reserved for its next split.
  GroupId offspring = {};
  Term offspring_term = {};
  std::optional<MergeRecord> merge = {};
  /// Until this time, in ms since 1970, placement does not remove the border at `start`.
  uint64_t sticky_until_ms = 0;

  /// The value of `sticky_until_ms` for a boundary that the cluster has chosen, or that an operator
  /// has released. Older releases read it as a time that has passed, so backups keep their format.
  static constexpr uint64_t kAutomaticStart = 1;
  /// False if an operator has set the boundary at `start`, or if its origin is unknown.
  bool has_automatic_start() const { return sticky_until_ms == kAutomaticStart; }
  /// True while a merge keeps the range from splitting and from moving.
  bool is_locked() const { return merge && merge->phase != MergeRecord::Phase::kAligning; }
  friend bool operator==(const RangeRecord&, const RangeRecord&) = default;
};

/// After a group has lost its majority for good: `to` replaces `from` on the same node and
/// continues with its state, alone (docs/adr/0025-unsafe-recovery.md).
struct Takeover {
  ReplicaId from;
  ReplicaId to;
  friend bool operator==(const Takeover&, const Takeover&) = default;
};

/// Whether the replicas of a group have the same state, from best to worst.
enum class Agreement : uint8_t {
  kEqual,            ///< Nothing else is known.
  kUnchecked,        ///< The group existed before Feature::kComparisons; not compared since.
  kMinorityDiffers,  ///< Until the replicas that differ are replaced, and all are found equal.
  kNoMajority,       ///< An operator has to choose the copy to keep.
};
constexpr Agreement last_of(Agreement) { return Agreement::kNoMajority; }

struct GroupRecord {
  GroupId id;
  /// nullopt: an explicit group, which users address by number and which has its own keyspace.
  std::optional<RangeRecord> range = {};
  std::vector<MemberRecord> members;  ///< Sorted by replica id.
  /// The first voters of the group, sorted. All of them start with this configuration.
  std::vector<ReplicaId> founders;
  /// Until the new replica leads. Until then no former replica is destroyed: it may still be
  /// needed.
  std::optional<Takeover> takeover = {};
  Agreement agreement = Agreement::kEqual;
  /// Only in an explicit group, and from its creation on.
  std::optional<StoreRecord> store = {};
  /// The number of voters that an explicit group had before it lost some without a successor. 0: it
  /// lacks none. Use target_voters() of registry/targets.h to learn how many it should have now.
  uint32_t voters_to_regain = 0;
  /// Only for kDefaultGroup, from Feature::kZones on. No operator has changed its members, so the
  /// cluster decides which of them vote.
  bool is_automatic = false;
  /// Only for an explicit group, from Feature::kGrowingGroups on. The cluster has chosen its
  /// members, so placement adds and replaces them. It excludes `is_automatic`.
  bool is_managed = false;
  /// Only for an explicit group, from Feature::kGroupFloors on. Its revisions start here, because
  /// an earlier group may have issued lower ones (deleted_groups.h). 0: they start from 1.
  uint64_t floor = 0;
  uint64_t floor_ms = 0;  ///< When it got that floor, since 1970.

  bool differs() const { return agreement >= Agreement::kMinorityDiffers; }
  bool is_reserved() const { return range && range->version == 0; }
  const MemberRecord* member(ReplicaId replica) const;
  /// The member on that node that is not leaving; null if there is none.
  const MemberRecord* member_on(NodeId node) const;
  bool is_founder(ReplicaId replica) const;
  friend bool operator==(const GroupRecord&, const GroupRecord&) = default;
};

}  // namespace multiraft::registry
