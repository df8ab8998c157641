#pragma once
// What a node does when a range has refused a request because of a write fence
// (kv/write_fences.h). Requests that meet no fence never come here.

#include <cstdint>

#include "service/node_service.h"

namespace multiraft::service {

/// A range may enforce a fence that no longer exists: it was down when the fence was lifted, or a
/// recovery has lost the record. This function then lifts the fence there.
///
/// `done` runs on `executor`, and gets the error for the request. That is kFenced if the fence
/// stands, and otherwise kRangeMoved, after which the router tries again. Any thread.
void meet_fence(const NodeServiceContext& context, env::Executor& executor, GroupId range,
                uint64_t fence, Callback<void(Error)> done);

/// The same for a request with a reply.
template <class T>
void refuse_at_fence(const NodeServiceContext& context, env::Executor& executor, GroupId range,
                     uint64_t fence, Callback<void(Reply<T>)> done) {
  meet_fence(context, executor, range, fence,
             [done = std::move(done)](Error error) mutable { done({std::move(error)}); });
}

}  // namespace multiraft::service
