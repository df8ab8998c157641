#pragma once
// Logs requests that were answered with a 5xx status, so that an operator can find them by their
// request id.

#include <cstdint>

#include "api/problem.h"
#include "env/env.h"
#include "http/exchange.h"
#include "rest/request_state.h"

namespace multiraft::rest {

/// One per worker, used on its thread. Rate-limited, because all requests to a group fail together.
class FailureLog {
 public:
  /// `env` must outlive this object.
  explicit FailureLog(env::Environment& env) : env_(env) {}

  /// Writes one line. If there were too many, it is only counted, and the next line has the count.
  void write(const http::Exchange& exchange, const RequestState& state,
             const api::Problem& problem);

 private:
  env::Environment& env_;
  env::MonotonicTime window_end_;
  uint32_t lines_left_ = 0;  ///< Until the window ends.
  uint64_t suppressed_ = 0;
};

}  // namespace multiraft::rest
