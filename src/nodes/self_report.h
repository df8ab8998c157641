#pragma once
// What a node answers when another one asks how it is (docs/formats/meta.md). Unlike gossip, this
// comes from the node itself, and does not need datagrams.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/call_operations.h"
#include "base/call_payload.h"
#include "multiraft/types.h"
#include "nodes/cut_report.h"
#include "nodes/history_report.h"

namespace multiraft::nodes {

/// The whole payload of the question, a request of kind kAdmin.
inline constexpr std::string_view kSelfReportQuery = kBareRequest<admin_operation::kSelfReport>;

/// Whether a replica has keys or has had any. kUnknown: the node has no replica, or cannot tell.
enum class GroupUsage : uint8_t { kUnknown, kUnused, kUsed };
constexpr GroupUsage last_of(GroupUsage) { return GroupUsage::kUsed; }

struct SelfReport {
  static constexpr size_t kLeaderlessMax = 4'096;
  static constexpr size_t kStoreProblemsMax = 8;
  static constexpr size_t kStoreProblemBytesMax = 1'024;
  /// Ten times as long as the locks of a dead coordinator stay.
  static constexpr uint64_t kOldLockSeconds = 30;

  uint64_t wall_ns = 0;    ///< The clock of its machine.
  uint64_t agreed_ns = 0;  ///< Its ClusterClock at the same moment; 0: that is not settled.
  bool disk_low = false;
  bool disk_stalled = false;
  bool engine_stalled = false;
  bool worker_stalled = false;    ///< A worker does not respond, so the next fields are old.
  uint64_t replicas_stopped = 0;  ///< Replicas that serve nobody any more.
  /// Groups whose replica on the node knows no leader, ascending. At most the first kLeaderlessMax.
  std::vector<GroupId> leaderless;
  // -- Of each of these lists only the first kStoreProblemsMax are sent.
  std::vector<GroupId> full_stores = {};        ///< Stores that have used up their quota.
  std::vector<std::string> port_problems = {};  ///< Ports of stores that do not work, and why.
  /// The age of the oldest lock in its replicas, if that is at least kOldLockSeconds. Otherwise 0.
  uint64_t old_lock_s = 0;
  /// 1 if it lacks the space for kv::Stamp::keeps_long.
  uint64_t idempotency_ample_bytes = 0;
  /// A certificate expires soon, or its security files need attention.
  bool has_security_problems = false;
  uint64_t set_aside_copies = 0;  ///< Copies that recoveries have set aside on the node.
  /// Changes whenever its ReplicationReport does. 0: the node is too old to have one.
  uint64_t replication_revision = 0;
  bool stopping = false;                            ///< The process is shutting down.
  GroupUsage initial_group = GroupUsage::kUnknown;  ///< Of its replica of group 1.
  HistoryReport history = {};
  CutReport cuts = {};  // Further fields get a tag (base/tagged_fields.h).

  /// Whether its replica of the group knows a leader. nullopt: the report does not say.
  std::optional<bool> knows_leader(GroupId group) const;
  friend bool operator==(const SelfReport&, const SelfReport&) = default;
};

CallPayload encode(const SelfReport& report);
/// Trusts no byte.
std::optional<SelfReport> decode_self_report(const CallPayload& payload);

}  // namespace multiraft::nodes
