#pragma once
// Admits the requests of the HTTP interface, and passes each to the handler of its route.

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "api/query.h"
#include "http/connection_set.h"
#include "http/hosts.h"
#include "rest/access/gate.h"
#include "rest/handlers.h"
#include "rest/limited_log.h"

namespace multiraft::rest {

/// One per worker, used on its thread.
class RestHandler final : public http::Handler {
 public:
  /// The references must outlive it. `insecure`: this worker's counter for the Gate.
  /// `connections`: those of all workers that belong to users.
  RestHandler(Context context, Counter& insecure, admission::Quota& connections)
      : context_(std::move(context)), connections_(connections) {
    if (const security::Policy* policy = context_.options.security) {
      gate_.emplace(*policy, context_.admin, context_.env, context_.forwarder, insecure);
    }
  }

  /// From now on /readyz fails.
  void begin_drain() { context_.draining = true; }

  size_t body_bytes_max(const http::RequestHead& head) override;
  bool is_probe(const http::RequestHead& head) override;
  bool wants_body(const http::RequestHead& head) override;
  bool admits_sender(const http::RequestHead& head, const env::Peer& peer) override;
  Result<std::shared_ptr<MemoryBudget>> share_for_body(const http::RequestHead& head,
                                                       const env::Peer& peer) override;
  Result<std::shared_ptr<const void>> place_for_connection(const http::RequestHead& head,
                                                           const env::Peer& peer) override;
  void handle(http::ExchangePtr exchange, const http::RequestHead& head,
              std::string_view body) override;
  void refuse(http::Exchange& exchange, const http::RequestHead* head, http::ProtocolError error,
              std::string_view detail) override;
  void time_out(http::Exchange& late, http::Exchange& substitute) override;

 private:
  /// Why the route does not accept the request, if it does not.
  std::optional<api::Problem> admit(http::Exchange& exchange, const RouteMatch& path,
                                    const http::RequestHead& head);
  /// The id of this node's cluster; empty while it has none.
  std::string_view cluster();
  void add_cluster(http::Exchange& exchange);
  /// Refuses a request that names a cluster other than this node's.
  std::optional<api::Problem> check_cluster(const http::RequestHead& head);
  /// Null unless the request is for a route that needs credentials, and has valid ones.
  std::shared_ptr<const auth::User> user_of(const RouteMatch& path, const http::RequestHead& head,
                                            const env::Peer& peer) const;
  /// Takes the request's place among those in progress, and the memory for its head.
  std::optional<api::Problem> take_place(http::Exchange& exchange, const Family& family,
                                         const http::RequestHead& head);
  void open_account(http::Exchange& exchange, const admission::Deadline& deadline);
  /// Calls the handler of an admitted request, now or in its turn.
  void dispatch(http::ExchangePtr exchange, const RouteMatch& path, const http::RequestHead& head,
                std::string_view body);
  struct Postponed;
  /// Dispatches a request once the cluster version is high enough, or refuses it after a while.
  void postpone(http::ExchangePtr exchange, const RouteMatch& path, const http::RequestHead& head,
                std::string_view body);
  void resume_later(std::unique_ptr<Postponed> postponed);
  void call_handler(http::ExchangePtr exchange, const RouteMatch& path,
                    const http::RequestHead& head, std::string_view body);
  /// Fills `query_`. Returns what is wrong, or an empty string.
  std::string parse_query(const RouteMatch& path);

  Context context_;
  admission::Quota& connections_;
  LimitedLog failures_{context_.env, /*lines_per_window=*/10};
  LimitedLog other_machines_{context_.env, /*lines_per_window=*/1};
  const http::HostNames hosts_{context_.options.host_names, context_.options.unknown_hosts};
  std::string cluster_;
  std::string cluster_header_;  ///< The whole line.
  std::optional<Gate> gate_;    ///< Only on a secure node.
  api::Query query_;  ///< The current request's query. A member, so that its memory is reused.
};

}  // namespace multiraft::rest
