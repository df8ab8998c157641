#pragma once
// What a backup or a restore needs to know about a cluster, from the responses of its nodes.

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "multiraft/client.h"
#include "multiraft/status.h"
#include "multiraft/types.h"
#include "placement/labels.h"

namespace multiraft::backup {

/// A range and the keys that it holds, [start, end).
struct RangeAnswer {
  GroupId group;
  std::string start;
  std::string end;  ///< Empty: the end of the key space.
  std::vector<NodeId> voters{};
  NodeId leader{};  ///< 0 if it is not known.
};

/// The range that holds the key, as one node knows it.
Result<RangeAnswer> ask_ranges(client::Client& client, std::string_view key);
/// All ranges, by their first keys. If they change meanwhile, the list may have gaps and overlaps.
Result<std::vector<RangeAnswer>> list_ranges(client::Client& client);
/// 0 if the node does not say, for example because the user may not list ranges.
uint64_t count_ranges(client::Client& client);
/// The API addresses of the nodes that are live.
Result<std::map<NodeId, std::string>> ask_live_addresses(client::Client& client);
Result<uint64_t> ask_cluster_version(client::Client& client);
/// True if health says that group 1 has no quorum, and that its remaining members prove it unused.
bool is_default_group_dispensable(client::Client& client);
/// The nodes that are live, with their labels.
Result<std::map<NodeId, placement::Labels>> ask_live_nodes(client::Client& client);

enum class GroupKind : uint8_t { kMissing, kNative, kRestoringStore, kOpenStore };
Result<GroupKind> ask_group_kind(client::Client& client, GroupId group);
/// It changes when a closed store is created again or recovered. Empty for other groups.
Result<std::string> ask_restore_epoch(client::Client& client, GroupId group);

struct PlacementAnswer {
  bool is_paused = false;
  uint64_t moves = 0;                   ///< Replicas that are being moved.
  uint64_t unmet_ranges = 0;            ///< Ranges that break their rule.
  bool is_enabled = true;               ///< Otherwise it repairs ranges, but does not balance them.
  std::string waiting = {};             ///< Why it plans nothing at the moment.
  std::vector<uint64_t> replicas = {};  ///< Of each node.
  friend bool operator==(const PlacementAnswer&, const PlacementAnswer&) = default;
};
Result<PlacementAnswer> ask_placement(client::Client& client);
Result<ClusterId> ask_cluster(client::Client& client);

/// The parts of a cluster that can be in the way of a restore.
struct ClusterSurvey {
  struct Node {
    bool is_live = true;   ///< It may get new replicas.
    bool is_down = false;  ///< Unreachable. A drained node is neither live nor down.
    std::vector<std::string> addresses = {};
  };
  struct Group {
    std::vector<NodeId> voters = {};
    uint64_t store_port = 0;  ///< 0: it is no store.
  };
  struct Range {
    RangeAnswer keys;
    std::vector<NodeId> voters = {};
  };
  std::map<NodeId, Node> nodes = {};
  std::map<GroupId, Group> groups = {};
  std::vector<Range> ranges = {};  ///< Only listed if a node is down.
  /// Deleted groups, and the nodes that still have their data.
  std::map<GroupId, std::vector<NodeId>> deletions = {};
};
Result<ClusterSurvey> survey_cluster(client::Client& client);

struct GroupRefusal {
  GroupId group;
  Status why;
};
/// The creation of a list of groups succeeds even if the cluster has refused some of them.
Result<std::vector<GroupRefusal>> refused_groups(const client::Response& response);

struct LockedKeys {
  GroupId range;
  uint64_t count = 0;
  std::vector<std::string> oldest;  ///< A node lists only the first few.
};
Result<LockedKeys> ask_for_locks(client::Client& client, GroupId range);

}  // namespace multiraft::backup
