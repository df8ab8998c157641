#pragma once
// Reaches ranges on other nodes with the requests that clients send. For clusters below
// keyspace::kKeysOnWireVersion, whose nodes may know no other way.

#include <memory>

#include "keyspace/router.h"
#include "rest/forwarder.h"

namespace multiraft::rest {

class HttpRanges final : public keyspace::RemoteRanges {
 public:
  /// Both must outlive this object and its sources. The router's budget counts answers while they
  /// arrive.
  HttpRanges(Forwarder& forwarder, const keyspace::Router& router)
      : forwarder_(forwarder), router_(router) {}

  void execute(const service::MemberAddress& member, const service::KeyRange& range,
               const keyspace::RangeRequest& request,
               Callback<void(Result<keyspace::RangeReply>)> done) override;
  /// Each range costs one of the forwarder's streams.
  std::unique_ptr<keyspace::PartSource> watch(const service::MemberAddress& member,
                                              Task wake) override;

 private:
  class Source;

  Forwarder& forwarder_;
  const keyspace::Router& router_;
};

}  // namespace multiraft::rest
