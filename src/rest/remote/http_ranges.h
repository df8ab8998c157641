#pragma once
// Reaches ranges on other nodes with the requests that clients send. For clusters below
// keyspace::kKeysOnWireVersion, whose nodes may know no other way.

#include <memory>
#include <utility>

#include "keyspace/peers.h"
#include "keyspace/remote_ranges.h"
#include "multiraft/client.h"
#include "rest/forwarder.h"

namespace multiraft::rest {

class HttpRanges final : public keyspace::RemoteRanges {
 public:
  /// `forwarder` and `peers` must outlive this object. `budget` counts answers while they arrive.
  HttpRanges(Forwarder& forwarder, const keyspace::Peers& peers,
             std::shared_ptr<MemoryBudget> budget)
      : forwarder_(forwarder), peers_(peers), budget_(std::move(budget)) {}

  void execute(const service::MemberAddress& member, const Caller& caller,
               const service::KeyRange& range, const keyspace::RangeRequest& request,
               Callback<void(Result<keyspace::RangeReply>)> done) override;

 private:
  Forwarder& forwarder_;
  const keyspace::Peers& peers_;
  const std::shared_ptr<MemoryBudget> budget_;
};

}  // namespace multiraft::rest
