#pragma once
// The end of a forwarded request that has not found its range in any attempt. This happens if a
// leader dies right after a split that the other members have not applied yet.

#include "api/problem.h"
#include "multiraft/client.h"

namespace multiraft::rest {

/// True if the other node lacks the range. The client has not asked for a redirect, so it does not
/// get this answer.
inline bool is_sent_elsewhere(const Result<client::Response>& response) {
  return response && (response->status == 307 || response->status == 421);
}

/// 503, not applied.
inline api::Problem range_not_found() {
  return api::status_problem(
      {StatusCode::kUnavailable, "no node that was asked has the range yet: try again", {}},
      NodeId(), false);
}

}  // namespace multiraft::rest
