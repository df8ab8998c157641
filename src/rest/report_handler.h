#pragma once
// Handles requests about the state of the cluster: health, events, and metrics of each group.

#include "api/query.h"
#include "http/connection_set.h"
#include "service/administration.h"

namespace multiraft::rest {

/// One per worker, used on its thread.
class ReportHandler {
 public:
  explicit ReportHandler(service::Administration& admin) : admin_(admin) {}

  void health(http::ExchangePtr exchange);
  /// Answers with JSON, or with a stream of events if the client accepts that.
  void events(http::ExchangePtr exchange, const api::Query& query, const http::RequestHead& head);
  void group_metrics(http::ExchangePtr exchange);

 private:
  service::Administration& admin_;
};

}  // namespace multiraft::rest
