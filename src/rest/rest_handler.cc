#include "rest/rest_handler.h"

#include "api/node_answers.h"
#include "api/operations.h"
#include "base/assert.h"
#include "base/coverage.h"
#include "base/range_groups.h"
#include "rest/listing.h"
#include "rest/missed_range.h"
#include "rest/redirect.h"

namespace multiraft::rest {
namespace {

/// Enough for every request whose body is unused or a short list.
constexpr size_t kSmallBodyBytesMax = 64 * limits::kKiB;

bool takes_put_json(const api::Route& route, http::Method method) {
  return route.resource == api::Resource::kGroupRoot && api::is_allowed(route.resource, method);
}
bool takes_json_values(const api::Route& route, http::Method method) {
  return takes_put_json(route, method) || ((route.resource == api::Resource::kV1Transaction ||
                                            route.resource == api::Resource::kKeyspaceTransaction ||
                                            route.resource == api::Resource::kKeyspaceBatch) &&
                                           method == http::Method::kPost);
}
bool takes_raw_value(const api::Route& route, http::Method method) {
  return (route.resource == api::Resource::kV1Key ||
          route.resource == api::Resource::kKeyspaceKey) &&
         method == http::Method::kPut;
}

/// Removes "forward=1" or "redirect=1" from the target: the opposite of the default behaviour.
/// False if there is none.
bool take_wish(std::string_view target, std::string& rest) {
  const bool is_keyspace = api::is_keyspace(api::find_route(target).resource);
  return take_parameter(target, is_keyspace ? "redirect=1" : "forward=1", rest);
}

/// True for a host name that nobody outside of this network can point to this node: an IP address,
/// "localhost", a name without a domain, or the one that the operator has given.
bool is_own_name(std::string_view host, std::string_view advertised) {
  host = http::host_without_port(host);
  return host == advertised || host.starts_with('[') || host.ends_with(".localhost") ||
         host.find('.') == std::string_view::npos ||
         host.find_first_not_of("0123456789.") == std::string_view::npos;
}

/// True if a browser reports that a page of another origin has caused this request, which may
/// change something. Otherwise any page could write to a node in the reader's network; also one
/// whose own host name resolves to the node's address by now. Programs other than browsers do not
/// send these fields.
bool is_cross_site(const http::RequestHead& head, std::string_view advertised_host) {
  if (is_safe(head.method)) return false;
  if (head.sec_fetch_site.empty() && head.origin.empty()) return false;
  if (!head.sec_fetch_site.empty()) {
    if (head.sec_fetch_site == "none") return false;
    if (head.sec_fetch_site != "same-origin") return true;
  } else {
    const size_t scheme = head.origin.find("://");
    if (scheme == std::string_view::npos || head.origin.substr(scheme + 3) != head.host) {
      return true;
    }
  }
  return !is_own_name(head.host, advertised_host);
}

}  // namespace

size_t RestHandler::body_bytes_max(const http::RequestHead& head) {
  const api::Route route = api::find_route(head.target);
  if (takes_json_values(route, head.method)) return limits::kHttpBodyBytesMax;
  if (takes_raw_value(route, head.method)) return limits::kValueBytesMax;
  if (RecoveryHandler::takes_command(route, head.method)) return limits::kProposalBytesMax;
  if (AdminHandler::takes_long_body(route, head.method)) return 4 * limits::kMiB;
  return kSmallBodyBytesMax;
}

bool RestHandler::is_probe(const http::RequestHead& head) {
  const api::RouteClass route = api::class_of(api::find_route(head.target).resource);
  return route == api::RouteClass::kProbe || route == api::RouteClass::kMetrics;
}

void RestHandler::handle(http::ExchangePtr exchange, const http::RequestHead& head,
                         std::string_view body) {
  const api::Resource resource = api::find_route(head.target).resource;
  // The 503 of a node that is not ready is an answer to the probe, not a failure.
  if (resource != api::Resource::kReady) state_of(*exchange).failures = &failures_;
  // Clients need not know where a key of the sharded keyspace is; groups have known members.
  const bool is_keyspace = api::is_keyspace(resource);
  std::string target;
  const bool asked = take_wish(head.target, target);
  if (!asked && !is_keyspace) return serve(std::move(exchange), head, body);
  http::RequestHead plain = head;
  if (asked) plain.target = target;
  // A watch may never end, so its client is always redirected.
  const bool is_carried = asked != is_keyspace && resource != api::Resource::kV1Watch &&
                          resource != api::Resource::kKeyspaceWatch;
  if (is_carried) {
    // The copy counts as memory until the group here, or another node, has taken the request.
    if (!exchange->hold(body.size())) {
      fill_problem(*exchange, api::overloaded("too many bytes of requests are waiting"));
      return exchange->finish();
    }
    // The other node must not forward the request again.
    std::string there = is_keyspace ? with_parameter(head.target, "redirect=1") : target;
    // A batch is first divided by ranges; for it this only means that parts may be forwarded.
    const bool is_divided = resource == api::Resource::kKeyspaceBatch;
    state_of(*exchange).forward = request_to_forward(
        head, std::move(there), is_divided ? std::string_view() : body, exchange->request_id);
  }
  if (!is_keyspace) exchange->target = target;
  serve(std::move(exchange), plain, body);
}

void RestHandler::serve(http::ExchangePtr exchange, const http::RequestHead& head,
                        std::string_view body) {
  const api::Route route = api::find_route(head.target);
  if (!admit(*exchange, route, head)) return exchange->finish();
  dispatch(std::move(exchange), route, head, body);
}

bool RestHandler::wants_body(const http::RequestHead& head) {
  const api::Route route = api::find_route(head.target);
  return route.resource != api::Resource::kNone && route.resource != api::Resource::kBadTarget &&
         api::is_allowed(route.resource, head.method) &&
         !is_cross_site(head, config_.advertised_host);
}

bool RestHandler::admit(http::Exchange& exchange, const api::Route& route,
                        const http::RequestHead& head) {
  const http::Method method = head.method;
  const api::RouteClass route_class = api::class_of(route.resource);
  exchange.route = static_cast<size_t>(route_class);
  if (route.has_group) state_of(exchange).group = route.group;
  if (route.has_group) exchange.response.add_header("Multiraft-Group", route.group.value);
  if (route.resource == api::Resource::kNone) {
    fill_problem(exchange, api::no_such_path(std::string(route.detail)));
    return false;
  }
  if (route.resource == api::Resource::kBadTarget) {
    fill_problem(exchange, api::bad_request(std::string(route.detail)));
    return false;
  }
  if (!api::is_allowed(route.resource, method)) {
    const std::string allowed = api::allowed_methods(route.resource);
    exchange.response.add_header("Allow", allowed);
    fill_problem(exchange, api::method_not_allowed(allowed));
    return false;
  }
  if (is_range_group(route.group) && api::is_data_of_group(route.resource)) {
    fill_problem(exchange, api::range_is_no_group(route.group));
    return false;
  }
  if (is_cross_site(head, config_.advertised_host)) {
    MR_COVERAGE("write of another site's page refused");
    fill_problem(exchange, api::cross_site());
    return false;
  }
  if (route.strict) {
    // Otherwise a misspelled parameter would silently weaken the request.
    const api::Operation* operation = api::find_operation(route.resource, method);
    if (std::string wrong = query_.parse(route.query, operation->query); !wrong.empty()) {
      fill_problem(exchange, api::bad_request(std::move(wrong)));
      return false;
    }
  }
  // Probes and metrics must work especially when there is too much load.
  if (route_class != api::RouteClass::kProbe && route_class != api::RouteClass::kMetrics &&
      exchange.is_server_overloaded()) {
    MR_COVERAGE("request refused by overload");
    fill_problem(exchange, api::overloaded(
                               "too many requests are waiting, or too many bytes are being held"));
    return false;
  }
  return true;
}

void RestHandler::dispatch(http::ExchangePtr exchange, const api::Route& route,
                           const http::RequestHead& head, std::string_view body) {
  switch (route.resource) {
    case api::Resource::kGroupRoot:
      return put_json(std::move(exchange), route, body);
    case api::Resource::kKey:
      return key(std::move(exchange), route, head);
    case api::Resource::kV1Key:
      return v1_key(std::move(exchange), route, head, body);
    case api::Resource::kV1Keys:
      return v1_keys(std::move(exchange), route, head);
    case api::Resource::kV1Transaction:
      return transaction(std::move(exchange), route, head, body);
    case api::Resource::kV1Watch:
      return watch(std::move(exchange), route, head);
    case api::Resource::kKeyspaceKey:
      return v1_key(std::move(exchange), route, head, body);
    case api::Resource::kKeyspaceKeys:
      return keyspace_keys(std::move(exchange), head);
    case api::Resource::kKeyspaceTransaction:
      return transaction(std::move(exchange), route, head, body);
    case api::Resource::kKeyspaceBatch:
      // A client that relied on the key would write twice when it repeats the batch.
      if (head.idempotency_key) {
        return refuse_with(*exchange,
                           "a batch cannot have an Idempotency-Key, because its parts succeed or "
                           "fail separately: send it without the key, or use POST /v1/txn if "
                           "its keys are in one range");
      }
      return batch(std::move(exchange), body);
    case api::Resource::kKeyspaceWatch:
      return keyspace_watch(std::move(exchange), head);
    case api::Resource::kRangeSplit:
      return split_ranges(std::move(exchange), body);
    case api::Resource::kRanges:
      return list_ranges(std::move(exchange));
    case api::Resource::kRange:
      return show_range(std::move(exchange), route);
    case api::Resource::kRangeLookup:
      return look_up_ranges(std::move(exchange), body);
    case api::Resource::kRangeMerge:
      return admin_.merge_ranges(std::move(exchange), route, query_);
    case api::Resource::kRangeMove:
      return admin_.move_replica(std::move(exchange), route, query_, body);
    case api::Resource::kPlacement:
      return admin_.placement_status(std::move(exchange), query_, body);
    case api::Resource::kRules:
      return admin_.list_rules(std::move(exchange));
    case api::Resource::kRule:
      return admin_.rule(std::move(exchange), route, query_, body);
    case api::Resource::kMembers:
      return service_.group_info(
          route.group, answer<&RestHandler::on_members, service::GroupInfo>(std::move(exchange)));
    case api::Resource::kMember:
      return remove_member(std::move(exchange), route);
    case api::Resource::kV1Members:
      if (!is_safe(head.method)) {
        return admin_.change_members(std::move(exchange), route, query_, body);
      }
      return service_.group_info(
          route.group,
          answer<&RestHandler::on_v1_members, service::GroupInfo>(std::move(exchange)));
    case api::Resource::kV1Member:
      return admin_.change_member(std::move(exchange), route, query_, body);
    case api::Resource::kV1Snapshot:
      return admin_.take_snapshot(std::move(exchange), route);
    case api::Resource::kV1Backup:
      return recovery_.backup(std::move(exchange), route);
    case api::Resource::kV1RebuildRegistry:
      return recovery_.rebuild_registry(std::move(exchange), body);
    case api::Resource::kV1Recover:
      return recovery_.recover(std::move(exchange), query_, body);
    case api::Resource::kV1Load:
      return recovery_.load(std::move(exchange), route, body);
    case api::Resource::kV1Node:
      return admin_.node(std::move(exchange), route, query_);
    case api::Resource::kV1Drain:
      return admin_.drain(std::move(exchange), route, query_);
    case api::Resource::kV1Operations:
      return admin_.list_operations(std::move(exchange), query_);
    case api::Resource::kV1Operation:
      return admin_.operation(std::move(exchange), route, query_);
    case api::Resource::kV1Leader:
      return transfer_leadership(std::move(exchange), route, body);
    case api::Resource::kNewGroup:
      return new_group(std::move(exchange), body);
    case api::Resource::kV1Groups:
      if (!is_safe(head.method)) return admin_.create_groups(std::move(exchange), query_, body);
      return list_groups(std::move(exchange), route);
    case api::Resource::kV1Group:
      if (!is_safe(head.method)) return admin_.delete_group(std::move(exchange), route, query_);
      return service_.measure_group(
          route.group, answer<&RestHandler::on_group, service::GroupInfo>(std::move(exchange)));
    case api::Resource::kV1Nodes:
      return list_nodes(std::move(exchange), route);
    case api::Resource::kV1Cluster:
      return service_.cluster_info(
          answer<&RestHandler::on_cluster, service::ClusterInfo>(std::move(exchange)));
    case api::Resource::kLive:
      fill_text(*exchange, kTextType, "ok\n");
      return exchange->finish();
    case api::Resource::kReady:
      ready(*exchange, route.query);
      return exchange->finish();
    case api::Resource::kMetrics:
      return metrics(std::move(exchange));
    case api::Resource::kGroupMetrics:
      return reports_.group_metrics(std::move(exchange));
    case api::Resource::kV1Health:
      return reports_.health(std::move(exchange));
    case api::Resource::kV1Events:
      return reports_.events(std::move(exchange), query_, head);
    case api::Resource::kOpenApi:
      fill_text(*exchange, kJsonType, api::openapi_text(config_.version));
      return exchange->finish();
    case api::Resource::kNone:
    case api::Resource::kBadTarget:
      break;
  }
  MR_UNREACHABLE("admit() has refused it");
}

void RestHandler::refuse(http::Exchange& exchange, const http::RequestHead* head,
                         http::ProtocolError error, std::string_view detail) {
  if (head != nullptr) {
    http::RequestHead plain = *head;
    std::string target;
    if (take_wish(head->target, target)) plain.target = target;
    const api::Route route = api::find_route(plain.target);
    // If the request is wrong in other ways, report that instead.
    if (!admit(exchange, route, plain)) return;
    if (error == http::ProtocolError::kBodyTooLarge && takes_raw_value(route, plain.method)) {
      return fill_problem(exchange, api::value_too_large());
    }
  }
  fill_problem(exchange, api::protocol_problem(error, detail));
}

void RestHandler::add_position(http::Exchange& exchange, const service::Position& position) {
  http::Response& response = exchange.response;
  state_of(exchange).term = position.term;
  if (position.term) response.add_header("Multiraft-Term", position.term.value);
  if (position.index) response.add_header("Multiraft-Index", position.index.value);
  if (position.leader) response.add_header("Multiraft-Leader", position.leader.value);
}

void RestHandler::fail(http::Exchange& exchange, const service::Error& error, NodeId leader) {
  if (error.code == StatusCode::kWrongNode) return redirect(exchange, error, leader);
  fill_problem(exchange, api::status_problem(error, leader, is_safe(exchange.method)));
}

void RestHandler::refuse_with(http::Exchange& exchange, const api::Problem& problem) {
  fill_problem(exchange, problem);
  exchange.finish();
}

void RestHandler::forward(http::ExchangePtr exchange, const service::Error& error) {
  std::vector<std::string> servers = redirect_locations(error.members, exchange->target,
                                                        exchange->host, exchange->local_address());
  const std::shared_ptr<client::Request> request = state_of(*exchange).forward;
  const bool is_keyspace = api::is_keyspace(api::find_route(exchange->target).resource);
  std::shared_ptr<MemoryBudget> budget = exchange->budget();
  forwarder_.ask(std::move(budget), std::move(servers), request, is_keyspace,
                 [this, is_keyspace, exchange = std::move(exchange)](
                     const Result<client::Response>& response) mutable {
                   if (exchange->is_abandoned()) return;
                   if (is_keyspace) {
                     if (api::is_not_there(response) && serve_later(exchange)) return;
                     if (is_sent_elsewhere(response)) {
                       return refuse_with(*exchange, range_not_found());
                     }
                     exchange->response.clear();  // The other node adds the header for the range.
                   }
                   pass_on(*exchange, response);
                   exchange->finish();
                 });
}

void RestHandler::redirect(http::Exchange& exchange, const service::Error& error, NodeId leader) {
  if (!leader && error.leader) {
    leader = error.leader;
    exchange.response.add_header("Multiraft-Leader", leader.value);
  }
  api::Problem problem = api::status_problem(error, leader, is_safe(exchange.method));
  // Requests for a key are forwarded, unless the sender wants to know the location.
  if (config_.redirect || api::is_keyspace(api::find_route(exchange.target).resource)) {
    const std::string location =
        redirect_location(error.members, exchange.target, exchange.host, exchange.local_address());
    if (!location.empty()) {
      exchange.response.add_header("Location", location);
      problem.status = 307;
    }
  }
  fill_problem(exchange, problem);
}

}  // namespace multiraft::rest
