#include "keyspace/history/blocker_endings.h"

#include "base/coverage.h"
#include "base/small_limits.h"
#include "keyspace/txn/ending.h"

namespace multiraft::keyspace {

void BlockerEndings::end(std::vector<service::Blocker> blockers) {
  for (service::Blocker& blocker : blockers) {
    if (ranges_.is_stopped() || under_way_.size() >= limit_of("ended blockers", kAtOnce, 16))
      return;
    const auto added = under_way_.emplace(blocker.id, blocker.locks.start);
    if (!added.second) continue;
    MR_COVERAGE("cut: a transaction is ended");
    settle(ranges_, std::move(blocker.id), {std::move(blocker.locks)}, nullptr,
           [this, place = added.first] { under_way_.erase(place); });
  }
}

}  // namespace multiraft::keyspace
