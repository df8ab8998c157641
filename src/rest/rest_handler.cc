#include "rest/rest_handler.h"

#include <algorithm>

#include "base/coverage.h"
#include "base/range_groups.h"
#include "http/uri.h"
#include "rest/accept.h"
#include "rest/listing.h"
#include "rest/redirect.h"
#include "rest/safeguards.h"

namespace multiraft::rest {
namespace {

/// Enough for every request whose body is unused or a short list.
constexpr size_t kSmallBodyBytesMax = 64 * limits::kKiB;

size_t bytes_max_of(Body body) {
  if (body == Body::kJsonValues) return limits::kHttpBodyBytesMax;
  if (body == Body::kValue) return limits::kValueBytesMax;
  if (body == Body::kBackup) return limits::kProposalBytesMax;
  return body == Body::kJsonList ? 4 * limits::kMiB : kSmallBodyBytesMax;
}

/// What a client asks for in case that the keys are on another node.
enum class Wish : uint8_t { kNone, kForward, kRedirect };

/// Removes "forward=1" or "redirect=1" where the route accepts it. Then the query of `path` points
/// into `rest`, the target without it.
Wish take_wish(std::string_view target, bool is_secure, RouteMatch& path, std::string& rest) {
  if (path.query.empty()) return Wish::kNone;
  const bool is_keyspace = path.family().subject == Subject::kKeyspace;
  Wish wish = Wish::kForward;
  if (is_keyspace || !take_parameter(target, "forward=1", rest)) {
    const bool forwards_unasked = is_keyspace || is_secure;
    if (!forwards_unasked || !take_parameter(target, "redirect=1", rest)) return Wish::kNone;
    wish = Wish::kRedirect;
  }
  const size_t question = rest.find('?');
  path.query =
      std::string_view(rest).substr(question == std::string::npos ? rest.size() : question + 1);
  return wish;
}

/// What a request keeps of its head while it waits: the target, its keys, and the conditions.
size_t copied_bytes_of(const http::RequestHead& head) {
  size_t bytes = 3 * head.target.size();
  for (const std::string_view line : head.if_match) bytes += line.size();
  for (const std::string_view line : head.if_none_match) bytes += line.size();
  return bytes;
}

bool is_for_keyspace(http::Exchange& exchange) {
  return state_of(exchange).route->family.subject == Subject::kKeyspace;
}

}  // namespace

size_t RestHandler::body_bytes_max(const http::RequestHead& head) {
  // Every route accepts this much, so the route of most requests is only looked up in handle().
  if (!head.chunked && head.content_length.value_or(0) <= kSmallBodyBytesMax)
    return kSmallBodyBytesMax;
  const RouteMatch path = match_route(head.method, head.target);
  return bytes_max_of(path.is_found() ? path.route->takes : Body::kNone);
}

bool RestHandler::is_probe(const http::RequestHead& head) {
  return match_route(head.method, head.target).family().is_vital();
}

void RestHandler::handle(http::ExchangePtr exchange, const http::RequestHead& head,
                         std::string_view body) {
  RouteMatch path = match_route(head.method, head.target);
  RequestState& state = state_of(*exchange);
  // The 503 of a node that is not ready is an answer to the probe, not a failure.
  if (path.family().counted_as != RouteClass::kProbe) state.failures = &failures_;
  std::string target;
  const Wish wish = take_wish(head.target, gate_.has_value(), path, target);
  const bool is_keyspace = path.family().subject == Subject::kKeyspace;
  state.caller.forwarded = is_keyspace && wish == Wish::kRedirect;
  if (wish == Wish::kForward) exchange->target = target;
  if (!admit(*exchange, path, head)) return exchange->finish();
  if (!gate_) return dispatch(std::move(exchange), path, head, body, wish == Wish::kForward);

  gate_->pass(*exchange, head, body);
  // Clients drop their credentials when they follow a redirect to another node.
  const bool forwards = wish == Wish::kForward ||
                        (wish == Wish::kNone && path.has_group && head.forwarded_for.empty());
  // A node that forwards a request has replaced the key already.
  if (!state.caller.user || !state.forwarded_for.empty() ||
      !is_idempotency_key(head.idempotency_key.value_or(""))) {
    return dispatch(std::move(exchange), path, head, body, forwards);
  }
  const std::string key = auth::key_of_user(state.caller.user->name, *head.idempotency_key);
  http::RequestHead with_own_key = head;
  with_own_key.idempotency_key = key;
  dispatch(std::move(exchange), path, with_own_key, body, forwards);
}

void RestHandler::dispatch(http::ExchangePtr exchange, const RouteMatch& path,
                           const http::RequestHead& head, std::string_view body, bool forwards) {
  RequestState& state = state_of(*exchange);
  if (forwards) {
    // The copy counts as memory until the group here, or another node, has taken the request.
    if (!exchange->hold(body.size())) {
      return refuse_with(*exchange, api::overloaded("too many bytes of requests are waiting"));
    }
    state.forward = request_to_forward(head, exchange->target, body, exchange->request_id);
    state.send_on = &send_on_;
  }
  Call call{std::move(exchange), head, body, path, query_, state.caller};
  path.route->handler(*this, call);
}

bool RestHandler::wants_body(const http::RequestHead& head) {
  return match_route(head.method, head.target).is_found() && hosts_.allows(head.host) &&
         !hosts_.is_cross_site(head, /*is_tls=*/gate_.has_value());
}

bool RestHandler::admits_sender(const http::RequestHead& head, const env::Peer& peer) {
  if (!gate_) return true;
  const RouteMatch path = match_route(head.method, head.target);
  return path.is_found() && !gate_->judge(path, head, peer).problem;
}

bool RestHandler::admit(http::Exchange& exchange, const RouteMatch& path,
                        const http::RequestHead& head) {
  const Family family = path.family();
  exchange.route = static_cast<size_t>(family.counted_as);
  if (!hosts_.allows(head.host)) {
    fill_problem(exchange, api::unknown_host());
    return false;
  }
  if (path.has_group) state_of(exchange).group = path.group;
  if (path.has_group) exchange.response.add_header("Multiraft-Group", path.group.value);
  switch (path.result) {
    case RouteMatch::Result::kFound:
      break;
    case RouteMatch::Result::kNoSuchPath:
      fill_problem(exchange, api::no_such_path(std::string(path.detail)));
      return false;
    case RouteMatch::Result::kBadTarget:
      fill_problem(exchange, api::bad_request(std::string(path.detail)));
      return false;
    case RouteMatch::Result::kWrongMethod:
      exchange.response.add_header("Allow", path.detail);
      fill_problem(exchange, api::method_not_allowed(path.detail));
      return false;
  }
  state_of(exchange).route = path.route;
  state_of(exchange).is_event_source =
      path.route->path.ends_with("/watch") && accepts_events(head.accept);
  if (gate_ && !gate_->admit(exchange, path, head)) return false;
  if (is_range_group(path.group) && family.subject == Subject::kGroupKeys) {
    fill_problem(exchange, api::range_is_no_group(path.group));
    return false;
  }
  if (hosts_.is_cross_site(head, exchange.peer().is_tls)) {
    MR_COVERAGE("write of another site's page refused");
    fill_problem(exchange, api::cross_site());
    return false;
  }
  if (const std::optional<api::Problem> problem = unobeyed_safeguard(*path.route, head)) {
    fill_problem(exchange, *problem);
    return false;
  }
  const bool is_v1 = path.route->path.starts_with("/v1/");
  if (is_v1 || family.subject == Subject::kGroupKeys) {
    // Below /v1 a misspelled parameter is an error: it would silently weaken the request.
    if (std::string wrong = query_.parse(path.query, path.route->query, !is_v1); !wrong.empty()) {
      fill_problem(exchange, api::bad_request(std::move(wrong)));
      return false;
    }
  }
  if (!family.is_vital() &&
      (exchange.is_server_overloaded() || !exchange.hold(copied_bytes_of(head)))) {
    MR_COVERAGE("request refused by overload");
    fill_problem(exchange, api::overloaded(
                               "too many requests are waiting, or too many bytes are being held"));
    return false;
  }
  return true;
}

void RestHandler::refuse(http::Exchange& exchange, const http::RequestHead* head,
                         http::ProtocolError error, std::string_view detail) {
  if (head != nullptr) {
    RouteMatch path = match_route(head->method, head->target);
    std::string target;
    take_wish(head->target, gate_.has_value(), path, target);
    // If the request is wrong in other ways, report that instead.
    if (!admit(exchange, path, *head)) return;
    if (error == http::ProtocolError::kBodyTooLarge && path.route->takes == Body::kValue) {
      return fill_problem(exchange, api::value_too_large());
    }
  }
  fill_problem(exchange, api::protocol_problem(error, detail));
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
  std::vector<service::MemberAddress> members = error.members;
  std::stable_partition(members.begin(), members.end(),
                        [this](const auto& each) { return !router_.peers().is_silent(each.node); });
  std::vector<std::string> servers;
  for (const service::MemberAddress& member : members) {
    // The client of a secure node has not asked for this, and its Host may be that of a proxy.
    const std::string host = gate_ ? router_.peers().host_of(member.node) : exchange->host;
    std::string url =
        redirect_location({member}, exchange->target, host, exchange->local_address());
    if (!url.empty()) servers.push_back(std::move(url));
  }
  const std::shared_ptr<client::Request> request = state_of(*exchange).forward;
  if (gate_) name_sender(*exchange, *request);
  forwarder_.forwards.add();
  auto done = [is_secure = gate_.has_value(),
               exchange = std::move(exchange)](const Result<client::Response>& response) {
    if (exchange->is_abandoned()) return;
    if (is_secure && response && response->status == 307) {
      // The client would follow without its credentials.
      pass_on(*exchange,
              Status(StatusCode::kUnavailable, "it no longer leads or has the group; try again"));
    } else {
      pass_on(*exchange, response);
    }
    exchange->finish();
  };
  forwarder_.ask(router_.budget(), std::move(servers), request, std::move(done));
}

void RestHandler::redirect(http::Exchange& exchange, const service::Error& error, NodeId leader) {
  if (!leader && error.leader) {
    leader = error.leader;
    exchange.response.add_header("Multiraft-Leader", leader.value);
  }
  api::Problem problem = api::status_problem(error, leader, is_safe(exchange.method));
  // Requests for a key are forwarded, unless the sender wants to know the location.
  if (config_.redirect || is_for_keyspace(exchange)) {
    std::string location =
        redirect_location(error.members, exchange.target, exchange.host, exchange.local_address());
    if (!location.empty()) {
      if (exchange.peer().is_tls) location.replace(0, location.find(':'), "https");
      exchange.response.add_header("Location", location);
      problem.status = 307;
    }
  }
  fill_problem(exchange, problem);
}

}  // namespace multiraft::rest
