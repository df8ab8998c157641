#pragma once
// Handles requests for watches, of explicit groups and of the sharded keyspace.

#include <functional>
#include <memory>

#include "keyspace/watch/watches.h"
#include "rest/forwarder.h"
#include "rest/routes/route.h"
#include "rest/watch/event_streams.h"
#include "service/service.h"

namespace multiraft::rest {

/// One per worker, used on its thread.
class WatchHandler {
 public:
  /// Answers with an error, or redirects to another node.
  using Fail = std::function<void(http::Exchange&, const service::Error&, NodeId leader)>;

  WatchHandler(service::Service& service, keyspace::Watches& watches, Forwarder& forwarder,
               Fail fail)
      : service_(service), watches_(watches), forwarder_(forwarder), fail_(std::move(fail)) {}

  void group(Call& call);
  void keys(Call& call);

 private:
  /// Watches the replica here, or else one on another node.
  void watch_replica(Call& call, GroupId group, service::WatchRequest request);
  void watch_anywhere(http::ExchangePtr exchange, const Caller& caller, keyspace::WatchSpec spec);

  service::Service& service_;
  keyspace::Watches& watches_;
  Forwarder& forwarder_;
  const Fail fail_;
  const std::shared_ptr<LastEvent> last_event_ = std::make_shared<LastEvent>();
};

}  // namespace multiraft::rest
