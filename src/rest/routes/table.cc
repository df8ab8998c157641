// Every request that a node accepts. A new route is one row here and one function.

#include <algorithm>

#include "rest/handlers.h"
#include "rest/routes/route.h"

namespace multiraft::rest {
namespace {

void watch_group(Call& call) { call.context.watches.group(call); }
void watch_keys(Call& call) { call.context.watches.keys(call); }

}  // namespace

std::span<const Route> all_routes() {
  using enum http::Method;
  using enum Access;

  constexpr Family kOriginalKeys{RouteClass::kKeyValue, Subject::kGroupKeys};
  constexpr Family kGroupKeys{RouteClass::kKeyValueV1, Subject::kGroupKeys};
  constexpr Family kGroupWatch{RouteClass::kWatch, Subject::kGroupKeys};
  constexpr Family kKeyspace{RouteClass::kKeyValueV1, Subject::kKeyspace};
  constexpr Family kKeyspaceWatch{RouteClass::kWatch, Subject::kKeyspace};
  constexpr Family kHistory{RouteClass::kHistory, Subject::kKeyspace};
  constexpr Family kBundles{RouteClass::kBundle, Subject::kCluster};
  constexpr Family kSplits{RouteClass::kManagement, Subject::kKeyspace};
  constexpr Family kManagement{RouteClass::kManagement, Subject::kCluster};
  constexpr Family kLists{RouteClass::kListing, Subject::kCluster};
  constexpr Family kProbes{RouteClass::kProbe, Subject::kCluster};
  constexpr Family kScrapes{RouteClass::kMetrics, Subject::kCluster};

  constexpr std::string_view kReadQuery = "consistency max_staleness min_index unverified";
  constexpr std::string_view kKeyReadQuery =
      "consistency max_staleness min_index key_base64 unverified";
  constexpr std::string_view kRangeQuery = "prefix prefix_base64 start start_base64 end end_base64";
  constexpr std::string_view kScanQuery =
      "prefix prefix_base64 start start_base64 end end_base64 limit order keys_only count_only "
      "page_token consistency max_staleness min_index unverified";
  constexpr std::string_view kKeyspaceScanQuery =
      "prefix prefix_base64 start start_base64 end end_base64 limit order keys_only count_only "
      "page_token consistency max_staleness min_index snapshot fence unverified";
  constexpr std::string_view kWatchQuery =
      "key key_base64 prefix prefix_base64 start start_base64 end end_base64 from_index confirm "
      "with_history checkpoint";
  constexpr std::string_view kChangeQuery = "wait force";

  // Method, path, access, family, request body, query, answer body, statuses, summary, handler,
  // and the safeguards that it obeys.
  static constexpr Route kRows[] = {
      {kPut, "/{group}", kWriter, kOriginalKeys, Body::kJsonValues, "ttl", Body::kNone,
       "204 412 422", "Writes a key, given as JSON", put_json, Guard::kOneKey},
      {kPost, "/{group}", kWriter, kOriginalKeys, Body::kJsonValues, "ttl", Body::kNone,
       "204 412 422", "The same as PUT", put_json, Guard::kOneKey},
      {kGet, "/{group}/{key:rest}", kReader, kOriginalKeys, Body::kNone, kReadQuery, Body::kText,
       "200 304 404 412", "Reads a key; a line feed follows the value", original_key,
       Guard::kOneKey},
      {kDelete, "/{group}/{key:rest}", kWriter, kOriginalKeys, Body::kNone, "", Body::kNone,
       "204 412 422", "Removes a key", original_key, Guard::kOneKey},
      {kPut, "/mgmt/groups", kOperator, kManagement, Body::kJson, "", Body::kJson, "200 409",
       "Creates a group", new_group},
      {kPost, "/mgmt/groups", kOperator, kManagement, Body::kJson, "", Body::kJson, "200 409",
       "The same as PUT", new_group, Guard::kRepeatable},
      {kGet, "/{group}/mgmt/nodes", kMonitor, kManagement, Body::kNone, "", Body::kJson, "200",
       "The members of a group", show_members},
      {kDelete, "/{group}/mgmt/nodes/{id:rest}", kOperator, kManagement, Body::kNone, "",
       Body::kJson, "200 404 409", "Removes a member from a group", remove_member},

      {kGet, "/v1/groups/{group}/kv/{key:rest}", kReader, kGroupKeys, Body::kNone, kKeyReadQuery,
       Body::kValueOrJson, "200 304 404 412",
       "Reads a key: its bytes, or JSON if the client accepts it", v1_key, Guard::kOneKey},
      {kPut, "/v1/groups/{group}/kv/{key:rest}", kWriter, kGroupKeys, Body::kValue,
       "ttl key_base64", Body::kNone, "204 412 422", "Writes a key, optionally under conditions",
       v1_key, Guard::kOneKey},
      {kDelete, "/v1/groups/{group}/kv/{key:rest}", kWriter, kGroupKeys, Body::kNone, "key_base64",
       Body::kNone, "204 412 422", "Removes a key, optionally under conditions", v1_key,
       Guard::kOneKey},
      {kGet, "/v1/groups/{group}/kv", kReader, kGroupKeys, Body::kNone, kScanQuery, Body::kJson,
       "200", "Lists keys and values, page by page", v1_keys},
      {kDelete, "/v1/groups/{group}/kv", kWriter, kGroupKeys, Body::kNone, kRangeQuery, Body::kNone,
       "204 422", "Removes all keys with a prefix or between two bounds", v1_keys,
       Guard::kIdempotencyKey},
      {kPost, "/v1/groups/{group}/txn", kReader, kGroupKeys, Body::kJsonValues, "", Body::kJson,
       "200 412 422", "Runs a transaction: compares keys, then reads and writes", run_transaction,
       Guard::kIdempotencyKey},
      {kGet, "/v1/groups/{group}/watch", kReader, kGroupWatch, Body::kNone,
       "key key_base64 prefix prefix_base64 from_index with_history", Body::kEvents, "200 410",
       "Streams changes as server-sent events", watch_group},

      {kGet, "/v1/kv/{key:rest}", kReader, kKeyspace, Body::kNone,
       "consistency max_staleness min_index key_base64 snapshot unverified", Body::kValueOrJson,
       "200 304 404 410 412", "Reads a key of the sharded keyspace", v1_key, Guard::kOneKey},
      {kPut, "/v1/kv/{key:rest}", kWriter, kKeyspace, Body::kValue, "ttl key_base64", Body::kNone,
       "204 412 422", "Writes a key of the sharded keyspace", v1_key, Guard::kOneKey},
      {kDelete, "/v1/kv/{key:rest}", kWriter, kKeyspace, Body::kNone, "key_base64", Body::kNone,
       "204 412 422", "Removes a key of the sharded keyspace", v1_key, Guard::kOneKey},
      {kGet, "/v1/kv", kReader, kKeyspace, Body::kNone, kKeyspaceScanQuery, Body::kJson,
       "200 409 410", "Lists keys and values of the sharded keyspace, page by page", v1_keys},
      {kDelete, "/v1/kv", kWriter, kKeyspace, Body::kNone, kRangeQuery, Body::kNone, "204",
       "Removes keys of the sharded keyspace", v1_keys, Guard::kIdempotencyKey},
      {kPost, "/v1/txn", kReader, kKeyspace, Body::kJsonValues, "", Body::kJson, "200 409 412 422",
       "Runs a transaction on any keys", run_transaction, Guard::kIdempotencyKey},
      {kPost, "/v1/txn/refresh", kReader, kKeyspace, Body::kJsonValues, "", Body::kJson, "200 409",
       "Reads the keys of a transaction again after a conflict, and can reserve them",
       refresh_transaction, Guard::kRead},
      {kPost, "/v1/txn/release", kReader, kKeyspace, Body::kJsonValues, "", Body::kNone, "204 409",
       "Ends a reservation that no commit has used", release_reservation, Guard::kRead},
      {kPost, "/v1/batch", kReader, kKeyspace, Body::kJsonValues, "", Body::kJson, "200",
       "Runs several operations, atomically per range", run_batch},
      {kPost, "/v1/bundle", kUser, kBundles, Body::kBundle, "", Body::kBundle, "200",
       "Runs several independent requests for keys, and streams their responses", run_bundle},
      {kGet, "/v1/watch", kReader, kKeyspaceWatch, Body::kNone, kWatchQuery, Body::kEvents,
       "200 409 410", "Streams changes of keys of the sharded keyspace", watch_keys},
      {kPost, "/v1/watch", kReader, kKeyspaceWatch, Body::kJsonPosition, kWatchQuery, Body::kEvents,
       "200 409 410", "The same stream, from a position that may be too long for a header",
       watch_keys, Guard::kRead},

      {kPost, "/v1/snapshots", kReader, kHistory, Body::kJson, "", Body::kJson, "201 409",
       "Takes a snapshot: the state of some keys at one instant", create_snapshot, Guard::kRead},
      {kGet, "/v1/snapshots", kMonitor, kLists, Body::kNone, "limit page_token", Body::kJson, "200",
       "Lists the snapshots, with their users, ages and sizes", list_snapshots},
      {kGet, "/v1/snapshots/{snapshot}", kReader, kHistory, Body::kNone, "", Body::kJson, "200 410",
       "Shows a snapshot as its creation did", show_snapshot},
      {kPatch, "/v1/snapshots/{snapshot}", kUser, kHistory, Body::kJson, "", Body::kNone, "204 410",
       "Renews a snapshot", renew_snapshot},
      {kDelete, "/v1/snapshots/{snapshot}", kUser, kHistory, Body::kNone, "", Body::kNone, "204",
       "Releases a snapshot", release_snapshot},
      {kGet, "/v1/feeds", kUser, kLists, Body::kNone, "", Body::kJson, "200",
       "Lists the change feeds that the user may see", list_feeds},
      {kGet, "/v1/feeds/{feed}", kUser, kLists, Body::kNone, "", Body::kJson, "200 404",
       "Shows a change feed, with its lag", show_feed},
      {kPut, "/v1/feeds/{feed}", kFeedOperator, kManagement, Body::kJson, "", Body::kJson,
       "200 409", "Creates a change feed, which keeps changes until they are acknowledged",
       put_feed},
      {kDelete, "/v1/feeds/{feed}", kFeedOperator, kManagement, Body::kNone, "", Body::kNone,
       "204 404", "Deletes a change feed", delete_feed},
      {kPost, "/v1/feeds/{feed}/open", kUser, kHistory, Body::kJsonPosition, "", Body::kJson,
       "200 404 409 410", "Makes the client the one consumer of a change feed", open_feed,
       Guard::kRepeatable},
      {kPost, "/v1/feeds/{feed}/read", kUser, kKeyspaceWatch, Body::kJsonPosition, "",
       Body::kEvents, "200 404 409 410",
       "Streams the keys of a change feed, and then their changes", read_feed, Guard::kRead},
      {kPost, "/v1/feeds/{feed}/ack", kUser, kHistory, Body::kJsonPosition, "", Body::kNone,
       "204 404 409 410", "Lets a change feed forget the changes up to a position",
       acknowledge_feed, Guard::kRepeatable},
      {kPost, "/v1/feeds/{feed}/restart", kUser, kHistory, Body::kNone, "", Body::kNone, "204 404",
       "Makes a lost change feed keep changes again", restart_feed, Guard::kRepeatable},

      {kGet, "/v1/fences", kUser, kLists, Body::kNone, "", Body::kJson, "200",
       "Lists the write fences that the user may see", list_fences},
      {kPost, "/v1/fences", kWriter, kHistory, Body::kJson, "", Body::kJson, "200 409",
       "Creates a write fence, which closes some keys to the writes of other clients", create_fence,
       Guard::kRepeatable},
      {kGet, "/v1/fences/{fence}", kUser, kLists, Body::kNone, "", Body::kJson, "200 404",
       "Shows a write fence", show_fence},
      {kPost, "/v1/fences/{fence}", kWriter, kHistory, Body::kJson, "", Body::kJson, "200 404 409",
       "Makes a write fence refuse reads too, changes its note, or takes it over", change_fence,
       Guard::kRepeatable},
      {kDelete, "/v1/fences/{fence}", kWriter, kHistory, Body::kNone, "holder", Body::kNone,
       "204 404 409", "Lifts a write fence", lift_fence},
      {kPost, "/v1/fences/{fence}/writes", kWriter, kHistory, Body::kJsonValues, "", Body::kNone,
       "204 404 409", "Writes and deletes keys as the holder of a write fence", write_behind_fence,
       Guard::kRepeatable},

      {kGet, "/v1/ranges", kMonitor, kLists, Body::kNone,
       "key key_base64 start start_base64 node limit page_token page page_of page_of_base64",
       Body::kJson, "200", "Lists the ranges of the sharded keyspace", list_ranges},
      {kGet, "/v1/ranges/top", kMonitor, kLists, Body::kNone, "limit", Body::kJson, "200",
       "Lists the busiest and the largest ranges of the whole keyspace", list_top_ranges},
      {kGet, "/v1/ranges/{id:any}", kMonitor, kLists, Body::kNone, "", Body::kJson, "200 404",
       "Shows a range", show_range},
      {kPost, "/v1/ranges/split", kOperator, kSplits, Body::kJson, "", Body::kJson, "200",
       "Splits ranges at the given keys", split_ranges, Guard::kRepeatable},
      {kPost, "/v1/ranges/release", kOperator, kManagement, Body::kJson, "", Body::kNone, "204 409",
       "Lets automatic merges remove the boundaries at the given keys", release_boundaries,
       Guard::kRepeatable},
      {kPost, "/v1/ranges/lookup", kMonitor, kLists, Body::kJson, "", Body::kJson, "200",
       "Finds the ranges of the given keys, with the addresses of their nodes", look_up_ranges,
       Guard::kRepeatable},
      {kPost, "/v1/ranges/{id:any}/merge", kOperator, kManagement, Body::kNone, "wait", Body::kJson,
       "200 202 404 409", "Merges a range with its right neighbour", merge_ranges},
      {kPost, "/v1/ranges/{id:any}/move", kOperator, kManagement, Body::kJson, "wait force",
       Body::kJson, "200 202 404 409", "Moves a replica of a range to another node", move_replica,
       Guard::kRepeatable},
      {kGet, "/v1/placement", kMonitor, kManagement, Body::kNone, "", Body::kJson, "200",
       "Shows the status of placement, with its reasons", placement_status},
      {kPut, "/v1/placement", kOperator, kManagement, Body::kJson, "", Body::kJson, "200",
       "Pauses, resumes or forces placement", placement_status},
      {kGet, "/v1/placement/rules", kMonitor, kManagement, Body::kNone, "", Body::kJson, "200",
       "Lists the placement rules", list_rules},
      {kGet, "/v1/placement/rules/{id:rest}", kMonitor, kManagement, Body::kNone, "", Body::kJson,
       "200 404", "Shows a placement rule", show_rule},
      {kPut, "/v1/placement/rules/{id:rest}", kOperator, kManagement, Body::kJson, "", Body::kJson,
       "200 409 412", "Adds or replaces a placement rule", put_rule, Guard::kRecord},
      {kDelete, "/v1/placement/rules/{id:rest}", kOperator, kManagement, Body::kNone, "",
       Body::kNone, "204 404 412", "Removes a placement rule", delete_rule, Guard::kRecord},

      {kGet, "/v1/groups", kMonitor, kLists, Body::kNone, "limit page_token node state",
       Body::kJson, "200", "Lists the groups of the cluster", list_groups},
      {kPost, "/v1/groups", kOperator, kLists, Body::kJsonList, "wait", Body::kJson,
       "200 201 202 409", "Creates one group or several", create_groups, Guard::kRepeatable},
      {kGet, "/v1/groups/{group:any}", kMonitor, kLists, Body::kNone, "node", Body::kJson, "200",
       "Shows the state of a group", show_group},
      {kPatch, "/v1/groups/{group:any}", kOperator, kLists, Body::kJsonList, "", Body::kJson,
       "200 409 412", "Changes the settings of an etcd store", change_store, Guard::kRecord},
      {kDelete, "/v1/groups/{group:any}", kAdmin, kLists, Body::kNone, "wait", Body::kNone,
       "202 204 409 412", "Deletes a group and all of its data", delete_group, Guard::kRecord},
      {kGet, "/v1/groups/{group}/members", kMonitor, kManagement, Body::kNone, "", Body::kJson,
       "200", "The members of a group", show_v1_members},
      {kPost, "/v1/groups/{group}/members", kOperator, kManagement, Body::kJson, kChangeQuery,
       Body::kJson, "200 202 409", "Adds a node to a group", change_members, Guard::kRepeatable},
      {kPut, "/v1/groups/{group}/members", kOperator, kManagement, Body::kJson, kChangeQuery,
       Body::kJson, "200 202 409", "Replaces the members of a group in one change", change_members},
      {kPatch, "/v1/groups/{group}/members/{id:rest}", kOperator, kManagement, Body::kJson,
       kChangeQuery, Body::kJson, "200 202 404 409", "Changes a member to a voter or a learner",
       change_member},
      {kDelete, "/v1/groups/{group}/members/{id:rest}", kOperator, kManagement, Body::kNone,
       kChangeQuery, Body::kJson, "200 202 404 409", "Removes a member from a group",
       change_member},
      {kPost, "/v1/groups/{group}/leader", kOperator, kManagement, Body::kJson, "", Body::kJson,
       "200 307 409", "Transfers the leadership of a group", transfer_leadership,
       Guard::kRepeatable},
      {kPost, "/v1/groups/{group:any}/snapshot", kOperator, kManagement, Body::kNone, "",
       Body::kJson, "200 307", "Takes a Raft snapshot of this node's replica and compacts its log",
       take_snapshot, Guard::kRepeatable},
      {kGet, "/v1/groups/{group:any}/backup", kBackup, kManagement, Body::kNone,
       "view keeper locked snapshot", Body::kBackup, "200 307 409 410",
       "Streams a consistent backup of a group, with checksums", send_backup},
      {kPost, "/v1/groups/{group:any}/backup/renew", kBackup, kManagement, Body::kNone,
       "view keeper", Body::kNone, "204 307 409",
       "Keeps the states of a cut on one node from expiring", renew_cut, Guard::kRepeatable},
      {kPost, "/v1/ranges/cut", kBackup, kManagement, Body::kNone, "", Body::kJson, "200",
       "Pins a state of each range for a transactionally consistent backup", cut_ranges,
       Guard::kRepeatable},
      {kPost, "/v1/groups/{group}/load", kAdmin, kManagement, Body::kBackup, "", Body::kNone,
       "204 307 409", "Loads a piece of a backup into a group", load_backup, Guard::kRepeatable},
      {kGet, "/v1/backups", kMonitor, kLists, Body::kNone, "", Body::kJson, "200",
       "Lists the recorded backups, with the age of their restore points", list_backup_records},
      {kGet, "/v1/backups/{backup}", kMonitor, kLists, Body::kNone, "", Body::kJson, "200 404",
       "Shows the record of a backup", show_backup_record},
      {kPut, "/v1/backups/{backup}", kBackup, kManagement, Body::kJson, "", Body::kJson, "200 409",
       "Reports the state of a backup", put_backup_record},
      {kPost, "/v1/backups/{backup}/events", kBackup, kManagement, Body::kJson, "", Body::kJson,
       "200 404 409", "Requests a base, records a verification, or accepts lost restore points",
       post_backup_event},
      {kDelete, "/v1/backups/{backup}", kBackup, kManagement, Body::kNone, "", Body::kNone,
       "204 404", "Deletes the record of a backup, but not its files", delete_backup_record},
      {kGet, "/v1/restores", kMonitor, kLists, Body::kNone, "", Body::kJson, "200",
       "Lists the restores of backups, with their progress", list_restores},
      {kPost, "/v1/restores", kAdmin, kManagement, Body::kJson, "", Body::kNone, "204 409",
       "Records a step of a restore", update_restore, Guard::kRepeatable},
      {kGet, "/v1/cluster", kMonitor, kLists, Body::kNone, "", Body::kJson, "200",
       "Shows the status of the cluster and of this node", show_cluster},
      {kPost, "/v1/cluster/epoch", kBackup, kManagement, Body::kJson, "", Body::kNone, "204 409",
       "Begins an epoch, because the cluster was copied or rewound", begin_epoch,
       Guard::kRepeatable},
      {kGet, "/v1/nodes", kMonitor, kLists, Body::kNone, "limit page_token", Body::kJson, "200",
       "Lists the nodes of the cluster", list_nodes},
      {kGet, "/v1/nodes/{id}", kMonitor, kManagement, Body::kNone, "", Body::kJson, "200 404",
       "Shows a node", show_node},
      {kDelete, "/v1/nodes/{id}", kOperator, kManagement, Body::kNone, kChangeQuery, Body::kJson,
       "200 202 404 409", "Replaces a node in its groups, then removes it from the cluster",
       remove_node},
      {kPost, "/v1/nodes/{id}/drain", kOperator, kManagement, Body::kNone, "wait", Body::kJson,
       "200 202 404", "Drains a node: moves its leaderships away and keeps them away", drain_node,
       Guard::kRepeatable},
      {kDelete, "/v1/nodes/{id}/drain", kOperator, kManagement, Body::kNone, "wait", Body::kJson,
       "200 404", "Ends the drain: the node may lead again", drain_node},
      {kGet, "/v1/nodes/{id}/ok-to-stop", kMonitor, kLists, Body::kNone, "allow_small_groups",
       Body::kJson, "200 404", "Reports whether every group stays writable if the node stops",
       check_node_stop},
      {kGet, "/v1/zones/{zone}/ok-to-stop", kMonitor, kLists, Body::kNone, "allow_small_groups",
       Body::kJson, "200 404", "Reports whether every group stays writable if the zone stops",
       check_zone_stop},
      {kGet, "/v1/operations", kMonitor, kLists, Body::kNone, "limit page_token", Body::kJson,
       "200", "Lists the changes in progress and those that ended recently", list_operations},
      {kGet, "/v1/operations/{id}", kMonitor, kManagement, Body::kNone, "wait", Body::kJson,
       "200 404", "Shows the progress of a change, or waits until it ends", show_operation},
      {kDelete, "/v1/operations/{id}", kOperator, kManagement, Body::kNone, "wait", Body::kJson,
       "200 404 409", "Cancels a change and undoes the part that was not finished",
       cancel_operation},

      {kGet, "/v1/health", kMonitor, kLists, Body::kNone, "", Body::kJson, "200",
       "Reports whether the cluster is healthy, and what to do if it is not", show_health},
      {kGet, "/v1/events", kMonitor, kLists, Body::kNone, "since limit", Body::kJsonOrEvents, "200",
       "Lists the events of this node", list_events},
      {kGet, "/v1/traffic", kMonitor, kLists, Body::kNone, "node limit", Body::kJson, "200 404",
       "Shows the requests, errors and latency of a node over 15 minutes", show_traffic},

      {kGet, "/v1/auth/whoami", kUser, kLists, Body::kNone, "", Body::kJson, "200",
       "Shows the user of these credentials, and its grants", whoami},
      {kGet, "/v1/auth/users", kAdmin, kLists, Body::kNone, "", Body::kJson, "200",
       "Lists the users", list_users},
      {kGet, "/v1/auth/users/{name}", kAdmin, kManagement, Body::kNone, "", Body::kJson, "200 404",
       "Shows a user", show_user},
      {kPut, "/v1/auth/users/{name}", kAdmin, kManagement, Body::kJsonList, "", Body::kJson,
       "200 409 412", "Adds a user, or replaces its grants", put_user, Guard::kRecord},
      {kDelete, "/v1/auth/users/{name}", kAdmin, kManagement, Body::kNone, "", Body::kNone,
       "204 404 412", "Removes a user and its tokens", delete_user, Guard::kRecord},
      {kGet, "/v1/auth/users/{name}/tokens", kAdmin, kManagement, Body::kNone, "", Body::kJson,
       "200 404", "Lists the ids of a user's tokens", list_tokens},
      {kPost, "/v1/auth/users/{name}/tokens", kAdmin, kManagement, Body::kJson, "", Body::kJson,
       "201 404 409", "Creates a token, which is shown only once", create_token},
      {kPut, "/v1/auth/users/{name}/tokens/{id}", kAdmin, kManagement, Body::kJson, "", Body::kNone,
       "204 404 409", "Restores a token from a backup, given by its hash", restore_token},
      {kDelete, "/v1/auth/users/{name}/tokens/{id}", kAdmin, kManagement, Body::kNone, "",
       Body::kNone, "204 404", "Revokes a token", revoke_token},
      {kGet, "/v1/auth/revocations", kOperator, kLists, Body::kNone, "confirm", Body::kJson, "200",
       "Lists the revoked certificates, and the certificates of the nodes", list_revocations},
      {kPut, "/v1/auth/revocations/{fingerprint}", kAdmin, kManagement, Body::kJson, "",
       Body::kNone, "204 409", "Revokes the certificates with this key", revoke_certificate},
      {kDelete, "/v1/auth/revocations/{fingerprint}", kAdmin, kManagement, Body::kNone, "",
       Body::kNone, "204 404 409", "Deletes a revocation", reinstate_certificate},

      {kPost, "/v1/unsafe/recover", kAdmin, kManagement, Body::kJson, "wait", Body::kJson,
       "200 404 409", "Recovers groups that have permanently lost their majority", recover_groups},
      {kPost, "/v1/unsafe/rebuild-registry", kAdmin, kManagement, Body::kJson, "", Body::kJson,
       "200", "Adds to the registry the groups and ranges that only their replicas know",
       rebuild_registry},
      {kGet, "/v1/nodes/{id}/set-aside", kAdmin, kLists, Body::kNone, "limit page_token",
       Body::kJson, "200 307 404", "Lists the copies that recoveries have set aside on a node",
       list_set_aside},
      {kGet, "/v1/nodes/{id}/set-aside/{copy}", kAdmin, kManagement, Body::kNone, "", Body::kBackup,
       "200 307 404", "Streams a set-aside copy as a backup of its group", send_set_aside},
      {kDelete, "/v1/nodes/{id}/set-aside/{copy}", kAdmin, kManagement, Body::kNone, "",
       Body::kNone, "204 307 404", "Deletes a set-aside copy", delete_set_aside},

      {kGet, "/livez", kAnyone, kProbes, Body::kNone, "", Body::kText, "200",
       "Reports whether the process is alive", probe_live},
      {kGet, "/readyz", kAnyone, kProbes, Body::kNone, "verbose caught_up", Body::kText, "200 503",
       "Reports whether the node can serve requests", probe_ready},
      {kGet, "/metrics", kMonitor, kScrapes, Body::kNone, "", Body::kText, "200",
       "Metrics of the node, for Prometheus", show_metrics},
      {kGet, "/metrics/groups", kMonitor, kScrapes, Body::kNone, "", Body::kText, "200",
       "Metrics of each group with a replica here, for Prometheus", show_group_metrics},
      {kGet, "/openapi.json", kMonitor, kLists, Body::kNone, "", Body::kJson, "200",
       "This API as an OpenAPI document", show_openapi},
      {kGet, "/", kAnyone, kLists, Body::kNone, "", Body::kWebPage, "302 404",
       "Redirects a browser to the console", to_console},
      {kGet, "/console", kAnyone, kLists, Body::kNone, "", Body::kWebPage, "302 404",
       "Redirects any client to the console", to_console},
      {kGet, "/console/{file:rest}", kAnyone, kLists, Body::kNone, "", Body::kWebPage, "200 404",
       "The console, a web page", serve_console},
  };
  return kRows;
}

bool works_at_any_version(const Route& route) {
  if (route.family.subject != Subject::kCluster) return false;
  // A backup or a restore begins with one of these reads, and must not begin at all.
  if (route.method == http::Method::kGet) {
    return route.access != Access::kBackup && route.handler != list_restores;
  }
  static constexpr void (*kRepairs[])(Call&) = {
      // These remove a node, or whatever is in the way of its removal.
      remove_node, remove_member, change_member, change_members, delete_group, drain_node,
      cancel_operation, placement_status, put_rule, delete_rule,
      // These recover.
      recover_groups, rebuild_registry, delete_set_aside,
      // Withdrawing credentials must not wait for anything.
      delete_user, revoke_token};
  return std::ranges::find(kRepairs, route.handler) != std::end(kRepairs);
}

}  // namespace multiraft::rest
