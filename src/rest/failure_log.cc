#include "rest/failure_log.h"

#include <string>
#include <utility>
#include <vector>

namespace multiraft::rest {
namespace {

constexpr int64_t kWindowNs = 10 * env::kSecond;
constexpr uint32_t kLinesPerWindow = 10;

}  // namespace

void FailureLog::write(const http::Exchange& exchange, const RequestState& state,
                       const api::Problem& problem) {
  if (const env::MonotonicTime now = env_.clock().now(); now >= window_end_) {
    window_end_ = now + kWindowNs;
    lines_left_ = kLinesPerWindow;
  }
  if (lines_left_ == 0) {
    ++suppressed_;
    return;
  }
  --lines_left_;
  // The path is left out: it contains the key, which may be confidential.
  std::vector<env::EventField> fields = {{"request_id", exchange.request_id},
                                         {"status", std::to_string(problem.status)},
                                         {"code", std::string(problem.code)}};
  if (state.group) fields.push_back({"group", to_string(*state.group)});
  if (state.term) fields.push_back({"term", to_string(state.term)});
  fields.push_back({"detail", problem.detail});
  if (suppressed_ > 0) {
    fields.push_back({"suppressed", std::to_string(std::exchange(suppressed_, 0))});
  }
  env_.event_log().write(env::Severity::kWarn, "request failed", fields);
}

}  // namespace multiraft::rest
