#include "cli/lock/lock_key.h"

#include <absl/strings/escaping.h>

#include <algorithm>
#include <utility>

#include "cli/event_stream.h"
#include "cli/lock/guard.h"
#include "client/problem.h"

namespace multiraft::cli {

LockKey::LockKey(const Session& session, std::string key, std::string value, uint64_t ttl_seconds)
    : session_(session),
      key_(std::move(key)),
      value_(std::move(value)),
      key_field_(R"("key_base64":")" + absl::Base64Escape(key_) + '"'),
      value_field_(R"("value_base64":")" + absl::Base64Escape(value_) + '"'),
      ttl_seconds_(ttl_seconds) {}

std::string LockKey::target_of(std::string_view route, const std::string& query) const {
  std::string target =
      session_.keyspace() + std::string(route) + (query.empty() ? "" : "?" + query);
  if (!session_.options().group.empty()) target += query.empty() ? "?forward=1" : "&forward=1";
  return target;
}

client::Options LockKey::options_for_next_endpoint(int64_t timeout_ms) const {
  client::Options options = session_.options().client;
  options.endpoints = {options.endpoints[endpoint_ % options.endpoints.size()]};
  options.timeout_ms = options.silence_timeout_ms = timeout_ms;
  options.connect_timeout_ms = std::min(options.connect_timeout_ms, timeout_ms);
  return options;
}

LockKey::Attempt LockKey::transact(const std::string& compare, const std::string& then) {
  // Several attempts fit between two renewals' deadlines.
  const int64_t timeout_ms = std::min(static_cast<int64_t>(ttl_seconds_) * 1'000 / 8,
                                      session_.options().client.timeout_ms);
  Attempt attempt;
  if (!client_) {
    auto created = client::Client::create(options_for_next_endpoint(timeout_ms));
    if (!created) {
      attempt.response = created.status();
      return attempt;
    }
    client_ = std::move(*created);
  }
  const std::string body = R"({"compare":[)" + compare + R"(],"then":[)" + then +
                           R"(],"else":[{"get":{)" + key_field_ + "}}]}";
  client::Request request = make_post(target_of("/txn"), body);
  request.retry = false;
  attempt.sent_ms = boot_time_ms();
  attempt.response = client_->call(std::move(request));
  const int status = attempt.response ? attempt.response->status : 0;
  const json::value answer = status == 200 ? parse_json(attempt.response->body) : nullptr;
  const json::value* succeeded = find_field(answer, "succeeded");
  if (succeeded == nullptr) {
    const bool is_final = status >= 400 && exit_of(status) != Exit::kUnavailable && status < 500 &&
                          !client::problem_code(*attempt.response).empty();
    if (is_final) attempt.kind = Attempt::Kind::kRefused;
    client_.reset();
    ++endpoint_;
    return attempt;
  }
  attempt.index = bytes_in(answer, "index");
  boost::system::error_code error;
  const json::value* read = answer.find_pointer("/results/0/get", error);
  if (read != nullptr && read->as_object().contains("etag")) {
    attempt.holder = bytes_in(*read, "value");
  }
  const bool is_ours = *succeeded == true && read == nullptr;
  attempt.kind = is_ours ? Attempt::Kind::kOurs : Attempt::Kind::kNotOurs;
  return attempt;
}

LockKey::Attempt LockKey::acquire() {
  Attempt attempt = transact("{" + key_field_ + R"(,"exists":false})",
                             R"({"put":{)" + key_field_ + "," + value_field_ +
                                 ",\"ttl\":" + std::to_string(ttl_seconds_) + "}}");
  // An earlier attempt that got no answer has taken it.
  return attempt.holder == value_ ? renew() : attempt;
}

LockKey::Attempt LockKey::renew() {
  const std::string pair = key_field_ + "," + value_field_;
  return transact("{" + pair + "}",
                  R"({"put":{)" + pair + ",\"ttl\":" + std::to_string(ttl_seconds_) + "}}");
}

LockKey::Attempt LockKey::release() {
  return transact("{" + key_field_ + "," + value_field_ + "}",
                  R"({"delete":{)" + key_field_ + "}}");
}

LockKey::Attempt LockKey::look() { return transact("", R"({"get":{)" + key_field_ + "}}"); }

void LockKey::await_change(const Attempt& seen, int64_t end_ms) {
  constexpr int64_t kSilenceMs = 12'000;  // A node sends its progress every 10 s.
  const int64_t wait_ms = std::clamp<int64_t>(end_ms - boot_time_ms(), 1, kSilenceMs);
  const auto watcher = client::Client::create(options_for_next_endpoint(wait_ms));
  if (!watcher) return;
  client::Request request;
  request.target = target_of(
      "/watch", "from_index=" + seen.index + "&key_base64=" + absl::WebSafeBase64Escape(key_));
  request.retry = false;
  bool has_changed = false;
  EventStream events([&](const ServerEvent& event) {
    const bool is_renewal =
        event.name == "put" && bytes_in(parse_json(event.data), "value") == seen.holder;
    has_changed |= event.name != "progress" && !is_renewal;
  });
  (void)(*watcher)->call(std::move(request), [&](std::string_view bytes) {
    if (!events.feed(bytes)) return false;
    // Shortly before the end the caller opens a watch with a shorter limit.
    return !has_changed && (wait_ms < kSilenceMs || end_ms - boot_time_ms() > kSilenceMs) &&
           boot_time_ms() < end_ms;
  });
}

}  // namespace multiraft::cli
