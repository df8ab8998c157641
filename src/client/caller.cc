#include "client/caller.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/lost_keys.h"
#include "client/endpoint.h"
#include "client/fields.h"
#include "client/problem.h"

namespace multiraft::client {
namespace {

constexpr const char* kKeyField = "Idempotency-Key";
constexpr const char* kTimeField = "Idempotency-Time";

/// Only on these routes does every release remember an Idempotency-Key.
bool remembers_idempotency_keys(std::string_view path) {
  if (path.starts_with("/v1/kv?key_base64=")) return true;
  path = path.substr(0, path.find('?'));
  constexpr std::string_view kGroups = "/v1/groups/";
  if (!path.starts_with(kGroups)) return path.starts_with("/v1/kv/") || path == "/v1/txn";
  path.remove_prefix(std::min(path.find('/', kGroups.size()), path.size()));
  return path.starts_with("/kv/") || path == "/kv" || path == "/txn";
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

/// A snapshot, a deletion or a count of a span takes time in proportion to its size.
bool is_long_work(const Request& request) {
  const std::string_view target = request.target;
  const size_t query = target.find('?');
  const std::string_view path = target.substr(0, query);
  if (path == "/v1/snapshots") return request.method == "POST";
  // The path of a single key may end with "/kv" too.
  if (!path.ends_with("/kv") || path.find("/kv/") != path.npos) return false;
  const auto has = [&](const char* text) { return target.find(text, query) != target.npos; };
  return request.method == "DELETE" ? !has("key_base64=") : has("count_only=true");
}

bool asks_for_later(int status) { return status == 408 || status == 429 || status == 503; }

/// Such keys stay closed until an operator acts.
bool is_about_lost_keys(const Response& response) {
  return problem_code(response) == "fenced" &&
         response.body.find(kLostKeysText) != std::string::npos;
}

policy::Refusal facts_of(const Request& request, const Response& response) {
  return {.status = response.status,
          .code = problem_code(response),
          .outcome = problem_outcome(response),
          .is_write = !changes_nothing(request),
          .may_retry = request.retry && !is_about_lost_keys(response)};
}

/// A node of 0.3.0 or earlier sends neither header, and silently ignores those of our requests.
/// One header alone proves nothing: a proxy may remove Multiraft-Bundles, and a node that is still
/// joining names no cluster. Later releases refuse by themselves what they cannot serve.
bool shows_old_release(const Response& liveness) {
  return liveness.status == 200 && !liveness.field("Multiraft-Served-By").empty() &&
         liveness.field("Multiraft-Cluster").empty() && liveness.field("Multiraft-Bundles").empty();
}

bool is_proxy_failure(const Response& response) {
  return response.status >= 500 && problem_code(response).empty();
}

}  // namespace

Caller::Caller(env::Environment& env, env::Executor& executor, Access access, Times times)
    : context_(env, executor, std::move(access), times),
      hedge_timer_(context_, [this](bool is_down) { return hedge(is_down); }) {
  MR_ASSERT(!endpoints_.empty());
}

Caller::~Caller() { cancel_timer(); }

void Caller::cancel_timer() {
  if (timer_ != 0) context_.executor.cancel(std::exchange(timer_, 0));
}

void Caller::call(Request request, BodySink sink, Done done) {
  const int64_t extra_ns = request.extra_timeout_ms * env::kMillisecond;
  MR_ASSERT(!done_);
  deadline_ = context_.env.clock().now() + context_.times.call_ns + extra_ns;
  choose_random_endpoint();
  const Access& access = context_.access;
  const bool needs_release = (access.checks_release || has_met_old_release_) &&
                             !changes_nothing(request) && !access.cluster->is_release_checked();
  if (!wants_random_endpoint_ && !needs_release &&
      (!needs_cluster_time(request) || cluster_time_.is_known())) {
    return begin(std::move(request), std::move(sink), std::move(done));
  }
  Request probe = make_get("/livez");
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
          if (shows_old_release(*response)) {
            has_met_old_release_ = true;
            return done(Status(
                StatusCode::kUnsupported,
                "the node at " + response->endpoint +
                    " is older than release 0.5.0 (cluster version 6): "
                    "upgrade the cluster, or use the multiraftctl or library of its release"));
          }
          context_.access.cluster->note_release_checked();
          if (response->status == 200) cluster_time_.note_probe();
          choose_random_endpoint();
          wants_random_endpoint_ = false;
          begin(std::move(request), std::move(sink), std::move(done));
        });
}

/// Only once the cluster is known, because chance must not choose between clusters.
void Caller::choose_random_endpoint() {
  if (!wants_random_endpoint_ || context_.access.cluster->id().empty()) return;
  wants_random_endpoint_ = false;
  preferred_ = order_.at_random(context_.env.random_u64());
}

void Caller::begin(Request request, BodySink sink, Done done) {
  request_ = std::move(request);
  sets_first_attempt_ = needs_cluster_time(request_) && cluster_time_.now_ms() != 0;
  if (sets_first_attempt_ && !has_field(request_, kKeyField)) {
    env::Environment& env = context_.env;
    request_.fields.push_back(
        {kKeyField, std::to_string(env.random_u64()) + "-" + std::to_string(env.random_u64())});
  }
  target_ = request_.target;
  if (wants_forwarding_) stop_following_redirects();
  sink_ = std::move(sink);
  is_streaming_ = false;
  done_ = std::move(done);
  is_repeatable_ = changes_nothing(request_) || is_applied_once(request_) || sets_first_attempt_;
  doubt_.clear();
  deferral_.reset();
  endpoints_given_up_ = 0;
  hedges_ = 0;
  pauses_ = 0;
  preferred_ = order_.begin_call(preferred_);
  begin_round();
}

int64_t Caller::time_left() const { return deadline_ - context_.env.clock().now(); }

/// A later attempt could not even be rejected in time, which would leave a write in doubt.
int64_t Caller::time_to_retry() const {
  return policy::time_to_retry_ns(time_left(), context_.times.call_ns);
}

void Caller::begin_round() {
  redirects_ = 0;
  asked_in_round_ = 0;
  order_.begin_round();
  is_worth_another_round_ = false;
  has_met_suspect_ = false;
  failures_.clear();
  refusal_.reset();
  ask_endpoint();
}

void Caller::ask_endpoint() {
  redirected_ = false;
  request_.target = target_;
  order_.note_attempt(preferred_);
  ask(order_.destination_at(preferred_));
}

/// The time stays the same from the first attempt that may have been applied. Until then it is
/// renewed, so that a long outage does not make the request too old for its group.
void Caller::set_first_attempt() {
  if (!sets_first_attempt_ || !doubt_.empty() || !open_.empty()) return;
  std::erase_if(request_.fields, [](const Field& field) { return field.name == kTimeField; });
  request_.fields.push_back({kTimeField, std::to_string(cluster_time_.now_ms())});
}

void Caller::ask(const Destination& to) {
  set_first_attempt();
  // A redirect must not be able to send the credentials to another server.
  const Attempt::Kind kind = to.address == endpoints_[preferred_.endpoint]
                                 ? Attempt::Kind::kAuthenticated
                                 : Attempt::Kind::kAnonymous;
  open_.push_back({std::make_unique<Attempt>(context_, to, request_, kind, deadline_),
                   request_.target, preferred_, redirected_});
  Attempt* const attempt = open_.back().attempt.get();
  current_ = attempt;
  Attempt::Events events{
      [this, attempt](Result<Response> result) { on_attempt_ended(attempt, std::move(result)); },
      [this] { hedge_timer_.reconsider(); }};
  if (sink_) {
    events.sink = [this, attempt](const Response& head, std::string_view bytes) {
      return deliver(attempt, head, bytes);
    };
  }
  attempt->start(std::move(idle_), std::move(events));
  // The last endpoint of a round may be a proxy, and a new connection can reach another node.
  const bool has_other_way =
      redirected_ || asked_in_round_ + 1 < address_count() || is_safe_at_any_time();
  if (is_repeatable_ && has_other_way) {
    // A second copy of work in thousands of ranges would slow down the first one.
    const int64_t extra_ns = request_.extra_timeout_ms * env::kMillisecond;
    const bool is_heavy = sink_ || request_.body.size() > kHeavyBodyBytes || extra_ns > 0;
    hedge_timer_.watch({attempt, hedges_, is_heavy, is_long_work(request_) || extra_ns > 0,
                        !redirected_ && order_.has_stalled(preferred_), extra_ns});
  }
}

/// The first attempt that has bytes for the sink becomes the only one.
bool Caller::deliver(const Attempt* attempt, const Response& head, std::string_view bytes) {
  if (!std::exchange(is_streaming_, true)) {
    cancel_timer();
    hedge_timer_.stop();
    for (const OpenAttempt& open : open_) {
      if (open.attempt.get() == attempt) note_service(open, head);
    }
    std::erase_if(open_, [&](const OpenAttempt& open) { return open.attempt.get() != attempt; });
    current_ = attempt;
    if (request_.on_stream) request_.on_stream(head);
  }
  return sink_(bytes);
}

/// Without the time of its first attempt, a write whose key has been forgotten is applied again.
bool Caller::is_safe_at_any_time() const {
  return request_.retry &&
         (changes_nothing(request_) || (is_repeatable_ && has_field(request_, kTimeField)));
}

/// The reader of a stream has its own loop, which knows where to resume.
bool Caller::may_start_new_rounds() const { return is_safe_at_any_time() && !sink_; }

/// The silent attempt stays open, because the request may simply take long.
bool Caller::hedge(bool is_down) {
  if (!policy::has_room(open_.size()) || time_to_retry() <= 0) return false;
  // Multiraft-Timeout does not limit the delays of a proxy or the network. If the deadline cut off
  // the rejection of the new attempt, a write that was not applied would have an unknown outcome.
  const bool may_be_cut_off = last_response_ns_ >= time_to_retry();
  if (may_be_cut_off && !is_down && !changes_nothing(request_) && doubt_.empty()) return false;
  hedge_timer_.stop();
  ++hedges_;
  prefer_next();
  if (redirected_) stop_following_redirects();
  if (redirected_ || ++asked_in_round_ >= address_count()) {
    begin_round();
  } else {
    ask_endpoint();
  }
  return true;
}

void Caller::on_attempt_ended(const Attempt* attempt, Result<Response> result) {
  const auto found =
      std::ranges::find(open_, attempt, [](const OpenAttempt& open) { return open.attempt.get(); });
  MR_ASSERT(found != open_.end());
  OpenAttempt ended = std::move(*found);
  open_.erase(found);
  if (!is_streaming_) note_visit(ended, result);
  if (result) {
    cluster_time_.learn(*result);
    last_response_ns_ = context_.env.clock().now() - attempt->started_at();
    if (result->status < 500) note_overtaken(*attempt);
  }
  if (attempt != current_) return on_slow_result(ended, std::move(result));
  hedge_timer_.stop();
  current_ = nullptr;
  preferred_ = ended.position;
  redirected_ = ended.is_redirected;
  idle_ = ended.attempt->take_link();
  if (attempt->should_repeat() && time_to_retry() > 0) {
    request_.target = std::move(ended.target);
    return ask(attempt->destination());
  }
  if (!result) return on_failure(*attempt, result.status());
  on_response(*attempt, std::move(*result));
}

void Caller::note_visit(const OpenAttempt& ended, const Result<Response>& result) {
  if (result && react_to(*ended.attempt, *result).action == policy::Action::kEnd) {
    return note_service(ended, *result);
  }
  // Neither a redirect nor its target says anything about the health of the endpoint.
  if (ended.is_redirected || (result && result->status / 100 == 3)) return;
  order_.note_failure(ended.position, result ? &*result : nullptr,
                      context_.env.clock().now() - ended.attempt->started_at());
}

void Caller::note_service(const OpenAttempt& winner, const Response& response) {
  const env::MonotonicTime began = winner.attempt->started_at();
  std::vector<Position> silent;
  for (const OpenAttempt& open : open_) {
    if (!open.is_redirected && open.attempt->started_at() < began) silent.push_back(open.position);
  }
  order_.note_service(winner.position, winner.is_redirected ? nullptr : &response, began, silent);
}

void Caller::note_overtaken(const Attempt& winner) {
  if (open_.empty()) return;
  const Attempt& oldest = *open_.front().attempt;
  const env::MonotonicTime now = context_.env.clock().now();
  const auto since = oldest.silent_since();
  if (since && policy::shows_loss(now - winner.started_at(), now - *since,
                                  oldest.destination() == winner.destination())) {
    context_.state_of(winner.destination()).note_lost_request(now);
  }
}

policy::Reaction Caller::react_to(const Attempt& attempt, const Response& response) const {
  policy::Refusal facts = facts_of(request_, response);
  facts.may_retry_in_doubt = sets_first_attempt_;
  facts.has_new_credentials = attempt.should_repeat();
  return policy::on_refusal(facts);
}

/// A final response ends the call. After any other result the current attempt continues.
void Caller::on_slow_result(OpenAttempt& slow, Result<Response> result) {
  const env::Address& address = slow.attempt->address();
  const bool is_read = changes_nothing(request_);
  if (!result) {
    if (!is_read && result.status().code() == StatusCode::kUnknownOutcome) {
      doubt_ = address.to_string() + ": " + result.status().message();
    }
    return note_failure(address, result.status().message());
  }
  const policy::Reaction reaction = react_to(*slow.attempt, *result);
  if (reaction.action == policy::Action::kEnd) {
    preferred_ = slow.position;
    idle_ = slow.attempt->take_link();
    return finish(std::move(result));
  }
  if (reaction.is_in_doubt) {
    doubt_ = address.to_string() + ": " + describe_refusal(*result);
  } else if (asks_for_later(result->status)) {
    deferral_ = std::move(*result);
  }
}

void Caller::on_failure(const Attempt& attempt, const Status& status) {
  is_worth_another_round_ |= attempt.is_transient();
  if (status.code() == StatusCode::kUnknownOutcome)
    return on_no_response(attempt, status.message());
  if (status.code() == StatusCode::kWrongNode) {
    has_met_suspect_ |= context_.access.cluster->is_suspect(attempt.address());
  }
  ask_next(attempt.address(), status.message());
}

void Caller::on_response(const Attempt& attempt, Response response) {
  using policy::Action;
  const policy::Reaction reaction = react_to(attempt, response);
  if (reaction.action == Action::kRedirect) return follow_redirect(std::move(response));
  if (reaction.needs_new_connection) idle_ = {};
  // The error page of a proxy is no response at all.
  if (reaction.is_in_doubt && (reaction.action == Action::kRetry || is_proxy_failure(response))) {
    is_worth_another_round_ = true;
    return on_no_response(attempt, describe_refusal(response));
  }
  if (reaction.action == Action::kRetry) {
    if (asks_for_later(response.status)) return on_deferral(std::move(response));
    is_worth_another_round_ |= is_proxy_failure(response);
    refusal_ = std::move(response);
    return ask_next(attempt.address(), describe_refusal(*refusal_));
  }
  const auto answered = std::ranges::find(endpoints_, attempt.address());
  if (answered != endpoints_.end() && *answered != endpoints_[preferred_.endpoint]) {
    preferred_ = {static_cast<size_t>(answered - endpoints_.begin())};
  }
  if (reaction.action == Action::kEnd) return finish(std::move(response));
  if (reaction.is_in_doubt && !open_.empty()) {
    doubt_ = response.endpoint + ": " + describe_refusal(response);
  }
  std::erase_if(open_, [](const OpenAttempt& open) { return !open.attempt->is_sent(); });
  give_up(std::move(response));
}

/// The request was sent, but no node has said what became of it.
void Caller::on_no_response(const Attempt& attempt, const std::string& why) {
  const std::string failure = attempt.address().to_string() + ": " + why;
  if (!changes_nothing(request_)) doubt_ = failure;
  if (is_repeatable_ && !attempt.has_delivered()) return ask_next(attempt.address(), why);
  prefer_next();
  finish(Status(changes_nothing(request_) ? StatusCode::kUnavailable : StatusCode::kUnknownOutcome,
                failure));
}

void Caller::follow_redirect(Response response) {
  auto location = parse_location(response.field("Location"));
  const bool is_https = context_.access.credentials.files != nullptr;
  // A proxy that terminates TLS passes on redirects to nodes that have none.
  if (location && location->is_https != is_https && stop_following_redirects()) {
    return begin_round();
  }
  if (!location || location->is_https != is_https) return give_up(std::move(response));
  if (++redirects_ > kRedirectsMax) {
    return ask_again_later(
        Status(StatusCode::kUnavailable, "the servers redirected the request in a circle"));
  }
  redirected_ = true;
  request_.target = std::move(location->target);
  ask({location->address});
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

void Caller::note_failure(const env::Address& failed, const std::string& why) {
  const std::string failure = failed.to_string() + ": " + why;
  if (failures_.find(failure) == std::string::npos) {
    failures_ += (failures_.empty() ? "" : "; ") + failure;
  }
}

/// Asks another server. The request was not applied by `failed`, or may safely be repeated.
void Caller::ask_next(const env::Address& failed, const std::string& why) {
  note_failure(failed, why);
  Status none(StatusCode::kUnavailable, "no server responds (" + failures_ + ")");
  // The server that sent the redirect may soon know that its target is down.
  if (redirected_ && !refusal_) {
    stop_following_redirects();  // Or a proxy is our only way to the cluster.
    return ask_again_later(std::move(none));
  }
  prefer_next();
  if (time_to_retry() <= 0 || ++asked_in_round_ >= address_count()) {
    return end_round(std::move(none));
  }
  ask_endpoint();
}

void Caller::end_round(Status failure) {
  if (context_.access.cluster->is_replaced()) {
    return give_up(Status(StatusCode::kWrongNode,
                          "the endpoints lead to another cluster (" + failures_ +
                              "): check the endpoints and the cluster id, or start again if the "
                              "cluster was replaced"));
  }
  // Another cluster has rejected the request, so even a write that is not repeatable may be resent.
  const bool retries_suspect =
      has_met_suspect_ && request_.retry && (doubt_.empty() || is_safe_at_any_time());
  const bool has_time = time_to_retry() > 0;
  const bool may_do_better = (is_worth_another_round_ || !open_.empty()) && may_start_new_rounds();
  if (has_time && (retries_suspect || may_do_better)) {
    if (refusal_) return ask_again_later(*refusal_);
    return ask_again_later(std::move(failure));
  }
  if (refusal_) return give_up(*refusal_);
  // The deadline has cut off this attempt, and the one before it has named the cause.
  if (deferral_ && doubt_.empty() && !has_time) return give_up(*deferral_);
  give_up(std::move(failure));
}

void Caller::prefer_next() {
  preferred_ = order_.next_after(preferred_);
  ++endpoints_given_up_;
}

/// A slow proxy may delay the next refusal as much as this one. If the deadline cut off that
/// attempt of a write, "not applied" would become "unknown". Only an endpoint not asked yet is
/// worth that risk.
void Caller::on_deferral(Response response) {
  const bool may_be_cut_off = pause_after(response) + last_response_ns_ >= time_left();
  if (may_be_cut_off && !changes_nothing(request_) && endpoints_given_up_ + 1 >= address_count()) {
    return give_up(std::move(response));
  }
  deferral_ = response;
  ask_again_later(std::move(response));
}

int64_t Caller::pause_after(const Result<Response>& result) const {
  return policy::pause_ns(pauses_, result ? result->field("Retry-After") : std::string_view());
}

/// Tries again after a pause, when there may be a leader. `otherwise`: the result at a timeout.
void Caller::ask_again_later(Result<Response> otherwise) {
  const int64_t pause = pause_after(otherwise);
  ++pauses_;
  if (pause >= time_to_retry()) return give_up(std::move(otherwise));
  prefer_next();
  timer_ = context_.executor.run_at(context_.env.clock().now() + pause, [this] {
    timer_ = 0;
    begin_round();
  });
}

/// An open attempt may yet succeed, or be rejected so that a write is not in doubt.
void Caller::give_up(Result<Response> result) {
  if (open_.empty()) return finish(std::move(result));
  current_ = open_.back().attempt.get();
}

void Caller::finish(Result<Response> result) {
  cancel_timer();
  hedge_timer_.stop();
  current_ = nullptr;
  open_.clear();
  const bool is_settled =
      result ? policy::on_refusal(facts_of(request_, *result)).action == policy::Action::kEnd
             : result.status().code() == StatusCode::kUnknownOutcome;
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
