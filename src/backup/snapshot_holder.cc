#include "backup/snapshot_holder.h"

#include <algorithm>
#include <boost/json/serialize.hpp>
#include <utility>

#include "backup/retrying_client.h"
#include "base/backoff.h"
#include "base/base64.h"
#include "base/lost_keys.h"
#include "responses/history.h"
#include "responses/reader.h"

namespace multiraft::backup {
namespace {

namespace json = boost::json;

/// Sends a request that does no harm when it is applied twice. A second snapshot just expires.
Result<client::Response> ask_about_snapshot(client::Client& client, env::Environment& env,
                                            client::Request request, int status,
                                            int64_t patience_ns) {
  const env::MonotonicTime deadline = env.clock().now() + patience_ns;
  // Only a read passes over an endpoint that hangs. The client then stays with the one that works.
  if (auto alive = client.call({"GET", "/livez", {}, {}, {}}); !alive) return alive;
  // The client would retry 503 `upgrade_needed` until its timeout. After any other error we let it,
  // because it then also tries the other endpoints.
  request.retry = false;
  for (Backoff pauses(50 * env::kMillisecond, 1 * env::kSecond);; request.retry = true) {
    Result<client::Response> response = client.call(request);
    if (response && response->status == status) return response;
    // Lost keys stay closed until an operator acts.
    if (has_code(response, "fenced") && response->body.find(kLostKeysText) != std::string::npos) {
      return response;
    }
    if (!is_temporary(response) || env.clock().now() >= deadline) return response;
    wait_for(env, pauses.next_ns());
  }
}

MaybeFailure change_snapshot(client::Client& client, env::Environment& env, client::Request request,
                             int64_t patience_ns) {
  auto response = ask_about_snapshot(client, env, std::move(request), 204, patience_ns);
  return response && response->status == 204 ? MaybeFailure() : std::move(response);
}

std::string snapshot_path(const std::string& id) {
  return "/v1/snapshots/" + client::percent_encode(id);
}

}  // namespace

MaybeFailure take_snapshot(client::Client& client, env::Environment& env, const KeySpan& span,
                           const SnapshotOptions& options, Snapshot& taken) {
  json::object body{{"ttl", options.ttl_seconds}};
  if (!span.start.empty()) body["start_base64"] = encode_base64(span.start);
  if (!span.end.empty()) body["end_base64"] = encode_base64(span.end);
  client::Request request{"POST", "/v1/snapshots", {}, json::serialize(body), "application/json"};
  if (options.is_backup) request.fields.push_back({"Multiraft-Purpose", "backup"});
  Result<client::Response> response =
      ask_about_snapshot(client, env, std::move(request), 201, options.patience_ns);
  if (response && response->status / 100 != 2) return response;
  if (!response) return status_of(response);
  auto snapshot = responses::from_text<responses::KeyspaceSnapshot>(response->body);
  taken = {std::move(snapshot.id), std::move(snapshot.position), std::move(snapshot.time)};
  if (!taken.id.empty() && !taken.position.empty()) return std::nullopt;
  return Status(StatusCode::kInternal,
                "the response from " + response->endpoint +
                    " is not a snapshot; check the endpoint and any proxy before it");
}

MaybeFailure renew_snapshot(client::Client& client, env::Environment& env, const std::string& id,
                            const SnapshotOptions& options) {
  const std::string body = json::serialize(json::object{{"ttl", options.ttl_seconds}});
  return change_snapshot(client, env, {"PATCH", snapshot_path(id), {}, body, "application/json"},
                         options.patience_ns);
}

MaybeFailure release_snapshot(client::Client& client, env::Environment& env, const std::string& id,
                              const SnapshotOptions& options) {
  return change_snapshot(client, env, {"DELETE", snapshot_path(id), {}, {}, {}},
                         options.patience_ns);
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

MaybeFailure SnapshotHolder::take(const KeySpan& span, Snapshot& taken) {
  MaybeFailure failure = Status(StatusCode::kCancelled, "the program is ending");
  thread_->run_and_wait([&] {
    if (is_closed_) return;
    release_held();
    failure = take_snapshot(*client_, env_, span, options_, taken);
    if (failure) return;
    held_ = taken.id;
    renew_after(options_.renewal_ns);
  });
  return failure;
}

void SnapshotHolder::release() {
  thread_->run_and_wait([this] { release_held(); });
}

void SnapshotHolder::close() {
  thread_->run_and_wait([this] {
    is_closed_ = true;
    release_held();
  });
}

void SnapshotHolder::renew_after(int64_t pause_ns) {
  renewal_ = thread_->run_at(env_.clock().now() + pause_ns, [this] {
    constexpr int64_t kRetryNs = 2 * env::kSecond;
    renewal_ = 0;
    SnapshotOptions once = options_;
    once.patience_ns = std::min(once.patience_ns, kRetryNs);  // A release may be waiting.
    const MaybeFailure failure = renew_snapshot(*client_, env_, held_, once);
    if (failure && is_history_gone(*failure)) return;
    renew_after(failure ? std::min(options_.renewal_ns, kRetryNs) : options_.renewal_ns);
  });
}

void SnapshotHolder::release_held() {
  if (renewal_ != 0) thread_->cancel(std::exchange(renewal_, 0));
  if (!held_.empty()) (void)release_snapshot(*client_, env_, std::exchange(held_, {}), options_);
}

}  // namespace multiraft::backup
