#pragma once
// Finds the resource that a path names. Paths are split before they are decoded, so that an encoded
// slash is part of a key and never a separator.

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include "http/message.h"
#include "http/uri.h"
#include "multiraft/types.h"

namespace multiraft::api {

enum class Resource : uint8_t {
  kNone,  ///< Unknown path or invalid target; see `detail`.
  kBadTarget,
  kGroupRoot,      ///< /{group}: a key and a value, as JSON
  kKey,            ///< /{group}/{key}
  kMembers,        ///< /{group}/mgmt/nodes
  kMember,         ///< /{group}/mgmt/nodes/{id}
  kNewGroup,       ///< /mgmt/groups
  kV1Groups,       ///< /v1/groups
  kV1Group,        ///< /v1/groups/{g}
  kV1Members,      ///< /v1/groups/{g}/members
  kV1Member,       ///< /v1/groups/{g}/members/{id}
  kV1Leader,       ///< /v1/groups/{g}/leader
  kV1Snapshot,     ///< /v1/groups/{g}/snapshot
  kV1Backup,       ///< /v1/groups/{g}/backup
  kV1Load,         ///< /v1/groups/{g}/load
  kV1Key,          ///< /v1/groups/{g}/kv/{key}
  kV1Keys,         ///< /v1/groups/{g}/kv: a range of them
  kV1Transaction,  ///< /v1/groups/{g}/txn
  kV1Watch,        ///< /v1/groups/{g}/watch
  // -- The sharded keyspace of all ranges.
  kKeyspaceKey,          ///< /v1/kv/{key}
  kKeyspaceKeys,         ///< /v1/kv
  kKeyspaceTransaction,  ///< /v1/txn
  kKeyspaceBatch,        ///< /v1/batch
  kKeyspaceWatch,        ///< /v1/watch
  kRangeSplit,           ///< /v1/ranges/split
  kRanges,               ///< /v1/ranges
  kRange,                ///< /v1/ranges/{id}
  kRangeLookup,          ///< /v1/ranges/lookup
  kRangeMerge,           ///< /v1/ranges/{id}/merge
  kRangeMove,            ///< /v1/ranges/{id}/move
  kPlacement,            ///< /v1/placement
  kRules,                ///< /v1/placement/rules
  kRule,                 ///< /v1/placement/rules/{id}
  kV1Nodes,              ///< /v1/nodes
  kV1Cluster,            ///< /v1/cluster
  kV1Node,               ///< /v1/nodes/{id}
  kV1Drain,              ///< /v1/nodes/{id}/drain
  kV1Operations,         ///< /v1/operations
  kV1Operation,          ///< /v1/operations/{id}
  kV1Health,             ///< /v1/health
  kV1Events,             ///< /v1/events
  kV1Recover,            ///< /v1/unsafe/recover
  kV1RebuildRegistry,    ///< /v1/unsafe/rebuild-registry
  kGroupMetrics,         ///< /metrics/groups
  kLive,                 ///< /livez
  kReady,                ///< /readyz
  kMetrics,              ///< /metrics
  kOpenApi,              ///< /openapi.json
};
inline constexpr size_t kResources = static_cast<size_t>(Resource::kOpenApi) + 1;

/// Points into the target.
struct Route {
  Resource resource = Resource::kNone;
  GroupId group;
  bool has_group = false;
  std::string_view name;   ///< Key or node id, not decoded.
  std::string_view query;  ///< Not decoded.
  std::string_view detail;
  bool strict = false;  ///< For /v1: unknown query parameters are errors.
};

Route find_route(std::string_view target);

/// The classes by which metrics count requests. Never a group or a key: a node may have ten
/// thousand groups.
enum class RouteClass : uint8_t {
  kOther,       ///< Unknown path, or not a valid request.
  kKeyValue,    ///< /{group}, /{group}/{key}
  kKeyValueV1,  ///< /v1/groups/{g}/kv, /txn
  kWatch,       ///< /v1/groups/{g}/watch, until the stream starts
  kManagement,  ///< /mgmt/groups, /{group}/mgmt/nodes
  kListing,     ///< /v1/groups, /v1/nodes
  kProbe,       ///< /livez, /readyz
  kMetrics,
};
/// The label of each class, in the order of the enumeration.
inline constexpr std::array<std::string_view, 8> kRouteClassNames = {
    "other", "kv", "kv_v1", "watch", "management", "listing", "probe", "metrics"};

/// For the Allow field: "GET, HEAD".
std::string allowed_methods(Resource resource);
bool is_allowed(Resource resource, http::Method method);
RouteClass class_of(Resource resource);
/// For keys in the sharded keyspace: their node is found by the key, not by a group number.
constexpr bool is_keyspace(Resource resource) {
  return resource >= Resource::kKeyspaceKey && resource <= Resource::kRangeSplit;
}
/// True for keys of a group that the path names by number.
bool is_data_of_group(Resource resource);

/// Parses a decimal 64-bit number that consists of digits only.
bool parse_number(std::string_view text, uint64_t& number);

}  // namespace multiraft::api
