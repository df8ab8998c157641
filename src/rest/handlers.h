#pragma once
// The handlers of the routes (routes/table.cc), and what they share. Each runs on the worker that
// has the connection, and must finish the exchange, now or later.

#include <algorithm>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "admission/quota.h"
#include "api/json_body.h"
#include "http/bundle.h"
#include "keyspace/router.h"
#include "rest/answers.h"
#include "rest/forwarder.h"
#include "rest/ranking_cache.h"
#include "rest/rest_server.h"
#include "rest/routes/route.h"
#include "rest/traffic_history.h"
#include "rest/watch/watch_handler.h"
#include "service/administration.h"

namespace multiraft::rest {

class SnapshotCuts;

inline constexpr size_t kGroupListsMax = 4;

/// What the handlers of one worker work with. Replies of the service may come after it is gone;
/// then the exchange is abandoned.
struct Context {
  const RestOptions& options;
  env::Environment& env;
  keyspace::Router& router;
  Forwarder& forwarder;
  const TrafficHistory& traffic;
  SnapshotCuts& cuts;
  const std::function<std::string()> http_metrics;  ///< Of all workers.
  service::Service& service = router.service();
  service::Administration& admin = service.administration();
  WatchHandler watches{service, router.watches(), forwarder, fill_error};
  const std::shared_ptr<RankingCache> rankings = std::make_shared<RankingCache>(admin, env.clock());
  bool draining = false;     ///< /readyz fails.
  SharedBytes openapi = {};  ///< Made for the first request, and shared by all responses.
  // -- What is in progress.
  admission::Quota key_requests{options.requests_per_worker_max, admission::Resource::kRequests};
  /// These are apart, so that operators and backups get through a flood of their own tenant.
  admission::Quota other_requests{std::max<size_t>(1, options.requests_per_worker_max / 4),
                                  admission::Resource::kRequests};
  admission::Quota group_lists{kGroupListsMax, admission::Resource::kRequests};
  // -- Here only so that their memory is reused.
  api::PutBody put = {};
  std::string key = {};
  std::vector<http::BundledRequest> bundled = {};

  security::Mode security_mode() const {
    return options.security != nullptr ? options.security->mode() : security::Mode::kOff;
  }
};

// -- Single keys (kv_handlers.cc for the original interface, v1_key_handlers.cc).
void put_json(Call& call);
void original_key(Call& call);
void v1_key(Call& call);
/// Sets Context::key, from the path or the query. If it is wrong, answers and returns false.
bool take_key(Call& call);
/// Checks the options of a read of one key. If they are wrong, answers and returns false.
bool begin_read(Call& call, service::ReadOptions& options);
/// A put, or a delete if that is the method, with all options of the request. For both forms.
void write_key(Call& call, std::string_view key, std::string_view value);
bool is_idempotency_key(std::string_view text);
/// These two return what is wrong, or an empty string.
std::string take_write_options(const http::RequestHead& head, kv::WriteOptions& options);
std::string take_read_options(const Call& call, service::ReadOptions& options);
/// If nothing was written, fills the response and returns false.
bool was_written(http::Exchange& exchange, const kv::Outcome& outcome);
void on_written(http::Exchange& exchange, const service::WriteAnswer& answer);
void on_read_v1(http::Exchange& exchange, const service::ReadAnswer& answer);

// -- Several keys (v1_range_handlers.cc).
void v1_keys(Call& call);
void run_transaction(Call& call);
void refresh_transaction(Call& call);
void release_reservation(Call& call);
void run_batch(Call& call);

// -- Several requests at once (bundle_handler.cc).
void run_bundle(Call& call);

// -- Snapshots of the keyspace (history/snapshot_handlers.cc).
void create_snapshot(Call& call);
void list_snapshots(Call& call);
void show_snapshot(Call& call);
void renew_snapshot(Call& call);
void release_snapshot(Call& call);

// -- Change feeds (history/feed_handlers.cc).
void list_feeds(Call& call);
void show_feed(Call& call);
void put_feed(Call& call);
void delete_feed(Call& call);
void open_feed(Call& call);
void read_feed(Call& call);
void acknowledge_feed(Call& call);
void restart_feed(Call& call);

// -- Write fences (fence_handlers.cc).
void list_fences(Call& call);
void show_fence(Call& call);
void create_fence(Call& call);
void change_fence(Call& call);
void lift_fence(Call& call);
void write_behind_fence(Call& call);

// -- Ranges (range_info_handlers.cc).
void list_ranges(Call& call);
void list_top_ranges(Call& call);
void show_range(Call& call);
void look_up_ranges(Call& call);
void split_ranges(Call& call);
void cut_ranges(Call& call);

// -- The node and the cluster (cluster_handlers.cc).
void new_group(Call& call);
void remove_member(Call& call);
void transfer_leadership(Call& call);
void show_members(Call& call);
void show_v1_members(Call& call);
void show_group(Call& call);
void show_cluster(Call& call);
void begin_epoch(Call& call);
void list_groups(Call& call);
void list_nodes(Call& call);
void show_openapi(Call& call);
void probe_live(Call& call);
void probe_ready(Call& call);
void show_metrics(Call& call);

// -- Changes of groups, members and nodes, and their operations (admin_handler.cc).
void create_groups(Call& call);
void change_store(Call& call);
void delete_group(Call& call);
void change_members(Call& call);  ///< PUT sets all members, POST adds one.
void change_member(Call& call);   ///< PATCH changes the role, DELETE removes the member.
void take_snapshot(Call& call);
void show_node(Call& call);
void remove_node(Call& call);
void drain_node(Call& call);
void list_operations(Call& call);
void show_operation(Call& call);
void cancel_operation(Call& call);
/// Parses the number in the path. If that fails, answers 404 with this reason.
bool take_id(Call& call, std::string_view reason, uint64_t& id);
/// The parameter "wait", if there is one. Returns what is wrong with it, or an empty string.
std::string take_wait(const api::Query& query, int64_t& wait_ns);
using AfterChange = Callback<void(http::ExchangePtr, const service::ChangeAnswer&)>;
/// Starts a change. If it ends in time `then` answers; otherwise the answer is 202.
void start_change(Call& call, service::Change change, AfterChange then);
void start_change(http::ExchangePtr exchange, const api::Query& query, service::Change change,
                  AfterChange then);
void then_no_content(http::ExchangePtr exchange, const service::ChangeAnswer&);
AfterChange then_members_of(GroupId group);

// -- Placement (placement_handlers.cc).
void placement_status(Call& call);  ///< PUT pauses, resumes or forces it.
void list_rules(Call& call);
void show_rule(Call& call);
void put_rule(Call& call);
void delete_rule(Call& call);
void move_replica(Call& call);
void merge_ranges(Call& call);
void release_boundaries(Call& call);

// -- The records of backups (backup_record_handlers.cc).
void list_backup_records(Call& call);
void show_backup_record(Call& call);
void put_backup_record(Call& call);
void post_backup_event(Call& call);
void delete_backup_record(Call& call);

// -- The records of restores (restore_handlers.cc).
void list_restores(Call& call);
void update_restore(Call& call);

// -- Backups of groups, and the way back (recovery_handler.cc).
void send_backup(Call& call);
void renew_cut(Call& call);
void load_backup(Call& call);
void recover_groups(Call& call);
void rebuild_registry(Call& call);
/// Takes the exchange, and makes a callback that streams the backup or relays that of another node.
Callback<void(service::Reply<service::BackupAnswer>)> then_send_backup(Call& call);

// -- Copies that recoveries have set aside (set_aside_handlers.cc).
void list_set_aside(Call& call);
void send_set_aside(Call& call);
void delete_set_aside(Call& call);

// -- The state of the cluster (report_handler.cc, traffic_handler.cc).
void show_health(Call& call);
void check_node_stop(Call& call);
void check_zone_stop(Call& call);
void list_events(Call& call);  ///< As JSON, or as a stream if the client accepts that.
void show_group_metrics(Call& call);
void show_traffic(Call& call);
/// If "?node=" names another node, answers with what that one says to `target`, and returns true.
/// `target` lacks the parameter, so that a wrong address cannot make the request go in circles.
bool ask_named_node(Call& call, std::string target);

// -- Below /v1/auth (access/user_handler.cc).
void whoami(Call& call);
void list_users(Call& call);
void show_user(Call& call);
void put_user(Call& call);
void delete_user(Call& call);
void list_tokens(Call& call);
void create_token(Call& call);
void restore_token(Call& call);
void revoke_token(Call& call);

// -- Below /v1/auth/revocations (access/revocation_handler.cc).
void list_revocations(Call& call);
void revoke_certificate(Call& call);
void reinstate_certificate(Call& call);

// -- The console (console_handler.cc).
void serve_console(Call& call);
void to_console(Call& call);

}  // namespace multiraft::rest
