#include "etcd/port/store_port.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "admission/controller.h"
#include "env/peer.h"
#include "etcd/port/drain_rule.h"
#include "etcd/port/gateway.h"
#include "grpc/refusal.h"

namespace multiraft::etcd {
namespace {

constexpr int64_t kListenAgainNs = env::kSecond;
/// For the first bytes of a connection, and for one that is refused. It is fixed, because the
/// sender and its distance are not known yet.
constexpr int64_t kArrivalNs = 10 * env::kSecond;
/// A new port is often open before its replica. Connections that were relayed meanwhile would be
/// closed a moment later, and those that a replica far behind has accepted would time out.
constexpr int64_t kReplicaWaitNs = 2 * env::kSecond;
constexpr int64_t kForeverNs = INT64_MAX / 2;
constexpr int64_t kRelayConnectNs = 2 * env::kSecond;
constexpr int64_t kRelayCheckNs = env::kSecond;
constexpr int64_t kLimitWarningNs = 60 * env::kSecond;
/// How long running calls may take when the node stops.
constexpr int64_t kStopDrainNs = 3 * env::kSecond;
/// The same when clients move to another member. A write may wait for admission and then time out,
/// and its client must get that response instead of a closed connection.
constexpr int64_t kMoveDrainNs = 15 * env::kSecond;
/// The buffers of a TLS session.
constexpr size_t kTlsSessionBytes = size_t{32} * 1024;

constexpr std::string_view kStoppedText = "etcdserver: server stopped";
constexpr std::string_view kNeedsTlsText =
    "this store admits only clients with TLS and a certificate of its client_ca";
constexpr std::string_view kNeedsAuthorityText =
    "the store admits nobody: on a secure cluster it needs the setting client_ca";
constexpr std::string_view kNeedsSecurityText =
    "the store admits nobody on this node: it has a client_ca, and the node has no -security_dir";
constexpr std::string_view kOtherMachineText =
    "the node needs no credentials, so it serves only its own machine; start it with "
    "-security_dir or -insecure";

std::shared_ptr<admission::Share> share_of(const SharedPortState& shared_state, GroupId store,
                                           std::shared_ptr<admission::Supply> supply,
                                           admission::Resource resource) {
  return std::make_shared<admission::Share>(
      std::move(supply), admission::ShareRule{.tenant_divisor = 2, .reserve_divisor = 4},
      shared_state.options.admission().tenants()->of_store(store), resource);
}

/// True if more bytes might make `bytes` begin with `start`.
bool is_short_of(std::string_view bytes, std::string_view start) {
  return bytes.size() < start.size() && start.starts_with(bytes);
}

}  // namespace

StorePort::StorePort(SharedPortState& shared_state, env::Executor& executor, PortSettings settings,
                     grpc::Service* service)
    : shared_state_(shared_state),
      executor_(executor),
      settings_(std::move(settings)),
      scheduler_(shared_state.options.admission().scheduler_of(executor)),
      descriptors_(share_of(shared_state, settings_.group, shared_state.descriptors,
                            admission::Resource::kConnections)),
      memory_(share_of(shared_state, settings_.group, shared_state.memory,
                       admission::Resource::kMemory)),
      service_(service),
      rate_limit_(shared_state.env.clock(), shared_state.limited_calls),
      memory_gate_(rate_limit_, shared_state.options.admission().parent(), memory_->tenant()),
      insecure_calls_(memory_gate_, shared_state.mode == security::Mode::kPermissive &&
                                            settings_.client_ca.empty()
                                        ? &shared_state.insecure_calls
                                        : nullptr),
      health_(executor, shared_state.env.clock(), insecure_calls_),
      listener_descriptor_(descriptors_) {
  if (settings_.client_ca.empty()) {
    if (shared_state_.mode == security::Mode::kStrict) closed_because_ = kNeedsAuthorityText;
  } else if (shared_state_.mode == security::Mode::kOff) {
    closed_because_ = kNeedsSecurityText;
  } else {
    tenant_ = security::TenantGate::make_tenant("etcd " + std::to_string(settings_.port),
                                                settings_.client_ca);
  }
  rate_limit_.set_service(service);
  rate_limit_.set_rate(settings_.requests_per_s);
  if (service == nullptr || service->is_starting()) {
    wait_timer_ = executor_.run_at(shared_state_.env.clock().now() + kReplicaWaitNs,
                                   [this] { end_waiting(); });
  }
  listen();
}

StorePort::~StorePort() {
  listener_.reset();
  while (!arrivals_.empty()) take_arrival(arrivals_.begin()->first);
  close_clients(Kind::kAny);
  for (const env::TimerId timer : {listen_timer_, wait_timer_, relay_timer_}) {
    executor_.cancel(timer);
  }
  report({});
  MutexLock lock(shared_state_.mutex);
  shared_state_.refused_at.erase(settings_.group);
}

void StorePort::set_rate(uint32_t requests_per_s) {
  settings_.requests_per_s = requests_per_s;
  rate_limit_.set_rate(requests_per_s);
}

void StorePort::set_service(grpc::Service* service) {
  if (service != service_) close_clients(Kind::kLocal);
  service_ = service;
  rate_limit_.set_service(service);
  if (service == nullptr) return;
  drain_clients(hands_over() ? Kind::kLocal : Kind::kRelayed, kMoveDrainNs);
  if (wait_timer_ == 0 || service->is_starting()) return;
  // Not from within: the caller may not be ready for calls yet.
  executor_.cancel(wait_timer_);
  wait_timer_ = executor_.run_at(shared_state_.env.clock().now(), [this] { end_waiting(); });
}

/// A replica answers a write only when it has applied it. So one that is behind, or is being
/// removed, passes its clients on to the other members.
bool StorePort::hands_over() const {
  return service_->hands_over() && !shared_state_.options.relay_hosts(settings_.group).empty();
}

void StorePort::drain(std::shared_ptr<void> token) {
  is_draining_ = true;
  listener_.reset();
  executor_.cancel(std::exchange(listen_timer_, 0));
  while (!arrivals_.empty()) take_arrival(arrivals_.begin()->first);
  drain_clients(Kind::kAny, kStopDrainNs);
  if (!clients_.empty()) drain_token_ = std::move(token);
}

// -- The listener.

void StorePort::listen() {
  const std::vector<uint16_t>& reserved = shared_state_.options.reserved_ports;
  if (std::find(reserved.begin(), reserved.end(), settings_.port) != reserved.end()) {
    return report("this is the node's -raft or -api port; give the store or the node another one");
  }
  Status status(StatusCode::kUnavailable, "no file descriptor is left; raise the node's limit");
  if (listener_descriptor_.resize(1)) {
    auto listener = shared_state_.env.network().listen(
        executor_, {shared_state_.options.host, settings_.port},
        [this](std::unique_ptr<env::Stream> stream) { accept(std::move(stream)); });
    status = listener.status();
    if (listener) listener_ = std::move(*listener);
  }
  if (status) return report(std::string(closed_because_));
  report("cannot open the port, and will retry: " + status.message());
  listen_timer_ =
      executor_.run_at(shared_state_.env.clock().now() + kListenAgainNs, [this] { listen(); });
}

void StorePort::report(const std::string& problem) {
  if (std::exchange(problem_, problem) == problem) return;
  const std::string group = std::to_string(settings_.group.value);
  const std::string port = std::to_string(settings_.port);
  if (!problem.empty()) {
    shared_state_.env.event_log().warn("etcd store is not served",
                                       {{"group", group}, {"port", port}, {"reason", problem}});
  }
  MutexLock lock(shared_state_.mutex);
  if (problem.empty()) {
    shared_state_.problems.erase(settings_.group);
  } else {
    shared_state_.problems[settings_.group] =
        "etcd store " + group + ", port " + port + ": " + problem;
  }
}

void StorePort::accept(std::unique_ptr<env::Stream> stream) {
  if (std::optional<Ticket> ticket = take_ticket()) {
    return arrive(std::move(*ticket), std::move(stream));
  }
  note_refusal();
  // Connections that say nothing must not keep others out.
  if (arrivals_.empty()) return;
  take_arrival(arrivals_.begin()->first);
  if (std::optional<Ticket> ticket = take_ticket()) arrive(std::move(*ticket), std::move(stream));
}

void StorePort::note_refusal() {
  shared_state_.refused_connections.fetch_add(1, std::memory_order_relaxed);
  const env::MonotonicTime now = shared_state_.env.clock().now();
  if (!warned_at_ || now - *warned_at_ >= kLimitWarningNs) {
    warned_at_ = now;
    shared_state_.env.event_log().warn(
        "etcd store has too many connections; raise the node's memory or its limit for open files",
        {{"group", std::to_string(settings_.group.value)},
         {"connections", std::to_string(clients_.size())}});
  }
  MutexLock lock(shared_state_.mutex);
  shared_state_.refused_at[settings_.group] = now;
}

std::optional<StorePort::Ticket> StorePort::take_ticket() {
  Ticket ticket{MemoryCharge(descriptors_), MemoryCharge(memory_)};
  const size_t bytes = grpc::kConnectionBytes + (tenant_ ? kTlsSessionBytes : 0);
  // Connections leave a third of the memory to their calls.
  MemoryCharge for_calls(memory_);
  if (!ticket.descriptors.resize(1) || !ticket.memory.resize(bytes) ||
      !for_calls.resize(memory_->used() / 2)) {
    return std::nullopt;
  }
  return ticket;
}

// -- The first bytes.

void StorePort::arrive(Ticket ticket, std::unique_ptr<env::Stream> stream) {
  if (is_draining_) return;  // Its TLS handshake has ended too late.
  const uint64_t id = ++last_id_;
  const env::TimerId timer = executor_.run_at(shared_state_.env.clock().now() + kArrivalNs,
                                              [this, id] { take_arrival(id); });
  arrivals_.emplace(id, Arrival{std::move(ticket), std::move(stream), {}, false, false, timer});
  read_first(id);
}

void StorePort::read_first(uint64_t id) {
  Arrival& arrival = arrivals_.at(id);
  const size_t known = arrival.first.size();
  arrival.first.resize(security::TenantGate::kFirstBytesMax);
  arrival.stream->read_some(std::span(arrival.first).subspan(known),
                            [this, id, known](const Result<size_t>& size) {
                              if (!size || *size == 0) return void(take_arrival(id));
                              arrivals_.at(id).first.resize(known + *size);
                              classify(id);
                            });
}

void StorePort::classify(uint64_t id) {
  Arrival& arrival = arrivals_.at(id);
  const env::Peer& peer = env::peer_of(*arrival.stream);
  if (tenant_ && !peer.is_tls && security::TenantGate::begins_tls(arrival.first)) {
    return shake_hands(take_arrival(id));
  }
  const std::string mark = relay_mark(settings_.group);
  if (!arrival.is_marked && arrival.first.starts_with(mark)) {
    arrival.is_marked = true;
    arrival.first.erase(0, mark.size());
  }
  if (is_short_of(arrival.first, mark) || is_short_of(arrival.first, grpc::kPrefaceStart)) {
    return read_first(id);
  }
  if (!shared_state_.env.network().admits(*arrival.stream)) {
    if (const env::MonotonicTime now = shared_state_.env.clock().now();
        now >= next_machine_warning_) {
      next_machine_warning_ = now + kLimitWarningNs;
      shared_state_.env.event_log().warn("client on another machine refused",
                                         {{"from", arrival.stream->remote_address()},
                                          {"group", std::to_string(settings_.group.value)},
                                          {"reason", std::string(kOtherMachineText)}});
    }
    return refuse(take_arrival(id), kOtherMachineText);
  }
  // A node is admitted only for a client that it has checked itself.
  const bool is_admitted = tenant_ ? peer.is_store_client || (peer.is_node && arrival.is_marked)
                                   : closed_because_.empty();
  if (!is_admitted) return refuse(take_arrival(id), tenant_ ? kNeedsTlsText : closed_because_);
  if (service_ != nullptr && (wait_timer_ == 0 || !service_->is_starting())) {
    return !arrival.is_marked && hands_over() ? relay(take_arrival(id)) : serve(take_arrival(id));
  }
  arrival.is_waiting = wait_timer_ != 0;
  if (arrival.is_waiting) return;
  arrival.is_marked ? void(take_arrival(id)) : relay(take_arrival(id));
}

StorePort::Arrival StorePort::take_arrival(uint64_t id) {
  Arrival arrival = std::move(arrivals_.extract(id).mapped());
  executor_.cancel(arrival.timer);
  return arrival;
}

void StorePort::end_waiting() {
  wait_timer_ = 0;
  std::vector<uint64_t> waiting;
  for (const auto& [id, arrival] : arrivals_) {
    if (arrival.is_waiting) waiting.push_back(id);
  }
  for (const uint64_t id : waiting) classify(id);
}

void StorePort::shake_hands(Arrival arrival) {
  shared_state_.gate->accept(tenant_, executor_, std::move(arrival.stream),
                             std::move(arrival.first),
                             if_alive(lifetime_, [this, ticket = std::move(arrival.ticket)](
                                                     std::unique_ptr<env::Stream> stream) mutable {
                               arrive(std::move(ticket), std::move(stream));
                             }));
}

// -- Connections.

void StorePort::refuse(Arrival arrival, std::string_view reason) {
  auto connection =
      grpc::make_refused_connection(std::move(arrival.stream), reason, gateway_refusal(reason));
  add_client({std::move(arrival.ticket), std::move(connection)}, arrival.first, kArrivalNs);
}

void StorePort::serve(Arrival arrival) {
  // A connection cannot refuse its own input, so it waits for its turn for any time.
  const admission::Account account(memory_, {.wait_ns = kForeverNs});
  const grpc::CallContext context{executor_, shared_state_.env.clock(), health_, scheduler_,
                                  account};
  auto connection = arrival.first.starts_with(grpc::kPrefaceStart)
                        ? grpc::make_connection(context, std::move(arrival.stream), kDrainRule)
                        : make_gateway_connection(context, *service_, *shared_state_.json_thread,
                                                  shared_state_.hosts, std::move(arrival.stream));
  add_client({std::move(arrival.ticket), std::move(connection)}, arrival.first, 0);
}

void StorePort::relay(Arrival arrival) {
  std::vector<std::string> hosts = shared_state_.options.relay_hosts(settings_.group);
  if (!arrival.ticket.descriptors.resize(2)) return note_refusal();
  if (hosts.empty()) {
    shared_state_.refused_connections.fetch_add(1, std::memory_order_relaxed);
    return;
  }
  const auto first = static_cast<ptrdiff_t>(shared_state_.env.random_u64() % hosts.size());
  std::rotate(hosts.begin(), hosts.begin() + first, hosts.end());
  const auto relay = std::make_shared<Relay>(
      settings_.group, std::move(arrival.stream), std::move(hosts),
      [this](const std::string& host, Relay::OnConnected done) { connect(host, std::move(done)); });
  ++relays_;
  shared_state_.relayed_connections.fetch_add(1, std::memory_order_relaxed);
  add_client({std::move(arrival.ticket), relay, relay.get()}, arrival.first, 0);
  if (relay_timer_ == 0) watch_relays();
}

/// TLS ends here, because the client expects a certificate for the host that it has asked for.
void StorePort::connect(const std::string& host, Relay::OnConnected done) {
  const env::Address address{host, settings_.port};
  // TCP takes one round trip, and TLS up to two more.
  const int64_t limit_ns = shared_state_.options.time_limit_ns(kRelayConnectNs, 3);
  if (tenant_) return shared_state_.gate->connect(executor_, address, limit_ns, std::move(done));
  shared_state_.env.network().connect(executor_, address, limit_ns, std::move(done));
}

/// A member that is frozen or cut off does not close its connections.
void StorePort::watch_relays() {
  relay_timer_ = 0;
  if (relays_ == 0) return;
  relay_timer_ = executor_.run_at(shared_state_.env.clock().now() + kRelayCheckNs, [this] {
    const std::vector<std::string> hosts = shared_state_.options.relay_hosts(settings_.group);
    for (const uint64_t id : clients_of(Kind::kRelayed)) {
      const Client& client = clients_.at(id);
      if (client.relay->host().empty()) continue;
      if (std::find(hosts.begin(), hosts.end(), client.relay->host()) == hosts.end()) {
        // The member may only be leaving, and then it can still finish its calls. A call takes one
        // round trip to the member, and two more if that has to forward it to the leader.
        close_after(id, shared_state_.options.time_limit_ns(kRelayCheckNs, 3));
        client.connection->drain();
      }
    }
    watch_relays();
  });
}

/// `lifetime_ns`: 0 for any time.
void StorePort::add_client(Client client, std::string_view first, int64_t lifetime_ns) {
  const uint64_t id = ++last_id_;
  const std::shared_ptr<grpc::Connection> connection = client.connection;
  clients_.emplace(id, std::move(client));
  if (lifetime_ns != 0) close_after(id, lifetime_ns);
  shared_state_.connections.fetch_add(1, std::memory_order_relaxed);
  connection->start(first, if_alive(lifetime_, [this, id] { remove_client(id); }));
}

void StorePort::remove_client(uint64_t id) {
  const auto removed = clients_.extract(id);
  if (!removed) return;
  executor_.cancel(removed.mapped().timer);
  shared_state_.connections.fetch_sub(1, std::memory_order_relaxed);
  if (clients_.empty()) drain_token_.reset();
  if (removed.mapped().relay == nullptr) return;
  --relays_;
  shared_state_.relayed_connections.fetch_sub(1, std::memory_order_relaxed);
}

void StorePort::close_after(uint64_t id, int64_t delay_ns) {
  Client& client = clients_.at(id);
  client.deadline = std::min(client.deadline, shared_state_.env.clock().now() + delay_ns);
  executor_.cancel(client.timer);
  client.timer = executor_.run_at(
      client.deadline, [this, id] { clients_.at(id).connection->close(kDrainRule.text); });
}

std::vector<uint64_t> StorePort::clients_of(Kind kind) const {
  std::vector<uint64_t> ids;
  for (const auto& [id, client] : clients_) {
    const Kind own = client.relay != nullptr ? Kind::kRelayed : Kind::kLocal;
    if (kind == Kind::kAny || kind == own) ids.push_back(id);
  }
  return ids;
}

void StorePort::close_clients(Kind kind) {
  for (const uint64_t id : clients_of(kind)) {
    if (clients_.contains(id)) clients_.at(id).connection->close(kStoppedText);
    // It may have been closing already, further up in this stack.
    remove_client(id);
  }
}

void StorePort::drain_clients(Kind kind, int64_t limit_ns) {
  for (const uint64_t id : clients_of(kind)) {
    close_after(id, limit_ns);
    clients_.at(id).connection->drain();
  }
}

}  // namespace multiraft::etcd
