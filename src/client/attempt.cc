#include "client/attempt.h"

#include <algorithm>
#include <utility>

#include "client/fields.h"
#include "client/policy.h"
#include "client/problem.h"
#include "security/client_network.h"

namespace multiraft::client {
namespace {

constexpr const char* kRequestIdField = "X-Request-Id";
constexpr const char* kClusterField = "Multiraft-Cluster";
constexpr const char* kTimeoutField = "Multiraft-Timeout";
constexpr const char* kAuthorizationField = "Authorization";

Access with_shared_state(Access access) {
  if (!access.nodes) access.nodes = std::make_shared<NodeMemory>();
  if (!access.cluster) access.cluster = std::make_shared<ClusterPin>("", access.endpoints);
  return access;
}

/// A node sends these refusals before it has taken the id from the request.
bool is_refusal_of_head(const Response& response) {
  const std::string_view code = problem_code(response);
  return code == "malformed_http" || code == "target_too_long" || code == "header_too_large" ||
         code == "bad_expectation" || code == "timeout" || code == "too_many_connections";
}

}  // namespace

AttemptContext::AttemptContext(env::Environment& environment, env::Executor& thread, Access way,
                               Times limits)
    : env(environment),
      executor(thread),
      access(with_shared_state(std::move(way))),
      times(limits),
      id_prefix_(std::to_string(environment.random_u64()) + "-") {}

AttemptContext::~AttemptContext() {
  MutexLock lock(inbox_->mutex);
  inbox_->is_open = false;
}

AddressState& AttemptContext::state_of(const Destination& to) {
  // Redirects can name any number of addresses.
  constexpr size_t kStatesMax = 1'024;
  if (states_.size() > kStatesMax) states_.clear();
  return states_[{to.address.host, to.address.port, to.ordinal}];
}

void AttemptContext::resolve(const Destination& to, Callback<void(Result<env::Address>)> done) {
  if (!to.ordinal) return done(to.address);
  access.names->find(to.address, *to.ordinal,
                     [&thread = executor, inbox = inbox_,
                      done = std::move(done)](Result<env::Address> found) mutable {
                       MutexLock lock(inbox->mutex);
                       if (!inbox->is_open) return;
                       thread.post([done = std::move(done), found = std::move(found)]() mutable {
                         done(std::move(found));
                       });
                     });
}

std::string AttemptContext::next_request_id() { return id_prefix_ + std::to_string(++ids_); }

Attempt::Attempt(AttemptContext& context, Destination to, Request request, Kind kind,
                 env::MonotonicTime deadline)
    : context_(context),
      to_(std::move(to)),
      kind_(kind),
      deadline_(deadline),
      started_at_(context.env.clock().now()),
      request_(std::move(request)),
      is_read_(changes_nothing(request_)) {}

Attempt::~Attempt() { cancel_timer(); }

void Attempt::cancel_timer() {
  if (timer_ != 0) context_.executor.cancel(std::exchange(timer_, 0));
}

void Attempt::start(Link idle, Events events) {
  events_ = std::move(events);
  if (const auto& files = context_.access.credentials.files) credentials_ = files->current();
  if (idle.connection && idle.connection->is_open() && !idle.connection->is_outdated() &&
      idle.to == to_ && idle.tls == credentials_.tls) {
    link_ = std::move(idle);
    return send_request();
  }
  // A server that ignores Multiraft-Cluster would apply a write for any cluster. We do not
  // ask on every connection, because behind a proxy each request may reach a frozen node.
  if (kind_ == Kind::kProbe || !context_.access.cluster->is_given() ||
      context_.state_of(to_).has_our_cluster) {
    return send_request();
  }
  exchange(make_get("/livez"), &Attempt::on_liveness);
}

std::optional<env::MonotonicTime> Attempt::silent_since() const {
  return link_.connection ? link_.connection->silent_since() : connecting_since_;
}

void Attempt::exchange(Request request, Handler handler) {
  if (!link_.connection || !link_.connection->is_open()) {
    return connect(std::move(request), handler);
  }
  sent_at_ = context_.env.clock().now();
  const int64_t left_ns = std::max<int64_t>(deadline_ - sent_at_, 1);
  request_id_ = has_field(request, kRequestIdField) ? "" : context_.next_request_id();
  add_missing_field(request, kRequestIdField, request_id_);
  BodySink sink;
  if (handler == &Attempt::on_response) {
    is_sent_ = true;
    // A stream may last longer than the call's timeout, which only limits the wait for its head.
    if (events_.sink) {
      sink = [this](std::string_view bytes) { return take_bytes(bytes); };
    } else {
      add_missing_field(request, kTimeoutField, std::to_string(policy::node_timeout_ms(left_ns)));
    }
  }
  link_.connection->exchange(
      std::move(request), std::move(sink), {left_ns, context_.times.silence_ns},
      [this, handler](Result<Response> response) { (this->*handler)(std::move(response)); });
  if (events_.on_sent) events_.on_sent();
}

void Attempt::connect(Request request, Handler handler) {
  link_ = {};
  connecting_since_ = context_.env.clock().now();
  // The network's own limit does not include the lookup of the name.
  timer_ = context_.executor.run_at(deadline_, [this] {
    timer_ = 0;
    fail_unsent("no connection was made in time; if the host is a name, check the name servers");
  });
  auto on_connected = [this, request = std::move(request),
                       handler](Result<std::unique_ptr<env::Stream>> stream) mutable {
    cancel_timer();
    if (!stream) return fail_unsent(stream.status().message());
    const env::Address host{address().host.empty() ? "localhost" : address().host, address().port};
    link_ = {std::make_unique<Connection>(context_.env, context_.executor, std::move(*stream),
                                          host.to_string()),
             to_, credentials_.tls};
    exchange(std::move(request), handler);
  };
  auto on_resolved = [this, done = if_alive(lifetime_, std::move(on_connected))](
                         const Result<env::Address>& ip) mutable {
    if (!ip) return fail_unsent(ip.status().message());
    const int64_t limit_ns = context_.times.connect_ns;
    if (!credentials_.tls) {
      return context_.env.network().connect(context_.executor, *ip, limit_ns, std::move(done));
    }
    credentials_.tls->connect_to_host(context_.executor, address().host, *ip, limit_ns,
                                      std::move(done));
  };
  context_.resolve(to_, if_alive(lifetime_, std::move(on_resolved)));
}

void Attempt::on_liveness(Result<Response> response) {
  if (!response) {
    is_transient_ = response.status().code() == StatusCode::kUnknownOutcome &&
                    !link_.connection->has_bad_response();
    return fail_unsent(response.status().message());
  }
  if (response->status >= 500) {
    is_transient_ = true;
    return fail_unsent("cannot confirm its cluster id: " + describe_refusal(*response));
  }
  context_.state_of(to_).note_response(*response, context_.env.clock().now() - sent_at_);
  const std::string_view id = response->field(kClusterField);
  if (id.empty()) {
    return fail_unsent(
        "it names no cluster in its response to GET /livez: check that it is a node of 0.5.0 or "
        "later that has joined the cluster");
  }
  return accept_cluster(id) ? send_request() : fail_in_other_cluster();
}

void Attempt::send_request() {
  authorize(request_);
  if (kind_ != Kind::kProbe) {
    add_missing_field(request_, kClusterField, context_.access.cluster->id());
  }
  exchange(std::move(request_), &Attempt::on_response);
}

void Attempt::authorize(Request& request) const {
  if (kind_ != Kind::kAuthenticated) {
    std::erase_if(request.fields,
                  [](const Field& field) { return has_name(field, kAuthorizationField); });
    return;
  }
  const std::string& token =
      credentials_.token.empty() ? context_.access.credentials.token : credentials_.token;
  if (!token.empty()) add_missing_field(request, kAuthorizationField, "Bearer " + token);
}

bool Attempt::take_bytes(std::string_view bytes) {
  const Response& head = link_.connection->head();
  if (origin_of(head) != Origin::kOurs) return false;
  has_delivered_ = true;
  return events_.sink(head, bytes);
}

void Attempt::on_response(Result<Response> response) {
  if (response.status().code() == StatusCode::kUnavailable) {
    return fail_unsent(response.status().message());
  }
  if (!response) {
    is_transient_ = !link_.connection->has_bad_response();
    if (has_delivered_ || link_.connection->has_sent_all()) return finish(std::move(response));
    return fail_unsent(response.status().message() + ", while the request was still being sent");
  }
  const Origin origin = origin_of(*response);
  if (origin == Origin::kOtherCluster) return fail_in_other_cluster();
  if (origin == Origin::kOtherRequest) {
    held_ = std::move(*response);
    link_ = {};
    return exchange(make_get("/livez"), &Attempt::on_id_probe);
  }
  // The duration of a stream says nothing about the usual response time.
  if (!has_delivered_) {
    context_.state_of(to_).note_response(*response, context_.env.clock().now() - sent_at_);
  }
  should_repeat_ = response->status == 401 && have_credentials_changed();
  response->endpoint = address().to_string();
  finish(std::move(response));
}

/// The probe is the only request on its connection, so another id there is the work of a proxy.
void Attempt::on_id_probe(Result<Response> response) {
  const bool is_replaced = response && has_other_id(*response);
  if (is_replaced) context_.state_of(to_).replaces_request_ids = true;
  const bool lacks_body = events_.sink && held_->status / 100 == 2;
  if (is_replaced && !lacks_body) {
    origin_.reset();
    return on_response(std::move(*held_));
  }
  is_transient_ = true;
  should_repeat_ = is_replaced && is_read_;
  finish(Status(StatusCode::kUnknownOutcome,
                "the response belongs to another request; check any proxy before the node"));
}

Attempt::Origin Attempt::origin_of(const Response& head) {
  if (origin_) return *origin_;
  AddressState& state = context_.state_of(to_);
  if (has_other_id(head)) {
    if (!state.replaces_request_ids && !is_refusal_of_head(head)) {
      return origin_.emplace(Origin::kOtherRequest);
    }
  } else if (!request_id_.empty() && !head.field(kRequestIdField).empty()) {
    state.replaces_request_ids = false;
  }
  const std::string_view id = head.field(kClusterField);
  return origin_.emplace(id.empty() || accept_cluster(id) ? Origin::kOurs : Origin::kOtherCluster);
}

/// A proxy may add an id of its own to that of the node.
bool Attempt::has_other_id(const Response& head) const {
  if (request_id_.empty() || head.field(kRequestIdField).empty()) return false;
  return std::ranges::none_of(head.fields, [this](const Field& field) {
    return has_name(field, kRequestIdField) && field.value == request_id_;
  });
}

bool Attempt::accept_cluster(std::string_view id) {
  const bool is_ours = context_.access.cluster->accept(id, address(), context_.env.clock().now());
  context_.state_of(to_).has_our_cluster = is_ours;
  if (!is_ours) other_cluster_ = id;
  return is_ours;
}

bool Attempt::have_credentials_changed() const {
  const std::shared_ptr<CredentialFiles>& files = context_.access.credentials.files;
  return files && files->reload() != credentials_;
}

void Attempt::fail_unsent(const std::string& why) {
  // Here only the probe is unsent, and the request has had a response that cannot be trusted.
  if (held_) return on_id_probe(Status(StatusCode::kUnavailable, why));
  context_.state_of(to_).has_our_cluster = false;
  should_repeat_ = have_credentials_changed();
  finish(Status(StatusCode::kUnavailable, why));
}

void Attempt::fail_in_other_cluster() {
  finish(Status(StatusCode::kWrongNode, "it belongs to cluster " + other_cluster_ + ", not to " +
                                            context_.access.cluster->id()));
}

void Attempt::finish(Result<Response> result) {
  cancel_timer();
  lifetime_.end();
  if (!result) link_ = {};
  std::exchange(events_.done, nullptr)(std::move(result));
}

}  // namespace multiraft::client
