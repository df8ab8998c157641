#pragma once
// Shares one ranking of the ranges among the requests of a worker. However many clients ask, the
// worker calls each node at most twice per second.

#include <memory>
#include <vector>

#include "base/task.h"
#include "env/clock.h"
#include "service/administration.h"

namespace multiraft::rest {

/// On the thread of its worker. It stays alive while it waits for the nodes.
class RankingCache : public std::enable_shared_from_this<RankingCache> {
 public:
  using Done = Callback<void(const service::RangeRanking&)>;

  /// Both must outlive the worker.
  RankingCache(service::Administration& admin, env::Clock& clock) : admin_(admin), clock_(clock) {}

  void get(Done done);

 private:
  service::Administration& admin_;
  env::Clock& clock_;
  service::RangeRanking ranking_;
  env::MonotonicTime expires_at_{INT64_MIN};
  std::vector<Done> waiting_;  ///< One for each request. Not empty while the nodes are asked.
};

}  // namespace multiraft::rest
