#include "service/watch/watch_feed.h"

#include <algorithm>
#include <utility>

#include "base/coverage.h"
#include "base/small_limits.h"
#include "multiraft/state_machine.h"
#include "service/watch/audience.h"

namespace multiraft::service {
namespace {

/// Watchers need these for the moment in which they go from one range to the other.
constexpr size_t kAnnexesMax = 8;
constexpr size_t kOriginsMax = 4'096;
/// No batch has so many entries. A recovery skips more (host/worker/worker_takeovers.cc).
constexpr uint64_t kBreakRevisions = uint64_t{1} << 31;

}  // namespace

void GroupFeed::add_annex(Annex annex) {
  const MutexLock lock(mutex_);
  annexes_.push_back(std::move(annex));
  if (annexes_.size() <= limit_of("annexes", kAnnexesMax)) return;
  // The two oldest become one, whose earlier changes nobody has.
  annexes_[1] = {std::min(annexes_[0].start, annexes_[1].start), {}, annexes_[1].at, nullptr};
  annexes_.erase(annexes_.begin());
}

std::optional<GroupFeed::Annex> GroupFeed::annex_after(kv::Revision from, std::string_view start,
                                                       std::string_view end) {
  const MutexLock lock(mutex_);
  for (auto annex = annexes_.rbegin(); annex != annexes_.rend() && annex->at > from; ++annex) {
    if ((end.empty() || annex->start < end) && (annex->end.empty() || start < annex->end))
      return *annex;
  }
  return std::nullopt;
}

void GroupFeed::release_annexes() {
  const MutexLock lock(mutex_);
  for (Annex& annex : annexes_) annex.feed.reset();
}

Audience& GroupFeed::add(env::Executor& executor, ChangeListener& listener) {
  const MutexLock lock(mutex_);
  Audience& audience = *audience_of(executor);
  audience.add(listener);
  listeners_.fetch_add(1);
  return audience;
}

void GroupFeed::remove(env::Executor& executor, ChangeListener& listener) {
  const MutexLock lock(mutex_);
  const std::shared_ptr<Audience> audience = audience_of(executor);
  audience->remove(listener);
  listeners_.fetch_sub(1);
  if (audience->empty()) std::erase(audiences_, audience);
}

std::shared_ptr<Audience> GroupFeed::audience_of(env::Executor& executor) {
  for (const std::shared_ptr<Audience>& audience : audiences_) {
    if (&audience->executor() == &executor) return audience;
  }
  return audiences_.emplace_back(std::make_shared<Audience>(executor, history_));
}

void GroupFeed::close() {
  closed_.store(true, std::memory_order_release);
  notify();
}

void GroupFeed::notify() {
  // Any watch that started to listen before it read the history is counted here, because both sides
  // have held the history's mutex in between.
  if (listeners_.load() == 0) return;
  const MutexLock lock(mutex_);
  for (const std::shared_ptr<Audience>& audience : audiences_) audience->notify(closed());
}

std::shared_ptr<GroupFeed> WatchFeed::find(GroupId group) const {
  const MutexLock lock(mutex_);
  const auto it = feeds_.find(group);
  return it == feeds_.end() ? nullptr : it->second;
}

bool WatchFeed::has_changes(GroupId group) const {
  const std::shared_ptr<GroupFeed> feed = find(group);
  return feed && feed->has_changes();
}

bool WatchFeed::is_watched(GroupId group) const {
  const std::shared_ptr<GroupFeed> feed = find(group);
  return feed && feed->has_listeners();
}

std::shared_ptr<GroupFeed> WatchFeed::open(GroupId group, kv::Revision applied) {
  const MutexLock lock(mutex_);
  std::shared_ptr<GroupFeed>& feed = feeds_[group];
  if (!feed) feed = std::make_shared<GroupFeed>(budget_, applied);
  return feed;
}

void WatchFeed::committed(GroupId group, kv::Revision after, kv::Revision through,
                          std::span<const kv::Change> changes) {
  const std::shared_ptr<GroupFeed> feed = open(group, after);
  ChangeHistory& history = feed->history();
  if (history.written_through() != after) {
    MR_COVERAGE("service: changes that were not reported");
    history.restart(after);
  }
  // A merge skips revisions too, but loses no change.
  if (through > after + kBreakRevisions && !feed->annex_after(after, {}, {})) {
    MR_COVERAGE("service: a recovery ends the history");
    // Watchers may have seen writes that the recovery has undone.
    return replaced(group, through);
  }
  if (!changes.empty()) feed->note_changes();
  for (const kv::Change& change : changes) history.add(change);
  history.publish(through);
  feed->notify();
}

void WatchFeed::replaced(GroupId group, kv::Revision at) {
  const std::shared_ptr<GroupFeed> feed = find(group);
  if (!feed) return;
  feed->history().restart(at);
  feed->notify();
}

void WatchFeed::divided(GroupId group, kv::Revision, GroupId child,
                        const kv::RangeDescriptor& born) {
  const MutexLock lock(mutex_);
  origins_[child] = {group, born.end, born.revision_at(kOffspringIndex)};
  if (origins_.size() > limit_of("origins of ranges", kOriginsMax))
    origins_.erase(origins_.begin());
}

std::optional<WatchFeed::Origin> WatchFeed::origin_of(GroupId range) const {
  const MutexLock lock(mutex_);
  const auto found = origins_.find(range);
  return found == origins_.end() ? std::nullopt : std::optional(found->second);
}

void WatchFeed::absorbed(GroupId group, kv::Revision after, GroupId other,
                         const kv::RangeDescriptor& frozen, kv::Revision at) {
  std::shared_ptr<GroupFeed> former = find(other);
  if (former && former->history().end().applied < frozen.frozen->at) former.reset();
  if (former) former->release_annexes();
  open(group, after)->add_annex({frozen.start, frozen.end, at, std::move(former)});
}

void WatchFeed::closed(GroupId group) {
  std::shared_ptr<GroupFeed> feed;
  {
    const MutexLock lock(mutex_);
    const auto it = feeds_.find(group);
    if (it == feeds_.end()) return;
    feed = std::move(it->second);
    feeds_.erase(it);
  }
  feed->close();
}

}  // namespace multiraft::service
