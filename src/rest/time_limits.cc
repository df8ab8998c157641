#include "rest/time_limits.h"

#include <algorithm>
#include <cstdint>
#include <string_view>

#include "api/text.h"
#include "rest/request_state.h"

namespace multiraft::rest {
namespace {

/// A day. No request waits that long, so a higher limit means the same.
constexpr uint64_t kTimeLimitMsMax = 86'400'000;
/// A refusal needs some time to reach the worker that has the connection. It gets this much, or a
/// quarter of the timeout if that is less.
constexpr int64_t kRefusalNs = 100 * env::kMillisecond;

/// False if the header is malformed.
bool parse_time_limit(std::optional<std::string_view> text, std::optional<int64_t>& limit_ns) {
  if (!text) return true;
  uint64_t ms = 0;
  if (!api::parse_number(*text, ms)) return false;
  limit_ns = static_cast<int64_t>(std::min(ms, kTimeLimitMsMax)) * env::kMillisecond;
  return true;
}

}  // namespace

std::optional<api::Problem> take_time_limits(const http::RequestHead& head, Family family,
                                             http::Exchange& exchange,
                                             admission::Deadline& deadline) {
  if (!head.timeout && !head.leader_wait) return std::nullopt;
  std::optional<int64_t> timeout_ns;
  std::optional<int64_t> leader_wait_ns;
  if (!parse_time_limit(head.timeout, timeout_ns) ||
      !parse_time_limit(head.leader_wait, leader_wait_ns)) {
    return api::bad_request(
        "Multiraft-Timeout and Multiraft-Leader-Wait must be whole numbers of milliseconds");
  }
  state_of(exchange).is_impatient = true;
  if (timeout_ns) {
    state_of(exchange).respond_by = exchange.started() + *timeout_ns;
    exchange.respond_by(*state_of(exchange).respond_by);
  }
  // The changes that operators make consist of several steps, which continue without a client.
  if (family.subject == Subject::kCluster || family.counted_as == RouteClass::kManagement) {
    return std::nullopt;
  }
  deadline.leader_wait_ns = leader_wait_ns;
  if (timeout_ns) {
    deadline.at = exchange.started() + (*timeout_ns - std::min(*timeout_ns / 4, kRefusalNs));
    deadline.is_firm = true;
  }
  return std::nullopt;
}

void fill_timed_out(http::Exchange& late, http::Exchange& substitute) {
  const RequestState& from = state_of(late);
  RequestState& state = state_of(substitute);
  state.is_retry = from.is_retry;
  state.is_impatient = true;
  state.is_event_source = from.is_event_source;
  state.group = from.group;
  state.failures = from.failures;
  // These name the cluster, and the group or range if it is known.
  substitute.response.headers = late.response.headers;
  // Only a request with a route gets a time limit.
  api::Problem problem = api::timed_out(!from.route->only_reads());
  problem.retryable |= from.route->family.counted_as == RouteClass::kHistory;
  fill_problem(substitute, problem);
}

}  // namespace multiraft::rest
