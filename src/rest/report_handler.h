#pragma once
// Handles requests about the state of the cluster: health, events, and metrics of each group.

#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "http/connection_set.h"
#include "rest/routes/route.h"
#include "service/administration.h"

namespace multiraft::rest {

/// One per worker, used on its thread.
class ReportHandler {
 public:
  using Problems = std::function<std::vector<std::string>()>;

  /// `process_problems`: more reasons for the health; may be null.
  ReportHandler(service::Administration& admin, Problems process_problems)
      : admin_(admin), process_problems_(std::move(process_problems)) {}

  void health(Call& call);
  /// Answers with JSON, or with a stream of events if the client accepts that.
  void events(Call& call);
  void group_metrics(Call& call);

 private:
  service::Administration& admin_;
  const Problems process_problems_;
};

}  // namespace multiraft::rest
