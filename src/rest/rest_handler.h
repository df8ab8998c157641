#pragma once
// The HTTP interface: turns requests into calls of the service, and its replies into answers.

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "api/json_body.h"
#include "api/query.h"
#include "http/access_stats.h"
#include "http/connection_set.h"
#include "keyspace/router.h"
#include "kv/command.h"
#include "rest/access/gate.h"
#include "rest/access/hosts.h"
#include "rest/access/user_handler.h"
#include "rest/admin_handler.h"
#include "rest/failure_log.h"
#include "rest/forwarder.h"
#include "rest/key_bounds.h"
#include "rest/recovery_handler.h"
#include "rest/report_handler.h"
#include "rest/request_state.h"
#include "rest/routes/route.h"
#include "rest/traffic_history.h"
#include "rest/watch/watch_handler.h"
#include "security/policy.h"
#include "service/service.h"

namespace multiraft::rest {

/// One per worker, used on its thread. Replies of the service may come after the server is gone;
/// then the exchange is abandoned.
class RestHandler final : public http::Handler {
 public:
  struct Config {
    bool redirect = true;         ///< True: 307 to a member; false: 421.
    std::string version;          ///< The program's version.
    std::string advertised_host;  ///< Of this node, for browsers.
    std::vector<std::string> allowed_hosts;
    const security::Policy* security = nullptr;  ///< Null: requests need no credentials.
    std::span<const Counter> all_insecure;       ///< One per worker, for /metrics.
    service::Consistency reads =
        service::Consistency::kLinearizable;          ///< Unless the request says otherwise.
    std::vector<const http::AccessStats*> all_stats;  ///< One per worker, for /metrics.
    std::vector<const Forwarder*> all_forwarders;     ///< Likewise.
    std::vector<const keyspace::Router*> all_routers;
    ReportHandler::Problems process_problems;
    const TrafficHistory* traffic = nullptr;
    bool console = true;
  };

  /// The references must outlive it. `insecure` is this worker's part of Config::all_insecure.
  RestHandler(Config config, env::Environment& env, keyspace::Router& router, Forwarder& forwarder,
              Counter& insecure)
      : config_(std::move(config)),
        router_(router),
        service_(router.service()),
        forwarder_(forwarder),
        failures_(env),
        admin_(service_, config_.security, failer()),
        recovery_(service_, forwarder, failer()),
        watches_(service_, router.watches(), forwarder, failer()),
        reports_(service_.administration(), config_.process_problems),
        users_(service_.administration(), env, config_.security, failer()),
        hosts_(config_.advertised_host, config_.allowed_hosts) {
    if (config_.security == nullptr) return;
    gate_.emplace(*config_.security, service_.administration(), env, forwarder, insecure);
  }

  /// From now on /readyz fails.
  void begin_drain() { draining_ = true; }

  size_t body_bytes_max(const http::RequestHead& head) override;
  bool is_probe(const http::RequestHead& head) override;
  bool wants_body(const http::RequestHead& head) override;
  bool admits_sender(const http::RequestHead& head, const env::Peer& peer) override;
  void handle(http::ExchangePtr exchange, const http::RequestHead& head,
              std::string_view body) override;
  void refuse(http::Exchange& exchange, const http::RequestHead* head, http::ProtocolError error,
              std::string_view detail) override;

 private:
  friend struct RouteTable;

  /// Checks whether the route accepts the request. If not, fills the response and returns false.
  bool admit(http::Exchange& exchange, const RouteMatch& path, const http::RequestHead& head);
  /// Calls the handler of the route, for a request that was admitted. `forwards`: if its group is
  /// not here, the request is sent to a member.
  void dispatch(http::ExchangePtr exchange, const RouteMatch& path, const http::RequestHead& head,
                std::string_view body, bool forwards);
  /// Sends a command to its group, where it may wait for a leader. Its memory is counted meanwhile.
  template <auto on_value>
  void write(http::ExchangePtr exchange, GroupId group, SharedBytes command) {
    if (!hold(*exchange, command.size())) return exchange->finish();
    const Caller caller = state_of(*exchange).caller;
    service_.write(caller, group, std::move(command),
                   answer<on_value, service::WriteAnswer>(std::move(exchange)));
  }
  static bool hold(http::Exchange& exchange, size_t bytes);

  // -- Keys and values (kv_handlers.cc).
  void put_json(Call& call);
  void key(Call& call);
  /// Sets `key_`, from the path or the query. If it is wrong, fills the response and returns false.
  bool take_key(Call& call);
  void on_written(http::Exchange& exchange, const service::WriteAnswer& answer);
  void on_read(http::Exchange& exchange, const service::ReadAnswer& answer);
  /// If nothing was written, fills the response and returns false.
  bool was_written(http::Exchange& exchange, const kv::Outcome& outcome);

  // -- The same below /v1 (v1_key_handlers.cc). Methods that read from a request return what is
  // wrong, or an empty string.
  void v1_key(Call& call);
  /// Checks the options of a read of `key_`. If they are wrong, answers and returns false.
  bool begin_read(Call& call, service::ReadOptions& options);
  /// A put, or a delete if that is the method, with all options of the request. For both forms.
  void write_key(Call& call, std::string_view key, std::string_view value);
  /// `others`: see listed_write.h.
  void write_listed(Call& call, std::string_view key, SharedBytes command,
                    std::vector<kv::Revision> others);
  static bool is_idempotency_key(std::string_view text);
  static std::string take_write_options(const http::RequestHead& head, kv::WriteOptions& options);
  std::string take_read_options(service::ReadOptions& options) const;
  void on_read_v1(http::Exchange& exchange, const service::ReadAnswer& answer);
  void on_written_v1(http::Exchange& exchange, const service::WriteAnswer& answer);

  // -- Several keys (v1_range_handlers.cc).
  void v1_keys(Call& call);
  std::string take_scan(service::ScanQuery& query) const;
  void transaction(Call& call);
  void on_page(http::Exchange& exchange, const service::ScanAnswer& answer);
  void on_transaction(http::Exchange& exchange, const service::WriteAnswer& answer);

  // -- The sharded keyspace (keyspace_handlers.cc).
  void scan_keyspace(Call& call, service::ScanQuery query, const service::ReadOptions& options);
  void erase_keyspace(Call& call, KeyBounds bounds, std::string_view token);
  void batch(Call& call);
  void list_ranges(Call& call);
  void show_range(Call& call);
  void look_up_ranges(Call& call);
  void split_ranges(Call& call);
  void cut_ranges(Call& call);
  static void name_range(http::Exchange& exchange, const service::KeyRange& range);
  static keyspace::IsAbandoned client_has_gone(const http::ExchangePtr& exchange);

  // -- The cluster (cluster_handlers.cc).
  void members(Call& call);
  void v1_members(Call& call);
  void show_group(Call& call);
  void show_cluster(Call& call);
  void new_group(Call& call);
  void remove_member(Call& call);
  bool take_node(http::Exchange& exchange, std::string_view text, NodeId& node);
  void transfer_leadership(Call& call);
  void on_done(http::Exchange& exchange, const service::Done&);
  void on_members(http::Exchange& exchange, const service::GroupInfo& group);
  void on_v1_members(http::Exchange& exchange, const service::GroupInfo& group);
  void on_group(http::Exchange& exchange, const service::GroupInfo& group);
  void on_cluster(http::Exchange& exchange, const service::ClusterInfo& cluster);
  /// A list in progress. Its page is made in slices, so that no worker is busy for long.
  struct Listing {
    http::ExchangePtr exchange;
    size_t left = 0;    ///< Items that still fit into the page.
    uint64_t node = 0;  ///< Only groups with a member there; 0: all.
    std::string state;  ///< Only groups in this state; empty: all.
    size_t seen = 0;    ///< Number of groups examined.
    std::string text;   ///< The page so far.
    bool any = false;   ///< The page has an item.
  };
  void list_groups(Call& call);
  void list_nodes(Call& call);
  bool take_list_query(http::Exchange& exchange, std::string_view query, size_t& limit,
                       uint64_t& after);
  void next_groups(std::unique_ptr<Listing> listing, GroupId after);
  void on_groups(std::unique_ptr<Listing> listing, service::Reply<service::GroupPage> reply);
  void live(Call& call);
  void ready(Call& call);
  /// If "?node=" names another node, answers with what that one says to `target`, and returns true.
  /// `target` lacks the parameter, so that a wrong address cannot make the request go in circles.
  bool ask_named_node(Call& call, std::string target);
  void openapi(Call& call);
  void traffic(Call& call);     // traffic_handler.cc
  void console(Call& call);     // console_handler.cc
  void to_console(Call& call);  // Likewise.
  void metrics(Call& call);

  /// Makes a callback for the service. It answers errors itself and passes values to `on_value`.
  template <auto on_value, class T>
  Callback<void(service::Reply<T>)> answer(http::ExchangePtr exchange) {
    // Captures two pointers, so it fits into the Callback without an allocation.
    return [this, exchange = std::move(exchange)](service::Reply<T> reply) mutable {
      if (exchange->is_abandoned()) return;
      if (!reply.is_ok() && forward_if_elsewhere(exchange, reply.error())) return;
      send_reply<on_value>(*exchange, reply);
    };
  }
  /// The same for the router.
  template <auto on_value, class T>
  keyspace::Router::Done<T> routed(http::ExchangePtr exchange) {
    return [this, exchange = std::move(exchange)](const keyspace::Routed<T>& reply) {
      if (exchange->is_abandoned()) return;
      name_range(*exchange, reply.range);
      send_reply<on_value, T>(*exchange, reply);
    };
  }
  template <auto on_value, class T>
  void send_reply(http::Exchange& exchange, const service::Reply<T>& reply) {
    add_position(exchange, reply.position);
    if (reply.is_ok()) {
      (this->*on_value)(exchange, reply.value());
    } else {
      fail(exchange, reply.error(), reply.position.leader);
    }
    exchange.finish();
  }
  void forward(http::ExchangePtr exchange, const service::Error& error);
  void fail(http::Exchange& exchange, const service::Error& error, NodeId leader);
  /// fail(), for the other handlers.
  AdminHandler::Fail failer() { return std::bind_front(&RestHandler::fail, this); }
  /// Answers with a problem.
  static void refuse_with(http::Exchange& exchange, const api::Problem& problem);
  static void refuse_with(http::Exchange& exchange, std::string wrong) {
    refuse_with(exchange, api::bad_request(std::move(wrong)));
  }
  void redirect(http::Exchange& exchange, const service::Error& error, NodeId leader);

  const Config config_;
  keyspace::Router& router_;
  service::Service& service_;
  Forwarder& forwarder_;
  FailureLog failures_;
  AdminHandler admin_;
  RecoveryHandler recovery_;
  WatchHandler watches_;
  ReportHandler reports_;
  UserHandler users_;
  const HostNames hosts_;
  std::optional<Gate> gate_;  ///< Only on a secure node.
  const SendOn send_on_ = std::bind_front(&RestHandler::forward, this);
  bool draining_ = false;
  size_t listings_ = 0;  ///< Number of lists in progress.
  // -- Members only so that their memory is reused.
  api::PutBody put_;
  api::Query query_;  ///< The current request's query, below /v1.
  std::string key_;
};

}  // namespace multiraft::rest
