#include "http_clients.h"

#include <algorithm>
#include <utility>

#include "random_time.h"

namespace multiraft::sim {

HttpClients::HttpClients(Machines& machines)
    : machines_(machines),
      settings_(machines.settings()),
      random_(settings_.seed ^ 0x477b),
      executor_(machines.scheduler(), "http clients", false,
                std::make_shared<std::vector<env::SimExecutor*>>()) {
  manners_.splits = 0.3 * static_cast<double>(random_.below(3));
  manners_.framing = random_.chance(0.8) ? 0.6 : 0;
  manners_.mishaps = random_.chance(0.7) ? 0.03 : 0;
  Credential& root = add({.user = "admin", .role = Needs::Role::kAdmin, .is_permanent = true});
  if (settings_.users) root.token = kAdminToken;
}

HttpClients::~HttpClients() { executor_.halt(); }

Credential& HttpClients::add(Credential credential) {
  return credentials_.emplace_back(std::move(credential));
}

const Credential* HttpClients::draw_credential(bool must_be_rightful) {
  constexpr double kOverHttp = 0.7;
  if (!settings_.http || has_ended_ || !random_.chance(kOverHttp)) return nullptr;
  // The newest ones belong to guests, whose access is about to be withdrawn or has just been.
  if (!must_be_rightful && credentials_.size() > 2 && random_.chance(0.3)) {
    return &credentials_[credentials_.size() - 1 - random_.below(2)];
  }
  must_be_rightful = must_be_rightful || random_.chance(0.5);
  for (;;) {
    const Credential& drawn = credentials_[random_.below(credentials_.size())];
    const bool is_rightful = drawn.is_permanent && drawn.allows({Needs::Role::kWriter, {{}}});
    if (is_rightful || !must_be_rightful) return &drawn;
  }
}

// -- Requests.

void HttpClients::send(uint64_t node, const Credential& credential, Needs needs, HttpCall call) {
  if (random_.chance(0.5)) {
    // Some limits end while the request is on its way through a healthy cluster.
    const int64_t most_ns =
        random_.chance(0.2) ? 3 * env::kMillisecond : 3 * settings_.election_ns();
    call.timeout_ms = draw_ns(random_, 0, most_ns) / env::kMillisecond;
  }
  if (random_.chance(0.1)) {
    const int64_t wait_ms = draw_elections(random_, settings_, 1) / env::kMillisecond;
    call.headers += "Multiraft-Leader-Wait: " + std::to_string(wait_ms) + "\r\n";
  }
  HttpConnection* connection = &choose_connection(node, credential);
  if (random_.chance(call.body.empty() ? 0.1 : 0.4)) {
    for (uint64_t left = random_.between(1, 4); left > 0 && connection->takes_calls(); --left) {
      send_prelude(*connection, credential);
    }
  }
  if (!connection->takes_calls()) connection = &choose_connection(node, credential);
  send_on(*connection, credential, std::move(needs), std::move(call));
}

void HttpClients::send_alone(uint64_t node, const Credential& credential, Needs needs,
                             HttpCall call) {
  call.headers += "Connection: close\r\n";
  send_on(connect(node, credential, {}), credential, std::move(needs), std::move(call));
}

HttpCall HttpClients::watch(int64_t ns) {
  return {
      .target = "/v1/watch?prefix=", .headers = "Multiraft-Heartbeat: true\r\n", .stream_ns = ns};
}

/// The server reads differently behind a response that is ready at once, one that takes some time,
/// and a stream.
void HttpClients::send_prelude(HttpConnection& connection, const Credential& credential) {
  using Role = Needs::Role;
  const int64_t timeout_ms = settings_.election_ns() / env::kMillisecond;
  // A watch ends within half a second of a revocation, and otherwise hardly ever.
  if (random_.chance(credential.is_permanent ? 0.03 : 0.3)) {
    HttpCall call = watch(env::kSecond + settings_.election_ns());
    call.timeout_ms = timeout_ms;
    return send_on(connection, credential, {Role::kReader, {{}}}, std::move(call));
  }
  switch (random_.below(4)) {
    case 0:
      return send_on(connection, admin(), {Role::kAdmin},
                     {.target = "/v1/groups/1/backup",
                      .timeout_ms = timeout_ms,
                      .stream_ns = settings_.election_ns()});
    case 1:
      return send_on(connection, credential, {Role::kReader, {{"absent", "absent0"}}},
                     {.target = "/v1/kv/absent", .timeout_ms = timeout_ms});
    default:
      return send_on(connection, credential, {}, {.target = "/livez", .timeout_ms = 0});
  }
}

void HttpClients::send_on(HttpConnection& connection, const Credential& credential, Needs needs,
                          HttpCall call) {
  if (!credential.token.empty())
    call.headers += "Authorization: Bearer " + credential.token + "\r\n";
  call.done = [this, &credential, node = connection.node(), needs = std::move(needs),
               what = call.method + " " + call.target,
               done = std::move(call.done)](HttpResult result) mutable {
    if (result.response) {
      const std::string wrong = credential.judge(needs, node, result.began, *result.response);
      if (!wrong.empty()) machines_.violate(wrong + " (" + what + ")");
    }
    if (credential.must_be_refused(needs, node, result.began)) result.may_be_executed = false;
    if (done) done(result);
  };
  connection.send(std::move(call));
}

// -- Connections.

HttpConnection& HttpClients::connect(uint64_t node, const Credential& credential,
                                     HttpManners manners) {
  return connections_.emplace_back(machines_, executor_,
                                   credential.identity + ".c" + std::to_string(connections_.size()),
                                   node, manners, random_.next());
}

HttpConnection& HttpClients::choose_connection(uint64_t node, const Credential& credential) {
  std::erase_if(shared_, [](const HttpConnection* each) { return !each->takes_calls(); });
  for (HttpConnection* const each : shared_) {
    if (each->node() != node || each->identity() != credential.identity) continue;
    if (random_.chance(each->has_stream() ? 0.2 : 0.85)) return *each;
  }
  return *shared_.emplace_back(&connect(node, credential, manners_));
}

void HttpClients::process_ended(uint64_t node) {
  for (HttpConnection& each : connections_) {
    if (each.node() == node) each.expect_end();
  }
}

void HttpClients::check_deadlines() {
  for (HttpConnection& each : connections_) each.check_deadline();
}

void HttpClients::end() {
  has_ended_ = true;
  for (HttpConnection& each : connections_) {
    if (!each.has_ended()) each.close();
  }
}

bool HttpClients::are_released(std::string& missing) {
  // Each worker keeps the text of its last event for other watches. A small one is not counted.
  constexpr uint64_t kEventFramingBytes = 200;
  uint64_t event_bytes =
      std::max(settings_.value_bytes, settings_.large_value_bytes) + kEventFramingBytes;
  if (event_bytes < kChargedBytesMin) event_bytes = 0;
  for (const uint64_t id : machines_.serving()) {
    const http::ConnectionLoad load = machines_.node(id).front_door().load();
    const uint64_t request_bytes = machines_.node(id).work_memory().request_bytes;
    std::string tenants;
    for (const admission::TenantStats& tenant : machines_.node(id).stats().tenants) {
      if (tenant.memory_bytes > 0)
        tenants += "; " + tenant.label + ": " + std::to_string(tenant.memory_bytes);
    }
    const uint64_t kept_bytes = machines_.node(id).settings().workers * event_bytes;
    if (load.connections + load.backlog_bytes == 0 && request_bytes <= kept_bytes) continue;
    missing = "node " + std::to_string(id) + " has " + std::to_string(load.connections) +
              " connections, " + std::to_string(load.backlog_bytes) + " bytes of responses and " +
              std::to_string(request_bytes) + " bytes of requests" + tenants;
    return false;
  }
  return true;
}

}  // namespace multiraft::sim
