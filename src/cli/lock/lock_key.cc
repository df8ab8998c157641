#include "cli/lock/lock_key.h"

#include <absl/synchronization/notification.h>

#include <algorithm>
#include <atomic>
#include <utility>

#include "base/base64.h"
#include "cli/lock/guard.h"
#include "cli/lock/lock_watch.h"
#include "client/api/cluster.h"
#include "client/api/keys.h"
#include "client/problem.h"

namespace multiraft::cli {

LockKey::LockKey(const Session& session, std::string key, std::string value, uint32_t ttl_seconds)
    : session_(session),
      key_(std::move(key)),
      value_(std::move(value)),
      key_field_(R"("key_base64":")" + encode_base64(key_) + '"'),
      value_field_(R"("value_base64":")" + encode_base64(value_) + '"'),
      ttl_seconds_(ttl_seconds) {}

std::unique_ptr<client::Client> LockKey::client_for_next_endpoint() const {
  constexpr int64_t kFirstTimeoutMs = 2'000;
  client::Options options = session_.options().client;
  // A short attempt passes over a frozen node. If all nodes fail, the cluster may just be slow, so
  // attempts grow. Several of them always fit between two renewals' deadlines.
  const size_t rounds = failures_ / std::max<size_t>(session_.access().address_count(), 3);
  const int64_t timeout_ms =
      std::min({std::min(kFirstTimeoutMs, options.timeout_ms / 3) << std::min<size_t>(rounds, 16),
                static_cast<int64_t>(ttl_seconds_) * 1'000 / 8, options.timeout_ms});
  options.timeout_ms = options.silence_timeout_ms = timeout_ms;
  options.connect_timeout_ms = std::min(options.connect_timeout_ms, timeout_ms);
  const std::vector<env::Address>& endpoints = session_.access().endpoints;
  return session_.client_for(endpoints[endpoint_ % endpoints.size()], options);
}

LockKey::Attempt LockKey::send(client::Request request) {
  Attempt attempt;
  if (!client_) client_ = client_for_next_endpoint();
  request.retry = false;
  attempt.sent_ms = boot_time_ms();
  attempt.response = client_->call(std::move(request));
  return attempt;
}

void LockKey::note_failure(Attempt& attempt) {
  const int status = attempt.response ? attempt.response->status : 0;
  const bool is_final = status >= 400 && exit_of(status) != Exit::kUnavailable && status < 500 &&
                        !client::problem_code(*attempt.response).empty();
  if (is_final || attempt.is_in_other_cluster() ||
      attempt.response.status().code() == StatusCode::kUnsupported ||
      is_revoked_certificate(attempt.response.status())) {
    attempt.kind = Attempt::Kind::kRefused;
  }
  client_.reset();
  ++endpoint_;
  ++failures_;
}

LockKey::Attempt LockKey::transact(const std::string& compare, const std::string& then,
                                   std::vector<client::Field> fields) {
  const std::string body = R"({"compare":[)" + compare + R"(],"then":[)" + then +
                           R"(],"else":[{"get":{)" + key_field_ + "}}]}";
  auto call = client_api::run_transaction(session_.group(), body)
                  .with_parameter("forward", session_.group().empty() ? "" : "1");
  call.request.fields = std::move(fields);
  Attempt attempt = send(std::move(call.request));
  const int status = attempt.response ? attempt.response->status : 0;
  const client_api::Reply<responses::TransactionResult<responses::Owned>> answer(attempt.response,
                                                                                 call.shape);
  if (!answer) {
    attempt.is_in_doubt = attempt.response
                              ? status >= 500 && !client::is_not_applied(*attempt.response)
                              : attempt.response.status().code() == StatusCode::kUnknownOutcome;
    note_failure(attempt);
    return attempt;
  }
  failures_ = 0;
  attempt.index = std::to_string(answer->index);
  const bool has_read = !answer->results.empty() && answer->results.front().get;
  if (has_read && answer->results.front().get->etag) {
    attempt.holder = answer->results.front().get->value.value_or("");
  }
  const bool is_ours = answer->succeeded && !has_read;
  attempt.kind = is_ours ? Attempt::Kind::kOurs : Attempt::Kind::kNotOurs;
  return attempt;
}

LockKey::Attempt LockKey::execute(const client_core::LockStep& step,
                                  std::vector<client::Field> fields) {
  const std::string compare =
      "{" + key_field_ + "," + (step.is_claim ? R"("exists":false)" : value_field_) + "}";
  if (!step.ttl_seconds) return transact(compare, R"({"delete":{)" + key_field_ + "}}");
  const int64_t ttl_seconds = *step.ttl_seconds;
  Attempt attempt = transact(compare,
                             R"({"put":{)" + key_field_ + "," + value_field_ +
                                 ",\"ttl\":" + std::to_string(ttl_seconds) + "}}",
                             std::move(fields));
  if (attempt.kind == Attempt::Kind::kOurs || attempt.is_in_doubt) {
    expiry_ms_ = std::max(expiry_ms_, boot_time_ms() + ttl_seconds * 1'000);
  }
  return attempt;
}

LockKey::Attempt LockKey::claim(const client_core::LockStep& step) {
  std::vector<client::Field> fields = claim_fields_;
  if (fields.empty()) {
    // This read also keeps the claim away from a node that is already frozen.
    Attempt probe = send(client_api::get_livez().request);
    if (!probe.response || probe.response->status >= 500) {
      note_failure(probe);
      return probe;
    }
    if (const std::string time(probe.response->field("Multiraft-Time")); !time.empty()) {
      env::Environment& env = session_.environment();
      const std::string id =
          std::to_string(env.random_u64()) + "-" + std::to_string(env.random_u64());
      fields = {{"Idempotency-Key", id}, {"Idempotency-Time", time}};
    }
  }
  Attempt attempt = execute(step, fields);
  const std::string_view code = attempt.response ? client::problem_code(*attempt.response) : "";
  // After these two errors the group would not apply a late copy either.
  if (attempt.kind == Attempt::Kind::kOurs || attempt.kind == Attempt::Kind::kNotOurs ||
      code == "idempotency_key_expired" || code == "response_expired") {
    claim_fields_.clear();
  } else if (attempt.is_in_doubt) {
    has_unkeyed_claim_ |= fields.empty();
    claim_fields_ = std::move(fields);
  }
  return attempt;
}

LockKey::Attempt LockKey::acquire() {
  using client_core::LockReply;
  Attempt last;
  client_core::acquire_lock(value_, ttl_seconds_, [&](const client_core::LockStep& step) {
    const bool is_retry = !claim_fields_.empty();
    last = step.is_claim ? claim(step) : execute(step);
    const LockReply::Kind kind = last.kind == Attempt::Kind::kOurs      ? LockReply::Kind::kOurs
                                 : last.kind == Attempt::Kind::kNotOurs ? LockReply::Kind::kNotOurs
                                                                        : LockReply::Kind::kFailed;
    return LockReply{kind, last.holder, is_retry};
  });
  return last;
}

LockKey::Attempt LockKey::renew() { return execute(client_core::LockStep::renewal(ttl_seconds_)); }

LockKey::Attempt LockKey::release() { return execute(client_core::LockStep::release()); }

LockKey::Attempt LockKey::look() { return transact("", R"({"get":{)" + key_field_ + "}}"); }

void LockKey::await_change(const Attempt& seen, int64_t end_ms) {
  constexpr int64_t kStepMs = 1'000;
  absl::Notification changed;
  std::atomic<bool> has_failed{false};
  const LockWatch watch(
      session_, key_, seen.holder,
      {[&changed](KeyChange) { changed.Notify(); }, [&has_failed] { has_failed = true; }});
  // After a failure the caller's next request finds out what is wrong, and reports it.
  do {
    const int64_t step_ms = std::clamp<int64_t>(end_ms - boot_time_ms(), 1, kStepMs);
    if (changed.WaitForNotificationWithTimeout(absl::Milliseconds(step_ms))) return;
  } while (!has_failed && boot_time_ms() < end_ms);
}

}  // namespace multiraft::cli
