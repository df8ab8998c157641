#pragma once
// The verbs of the router that concern several ranges. router.h has their contracts.

#include <string>
#include <vector>

#include "keyspace/range_caller.h"

namespace multiraft::keyspace {

/// What such a request keeps until it is answered.
struct RequestScope {
  RangeCaller& ranges;
  Caller caller;
  IsAbandoned is_abandoned;

  bool has_ended() const { return is_abandoned && is_abandoned(); }
};

// -- span_walk.cc
void scan_ranges(RequestScope scope, service::ScanQuery query, const service::ReadOptions& options,
                 Router::Done<service::ScanAnswer> done);
void erase_ranges(RequestScope scope, std::string start, std::string end, std::string token,
                  Router::Done<EraseAnswer> done);
// -- batch.cc
void run_batch(RequestScope scope, std::vector<kv::Operation> operations,
               Callback<void(BatchAnswer)> done);
// -- split.cc
void split_ranges(RequestScope scope, std::vector<std::string> keys, uint32_t sticky_seconds,
                  Router::Done<std::vector<service::KeyRange>> done);

/// The reply with its answer, or its error, as a T.
template <class T>
Routed<T> reply_as(RangeReply&& reply) {
  if (reply.is_ok()) {
    return {{std::get<T>(std::get<RangeAnswer>(std::move(reply.result))), reply.position},
            std::move(reply.range)};
  }
  return {{std::get<service::Error>(std::move(reply.result)), reply.position},
          std::move(reply.range)};
}

}  // namespace multiraft::keyspace
