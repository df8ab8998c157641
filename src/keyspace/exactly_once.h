#pragma once
// Makes sure that a write with an idempotency key is applied at most once, however often it is sent
// (docs/adr/0049-idempotency-horizon.md).
//
// The write is stamped with the time of its first attempt. That is the time that the client sends.
// Without one, this node uses its own clock, which protects the retries of this node only.

#include <optional>
#include <utility>

#include "keyspace/range_caller.h"

namespace multiraft::keyspace {

/// The group has refused every time that this node has chosen, so nothing was applied.
service::Error stamp_refused_error();
/// The time for the stamp of a request that this node has not sent anywhere yet.
kv::WallTime first_attempt_of(const Caller& caller, const env::Clock& clock);

/// Turns the results that only stamped commands have into errors.
RangeReply without_stamp_results(RangeReply reply);

/// Like RangeCaller::call(), for a request that was allowed. A kErase that is a part of a larger
/// request has the fingerprint of that one in its stamp.
void call_once(RangeCaller& ranges, const Caller& caller, RangeRequest request,
               RangeCaller::Done done);

/// The request got a refusal before its group could look at the idempotency key, but it may be a
/// retry of one that was applied. `done` gets the stored response, or else `refusal`.
void prefer_stored_response(RangeCaller& ranges, const Caller& caller, const RangeRequest& request,
                            RangeReply refusal, RangeCaller::Done done);

/// call_once() with the answer as a T.
template <class T, class Done>
void call_range(RangeCaller& ranges, const Caller& caller, RangeRequest&& request, Done done) {
  call_once(
      ranges, service::authorized(caller), std::move(request),
      [done = std::move(done)](RangeReply reply) mutable { done(reply_as<T>(std::move(reply))); });
}

}  // namespace multiraft::keyspace
