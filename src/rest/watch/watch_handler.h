#pragma once
// Handles requests for watches, of explicit groups and of the sharded keyspace.

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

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
  /// What a request says about the history of its positions.
  struct History {
    GroupId group;          ///< Any range stands for the sharded keyspace.
    std::string named;      ///< That of the client's position; empty if it names none.
    bool in_ids = false;    ///< The ids of events begin with the name.
    uint64_t consumer = 0;  ///< The ids keep the feed's consumer that the position names.
  };

  /// Reads the query. If it is wrong, answers and returns false. `last_id` is the id of the event
  /// after which the client continues, or empty. It loses its history.
  static bool take_request(Call& call, service::WatchRequest& request, History& history,
                           std::string_view& last_id);
  /// Calls `then` with the exchange when this node can judge the history that the client names.
  template <class Then>
  void await_history(http::ExchangePtr exchange, const History& history, Then then);
  /// Call it once the watch is open. Names the history in the response, and returns the prefix for
  /// ids. If the position is from another history, fills in that problem and returns nullopt.
  std::optional<std::string> confirm_history(http::Exchange& exchange, const History& history);
  /// Watches the replica here, or else one on another node.
  void watch_replica(Call& call, GroupId group, service::WatchRequest request,
                     const History& history);
  void open_replica(http::ExchangePtr exchange, const Caller& caller, GroupId group,
                    service::WatchRequest request, History history);
  void watch_ranges(Call& call, keyspace::WatchSpec spec, MergedStream::Form form,
                    const History& history);
  void watch_anywhere(http::ExchangePtr exchange, const Caller& caller, keyspace::WatchSpec spec,
                      MergedStream::Form form, History history);

  service::Service& service_;
  keyspace::Watches& watches_;
  Forwarder& forwarder_;
  const Fail fail_;
  const std::shared_ptr<LastEvent> last_event_ = std::make_shared<LastEvent>();
  const std::shared_ptr<LastEvent> last_event_with_history_ = std::make_shared<LastEvent>();
};

}  // namespace multiraft::rest
