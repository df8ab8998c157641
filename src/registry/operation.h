#pragma once
// Operations: requested changes that take a while. They are records of the registry, so every node
// knows their progress, and they continue if the node that was asked fails.

#include <cstdint>
#include <memory>
#include <string>
#include <type_traits>
#include <vector>

#include "base/field_codec.h"
#include "multiraft/types.h"

namespace multiraft::registry {

/// The registry version in which it began, so later operations have higher ids.
using OperationId = StrongId<struct OperationIdTag>;

/// The current or intended place of a node in a group.
enum class Place : uint8_t { kNone, kLearner, kVoter };
constexpr Place last_of(Place) { return Place::kVoter; }

struct MemberPlace {
  NodeId node;
  Place place = Place::kVoter;

  static constexpr size_t kEncodedBytesMin = 9;
  friend bool operator==(const MemberPlace&, const MemberPlace&) = default;
};

template <class Io, MaybeConst<MemberPlace> T>
void fields(Io& io, T& member) {
  io(member.node, member.place);
}

enum class OperationKind : uint8_t {
  kChangeMembers,
  kDeleteGroup,
  kRemoveNode,
  kDrainNode,
  kMergeRanges
};
constexpr OperationKind last_of(OperationKind) { return OperationKind::kMergeRanges; }

enum class OperationState : uint8_t { kRunning, kDone, kFailed, kCancelled };
constexpr OperationState last_of(OperationState) { return OperationState::kCancelled; }

/// A place that a node must reach in a group: as a confirmed member, or without any replica left.
struct OperationTarget {
  GroupId group;
  NodeId node;
  Place wanted = Place::kNone;
  Place before = Place::kNone;  ///< Restored if the operation is cancelled.

  static constexpr size_t kEncodedBytesMin = 18;
  friend bool operator==(const OperationTarget&, const OperationTarget&) = default;
};

template <class Io, MaybeConst<OperationTarget> T>
void fields(Io& io, T& target) {
  io(target.group, target.node, target.wanted, target.before);
}

/// True if they are sorted by group and node, without duplicates.
bool is_in_order(const std::vector<OperationTarget>& targets);

struct OperationRecord {
  OperationId id = {};
  OperationKind kind = OperationKind::kChangeMembers;
  OperationState state = OperationState::kRunning;
  GroupId group = {};        ///< 0: not about one group.
  NodeId node = {};          ///< 0: not about one node.
  uint64_t started_ms = 0;   ///< By the clock of the node that received the request.
  uint32_t steps_total = 0;  ///< Number of targets, or of replicas to be destroyed.
  uint32_t steps_left = 0;
  std::vector<OperationTarget> left = {};  ///< Not reached yet; by group and node.
  std::string detail = {};                 ///< Why it failed.

  bool is_running() const { return state == OperationState::kRunning; }
  /// The target in `left` about that node in that group; null if there is none.
  const OperationTarget* target(GroupId in_group, NodeId of_node) const;

  static constexpr size_t kEncodedBytesMin = 50;
  friend bool operator==(const OperationRecord&, const OperationRecord&) = default;
};

template <class Io, MaybeConst<OperationRecord> T>
void fields(Io& io, T& operation) {
  io(operation.id, operation.kind, operation.state, operation.group, operation.node,
     operation.started_ms, operation.steps_total, operation.steps_left, operation.left,
     operation.detail);
}

/// All operations that are running, and the last ones that ended. Copies of the table share their
/// records.
class OperationTable {
 public:
  /// Limits of running operations. Deletions have their own, because they last until dead nodes
  /// come back or are removed. Removals and drains need none: there is one per node at most.
  static constexpr size_t kChangesMax = 1'000;
  static constexpr size_t kDeletionsMax = 10'000;
  static constexpr size_t kEndedMax = 1'000;  ///< The oldest are forgotten.

  using Records = std::vector<std::shared_ptr<const OperationRecord>>;

  const Records& all() const { return *records_; }  ///< Sorted by id.
  const OperationRecord* find(OperationId id) const;
  size_t running() const { return running_; }
  size_t running(OperationKind kind) const;
  /// The running operation that will bring the node to a place in the group; null if none.
  const OperationRecord* about(GroupId group, NodeId node) const;
  /// The running operation of this kind about the node, or about the group; null if none.
  const OperationRecord* of_node(OperationKind kind, NodeId node) const;
  const OperationRecord* of_group(OperationKind kind, GroupId group) const;
  /// True if several voters join the group in one change, so that none votes before all are ready.
  bool brings_voters_together(GroupId group) const;

  /// Adds an operation, which must have the highest id, or replaces the record of an existing one.
  /// With `spares_nodes`, the newest ended removals and drains are not forgotten, up to a tenth of
  /// kEndedMax.
  void put(OperationRecord record, bool spares_nodes = false);

 private:
  std::shared_ptr<const Records> records_ = std::make_shared<const Records>();
  size_t running_ = 0;
};

/// A replica of a deleted group, until its node has confirmed that all of its data is gone.
struct RemainingReplica {
  GroupId group;
  ReplicaId replica;

  static constexpr size_t kEncodedBytesMin = 16;
  friend auto operator<=>(const RemainingReplica&, const RemainingReplica&) = default;
};

template <class Io, MaybeConst<RemainingReplica> T>
void fields(Io& io, T& replica) {
  io(replica.group, replica.replica);
}

}  // namespace multiraft::registry
