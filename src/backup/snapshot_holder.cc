#include "backup/snapshot_holder.h"

#include <algorithm>
#include <utility>

#include "backup/answers.h"
#include "base/base64.h"
#include "base/lost_keys.h"
#include "client/api/cluster.h"
#include "client/api/retry.h"
#include "client/api/streams.h"

namespace multiraft::backup {
namespace {

namespace json = boost::json;

/// Lost keys stay closed until an operator acts.
bool may_get_snapshot(const client_api::Failure& failure) {
  const bool are_lost = client_api::has_code(failure, "fenced") &&
                        failure->body.find(kLostKeysText) != std::string::npos;
  return client_api::is_temporary(failure) && !are_lost;
}

/// These requests do no harm when they are applied twice. A second snapshot just expires.
template <class Response>
client_api::MaybeFailure send_for_snapshot(client::Client& client, env::Environment& env,
                                           const SnapshotOptions& options,
                                           client_api::Call<Response> call,
                                           Response* response = nullptr) {
  // Only a read passes over an endpoint that hangs. The client then stays with the one that works.
  if (auto alive = client.call(client_api::get_livez().request); !alive) return alive;
  // The client would retry the 503 for lost keys until its timeout. After any other error we let
  // it, because it then also tries the other endpoints.
  call = std::move(call).for_ranges(options.ranges).once();
  return client_api::retry(env, {.duration_ns = options.patience_ns, .may_pass = may_get_snapshot},
                           [&] {
                             auto reply = send(client, call);
                             call.request.retry = true;
                             if (response != nullptr) *response = std::move(*reply);
                             return reply.failure();
                           });
}

}  // namespace

client_api::MaybeFailure take_snapshot(client::Client& client, env::Environment& env,
                                       const KeySpan& span, const SnapshotOptions& options,
                                       Snapshot& taken) {
  json::object body{{"ttl", options.ttl_seconds + options.extra_seconds()}};
  if (!span.start.empty()) body["start_base64"] = encode_base64(span.start);
  if (!span.end.empty()) body["end_base64"] = encode_base64(span.end);
  auto call = client_api::create_snapshot(body);
  if (options.is_backup) call.request.fields.push_back({"Multiraft-Purpose", "backup"});
  responses::KeyspaceSnapshot snapshot;
  if (client_api::MaybeFailure failure =
          send_for_snapshot(client, env, options, std::move(call), &snapshot)) {
    return *failure ? *failure : client_api::Failure(client_api::status_of(*failure));
  }
  taken = {std::move(snapshot.id), std::move(snapshot.position), std::move(snapshot.time)};
  if (!taken.id.empty() && !taken.position.empty()) return std::nullopt;
  return Status(StatusCode::kInternal,
                "the response is not a snapshot; check the endpoint and any proxy before it");
}

client_api::MaybeFailure renew_snapshot(client::Client& client, env::Environment& env,
                                        const std::string& id, const SnapshotOptions& options) {
  return send_for_snapshot(
      client, env, options,
      client_api::renew_snapshot(id, options.ttl_seconds + options.extra_seconds()));
}

client_api::MaybeFailure release_snapshot(client::Client& client, env::Environment& env,
                                          const std::string& id, const SnapshotOptions& options) {
  return send_for_snapshot(client, env, options, client_api::release_snapshot(id));
}

SnapshotHolder::SnapshotHolder(std::unique_ptr<client::Client> client, env::Environment& env,
                               const SnapshotOptions& options)
    : client_(std::move(client)),
      env_(env),
      options_(options),
      thread_(env.start_executor("snapshot")) {}

SnapshotHolder::~SnapshotHolder() {
  close();
  thread_->stop();
}

client_api::MaybeFailure SnapshotHolder::take(const KeySpan& span, Snapshot& taken) {
  client_api::MaybeFailure failure = Status(StatusCode::kCancelled, "the program is ending");
  thread_->run_and_wait([&] {
    if (is_closed_) return;
    release_held();
    if (options_.is_backup) options_.ranges = count_ranges(*client_);
    failure = take_snapshot(*client_, env_, span, options_, taken);
    if (!failure) hold(taken.id);
  });
  return failure;
}

client_api::MaybeFailure SnapshotHolder::adopt(const std::string& id) {
  client_api::MaybeFailure failure = Status(StatusCode::kCancelled, "the program is ending");
  thread_->run_and_wait([&] {
    if (is_closed_) return;
    if (id != held_) release_held();
    options_.ranges = count_ranges(*client_);
    failure = renew_snapshot(*client_, env_, id, options_);
    const bool is_delayed = failure && client_api::is_temporary(*failure);
    if (is_delayed) failure.reset();
    if (failure || !held_.empty()) return;
    held_ = id;
    is_delayed ? renew_after(0) : hold(id);
  });
  return failure;
}

void SnapshotHolder::hold(const std::string& id) {
  held_ = id;
  renew_after(options_.renewal_ns +
              static_cast<int64_t>(options_.extra_seconds()) * env::kSecond / 3);
}

void SnapshotHolder::keep_at_close() {
  thread_->run_and_wait([this] { is_kept_ = true; });
}

void SnapshotHolder::leave() {
  thread_->run_and_wait([this] {
    held_.clear();
    release_held();
  });
}

void SnapshotHolder::release() {
  thread_->run_and_wait([this] { release_held(); });
}

void SnapshotHolder::close() {
  thread_->run_and_wait([this] {
    is_closed_ = true;
    if (is_kept_) held_.clear();
    release_held();
  });
}

void SnapshotHolder::renew_after(int64_t pause_ns) {
  renewal_ = thread_->run_at(env_.clock().now() + pause_ns, [this] {
    constexpr int64_t kRetryNs = 2 * env::kSecond;
    renewal_ = 0;
    SnapshotOptions once = options_;
    once.patience_ns = std::min(once.patience_ns, kRetryNs);  // A release may be waiting.
    const client_api::MaybeFailure failure = renew_snapshot(*client_, env_, held_, once);
    if (failure && client_api::is_history_gone(*failure)) return;
    failure ? renew_after(std::min(options_.renewal_ns, kRetryNs)) : hold(held_);
  });
}

void SnapshotHolder::release_held() {
  is_kept_ = false;
  if (renewal_ != 0) thread_->cancel(std::exchange(renewal_, 0));
  if (!held_.empty()) (void)release_snapshot(*client_, env_, std::exchange(held_, {}), options_);
}

}  // namespace multiraft::backup
