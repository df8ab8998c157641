#pragma once
// The audit lines of a secure node: who has changed the cluster or taken a backup, and who was
// refused. They contain no token, and neither the key nor the value of a request for keys.
// They are written at every log level.

#include <string_view>

#include "api/problem.h"
#include "env/env.h"
#include "http/exchange.h"
#include "rest/limited_log.h"

namespace multiraft::rest {

/// One per worker, used on its thread. The exchanges must have a route and not be abandoned.
class AuditLog {
 public:
  /// `env` must outlive this object.
  explicit AuditLog(env::Environment& env) : env_(env) {}

  /// For a request that was admitted. Writes a line if its route is audited. That happens before
  /// the request is executed, so the line exists even if the client never gets an answer.
  void begin(http::Exchange& exchange, std::string_view body);
  /// Writes a line if the request was refused, or if it was audited and has failed. If there are
  /// too many refusals they are only counted, and the next line has the count.
  void failed(http::Exchange& exchange, const api::Problem& problem);

 private:
  env::Environment& env_;
  LimitedLog refusals_{env_, /*lines_per_window=*/20};
};

}  // namespace multiraft::rest
