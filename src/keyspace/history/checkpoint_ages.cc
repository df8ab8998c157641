#include "keyspace/history/checkpoint_ages.h"

#include <algorithm>

namespace multiraft::keyspace {

std::shared_ptr<const void> CheckpointAges::open(const Subject& subject, env::MonotonicTime now) {
  const MutexLock lock(mutex_);
  if (!consumers_.contains(subject) && consumers_.size() >= nodes::CutReport::kFeedsMax) {
    const auto use_of = [](const auto& each) {
      return std::pair(!each.second.reader.expired(), each.second.opened_at);
    };
    consumers_.erase(std::ranges::min_element(consumers_, {}, use_of));
  }
  Consumer& consumer = consumers_[subject];
  consumer.opened_at = now;
  consumer.waits_since = now;
  std::shared_ptr<const void> reader = std::make_shared<char>();
  consumer.reader = reader;
  return reader;
}

void CheckpointAges::note_changes(const Subject& subject, env::MonotonicTime now) {
  const MutexLock lock(mutex_);
  const auto found = consumers_.find(subject);
  if (found != consumers_.end() && !found->second.waits_since) found->second.waits_since = now;
}

void CheckpointAges::note_checkpoint(const Subject& subject, env::MonotonicTime now) {
  const MutexLock lock(mutex_);
  const auto found = consumers_.find(subject);
  if (found == consumers_.end()) return;
  found->second.checkpoint_at = now;
  found->second.waits_since.reset();
}

void CheckpointAges::report(env::MonotonicTime now, nodes::CutReport& report) const {
  const auto seconds_since = [now](env::MonotonicTime time) {
    return static_cast<uint64_t>(std::max<int64_t>(now - time, 0) / env::kSecond);
  };
  const MutexLock lock(mutex_);
  for (const auto& [subject, consumer] : consumers_) {
    if (report.feeds.size() == nodes::CutReport::kFeedsMax) return;
    const bool waits = consumer.waits_since && !consumer.reader.expired();
    report.feeds.push_back({subject.first, subject.second.value_or(0),
                            consumer.checkpoint_at.transform(seconds_since),
                            waits ? seconds_since(*consumer.waits_since) : 0});
  }
}

}  // namespace multiraft::keyspace
