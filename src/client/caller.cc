#include "client/caller.h"

#include <strings.h>

#include <algorithm>
#include <charconv>
#include <utility>

#include "base/assert.h"
#include "client/endpoint.h"
#include "client/problem.h"

namespace multiraft::client {
namespace {

constexpr const char* kKeyField = "Idempotency-Key";
constexpr const char* kTimeField = "Idempotency-Time";

bool changes_nothing(const Request& request) {
  return request.method == "GET" || request.method == "HEAD";
}

/// Only on these routes does every release remember an Idempotency-Key.
bool remembers_idempotency_keys(std::string_view path) {
  if (path.starts_with("/v1/kv?key_base64=")) return true;
  path = path.substr(0, path.find('?'));
  constexpr std::string_view kGroups = "/v1/groups/";
  if (!path.starts_with(kGroups)) return path.starts_with("/v1/kv/") || path == "/v1/txn";
  path.remove_prefix(std::min(path.find('/', kGroups.size()), path.size()));
  return path.starts_with("/kv/") || path == "/kv" || path == "/txn";
}

bool has_field(const Request& request, const char* name) {
  return std::ranges::any_of(request.fields, [name](const Field& field) {
    return strcasecmp(field.name.c_str(), name) == 0;
  });
}

bool is_applied_once(const Request& request) {
  return remembers_idempotency_keys(request.target) && has_field(request, kKeyField);
}

bool needs_cluster_time(const Request& request) {
  // A cluster that offers its time also remembers the deletions of spans.
  const bool is_for_keys =
      remembers_idempotency_keys(request.target) || request.target.starts_with("/v1/kv?");
  return !changes_nothing(request) && is_for_keys &&
         (request.adds_idempotency_key || has_field(request, kKeyField)) &&
         !has_field(request, kTimeField);
}

bool is_authorization(const Field& field) {
  return strcasecmp(field.name.c_str(), "Authorization") == 0;
}

bool asks_for_later(int status) { return status == 429 || status == 503; }

/// True for the answers that a group remembers under an idempotency key: they hold for every
/// attempt of the call. Any other refusal only speaks of the attempt that it answers.
bool is_verdict(const Response& response) {
  const std::string_view code = problem_code(response);
  return response.status / 100 == 2 || (response.status == 412 && is_not_applied(response)) ||
         code == "response_expired" || code == "not_a_number" || code == "overflow";
}

bool is_proxy_failure(const Response& response) {
  return response.status >= 500 && problem_code(response).empty();
}

std::string describe_refusal(const Response& response) {
  const std::string_view code = problem_code(response);
  return "HTTP status " + std::to_string(response.status) +
         (code.empty() ? ", which comes from a proxy and not from a node"
                       : " (" + std::string(code) + ")");
}

int64_t retry_after_ns(const Response& response) {
  const std::string_view text = response.field("Retry-After");
  int64_t seconds = 0;
  std::from_chars(text.data(), text.data() + text.size(), seconds);
  return std::clamp<int64_t>(seconds, 0, 3600) * env::kSecond;
}

}  // namespace

Caller::Caller(env::Environment& env, env::Executor& executor, std::vector<env::Address> endpoints,
               Times times, Credentials credentials)
    : env_(env),
      executor_(executor),
      endpoints_(std::move(endpoints)),
      times_(times),
      credentials_(std::move(credentials)) {
  MR_ASSERT(!endpoints_.empty());
}

Caller::~Caller() { cancel_timer(); }

void Caller::cancel_timer() {
  if (timer_ != 0) executor_.cancel(std::exchange(timer_, 0));
}

void Caller::call(Request request, BodySink sink, Done done) {
  MR_ASSERT(!done_);
  deadline_ = env_.clock().now() + times_.call_ns;
  if (!needs_cluster_time(request) || cluster_time_.is_known()) {
    return begin(std::move(request), std::move(sink), std::move(done));
  }
  Request probe;
  probe.target = "/livez";
  probe.retry = request.retry;
  begin(std::move(probe), nullptr,
        [this, request = std::move(request), sink = std::move(sink),
         done = std::move(done)](const Result<Response>& response) mutable {
          if (!response) return done(response.status());
          // Without the cluster's time, the same failure would leave the write in doubt.
          if (is_proxy_failure(*response)) {
            return done(Status(StatusCode::kUnavailable,
                               response->endpoint + ": " + describe_refusal(*response)));
          }
          if (response->status == 200) cluster_time_.note_probe();
          begin(std::move(request), std::move(sink), std::move(done));
        });
}

void Caller::begin(Request request, BodySink sink, Done done) {
  request_ = std::move(request);
  sets_first_attempt_ = needs_cluster_time(request_) && cluster_time_.now_ms() != 0;
  if (sets_first_attempt_ && !has_field(request_, kKeyField)) {
    request_.fields.push_back(
        {kKeyField, std::to_string(env_.random_u64()) + "-" + std::to_string(env_.random_u64())});
  }
  target_ = request_.target;
  if (wants_forwarding_) stop_following_redirects();
  authorization_ = credentials_.token.empty() ? "" : "Bearer " + credentials_.token;
  for (const Field& field : request_.fields) {
    if (is_authorization(field)) authorization_ = field.value;
  }
  sink_ = std::move(sink);
  done_ = std::move(done);
  is_repeatable_ = changes_nothing(request_) || is_applied_once(request_) || sets_first_attempt_;
  doubt_.clear();
  deferral_.reset();
  endpoints_given_up_ = 0;
  backoff_.reset();
  begin_round();
}

int64_t Caller::time_left() const { return deadline_ - env_.clock().now(); }

/// A server that hangs accepts connections like any other, so it must leave time for the next one.
int64_t Caller::attempt_ns() const {
  size_t shares = 1;
  if (is_repeatable_) {
    // After a redirect the same endpoint is asked again, and may name another member.
    const size_t attempts = endpoints_.size() - asked_in_round_ + (redirected_ ? 1 : 0);
    shares = std::min(attempts, kSharesMax);
  }
  return std::max<int64_t>(time_left() / static_cast<int64_t>(shares), 1);
}

void Caller::begin_round() {
  redirects_ = 0;
  redirected_ = false;
  asked_in_round_ = 0;
  is_worth_another_round_ = !slow_attempts_.empty();
  failures_.clear();
  refusal_.reset();
  request_.target = target_;
  ask(endpoints_[preferred_]);
}

/// A redirect must not be able to send the credentials to another server.
void Caller::set_authorization(const env::Address& address) {
  std::erase_if(request_.fields, is_authorization);
  if (authorization_.empty() || address != endpoints_[preferred_]) return;
  request_.fields.push_back({"Authorization", authorization_});
}

/// The time stays the same from the first attempt that may have been applied. Until then it is
/// renewed, so that a long outage does not make the request too old for its group.
void Caller::set_first_attempt() {
  if (!sets_first_attempt_ || !doubt_.empty() || !slow_attempts_.empty()) return;
  std::erase_if(request_.fields, [](const Field& field) { return field.name == kTimeField; });
  request_.fields.push_back({kTimeField, std::to_string(cluster_time_.now_ms())});
}

void Caller::ask(const env::Address& address) {
  set_authorization(address);
  if (connection_ && connection_->is_open() && connected_to_ == address &&
      !connection_->is_outdated()) {
    return send();
  }
  connection_.reset();
  env::Network& network = credentials_.tls ? *credentials_.tls : env_.network();
  const auto on_connected = [this, address,
                             call = calls_finished_](Result<std::unique_ptr<env::Stream>> stream) {
    if (call != calls_finished_) return;  // A slow attempt has succeeded meanwhile.
    if (!stream) return ask_next(address, stream.status().message());
    connected_to_ = address;
    const std::string host = address.host.empty() ? "localhost" : address.host;
    connection_ = std::make_unique<Connection>(env_, executor_, std::move(*stream),
                                               env::Address{host, address.port}.to_string());
    send();
  };
  const int64_t connect_ns = std::min(times_.connect_ns, std::max<int64_t>(time_left(), 1));
  network.connect(executor_, address, connect_ns, if_alive(lifetime_, on_connected));
}

void Caller::send() {
  set_first_attempt();
  sent_at_ = env_.clock().now();
  BodySink sink;
  if (sink_) sink = [this](std::string_view bytes) { return sink_(bytes); };
  const int64_t answer_ns = attempt_ns();
  connection_->exchange(request_, std::move(sink), {answer_ns, times_.silence_ns},
                        [this, connection = connection_.get()](Result<Response> response) {
                          if (connection != connection_.get()) {
                            return on_slow_answer(connection, std::move(response));
                          }
                          cancel_timer();
                          on_answer(std::move(response));
                        });
  if (may_start_new_rounds() && answer_ns >= time_left()) hedge_later();
}

/// The reader of a stream has its own loop, which knows where to resume.
bool Caller::may_start_new_rounds() const {
  // Without the time of its first attempt, a write whose key has been forgotten is applied again.
  const bool is_safe_at_any_time =
      changes_nothing(request_) || (is_repeatable_ && has_field(request_, kTimeField));
  return is_safe_at_any_time && request_.retry && !sink_;
}

/// The last endpoint of a round may be a proxy that has chosen a frozen node, and a new connection
/// can reach another node. The slow attempt stays open, because the request may simply take long.
void Caller::hedge_later() {
  const int64_t patience_ns = times_.call_ns / kHedgesPerCall;
  // An attempt of a write that the deadline cuts off would turn a refusal into an unknown outcome.
  if (patience_ns + std::max(patience_ns / 2, slow_response_ns_) >= time_left()) return;
  timer_ = executor_.run_at(env_.clock().now() + patience_ns, [this] {
    timer_ = 0;
    // After a deferral the delay has a known cause: the nodes wait for a leader.
    if (deferral_) return;
    if (!connection_->awaits_response()) return hedge_later();
    slow_attempts_.push_back({std::move(connection_), connected_to_, sent_at_});
    preferred_ = (preferred_ + 1) % endpoints_.size();
    begin_round();
  });
}

/// A final response ends the call. After any other result the current attempt continues.
void Caller::on_slow_answer(const Connection* connection, Result<Response> response) {
  const auto slow = std::ranges::find(slow_attempts_, connection,
                                      [](const SlowAttempt& a) { return a.connection.get(); });
  MR_ASSERT(slow != slow_attempts_.end());
  const std::string endpoint = slow->address.to_string();
  const int64_t duration_ns = env_.clock().now() - slow->sent_at;
  slow_attempts_.erase(slow);
  const bool is_read = changes_nothing(request_);
  if (!response) {
    if (!is_read) doubt_ = endpoint + ": " + response.status().message();
    return;
  }
  response->endpoint = endpoint;
  cluster_time_.learn(*response);
  const int status = response->status;
  const bool is_refusal = status / 100 == 4 && status != 421 && status != 429;
  if (is_verdict(*response) || (is_read && is_refusal)) {
    connection_.reset();
    slow_response_ns_ = duration_ns;
    return finish(std::move(response));
  }
  if (!is_read && status >= 500 && !is_not_applied(*response)) {
    doubt_ = endpoint + ": " + describe_refusal(*response);
  } else if (asks_for_later(status)) {
    deferral_ = std::move(*response);
  }
}

void Caller::on_answer(Result<Response> response) {
  if (response.status().code() == StatusCode::kUnavailable) {
    return ask_next(connected_to_, response.status().message());
  }
  if (!response) return on_no_answer(response.status().message());
  response->endpoint = connected_to_.to_string();
  cluster_time_.learn(*response);
  slow_response_ns_ = 0;
  const int status = response->status;
  if (status == 307 || status == 308) return follow_redirect(std::move(*response));

  const bool is_read = changes_nothing(request_);
  const bool can_learn_outcome =
      sets_first_attempt_ && request_.retry && problem_code(*response) == "outcome_unknown";
  if (!is_read && (is_proxy_failure(*response) || can_learn_outcome)) {
    return on_no_answer(describe_refusal(*response));
  }
  if (request_.retry && (is_read || is_not_applied(*response))) {
    if (asks_for_later(status)) return on_deferral(std::move(*response));
    if (status == 421 || (is_read && status >= 500)) {
      is_worth_another_round_ |= is_proxy_failure(*response);
      refusal_ = std::move(*response);
      return ask_next(connected_to_, describe_refusal(*refusal_));
    }
  }
  const auto answered = std::find(endpoints_.begin(), endpoints_.end(), connected_to_);
  if (answered != endpoints_.end()) preferred_ = static_cast<size_t>(answered - endpoints_.begin());
  finish(std::move(response));
}

/// The request was sent, but no node has said what became of it.
void Caller::on_no_answer(const std::string& why) {
  const std::string failure = connected_to_.to_string() + ": " + why;
  if (!changes_nothing(request_)) doubt_ = failure;
  is_worth_another_round_ |= !connection_->has_bad_response();
  if (is_repeatable_ && !connection_->has_delivered()) return ask_next(connected_to_, why);
  prefer_next();
  finish(Status(changes_nothing(request_) ? StatusCode::kUnavailable : StatusCode::kUnknownOutcome,
                failure));
}

void Caller::follow_redirect(Response response) {
  auto location = parse_location(response.field("Location"));
  const bool is_https = credentials_.tls != nullptr;
  // A proxy that terminates TLS passes on redirects to nodes that have none.
  if (location && location->is_https != is_https && stop_following_redirects()) {
    return begin_round();
  }
  if (!location || location->is_https != is_https) return finish(std::move(response));
  if (++redirects_ > kRedirectsMax) {
    return ask_again_later(
        0, Status(StatusCode::kUnavailable, "the servers redirected the request in a circle"));
  }
  redirected_ = true;
  request_.target = std::move(location->target);
  ask(location->address);
}

/// Lets nodes forward this request and later ones to a member of the group. False if that changes
/// nothing about this request.
bool Caller::stop_following_redirects() {
  const size_t query = std::min(target_.find('?'), target_.size());
  const auto has = [&](const char* text) { return target_.find(text, query) != target_.npos; };
  const bool is_of_group = target_.starts_with("/v1/groups/");
  if (!is_of_group || has("forward=1") || has("redirect=1")) return false;
  target_ += query == target_.size() ? "?forward=1" : "&forward=1";
  wants_forwarding_ = true;
  return true;
}

/// Asks another server. The request was not applied by `failed`, or may safely be repeated.
void Caller::ask_next(const env::Address& failed, std::string why) {
  failures_ += (failures_.empty() ? "" : "; ") + failed.to_string() + ": " + why;
  Status none(StatusCode::kUnavailable, "no server responds (" + failures_ + ")");
  // The server that sent the redirect may soon know that its target is down.
  if (redirected_ && !refusal_) {
    stop_following_redirects();  // Or a proxy is our only way to the cluster.
    return ask_again_later(0, std::move(none));
  }
  prefer_next();
  if (time_left() <= 0 || ++asked_in_round_ >= endpoints_.size()) {
    if (is_worth_another_round_ && may_start_new_rounds() && time_left() > 0) {
      if (refusal_) return ask_again_later(0, std::move(*refusal_));
      return ask_again_later(0, std::move(none));
    }
    if (refusal_) return finish(std::move(*refusal_));
    // The deadline has cut off this attempt, and the one before it has named the cause.
    if (deferral_ && doubt_.empty() && time_left() <= 0) return finish(std::move(*deferral_));
    return finish(std::move(none));
  }
  redirected_ = false;
  request_.target = target_;
  ask(endpoints_[preferred_]);
}

void Caller::prefer_next() {
  preferred_ = (preferred_ + 1) % endpoints_.size();
  ++endpoints_given_up_;
}

/// A node waits seconds for a leader before it refuses. If the deadline cut off the next attempt of
/// a write, "not applied" would become "unknown". Only an endpoint not asked yet is worth that
/// risk.
void Caller::on_deferral(Response response) {
  const int64_t pause = retry_after_ns(response);
  const bool may_be_cut_off = pause + (env_.clock().now() - sent_at_) >= time_left();
  if (may_be_cut_off && !changes_nothing(request_) &&
      endpoints_given_up_ + 1 >= endpoints_.size()) {
    return finish(std::move(response));
  }
  deferral_ = response;
  ask_again_later(pause, std::move(response));
}

/// Tries again after a pause, when there may be a leader. `otherwise`: the result at a timeout.
void Caller::ask_again_later(int64_t pause_min_ns, Result<Response> otherwise) {
  const int64_t pause = std::max(backoff_.next_ns(), pause_min_ns);
  if (pause >= time_left()) return finish(std::move(otherwise));
  prefer_next();
  timer_ = executor_.run_at(env_.clock().now() + pause, [this] {
    timer_ = 0;
    begin_round();
  });
}

void Caller::finish(Result<Response> result) {
  cancel_timer();
  ++calls_finished_;
  if (!slow_attempts_.empty() && !changes_nothing(request_) && doubt_.empty()) {
    doubt_ = slow_attempts_.front().address.to_string() + ": no response arrived in time";
  }
  slow_attempts_.clear();
  const bool is_settled =
      result ? is_verdict(*result) : result.status().code() == StatusCode::kUnknownOutcome;
  if (!doubt_.empty() && !is_settled) {
    const std::string last = result ? describe_refusal(*result) : result.status().message();
    const bool names_doubt = last.find(doubt_) != std::string::npos;
    result = Status(StatusCode::kUnknownOutcome,
                    names_doubt ? last : doubt_ + "; last attempt: " + last);
  }
  Done done = std::exchange(done_, nullptr);
  done(std::move(result));
}

}  // namespace multiraft::client
