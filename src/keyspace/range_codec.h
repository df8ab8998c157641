#pragma once
// Requests for ranges and their replies as bytes (docs/formats/wire.md, "Requests for keys").

#include "base/call_payload.h"
#include "keyspace/remote_ranges.h"
#include "multiraft/bytes.h"
#include "multiraft/status.h"

#include <string_view>

namespace multiraft::keyspace {

/// `tenant` becomes RangeRequest::tenant.
/// `reservation` is only sent with transactions and their steps.
CallPayload encode_request(const RangeRequest& request, std::string_view tenant = {},
                           uint64_t reservation = 0);
/// kInvalidArgument unless it is a request that a client could have made.
Result<RangeRequest> decode_request(const CallPayload& payload);

/// The size of the users' data in an answer, which is most of a large reply.
size_t value_bytes(const RangeAnswer& answer);
SharedBytes encode_reply(const RangeReply& reply);
/// `kind` is that of the request. Values share the buffer of `bytes`. kUnknownOutcome if the reply
/// is malformed, since the request may have been executed.
Result<RangeReply> decode_reply(RangeRequest::Kind kind, const SharedBytes& bytes);

}  // namespace multiraft::keyspace
