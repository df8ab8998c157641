#include "rest/rest_handler.h"

#include <algorithm>

#include "base/coverage.h"
#include "base/range_groups.h"
#include "rest/accept.h"
#include "rest/request_cost.h"
#include "rest/safeguards.h"
#include "rest/time_limits.h"
#include "rest/watch/position_text.h"

namespace multiraft::rest {
namespace {

/// Enough for every request whose body is unused or a short list.
constexpr size_t kSmallBodyBytesMax = 64 * limits::kKiB;

/// The version of an old cluster rises within a few election timeouts after its last node has
/// started. A request waits that long, as it would for a leader.
constexpr int64_t kVersionWaitNs = 5 * env::kSecond;
constexpr int64_t kVersionLookNs = 100 * env::kMillisecond;

size_t bytes_max_of(Body body) {
  if (body == Body::kJsonValues) return limits::kHttpBodyBytesMax;
  if (body == Body::kJsonPosition) return kLongPositionBytesMax + limits::kKiB;
  if (body == Body::kValue) return limits::kValueBytesMax;
  if (body == Body::kBackup) return limits::kProposalBytesMax;
  return body == Body::kJsonList ? 4 * limits::kMiB : kSmallBodyBytesMax;
}

/// What the query asks this node to do if the keys or the group are on another node.
enum class Preference : uint8_t { kNone, kForward, kRedirect };

/// Removes "forward=1" or "redirect=1" where the route accepts it. Then the query of `path` points
/// into `rest`, the target without it.
Preference take_preference(std::string_view target, bool is_secure, RouteMatch& path,
                           std::string& rest) {
  if (path.query.empty()) return Preference::kNone;
  const bool is_keyspace = path.family().subject == Subject::kKeyspace;
  Preference preference = Preference::kForward;
  if (is_keyspace || !take_parameter(target, "forward=1", rest)) {
    const bool forwards_unasked = is_keyspace || is_secure;
    if (!forwards_unasked || !take_parameter(target, "redirect=1", rest)) return Preference::kNone;
    preference = Preference::kRedirect;
  }
  const size_t question = rest.find('?');
  path.query =
      std::string_view(rest).substr(question == std::string::npos ? rest.size() : question + 1);
  return preference;
}

Forwarding choose_forwarding(Preference preference, const RouteMatch& path,
                             const http::RequestHead& head, const Context& context) {
  if (path.family().is_coordinated_here()) return Forwarding::kByRouter;
  if (preference == Preference::kRedirect) return Forwarding::kNone;
  const Subject subject = path.family().subject;
  if (subject == Subject::kKeyspace) return Forwarding::kByRouter;
  // Clients drop their credentials when they follow a redirect to another node, so a secure node
  // forwards by default, unless another node has forwarded the request already.
  const bool is_default =
      context.options.security != nullptr && path.has_group && head.forwarded_for.empty();
  if (preference == Preference::kNone && !is_default) return Forwarding::kNone;
  return subject == Subject::kGroupKeys ? Forwarding::kByRouter : Forwarding::kOverHttp;
}

/// What a request keeps of its head while it waits: the target, its keys, and the conditions.
size_t copied_bytes_of(const http::RequestHead& head) {
  size_t bytes = 3 * head.target.size();
  for (const std::string_view line : head.if_match) bytes += line.size();
  for (const std::string_view line : head.if_none_match) bytes += line.size();
  return bytes;
}

/// The parent budget refuses only these. An operator needs the others to relieve the node.
bool uses_keys(const Family& family) {
  return family.subject != Subject::kCluster && family.counted_as != RouteClass::kManagement;
}

bool is_key_request(const Family& family) {
  return family.counted_as == RouteClass::kKeyValue ||
         family.counted_as == RouteClass::kKeyValueV1 || family.counted_as == RouteClass::kWatch ||
         family.counted_as == RouteClass::kBundle;
}

bool is_small_write(const http::RequestHead& head) {
  return head.method != http::Method::kGet && head.method != http::Method::kHead && !head.chunked &&
         admission::ParentBudget::is_small_write(head.content_length.value_or(0));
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
  add_cluster(*exchange);
  RouteMatch path = match_route(head.method, head.target);
  RequestState& state = state_of(*exchange);
  // The 503 of a node that is not ready is an answer to the probe, not a failure.
  if (path.family().counted_as != RouteClass::kProbe) state.failures = &failures_;
  std::string target;
  const Preference preference = take_preference(head.target, gate_.has_value(), path, target);
  if (preference == Preference::kForward) exchange->target = target;
  if (const auto problem = admit(*exchange, path, head)) return send_problem(*exchange, *problem);
  state.forwarding = choose_forwarding(preference, path, head, context_);
  if (!gate_) return dispatch(std::move(exchange), path, head, body);

  gate_->pass(*exchange, head, body);
  // A node that forwards a request has replaced the key already.
  if (!state.user || !state.forwarded_for.empty() ||
      !is_idempotency_key(head.idempotency_key.value_or(""))) {
    return dispatch(std::move(exchange), path, head, body);
  }
  const std::string key = auth::key_of_user(state.user->name, *head.idempotency_key);
  http::RequestHead with_own_key = head;
  with_own_key.idempotency_key = key;
  dispatch(std::move(exchange), path, with_own_key, body);
}

void RestHandler::dispatch(http::ExchangePtr exchange, const RouteMatch& path,
                           const http::RequestHead& head, std::string_view body) {
  RequestState& state = state_of(*exchange);
  state.context = &context_;
  if (context_.service.version_wait() && !works_at_any_version(*path.route)) {
    return postpone(std::move(exchange), path, head, body);
  }
  if (head.idempotency_key) add_time(*exchange);
  const RequestCost cost = cost_of_request(*path.route, body.size());
  if (cost.work > 0 && path.route->takes == Body::kJsonValues) {
    const Status room = context_.router.check_backlog(*state.account, state.group);
    if (!room) return send_problem(*exchange, api::overloaded(room.message()));
  }
  admission::Scheduler& scheduler = context_.router.scheduler();
  if (cost.work == 0 || scheduler.try_run([&] { admission::Meter::count(cost.work); })) {
    if (cost.parsed_bytes > 0 && !hold_bytes(*exchange, cost.parsed_bytes)) return;
    return call_handler(std::move(exchange), path, head, body);
  }
  auto request = std::make_unique<WaitingRequest>(path, head, body);
  Result<admission::Charge> memory = state.account->charge(request->bytes());
  if (!memory) return send_problem(*exchange, api::overloaded(memory.status().message()));
  auto resume = [this, cost, exchange = std::move(exchange), request = std::move(request),
                 memory = std::move(*memory)](const Status& status) mutable {
    if (exchange->is_abandoned()) return;  // Then this object may be gone, too.
    const RouteMatch& match = request->path();
    if (!status && !match.family().is_vital()) {
      return send_problem(*exchange, api::overloaded(status.message()));
    }
    memory.reset();
    if (cost.parsed_bytes > 0 && !hold_bytes(*exchange, cost.parsed_bytes)) return;
    admission::Meter::count(cost.work);
    (void)parse_query(match);  // admit() has checked it.
    call_handler(std::move(exchange), match, request->head(), request->body());
  };
  scheduler.enqueue(*state.account, cost.queue, std::move(resume));
}

struct RestHandler::Postponed {
  http::ExchangePtr exchange;
  std::unique_ptr<WaitingRequest> request;
  admission::Charge memory;
  env::MonotonicTime until;
};

void RestHandler::postpone(http::ExchangePtr exchange, const RouteMatch& path,
                           const http::RequestHead& head, std::string_view body) {
  const admission::Account& account = *state_of(*exchange).account;
  auto request = std::make_unique<WaitingRequest>(path, head, body);
  Result<admission::Charge> memory = account.charge(request->bytes());
  if (!memory) return send_problem(*exchange, api::overloaded(memory.status().message()));
  const env::MonotonicTime now = context_.env.clock().now();
  env::MonotonicTime until =
      now + std::min(kVersionWaitNs, account.leader_wait_ns().value_or(kVersionWaitNs));
  // At the timeout itself, the client would be told that the outcome is unknown.
  if (const auto timeout = state_of(*exchange).respond_by) {
    until = std::min(until, now + (*timeout - now) / 2);
  }
  resume_later(std::make_unique<Postponed>(
      Postponed{std::move(exchange), std::move(request), std::move(*memory), until}));
}

void RestHandler::resume_later(std::unique_ptr<Postponed> postponed) {
  const int64_t left_ns = postponed->until - context_.env.clock().now();
  auto resume = [this, is_last = left_ns <= kVersionLookNs, late = std::move(postponed)]() mutable {
    if (late->exchange->is_abandoned()) return;  // Then this object may be gone, too.
    if (std::optional<std::string> wait = context_.service.version_wait()) {
      if (!is_last) return resume_later(std::move(late));
      return send_error(*late->exchange, {StatusCode::kUnsupported, std::move(*wait)});
    }
    const WaitingRequest& request = *late->request;
    late->memory.reset();
    (void)parse_query(request.path());  // admit() has checked it.
    dispatch(std::move(late->exchange), request.path(), request.head(), request.body());
  };
  context_.forwarder.after(std::clamp<int64_t>(left_ns, 0, kVersionLookNs), std::move(resume));
}

std::string RestHandler::parse_query(const RouteMatch& path) {
  const bool is_v1 = path.route->path.starts_with("/v1/");
  const bool ignores_unknown = !is_v1 && is_safe(path.route->method);
  if (ignores_unknown && path.family().subject != Subject::kGroupKeys) return {};
  // A misspelled parameter would silently weaken the request. Reads of the short routes are the
  // exception, because they are linearizable by default, and browsers add parameters against
  // caches.
  return query_.parse(path.query, path.route->query, ignores_unknown);
}

void RestHandler::call_handler(http::ExchangePtr exchange, const RouteMatch& path,
                               const http::RequestHead& head, std::string_view body) {
  RequestState& state = state_of(*exchange);
  if (state.forwarding == Forwarding::kOverHttp) {
    // The copy counts as memory until the group here, or another node, has taken the request.
    if (!exchange->hold(body.size())) {
      return send_problem(*exchange, api::overloaded("too many bytes of requests are waiting"));
    }
    state.forward = request_to_forward(head, exchange->target, body, exchange->request_id);
  }
  Call call{std::move(exchange), head, body, path, query_, state.caller(), context_};
  path.route->handler(call);
}

bool RestHandler::wants_body(const http::RequestHead& head) {
  return match_route(head.method, head.target).is_found() &&
         hosts_.allows(head, /*is_tls=*/gate_.has_value()) && !check_cluster(head) &&
         !hosts_.is_cross_site(head, /*is_tls=*/gate_.has_value());
}

bool RestHandler::admits_sender(const http::RequestHead& head, const env::Peer& peer) {
  if (!gate_) return true;
  const RouteMatch path = match_route(head.method, head.target);
  return path.is_found() && !gate_->judge(path, head, peer).problem;
}

std::shared_ptr<const auth::User> RestHandler::user_of(const RouteMatch& path,
                                                       const http::RequestHead& head,
                                                       const env::Peer& peer) const {
  return gate_ && path.is_found() ? gate_->judge(path, head, peer).user : nullptr;
}

Result<std::shared_ptr<MemoryBudget>> RestHandler::share_for_body(const http::RequestHead& head,
                                                                  const env::Peer& peer) {
  const RouteMatch path = match_route(head.method, head.target);
  const std::shared_ptr<const auth::User> user = user_of(path, head, peer);
  admission::Accounts& accounts = context_.router.accounts();
  const admission::Account account = user ? accounts.for_user(user->name) : accounts.for_client();
  admission::ParentBudget* const parent = context_.router.parent_budget();
  const bool is_large = head.chunked || head.content_length.value_or(0) >= kChargedBytesMin;
  if (parent != nullptr && is_large && uses_keys(path.family()) &&
      !parent->has_room_for(account.tenant())) {
    return admission::no_memory();
  }
  return account.memory();
}

// The node cannot distinguish clients without credentials, so they have no share. Another node
// reuses its connections for all users, and divides them itself.
Result<std::shared_ptr<const void>> RestHandler::place_for_connection(const http::RequestHead& head,
                                                                      const env::Peer& peer) {
  if (!gate_ || peer.is_node) return std::shared_ptr<const void>();
  const RouteMatch path = match_route(head.method, head.target);
  const auto user = path.family().is_vital() ? nullptr : user_of(path, head, peer);
  if (user == nullptr) return std::shared_ptr<const void>();
  if (auto place = connections_.take_shared(context_.router.accounts().for_user(user->name))) {
    return place;
  }
  return Status(StatusCode::kOverloaded,
                "this node keeps its last connections for users who have few: close some "
                "connections of this user, or use another node");
}

std::string_view RestHandler::cluster() {
  if (!cluster_.empty()) return cluster_;
  if (const ClusterId id = context_.service.cluster()) {
    cluster_ = to_string(id);
    cluster_header_ = "Multiraft-Cluster: " + cluster_ + "\r\n";
  }
  return cluster_;
}

void RestHandler::add_cluster(http::Exchange& exchange) {
  if (!exchange.is_bundled() && !cluster().empty()) {
    exchange.response.headers.append(cluster_header_);
  }
}

std::optional<api::Problem> RestHandler::check_cluster(const http::RequestHead& head) {
  if (head.cluster.empty() || head.cluster == cluster()) return std::nullopt;
  return cluster_.empty() ? api::no_cluster_yet() : api::wrong_cluster(cluster_);
}

std::optional<api::Problem> RestHandler::admit(http::Exchange& exchange, const RouteMatch& path,
                                               const http::RequestHead& head) {
  const Family family = path.family();
  exchange.route = static_cast<size_t>(family.counted_as);
  if (auto problem = check_cluster(head)) {
    // An earlier attempt of a retry may have reached the right cluster.
    (void)take_retry_fields(head, state_of(exchange));
    return problem;
  }
  if (!hosts_.allows(head, exchange.peer().is_tls)) return api::unknown_host();
  if (path.has_group) state_of(exchange).group = path.group;
  if (path.has_group) exchange.response.add_header("Multiraft-Group", path.group.value);
  switch (path.result) {
    case RouteMatch::Result::kFound:
      break;
    case RouteMatch::Result::kNoSuchPath:
      return api::no_such_path(std::string(path.detail));
    case RouteMatch::Result::kBadTarget:
      return api::bad_request(std::string(path.detail));
    case RouteMatch::Result::kWrongMethod:
      exchange.response.add_header("Allow", path.detail);
      return api::method_not_allowed(path.detail);
  }
  state_of(exchange).route = path.route;
  // This comes before all refusals, because they depend on whether the request is a retry.
  if (auto problem = take_retry_fields(head, state_of(exchange))) return problem;
  if (exchange.is_bundled() && family.counted_as != RouteClass::kKeyValueV1) {
    return api::bad_request(
        "a bundle can carry only reads and writes of keys below /v1: send this request on its own");
  }
  state_of(exchange).is_event_source =
      path.route->path.ends_with("/watch") && accepts_events(head.accept);
  state_of(exchange).is_unrestricted = !gate_;
  if (auto problem = gate_ ? gate_->admit(exchange, path, head) : std::nullopt) return problem;
  admission::Deadline deadline;
  if (auto problem = take_time_limits(head, family, exchange, deadline)) return problem;
  open_account(exchange, deadline);
  if (is_range_group(path.group) && family.subject == Subject::kGroupKeys) {
    return api::range_is_no_group(path.group);
  }
  if (hosts_.is_cross_site(head, exchange.peer().is_tls)) {
    MR_COVERAGE("write of another site's page refused");
    return api::cross_site(head.origin, head.host);
  }
  if (auto problem = unobeyed_safeguard(*path.route, head)) return problem;
  if (std::string wrong = parse_query(path); !wrong.empty()) {
    return api::bad_request(std::move(wrong));
  }
  if (auto* parent = context_.router.parent_budget();
      parent && uses_keys(family) && !is_small_write(head)) {
    const Status admitted = parent->admit(state_of(exchange).account->tenant());
    if (!admitted) return api::overloaded(admitted.message());
  }
  return family.is_vital() ? std::nullopt : take_place(exchange, family, head);
}

std::optional<api::Problem> RestHandler::take_place(http::Exchange& exchange, const Family& family,
                                                    const http::RequestHead& head) {
  RequestState& state = state_of(exchange);
  admission::Quota& requests =
      is_key_request(family) ? context_.key_requests : context_.other_requests;
  state.place = requests.take(*state.account);
  if (state.place && !state.account->memory()->exhausted() &&
      exchange.hold(copied_bytes_of(head))) {
    return std::nullopt;
  }
  MR_COVERAGE("request refused by overload");
  // The refusal may wait long for a client that does not read, and needs no place meanwhile.
  if (std::exchange(state.place, {})) return api::overloaded(admission::no_memory().message());
  return api::overloaded(
      "too many requests are in progress: retry in a moment, and send fewer at once");
}

void RestHandler::open_account(http::Exchange& exchange, const admission::Deadline& deadline) {
  RequestState& state = state_of(exchange);
  admission::Accounts& accounts = context_.router.accounts();
  state.account =
      state.user ? accounts.for_user(state.user->name, deadline) : accounts.for_client(deadline);
  exchange.charge_to(state.account->memory());
}

void RestHandler::refuse(http::Exchange& exchange, const http::RequestHead* head,
                         http::ProtocolError error, std::string_view detail) {
  add_cluster(exchange);
  if (error == http::ProtocolError::kOtherMachine && other_machines_.admits()) {
    other_machines_.warn("client on another machine refused",
                         {{"from", exchange.remote_address()}, {"reason", std::string(detail)}});
  }
  if (head != nullptr && (error == http::ProtocolError::kTooManyConnections ||
                          error == http::ProtocolError::kOtherMachine)) {
    // These refusals must stay cheap, so the request is not examined any further.
    (void)take_retry_fields(*head, state_of(exchange));
  } else if (head != nullptr) {
    RouteMatch path = match_route(head->method, head->target);
    std::string target;
    take_preference(head->target, gate_.has_value(), path, target);
    // If the request is wrong in other ways, report that instead.
    if (const auto problem = admit(exchange, path, *head)) return fill_problem(exchange, *problem);
    if (error == http::ProtocolError::kBodyTooLarge && path.route->takes == Body::kValue) {
      return fill_problem(exchange, api::value_too_large());
    }
  }
  fill_problem(exchange, api::protocol_problem(error, detail));
}

void RestHandler::time_out(http::Exchange& late, http::Exchange& substitute) {
  fill_timed_out(late, substitute);
}

}  // namespace multiraft::rest
