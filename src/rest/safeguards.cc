#include "rest/safeguards.h"

#include "api/text.h"
#include "rest/etag.h"

namespace multiraft::rest {
namespace {

/// The years 1973 and 5138. A time in seconds or microseconds would work until the group is busy.
constexpr uint64_t kTimeMsMin = 100'000'000'000;
constexpr uint64_t kTimeMsMax = 100'000'000'000'000;

/// What has no ETag matches "*" and no tag (RFC 9110 13.1). Caches add such conditions to reads.
bool is_read_whose_conditions_hold(const http::RequestHead& head) {
  const auto has_star = [](const std::vector<std::string_view>& lines) {
    return lists_etag(joined(lines), "*", /*weak=*/false);
  };
  return is_safe(head.method) && (head.if_match.empty() || has_star(head.if_match)) &&
         !has_star(head.if_none_match);
}

bool is_safe_to_repeat(const Route& route) {
  return route.method != http::Method::kPost || route.guard != Guard::kNone;
}

}  // namespace

std::optional<api::Problem> take_retry_fields(const http::RequestHead& head, RequestState& state) {
  if (is_safe(head.method) || (!head.idempotency_time && !head.idempotency_retry)) {
    return std::nullopt;
  }
  if (!head.idempotency_key || !head.idempotency_time) {
    return api::bad_request(
        "Idempotency-Time needs an Idempotency-Key, and Idempotency-Retry needs both of them");
  }
  if (!api::parse_number(*head.idempotency_time, state.first_attempt_ms) ||
      state.first_attempt_ms < kTimeMsMin || state.first_attempt_ms > kTimeMsMax) {
    return api::bad_request(
        "Idempotency-Time must be the time of the first attempt in milliseconds since 1970, as in "
        "the Multiraft-Time header of GET /livez");
  }
  const std::string_view retry = head.idempotency_retry.value_or("false");
  if (retry != "true" && retry != "false") {
    return api::bad_request("Idempotency-Retry must be true or false");
  }
  state.is_retry = retry == "true";
  return std::nullopt;
}

std::optional<api::Problem> unobeyed_safeguard(const Route& route, const http::RequestHead& head) {
  const bool has_conditions = !head.if_match.empty() || !head.if_none_match.empty();
  if (has_conditions && !route.takes_conditions() && !is_read_whose_conditions_hold(head)) {
    return api::bad_request(
        "If-Match and If-None-Match are only for requests about one key, and for changes of a "
        "user, a rule or a group; a transaction takes its conditions in \"compare\"");
  }
  if (is_safe(head.method)) return std::nullopt;
  if (head.has_date_condition) {
    return api::bad_request(
        "If-Unmodified-Since cannot be checked, because the times of writes are not stored: send "
        "the ETag in If-Match");
  }
  if (head.idempotency_key && !is_safe_to_repeat(route)) {
    return api::bad_request(
        "this request cannot have an Idempotency-Key, because a retry would be executed again: "
        "send it without the key. Instead of a batch, POST /v1/txn takes one");
  }
  if (head.has_content_range) {
    return api::bad_request(
        "Content-Range is not supported, because a write replaces the whole value: send all of it");
  }
  if (head.has_content_coding) return api::unsupported_encoding();
  return std::nullopt;
}

}  // namespace multiraft::rest
