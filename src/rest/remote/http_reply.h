#pragma once
// Reads what another node has answered to a request of HttpRanges.

#include "keyspace/remote_ranges.h"
#include "multiraft/client.h"

namespace multiraft::rest {

/// Answers do not have the borders of their range, so those of `expected` are taken.
/// kUnknownOutcome if the answer is malformed.
Result<keyspace::RangeReply> parse_http_reply(keyspace::RangeRequest::Kind kind,
                                              const service::KeyRange& expected,
                                              const client::Response& response);

}  // namespace multiraft::rest
