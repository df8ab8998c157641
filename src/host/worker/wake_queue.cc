#include "host/worker/wake_queue.h"

#include "base/small_limits.h"

namespace multiraft::host {

void WakeQueue::add(GroupId group) {
  if (is_waiting_.insert(group).second) waiting_.push_back(group);
}

void WakeQueue::sweep(env::MonotonicTime now, absl::FunctionRef<bool(GroupId)> is_settled) {
  std::erase_if(awake_, [&](const Awake& each) {
    return now - each.since >= patience_ns_ || is_settled(each.group);
  });
}

std::optional<GroupId> WakeQueue::next(env::MonotonicTime now, bool is_behind) {
  const size_t awake_max =
      limit_of("groups that wake at once", is_behind ? kAwakeWhileBehindMax : kAwakeMax, 8);
  if (waiting_.empty() || awake_.size() >= awake_max) return std::nullopt;
  const GroupId group = waiting_.front();
  waiting_.pop_front();
  is_waiting_.erase(group);
  awake_.push_back({group, now});
  return group;
}

}  // namespace multiraft::host
