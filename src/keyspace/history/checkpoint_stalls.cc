#include "keyspace/history/checkpoint_stalls.h"

#include <algorithm>
#include <utility>

namespace multiraft::keyspace {

void CheckpointStalls::note_failure(const Subject& subject, std::string_view cause, bool lacks_time,
                                    env::MonotonicTime now) {
  const MutexLock lock(mutex_);
  std::erase_if(failing_, [now](const auto& each) { return now - each.second.last > kForgetNs; });
  cause = cause.substr(0, nodes::CutReport::kCauseBytesMax);
  if (const auto found = failing_.find(subject); found != failing_.end()) {
    found->second.last = now;
    if (!lacks_time) found->second.cause = cause;
    return;
  }
  const auto is_alike = [&](const auto& each) {
    return std::get<bool>(each.first) == std::get<bool>(subject);
  };
  if (std::cmp_less(std::ranges::count_if(failing_, is_alike), kSpansMax)) {
    failing_.emplace(subject, Failing{now, now, std::string(cause)});
  }
}

void CheckpointStalls::note_success(const Subject& subject) {
  const MutexLock lock(mutex_);
  failing_.erase(subject);
}

void CheckpointStalls::report(env::MonotonicTime now, nodes::CutReport& report) const {
  const MutexLock lock(mutex_);
  for (const auto& [subject, failing] : failing_) {
    if (now - failing.last > kForgetNs || failing.last - failing.since < kStallNs) continue;
    nodes::CutReport::Stall& stall = std::get<bool>(subject) ? report.of_backups : report.of_others;
    const auto seconds = static_cast<uint64_t>((now - failing.since) / env::kSecond);
    if (seconds > stall.seconds) stall = {seconds, failing.cause};
  }
}

}  // namespace multiraft::keyspace
