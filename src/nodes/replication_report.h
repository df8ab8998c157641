#pragma once
// What a node knows about replication: the members of the groups that it leads, and its own
// replicas that have not caught up (docs/formats/meta.md).
//
// The report contains no log indexes, so writes do not change it. Other nodes fetch it only when
// SelfReport::replication_revision has changed.

#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/call_operations.h"
#include "multiraft/types.h"

namespace multiraft::nodes {

// Payloads of requests of kind kAdmin, for nodes whose SelfReport has a replication_revision.
inline constexpr std::string_view kReplicationQuery =
    kBareRequest<admin_operation::kReplicationReport>;
/// The node inspects its replicas again before it responds.
inline constexpr std::string_view kFreshReplicationQuery =
    kBareRequest<admin_operation::kFreshReplicationReport>;

enum class CopyState : uint8_t {
  kCurrent,  ///< It responds to its leader, and has what was committed a few seconds ago.
  kBehind,
  kNeedsSnapshot,
  kUnreachable,  ///< It does not respond to its leader.
  // Leaders do not send the remaining states, which follow from what is known about the node.
  kImpaired,  ///< The node is shutting down, or its disk, its engine or a worker hangs.
  kDown,
  kLost,     ///< It was on an earlier disk of the node.
  kUnknown,  ///< The node has not reported.
};
constexpr CopyState last_of(CopyState) { return CopyState::kUnreachable; }

/// One member of a group.
struct Copy {
  NodeId node;
  bool voter = false;
  bool outgoing_voter = false;  ///< It votes in the old half of a joint configuration.
  CopyState state = CopyState::kCurrent;

  bool votes() const { return voter || outgoing_voter; }
  static constexpr size_t kEncodedBytesMin = 11;
  friend auto operator<=>(const Copy&, const Copy&) = default;
};

struct ReplicationReport {
  /// Most groups have the same members in the same states, so they share one list.
  struct Lineup {
    std::vector<Copy> copies;
    static constexpr size_t kEncodedBytesMin = 4;
    friend bool operator==(const Lineup&, const Lineup&) = default;
  };
  struct LedGroup {
    GroupId group;
    uint32_t lineup = 0;  ///< An index into `lineups`.
    static constexpr size_t kEncodedBytesMin = 12;
    friend bool operator==(const LedGroup&, const LedGroup&) = default;
  };

  uint64_t revision = 0;
  std::vector<Lineup> lineups;
  std::vector<LedGroup> led;  ///< Ascending.
  /// Groups whose replica on this node knows no leader, has stopped or lags. Ascending.
  std::vector<GroupId> behind;
  std::vector<NodeId> unheard;  ///< Nodes whose pulses do not arrive here. Ascending.

  /// Null unless the node leads the group.
  const std::vector<Copy>* copies_of(GroupId group) const;
  friend bool operator==(const ReplicationReport&, const ReplicationReport&) = default;
};

std::string encode(const ReplicationReport& report);
/// Trusts no byte. Ignores fields that a newer version has added at the end.
std::optional<ReplicationReport> decode_replication_report(std::string_view bytes);

}  // namespace multiraft::nodes
