// Sends the requests that wait for locks away from a weak replica (docs/adr/0074-weak-replicas.md).

#include <utility>

#include "base/coverage.h"
#include "host/patience.h"
#include "service/txn/lock_queue.h"

namespace multiraft::service {

void LockQueue::on_weak(GroupId group) {
  const auto found = ranges_.find(group);
  if (found == ranges_.end()) return;
  Range& range = found->second;
  const Status why = host::only_here(
      {StatusCode::kUnavailable, "this node does not keep up with range " + to_string(group)});
  for (WaitingRead& read : std::exchange(range.reads, {})) {
    MR_COVERAGE("service: read stops waiting for a lock at a weak replica");
    waiters_.remove(read.account.tenant());
    executor_.defer([done = std::move(read.done), why]() mutable { done(why); });
  }
  range.reads_by_start.clear();
  for (Place next = range.entries.begin(); next != range.entries.end();) {
    const Place place = next++;
    if (place->state == Entry::State::kWaiting || place->state == Entry::State::kResting) {
      refuse(range, place, why);
    }
  }
}

}  // namespace multiraft::service
