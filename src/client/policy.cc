#include "client/policy.h"

#include <algorithm>

#include "base/backoff.h"

namespace multiraft::client::policy {
namespace {

constexpr size_t kOpenAttemptsMax = 6;
constexpr int64_t kRetryMinNs = 100 * env::kMillisecond;
constexpr int64_t kPauseMinNs = 50 * env::kMillisecond;
constexpr int64_t kPauseMaxNs = env::kSecond;
constexpr int64_t kRetryAfterSecondsMax = 3'600;
constexpr int64_t kProxyHedgeNs = 500 * env::kMillisecond;
constexpr int64_t kHedgeMinNs = 10 * env::kMillisecond;
constexpr int64_t kStallNs = env::kSecond;
constexpr int64_t kAvoidAfterFailureNs = 2 * env::kSecond;
constexpr int64_t kAvoidAfterStallNs = 30 * env::kSecond;
constexpr int64_t kAvoidMaxNs = 600 * env::kSecond;

/// A group stores these responses under the idempotency key.
bool holds_for_all_attempts(const Refusal& refusal, bool was_not_applied) {
  return refusal.status / 100 == 2 || (refusal.status == 412 && was_not_applied) ||
         refusal.code == "response_expired" || refusal.code == "not_a_number" ||
         refusal.code == "overflow" || refusal.code == "out_of_bounds";
}

int64_t retry_after_ns(std::string_view text) {
  int64_t seconds = 0;
  for (const char c : text) {
    if (c < '0' || c > '9') return 0;
    seconds = std::min(10 * seconds + (c - '0'), kRetryAfterSecondsMax);
  }
  return seconds * env::kSecond;
}

}  // namespace

bool is_temporary(int status, std::string_view code) {
  if (status == 507 || code == "idempotency_key_expired") return false;
  return status >= 500 || status == 408 || status == 421 || status == 429;
}

bool is_not_applied(int status, std::string_view code, std::string_view outcome) {
  if (code.empty()) return false;
  if (!outcome.empty()) return outcome == "not_applied";
  // A request that is refused before it has a route gets no outcome.
  return status < 500 || status == 503;
}

Reaction on_refusal(const Refusal& refusal) {
  const int status = refusal.status;
  if (status == 307 || status == 308) return {Action::kRedirect};
  if (status == 401 && refusal.has_new_credentials) return {Action::kRetry};
  const bool was_not_applied = is_not_applied(status, refusal.code, refusal.outcome);
  const bool is_in_doubt = refusal.is_write && status >= 500 && !was_not_applied;
  if (holds_for_all_attempts(refusal, was_not_applied)) return {Action::kEnd, is_in_doubt};
  const bool is_safe =
      !refusal.is_write || was_not_applied || (is_in_doubt && refusal.may_retry_in_doubt);
  if (refusal.may_retry && is_safe && is_temporary(status, refusal.code)) {
    // Behind a load balancer, only a new connection can lead to another node. After a 429, it would
    // add to the load.
    return {Action::kRetry, is_in_doubt, status != 429};
  }
  return {refusal.is_write ? Action::kAwaitOthers : Action::kEnd, is_in_doubt};
}

int64_t time_to_retry_ns(int64_t left_ns, int64_t timeout_ns) {
  return left_ns - std::min(kRetryMinNs, timeout_ns / 10);
}

int64_t node_timeout_ms(int64_t left_ns) {
  const int64_t left_ms = left_ns / env::kMillisecond;
  const int64_t margin_ms = std::min(std::clamp<int64_t>(left_ms / 10, 50, 500), left_ms / 2);
  return std::max<int64_t>(left_ms - margin_ms, 1);
}

int64_t pause_ns(uint32_t failures, std::string_view retry_after) {
  return std::max(Backoff(kPauseMinNs, kPauseMaxNs).after_ns(failures),
                  retry_after_ns(retry_after));
}

int64_t hedge_after_ns(const Silence& silence) {
  if (silence.is_down) return 0;
  const int64_t third_ns = silence.timeout_ns / 3;
  // No probe shows that the attempt's own connection has died, so a node is not awaited forever for
  // a request that should be quick.
  if (silence.is_at_node() && silence.is_ready) {
    return silence.is_long_work ? silence.timeout_ns : third_ns;
  }
  // The end of an upload waits in the buffers of the kernel, where its progress cannot be seen.
  if (silence.is_heavy) return third_ns;
  if (silence.is_at_node() || !silence.is_connected) return third_ns / 2;
  // If all requests are slow, a second attempt would only add to the load.
  const int64_t overdue_ns = 3 * silence.usual_ns;
  const int64_t first_ns =
      silence.loses_requests ? std::clamp(overdue_ns, kHedgeMinNs, kProxyHedgeNs) : kProxyHedgeNs;
  return std::min(std::max(first_ns << std::min(silence.hedges, 16U), overdue_ns), third_ns);
}

bool has_room(size_t open_attempts) { return open_attempts < kOpenAttemptsMax; }

bool shows_loss(int64_t took_ns, int64_t silent_ns, bool is_same_address) {
  return is_same_address && took_ns < silent_ns / 2;
}

int64_t usual_time_ns(int64_t usual_ns, int64_t took_ns) {
  return usual_ns == 0 ? took_ns : usual_ns + (took_ns - usual_ns) / 8;
}

Avoidance on_leaving(const Leaving& leaving) {
  const bool has_stalled = leaving.is_silent || leaving.waited_ns >= kStallNs;
  const int64_t first_ns = has_stalled ? kAvoidAfterStallNs : kAvoidAfterFailureNs;
  if (leaving.used_ns >= std::min(20 * leaving.last_pause_ns, kAvoidMaxNs)) {
    return {has_stalled, first_ns};
  }
  const int64_t grown_ns = leaving.last_pause_ns * (leaving.is_avoided ? 1 : 2);
  return {has_stalled, std::clamp(grown_ns, first_ns, kAvoidMaxNs)};
}

}  // namespace multiraft::client::policy
