#include "rest/forwarder.h"

#include <algorithm>
#include <array>
#include <utility>

#include "api/problem.h"
#include "base/coverage.h"
#include "base/limits.h"
#include "client/endpoint.h"
#include "http/uri.h"
#include "rest/request_state.h"

namespace multiraft::rest {
namespace {

constexpr int64_t kConnectNs = 2 * env::kSecond;
/// Longer than the other node needs to give up. Only errors are read without a sink, and are short.
constexpr client::Connection::Limits kLimits{20 * env::kSecond, 10 * env::kSecond, limits::kMiB};
/// A read that another server could answer waits only this long for one that may hang.
constexpr int64_t kReadPatienceNs = 4 * env::kSecond;
/// The largest answer: a page or the reads of a transaction, plus one value of maximum size. JSON
/// needs up to six bytes for one.
constexpr size_t kBodyBytesMax = 6 * (limits::kValueBytesMax + 4 * limits::kMiB) + limits::kMiB;
constexpr size_t kChargeStepBytes = 64 * limits::kKiB;
/// If a server stops, its idle connections are closed. A request sent at that moment gets no
/// answer, so keep connections only briefly.
constexpr int64_t kIdleNs = 2 * env::kSecond;
/// If a server hangs, its connections are all in use until the requests on them time out. Others
/// wait this long for one of them, but not too many.
constexpr int64_t kWaitNs = 5 * env::kSecond;
constexpr size_t kWaitingPerServerMax = 4'096;

/// The header fields of an answer that are returned to the client.
constexpr std::array<std::string_view, 11> kPassedOn = {"Allow",
                                                        "Cache-Control",
                                                        "Content-Security-Policy",
                                                        "Location",
                                                        "Multiraft-Index",
                                                        "Multiraft-Leader",
                                                        "Vary",
                                                        "Multiraft-Term",
                                                        "Retry-After",
                                                        "X-Content-Type-Options",
                                                        "WWW-Authenticate"};

/// Response needs static text, so look up the content type among those that nodes use.
std::string_view known_type(std::string_view type) {
  for (const std::string_view known : {kJsonType, kTextType, std::string_view("text/plain"),
                                       std::string_view("application/problem+json")}) {
    if (type == known) return known;
  }
  return type.empty() ? std::string_view() : std::string_view("application/octet-stream");
}

}  // namespace

bool take_parameter(std::string_view target, std::string_view parameter, std::string& rest) {
  rest.clear();
  const size_t question = target.find('?');
  if (question == std::string_view::npos) return false;
  std::string_view query = target.substr(question + 1);
  bool found = false;
  std::string kept;
  while (!query.empty()) {
    const std::string_view each = query.substr(0, query.find('&'));
    query.remove_prefix(std::min(each.size() + 1, query.size()));
    if (each == parameter) {
      found = true;
      continue;
    }
    kept.append(kept.empty() ? "?" : "&").append(each);
  }
  if (found) rest.append(target.substr(0, question)).append(kept);
  return found;
}

std::shared_ptr<client::Request> request_to_forward(const http::RequestHead& head,
                                                    std::string target, std::string_view body,
                                                    std::string_view request_id) {
  auto request = std::make_shared<client::Request>();
  // Ask with GET, because the answer to a HEAD needs the length of the body.
  request->method =
      http::method_name(head.method == http::Method::kHead ? http::Method::kGet : head.method);
  request->target = std::move(target);
  request->body = body;
  if (!body.empty()) request->content_type = "application/octet-stream";
  if (!head.accept.empty()) request->fields.push_back({"Accept", std::string(head.accept)});
  request->fields.push_back({"X-Request-Id", std::string(request_id)});
  return request;
}

void Forwarder::ask(admission::Account account, std::vector<std::string> servers,
                    std::shared_ptr<const client::Request> request, Done done) {
  const uint64_t id = next_id_++;
  Call call(std::move(account));
  call.servers = std::move(servers);
  call.request = std::move(request);
  call.done = std::move(done);
  calls_.emplace(id, std::move(call));
  ask_next(id);
}

Forwarder::Server& Forwarder::server_at(const std::string& host) {
  return servers_.try_emplace(host, connections_max_).first->second;
}

/// TCP needs one round trip, and TLS up to two.
int64_t Forwarder::connect_limit_ns() const { return peers_.time_limit_ns(kConnectNs, 3); }

void Forwarder::ask_next(uint64_t id) {
  Call& call = calls_.at(id);
  give_place_back(call);
  if (call.next >= call.servers.size()) {
    return finish(id, Status(StatusCode::kUnavailable,
                             call.failures.empty() ? "no address is known" : call.failures));
  }
  const Result<client::Location> where = client::parse_location(call.servers[call.next++]);
  if (where) {
    call.host = where->address.to_string();
    return take_place(id);
  }
  call.failures = where.status().message();
  ask_next(id);
}

void Forwarder::take_place(uint64_t id) {
  Call& call = calls_.at(id);
  Server& server = server_at(call.host);
  if (server.connections.has_room_for(call.account)) {
    call.place = server.connections.take(call.account);
    return connect(id);
  }
  MR_COVERAGE("forwarded request waits for a connection");
  call.waits = true;
  if (server.waiting.size() >= kWaitingPerServerMax) return stop_waiting(id);
  server.waiting.push_back(id);
  after(kWaitNs, [this, id] { stop_waiting(id); });
}

void Forwarder::give_place_back(Call& call) {
  if (!std::exchange(call.place, {})) return;
  Server& server = server_at(call.host);
  if (server.waiting.empty()) return;
  const uint64_t next = server.waiting.front();
  Call& first = calls_.at(next);
  // A place of the reserve does not pass to a tenant that has many.
  if (!server.connections.has_room_for(first.account)) return;
  server.waiting.pop_front();
  first.waits = false;
  first.place = server.connections.take(first.account);
  // The caller may be in the middle of the call that ends, whose connection is put back before
  // this.
  executor_.post(if_alive(lifetime_, [this, next] { connect(next); }));
}

/// The request was not sent.
void Forwarder::stop_waiting(uint64_t id) {
  const auto found = calls_.find(id);
  if (found == calls_.end() || !found->second.waits) return;
  const std::string& host = found->second.host;
  std::erase(server_at(host).waiting, id);
  found->second.account.tenant().count_denial(admission::Resource::kConnections);
  finish(id, Status(StatusCode::kOverloaded,
                    std::to_string(connections_max_) + " requests to " + host +
                        " are in progress, and none of them got a response in time"));
}

void Forwarder::connect(uint64_t id) {
  Call& call = calls_.at(id);
  call.connection = take_idle(call.host);
  call.is_reused = call.connection != nullptr;
  if (call.is_reused) return send(id);
  env_.network().connect(
      executor_, *env::Address::parse(call.host), connect_limit_ns(),
      if_alive(lifetime_, [this, id](Result<std::unique_ptr<env::Stream>> stream) {
        connected(id, std::move(stream));
      }));
}

void Forwarder::connected(uint64_t id, Result<std::unique_ptr<env::Stream>> stream) {
  Call& call = calls_.at(id);
  if (!stream) {
    call.failures = stream.status().message();
    return ask_next(id);
  }
  call.connection =
      std::make_unique<client::Connection>(env_, executor_, std::move(*stream), call.host);
  send(id);
}

void Forwarder::send(uint64_t id) {
  Call& call = calls_.at(id);
  client::Connection::Limits patience = kLimits;
  if (call.request->method == "GET" && call.next < call.servers.size()) {
    patience.answer_ns = peers_.time_limit_ns(kReadPatienceNs, 2);
  }
  // The call outlives its connection, and therefore the sink.
  call.connection->exchange(
      *call.request, [&call](std::string_view bytes) { return take(call, bytes); }, patience,
      if_alive(lifetime_, [this, id](Result<client::Response> response) {
        answered(id, std::move(response));
      }));
}

bool Forwarder::take(Call& call, std::string_view bytes) {
  const size_t size = call.body.size() + bytes.size();
  call.too_long = size > kBodyBytesMax;
  if (!call.too_long && size >= kChargedBytesMin && size > call.charged_bytes) {
    // In growing steps, like the memory of the body itself.
    call.charged_bytes =
        std::min(std::max(2 * call.charged_bytes, size + kChargeStepBytes), kBodyBytesMax);
    call.charge.reset();
    call.charge = MemoryCharge::take(call.account.memory(), call.charged_bytes);
    call.too_long = call.charge == nullptr;
  }
  if (!call.too_long) call.body.append(bytes);
  return !call.too_long;
}

void Forwarder::answered(uint64_t id, Result<client::Response> response) {
  Call& call = calls_.at(id);
  if (call.too_long) {
    const bool safe = call.request->method == "GET";
    return finish(id, Status(safe ? StatusCode::kOverloaded : StatusCode::kUnknownOutcome,
                             "too many bytes of responses are waiting for their clients"));
  }
  const bool is_last = call.next == call.servers.size();
  if (!response && call.request->method == "GET" && (call.is_reused || !is_last)) {
    if (is_last) {
      MR_COVERAGE("kept connection to another node was closed");
      --call.next;  // Try the same server on a new connection.
    }
    server_at(call.host).idle.clear();
    call.body.clear();
    return ask_next(id);
  }
  if (response) {
    if (!call.body.empty()) response->body = std::move(call.body);
    // The answer may be read before the callback of the request's write has run, and until then the
    // connection looks unusable.
    Task put_back = [this, host = call.host, connection = std::move(call.connection)]() mutable {
      keep(host, std::move(connection));
    };
    executor_.post(if_alive(lifetime_, std::move(put_back)));
  }
  finish(id, std::move(response));
}

void Forwarder::finish(uint64_t id, Result<client::Response> response) {
  // This may run in a callback of the connection, which must not be destroyed in it.
  give_place_back(calls_.at(id));
  auto node = calls_.extract(id);
  node.mapped().charge.reset();  // The receiver counts the answer itself.
  node.mapped().done(std::move(response));
}

std::unique_ptr<client::Connection> Forwarder::take_idle(const std::string& host) {
  std::vector<Idle>& idle = server_at(host).idle;
  if (idle.empty()) return nullptr;
  Idle newest = std::move(idle.back());
  idle.pop_back();
  if (newest.connection->is_open() && env_.clock().now() - newest.since <= kIdleNs) {
    return std::move(newest.connection);
  }
  idle.clear();  // The others are older, so they are closed as well.
  return nullptr;
}

void Forwarder::keep(const std::string& host, std::unique_ptr<client::Connection> connection) {
  if (!connection->is_open()) return;
  std::vector<Idle>& idle = server_at(host).idle;
  if (idle.size() >= connections_max_) idle.erase(idle.begin());
  idle.push_back({env_.clock().now(), std::move(connection)});
  if (!std::exchange(closing_idle_, true)) after(kIdleNs, [this] { close_idle(); });
}

void Forwarder::close_idle() {
  const env::MonotonicTime now = env_.clock().now();
  closing_idle_ = false;
  for (auto& [host, server] : servers_) {
    std::erase_if(server.idle, [now](const Idle& each) { return now - each.since >= kIdleNs; });
    closing_idle_ |= !server.idle.empty();
  }
  std::erase_if(servers_, [](const auto& each) {
    const Server& server = each.second;
    return server.idle.empty() && server.connections.used() == 0 && server.waiting.empty();
  });
  if (closing_idle_) after(kIdleNs, [this] { close_idle(); });
}

std::unique_ptr<RemoteStream> Forwarder::open_stream(const admission::Account& account,
                                                     RemoteStream::Options options) {
  std::shared_ptr<const void> place = streams_.take_shared(account);
  if (place == nullptr) return nullptr;
  options.connect_limit_ns = connect_limit_ns();
  return std::make_unique<RemoteStream>(env_, executor_, std::move(options), std::move(place));
}

void Forwarder::after(int64_t ns, Task task) {
  executor_.run_at(env_.clock().now() + ns, if_alive(lifetime_, std::move(task)));
}

void Forwarder::stop() {
  lifetime_.end();
  held_.clear();
  calls_.clear();
  servers_.clear();
}

std::string forwarding_metrics(std::span<const keyspace::Router* const> routers,
                               std::span<const Forwarder* const> forwarders) {
  uint64_t forwards = 0;
  uint64_t retries = 0;
  for (const Forwarder* each : forwarders) forwards += each->forwards.value();
  for (const keyspace::Router* each : routers) {
    forwards += each->forwards();
    retries += each->retries();
  }
  const auto render = [](const std::string& name, const char* help, uint64_t count) {
    return "# HELP " + name + " " + help + "\n# TYPE " + name + " counter\n" + name + " " +
           std::to_string(count) + "\n";
  };
  return render("multiraft_router_forwards_total",
                "Requests, or parts of them, that were forwarded to another node", forwards) +
         render("multiraft_router_retries_total",
                "Requests, or parts of them, that were retried because they missed their range",
                retries);
}

void pass_on(http::Exchange& exchange, const Result<client::Response>& response) {
  if (!response) {
    const service::Error error{
        response.status().code(),
        "the node that the request was passed on to: " + std::string(response.status().message())};
    return fill_problem(exchange,
                        api::status_problem(error, NodeId(), http::is_safe(exchange.method)));
  }
  http::Response& answer = exchange.response;
  if (response->body.size() >= kChargedBytesMin) {
    answer.charge = MemoryCharge::take(exchange.budget(), response->body.size());
    if (!answer.charge) return fill_no_room(exchange);
  }
  answer.status = static_cast<uint16_t>(response->status);
  for (const std::string_view name : kPassedOn) {
    const std::string_view value = response->field(name);
    if (!value.empty()) answer.add_header(name, value);
  }
  answer.content_type = known_type(response->field("Content-Type"));
  answer.value = SharedBytes::copy_of(response->body);
}

}  // namespace multiraft::rest
