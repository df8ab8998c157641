#pragma once
// Every request that a node accepts, in one table. It defines the methods of the routes, the query
// parameters under /v1, the OpenAPI document and the test of docs/api.md.

#include <string>
#include <string_view>

#include "api/routes.h"
#include "http/message.h"

namespace multiraft::api {

struct Operation {
  Resource resource;
  http::Method method;       ///< HEAD has no row: it works wherever GET does.
  std::string_view path;     ///< With parameters in braces.
  std::string_view summary;  ///< For a person.
  std::string_view answers;  ///< Status codes besides those that every request may get.
  std::string_view query{};  ///< Names of query parameters, separated by spaces.
};

inline constexpr std::string_view kReadQuery = "consistency max_staleness min_index";
inline constexpr std::string_view kRangeQuery =
    "prefix prefix_base64 start start_base64 end end_base64";
inline constexpr std::string_view kScanQuery =
    "prefix prefix_base64 start start_base64 end end_base64 limit order keys_only count_only "
    "page_token consistency max_staleness min_index";

inline constexpr std::string_view kChangeQuery = "wait force";

inline constexpr Operation kOperations[] = {
    {Resource::kGroupRoot, http::Method::kPut, "/{group}", "Writes a key, given as JSON", "204"},
    {Resource::kGroupRoot, http::Method::kPost, "/{group}", "The same as PUT", "204"},
    {Resource::kKey, http::Method::kGet, "/{group}/{key}",
     "Reads a key; a line feed follows the value", "200 404"},
    {Resource::kKey, http::Method::kDelete, "/{group}/{key}", "Removes a key", "204"},
    {Resource::kNewGroup, http::Method::kPut, "/mgmt/groups", "Creates a group", "200 409"},
    {Resource::kNewGroup, http::Method::kPost, "/mgmt/groups", "The same as PUT", "200 409"},
    {Resource::kMembers, http::Method::kGet, "/{group}/mgmt/nodes", "The members of a group",
     "200"},
    {Resource::kMember, http::Method::kDelete, "/{group}/mgmt/nodes/{id}",
     "Removes a member from a group", "200 404 409"},

    {Resource::kV1Key, http::Method::kGet, "/v1/groups/{group}/kv/{key}",
     "Reads a key: its bytes, or JSON if the client accepts it", "200 304 404 412", kReadQuery},
    {Resource::kV1Key, http::Method::kPut, "/v1/groups/{group}/kv/{key}",
     "Writes a key, optionally under conditions", "204 412 422", "ttl"},
    {Resource::kV1Key, http::Method::kDelete, "/v1/groups/{group}/kv/{key}",
     "Removes a key, optionally under conditions", "204 412 422"},
    {Resource::kV1Keys, http::Method::kGet, "/v1/groups/{group}/kv",
     "Lists keys and values, page by page", "200", kScanQuery},
    {Resource::kV1Keys, http::Method::kDelete, "/v1/groups/{group}/kv",
     "Removes all keys with a prefix or between two bounds", "204 422", kRangeQuery},
    {Resource::kV1Transaction, http::Method::kPost, "/v1/groups/{group}/txn",
     "Runs a transaction: compares keys, then reads and writes", "200 422"},
    {Resource::kV1Watch, http::Method::kGet, "/v1/groups/{group}/watch",
     "Streams changes as server-sent events", "200 410",
     "key key_base64 prefix prefix_base64 from_index"},

    {Resource::kKeyspaceKey, http::Method::kGet, "/v1/kv/{key}",
     "Reads a key of the sharded keyspace", "200 304 404 412", kReadQuery},
    {Resource::kKeyspaceKey, http::Method::kPut, "/v1/kv/{key}",
     "Writes a key of the sharded keyspace", "204 412 422", "ttl"},
    {Resource::kKeyspaceKey, http::Method::kDelete, "/v1/kv/{key}",
     "Removes a key of the sharded keyspace", "204 412 422"},
    {Resource::kKeyspaceKeys, http::Method::kGet, "/v1/kv",
     "Lists keys and values of the sharded keyspace, page by page", "200", kScanQuery},
    {Resource::kKeyspaceKeys, http::Method::kDelete, "/v1/kv",
     "Removes keys of the sharded keyspace", "204", kRangeQuery},
    {Resource::kKeyspaceTransaction, http::Method::kPost, "/v1/txn",
     "Runs a transaction on keys of one range", "200 409 422"},
    {Resource::kKeyspaceBatch, http::Method::kPost, "/v1/batch",
     "Runs several operations, atomically per range", "200"},
    {Resource::kKeyspaceWatch, http::Method::kGet, "/v1/watch",
     "Streams changes of keys of the sharded keyspace", "200 409 410",
     "key key_base64 prefix prefix_base64 start start_base64 end end_base64 from_index confirm"},
    {Resource::kRanges, http::Method::kGet, "/v1/ranges",
     "Lists the ranges of the sharded keyspace", "200",
     "key key_base64 start start_base64 node limit page_token"},
    {Resource::kRange, http::Method::kGet, "/v1/ranges/{id}", "One range", "200 404"},
    {Resource::kRangeSplit, http::Method::kPost, "/v1/ranges/split",
     "Splits ranges at the given keys", "200"},
    {Resource::kRangeLookup, http::Method::kPost, "/v1/ranges/lookup",
     "Finds the ranges of the given keys, with the addresses of their nodes", "200"},
    {Resource::kRangeMerge, http::Method::kPost, "/v1/ranges/{id}/merge",
     "Merges a range with its right neighbour", "200 202 404 409", "wait"},
    {Resource::kRangeMove, http::Method::kPost, "/v1/ranges/{id}/move",
     "Moves a replica of a range to another node", "200 202 404 409", "wait force"},
    {Resource::kPlacement, http::Method::kGet, "/v1/placement", "What placement does, and why",
     "200"},
    {Resource::kPlacement, http::Method::kPut, "/v1/placement",
     "Pauses, resumes or forces placement", "200"},
    {Resource::kRules, http::Method::kGet, "/v1/placement/rules", "Lists the placement rules",
     "200"},
    {Resource::kRule, http::Method::kGet, "/v1/placement/rules/{id}", "One placement rule",
     "200 404"},
    {Resource::kRule, http::Method::kPut, "/v1/placement/rules/{id}",
     "Adds or replaces a placement rule", "200 409"},
    {Resource::kRule, http::Method::kDelete, "/v1/placement/rules/{id}", "Removes a placement rule",
     "204 404"},

    {Resource::kV1Groups, http::Method::kGet, "/v1/groups", "Lists the groups of the cluster",
     "200", "limit page_token node state"},
    {Resource::kV1Groups, http::Method::kPost, "/v1/groups", "Creates one group or several",
     "200 201 202 409", "wait"},
    {Resource::kV1Group, http::Method::kGet, "/v1/groups/{group}", "The state of a group", "200"},
    {Resource::kV1Group, http::Method::kDelete, "/v1/groups/{group}",
     "Deletes a group and all of its data", "202 204 409", "wait"},
    {Resource::kV1Members, http::Method::kGet, "/v1/groups/{group}/members",
     "The members of a group", "200"},
    {Resource::kV1Members, http::Method::kPost, "/v1/groups/{group}/members",
     "Adds a node to a group", "200 202 409", kChangeQuery},
    {Resource::kV1Members, http::Method::kPut, "/v1/groups/{group}/members",
     "Replaces the members of a group in one change", "200 202 409", kChangeQuery},
    {Resource::kV1Member, http::Method::kPatch, "/v1/groups/{group}/members/{id}",
     "Changes a member to a voter or a learner", "200 202 404 409", kChangeQuery},
    {Resource::kV1Member, http::Method::kDelete, "/v1/groups/{group}/members/{id}",
     "Removes a member from a group", "200 202 404 409", kChangeQuery},
    {Resource::kV1Leader, http::Method::kPost, "/v1/groups/{group}/leader",
     "Transfers the leadership of a group", "200 307 409"},
    {Resource::kV1Snapshot, http::Method::kPost, "/v1/groups/{group}/snapshot",
     "Takes a snapshot of this node's replica and shortens its log", "200 307"},
    {Resource::kV1Backup, http::Method::kGet, "/v1/groups/{group}/backup",
     "A consistent state of a group, with checksums", "200 307"},
    {Resource::kV1Load, http::Method::kPost, "/v1/groups/{group}/load",
     "Brings a piece of a backup into a group", "204 307 409"},
    {Resource::kV1Cluster, http::Method::kGet, "/v1/cluster", "The cluster and this node", "200"},
    {Resource::kV1Nodes, http::Method::kGet, "/v1/nodes", "Lists the nodes of the cluster", "200",
     "limit page_token"},
    {Resource::kV1Node, http::Method::kGet, "/v1/nodes/{id}", "One node", "200 404"},
    {Resource::kV1Node, http::Method::kDelete, "/v1/nodes/{id}",
     "Replaces a node in its groups, then removes it from the cluster", "200 202 404 409",
     kChangeQuery},
    {Resource::kV1Drain, http::Method::kPost, "/v1/nodes/{id}/drain",
     "Drains a node: moves its leaderships away and keeps them away", "200 202 404", "wait"},
    {Resource::kV1Drain, http::Method::kDelete, "/v1/nodes/{id}/drain",
     "Ends the drain: the node may lead again", "200 404", "wait"},
    {Resource::kV1Operations, http::Method::kGet, "/v1/operations",
     "Lists the changes in progress and those that ended last", "200", "limit page_token"},
    {Resource::kV1Operation, http::Method::kGet, "/v1/operations/{id}",
     "Shows the progress of a change, or waits for its end", "200 404", "wait"},
    {Resource::kV1Operation, http::Method::kDelete, "/v1/operations/{id}",
     "Cancels a change and undoes the part that was not finished", "200 404 409", "wait"},

    {Resource::kV1Health, http::Method::kGet, "/v1/health",
     "Says whether the cluster is healthy, and what to do if it is not", "200"},
    {Resource::kV1Events, http::Method::kGet, "/v1/events", "Lists what has happened on this node",
     "200", "since limit"},

    {Resource::kV1Recover, http::Method::kPost, "/v1/unsafe/recover",
     "Recovers groups whose majority is lost for good, from what is left", "200 404 409", "wait"},
    {Resource::kV1RebuildRegistry, http::Method::kPost, "/v1/unsafe/rebuild-registry",
     "Adds to the registry the groups and ranges that only their replicas know", "200"},

    {Resource::kLive, http::Method::kGet, "/livez", "Says whether the process is alive", "200"},
    {Resource::kReady, http::Method::kGet, "/readyz", "Says whether the node can serve requests",
     "200 503", "verbose"},
    {Resource::kMetrics, http::Method::kGet, "/metrics", "Metrics of the node, for Prometheus",
     "200"},
    {Resource::kGroupMetrics, http::Method::kGet, "/metrics/groups",
     "Metrics of each group with a replica here, for Prometheus", "200"},
    {Resource::kOpenApi, http::Method::kGet, "/openapi.json", "This API as an OpenAPI document",
     "200"},
};

/// Null if the resource does not accept the method.
const Operation* find_operation(Resource resource, http::Method method);

/// The table as an OpenAPI 3.0 document.
std::string openapi_text(std::string_view version);

}  // namespace multiraft::api
