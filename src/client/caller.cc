#include "client/caller.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "base/assert.h"
#include "client/endpoint.h"

namespace multiraft::client {
namespace {

bool changes_nothing(const Request& request) {
  return request.method == "GET" || request.method == "HEAD";
}

bool has_idempotency_key(const Request& request) {
  return std::any_of(request.fields.begin(), request.fields.end(),
                     [](const Field& field) { return field.name == "Idempotency-Key"; });
}

/// With these codes a server says: "certainly not applied, come back later".
bool asks_for_later(int status) { return status == 429 || status == 503; }

int64_t retry_after_ns(const Response& response) {
  const std::string_view text = response.field("Retry-After");
  int64_t seconds = 0;
  std::from_chars(text.data(), text.data() + text.size(), seconds);
  return std::clamp<int64_t>(seconds, 0, 3600) * env::kSecond;
}

}  // namespace

Caller::Caller(env::Environment& env, env::Executor& executor, std::vector<env::Address> endpoints,
               Times times)
    : env_(env), executor_(executor), endpoints_(std::move(endpoints)), times_(times) {
  MR_ASSERT(!endpoints_.empty());
}

Caller::~Caller() {
  if (timer_ != 0) executor_.cancel(timer_);
  ++*call_number_;
}

void Caller::call(Request request, BodySink sink, Done done) {
  MR_ASSERT(!done_);
  ++*call_number_;
  request_ = std::move(request);
  target_ = request_.target;
  sink_ = std::move(sink);
  done_ = std::move(done);
  deadline_ = env_.clock().now() + times_.call_ns;
  backoff_.reset();
  begin_round();
}

int64_t Caller::time_left() const { return deadline_ - env_.clock().now(); }

bool Caller::may_repeat() const {
  if (connection_ && connection_->has_delivered()) return false;
  return changes_nothing(request_) || has_idempotency_key(request_);
}

void Caller::begin_round() {
  redirects_ = 0;
  redirected_ = false;
  asked_in_round_ = 0;
  failures_.clear();
  request_.target = target_;
  ask(endpoints_[preferred_]);
}

void Caller::ask(const env::Address& address) {
  if (connection_ && connection_->is_open() && connected_to_ == address) return send();
  connection_.reset();
  env_.network().connect(executor_, address,
                         std::min(times_.connect_ns, std::max<int64_t>(time_left(), 1)),
                         [this, address, number = *call_number_,
                          current = call_number_](Result<std::unique_ptr<env::Stream>> stream) {
                           if (*current == number) on_connected(address, std::move(stream));
                         });
}

void Caller::on_connected(const env::Address& address,
                          Result<std::unique_ptr<env::Stream>> stream) {
  if (!stream) return ask_next(address, stream.status().message());
  connected_to_ = address;
  const std::string host = address.host.empty() ? "localhost" : address.host;
  connection_ = std::make_unique<Connection>(env_, executor_, std::move(*stream),
                                             env::Address{host, address.port}.to_string());
  send();
}

void Caller::send() {
  BodySink sink;
  if (sink_) sink = [this](std::string_view bytes) { return sink_(bytes); };
  connection_->exchange(request_, std::move(sink),
                        {std::max<int64_t>(time_left(), 1), times_.silence_ns},
                        [this](Result<Response> response) { on_answer(std::move(response)); });
}

void Caller::on_answer(Result<Response> response) {
  if (!response) {
    if (may_repeat() && time_left() > 0) {
      return ask_next(connected_to_, response.status().message());
    }
    // For a read nothing can be in doubt.
    const StatusCode code =
        changes_nothing(request_) ? StatusCode::kUnavailable : StatusCode::kUnknownOutcome;
    return finish(Status(code, connected_to_.to_string() + ": " + response.status().message()));
  }
  response->endpoint = connected_to_.to_string();
  if (response->status == 307 || response->status == 308) {
    return follow_redirect(std::move(*response));
  }
  if (request_.retry && asks_for_later(response->status)) {
    const int64_t pause = retry_after_ns(*response);
    return ask_again_later(pause, std::move(response));
  }
  const auto answered = std::find(endpoints_.begin(), endpoints_.end(), connected_to_);
  if (answered != endpoints_.end()) preferred_ = static_cast<size_t>(answered - endpoints_.begin());
  finish(std::move(response));
}

void Caller::follow_redirect(Response response) {
  auto location = parse_location(response.field("Location"));
  if (!location) return finish(std::move(response));
  if (++redirects_ > kRedirectsMax) {
    return ask_again_later(
        0, Status(StatusCode::kUnavailable, "the servers redirected the request in a circle"));
  }
  redirected_ = true;
  request_.target = std::move(location->target);
  ask(location->address);
}

/// Asks another server. The request was not applied by `failed`, or may safely be repeated.
void Caller::ask_next(const env::Address& failed, std::string why) {
  failures_ += (failures_.empty() ? "" : "; ") + failed.to_string() + ": " + why;
  Status none(StatusCode::kUnavailable, "no server answers (" + failures_ + ")");
  // The server that sent the redirect may soon know that its target is down.
  if (redirected_) return ask_again_later(0, std::move(none));
  if (time_left() <= 0 || ++asked_in_round_ >= endpoints_.size()) return finish(std::move(none));
  ask(endpoints_[(preferred_ + asked_in_round_) % endpoints_.size()]);
}

/// Tries again after a pause, when there may be a leader. `otherwise`: the result at a timeout.
void Caller::ask_again_later(int64_t pause_min_ns, Result<Response> otherwise) {
  const int64_t pause = std::max(backoff_.next_ns(), pause_min_ns);
  if (pause >= time_left()) return finish(std::move(otherwise));
  preferred_ = (preferred_ + 1) % endpoints_.size();
  timer_ = executor_.run_at(env_.clock().now() + pause, [this] {
    timer_ = 0;
    begin_round();
  });
}

void Caller::finish(Result<Response> result) {
  Done done = std::exchange(done_, nullptr);
  done(std::move(result));
}

}  // namespace multiraft::client
