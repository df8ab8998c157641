#pragma once
// Handles requests about the state of the cluster: health, events, and metrics of each group.

#include "http/connection_set.h"
#include "rest/routes/route.h"
#include "service/administration.h"

namespace multiraft::rest {

/// One per worker, used on its thread.
class ReportHandler {
 public:
  explicit ReportHandler(service::Administration& admin) : admin_(admin) {}

  void health(Call& call);
  /// Answers with JSON, or with a stream of events if the client accepts that.
  void events(Call& call);
  void group_metrics(Call& call);

 private:
  service::Administration& admin_;
};

}  // namespace multiraft::rest
