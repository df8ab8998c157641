#pragma once
// Reaches ranges on other nodes over the connections that also carry Raft's messages.

#include <utility>

#include "keyspace/peers.h"
#include "keyspace/range_codec.h"
#include "keyspace/remote_ranges.h"

namespace multiraft::keyspace {

/// The other end is Router::serve().
class WireRanges final : public RemoteRanges {
 public:
  /// `peers` must outlive this object.
  explicit WireRanges(Peers& peers) : peers_(peers) {}

  void execute(const service::MemberAddress& member, const Caller&, const service::KeyRange&,
               const RangeRequest& request, Callback<void(Result<RangeReply>)> done) override {
    peers_.ask(member.node, encode_request(request), kRemoteTimeoutNs,
               [kind = request.kind, done = std::move(done)](Result<SharedBytes> bytes) mutable {
                 if (!bytes) return done(bytes.status());
                 // A value waits for its client, and must not keep a whole frame alive.
                 if (kind != RangeRequest::Kind::kWrite) *bytes = std::move(*bytes).trimmed();
                 done(decode_reply(kind, *bytes));
               });
  }

 private:
  Peers& peers_;
};

}  // namespace multiraft::keyspace
