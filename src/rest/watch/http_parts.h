#pragma once
// Watches ranges on other nodes over HTTP, while the cluster has nodes that answer no polls. Each
// range costs one of the forwarder's streams.

#include <memory>

#include "keyspace/peers.h"
#include "keyspace/watch/part_source.h"
#include "rest/forwarder.h"

namespace multiraft::rest {

/// One per worker, used on its thread.
class HttpPartSources final : public keyspace::PartSources {
 public:
  /// The references must outlive the sources.
  HttpPartSources(Forwarder& forwarder, const keyspace::Peers& peers,
                  std::shared_ptr<MemoryBudget> budget)
      : forwarder_(forwarder), peers_(peers), budget_(std::move(budget)) {}

  std::unique_ptr<keyspace::PartSource> connect(const service::MemberAddress& member,
                                                const Caller& caller, Task wake) override;

 private:
  class Source;

  Forwarder& forwarder_;
  const keyspace::Peers& peers_;
  const std::shared_ptr<MemoryBudget> budget_;
};

}  // namespace multiraft::rest
