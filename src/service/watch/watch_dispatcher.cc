#include "service/watch/watch_dispatcher.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/coverage.h"
#include "base/limits.h"
#include "base/small_limits.h"
#include "base/span.h"
#include "multiraft/state_machine.h"
#include "service/watch/audience.h"

namespace multiraft::service {
namespace {

// A watch can resume across this many merges into one range, and splits and merges on the node.
// The changes of absorbed ranges count against the node's budget like any others.
constexpr size_t kAnnexesMax = 256;
constexpr size_t kOriginsMax = 4'096;
constexpr size_t kAbsorbedMax = 4'096;
/// A watch keeps the pieces of its lineage, each with two keys, until it has read them.
constexpr size_t kLineageBytesMax = 256 * limits::kKiB;
/// No batch has so many entries. A recovery skips more (host/worker/worker_takeovers.cc).
constexpr uint64_t kBreakRevisions = uint64_t{1} << 31;

/// The range had all of these keys at the revision `through`.
struct Holder {
  GroupId range;
  std::string start;
  std::string end;
  kv::Revision through;
  kv::Revision published;  ///< Its feed must have come this far.
};

/// The ranges that a search for a lineage has yet to visit.
class Holders {
 public:
  bool empty() const { return waiting_.empty(); }
  void add(Holder holder) {
    Order order{UINT64_MAX - holder.through.value, holder.range, holder.start};
    waiting_.emplace(std::move(order), std::move(holder));
  }
  /// Joins spans that lead back to the same range. All ranges of a queue have the same ancestors,
  /// which would otherwise be read once for each of them.
  Holder take_latest() {
    Holder holder = std::move(waiting_.extract(waiting_.begin()).mapped());
    for (auto next = waiting_.begin(); next != waiting_.end(); next = waiting_.erase(next)) {
      Holder& other = next->second;
      if (other.range != holder.range || other.through != holder.through || holder.end.empty() ||
          other.start != holder.end) {
        break;
      }
      holder.end = std::move(other.end);
      holder.published = std::max(holder.published, other.published);
    }
    return holder;
  }

 private:
  using Order = std::tuple<uint64_t, GroupId, std::string>;
  std::multimap<Order, Holder> waiting_;
};

}  // namespace

void GroupFeed::add_annex(Annex annex) {
  const MutexLock lock(mutex_);
  annexes_.push_back(std::move(annex));
  if (annexes_.size() <= limit_of("annexes", kAnnexesMax)) return;
  // The two oldest become one, whose earlier changes nobody has.
  annexes_[1] = {std::min(annexes_[0].start, annexes_[1].start),
                 annexes_[1].at,
                 {},
                 annexes_[1].at,
                 annexes_[0].first_at};
  annexes_.erase(annexes_.begin());
}

std::optional<GroupFeed::Annex> GroupFeed::last_annex(kv::Revision after, kv::Revision through,
                                                      std::string_view end) {
  const MutexLock lock(mutex_);
  for (auto annex = annexes_.rbegin(); annex != annexes_.rend() && annex->at > after; ++annex) {
    if (annex->first_at <= through && Span({}, end).ends_after(annex->start)) return *annex;
  }
  return std::nullopt;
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

void GroupFeed::note_weak() {
  weakenings_.fetch_add(1);
  notify();
}

void GroupFeed::notify() {
  // Any watch that started to listen before it read the history is counted here, because both sides
  // have held the history's mutex in between.
  if (listeners_.load() == 0) return;
  const MutexLock lock(mutex_);
  for (const std::shared_ptr<Audience>& audience : audiences_) audience->notify(closed());
}

std::shared_ptr<GroupFeed> WatchDispatcher::find(GroupId group) const {
  const MutexLock lock(mutex_);
  const auto it = feeds_.find(group);
  return it == feeds_.end() ? nullptr : it->second;
}

void WatchDispatcher::on_weak(GroupId group) {
  if (const std::shared_ptr<GroupFeed> feed = find(group)) feed->note_weak();
}

bool WatchDispatcher::has_changes(GroupId group) const {
  const std::shared_ptr<GroupFeed> feed = find(group);
  return feed && feed->has_changes();
}

bool WatchDispatcher::is_watched(GroupId group) const {
  const std::shared_ptr<GroupFeed> feed = find(group);
  return feed && feed->has_listeners();
}

std::shared_ptr<GroupFeed> WatchDispatcher::open(GroupId group, kv::Revision applied) {
  const MutexLock lock(mutex_);
  std::shared_ptr<GroupFeed>& feed = feeds_[group];
  if (!feed) feed = std::make_shared<GroupFeed>(budget_, applied);
  return feed;
}

void WatchDispatcher::committed(GroupId group, kv::Revision after, kv::Revision through,
                                std::span<const kv::Change> changes) {
  const std::shared_ptr<GroupFeed> feed = open(group, after);
  ChangeHistory& history = feed->history();
  if (history.written_through() != after) {
    MR_COVERAGE("service: changes that were not reported");
    history.restart(after);
  }
  // A merge skips revisions too, but loses no change.
  if (through > after + kBreakRevisions && !feed->last_annex(after, through, {})) {
    MR_COVERAGE("service: a recovery ends the history");
    // Watchers may have seen writes that the recovery has undone.
    return replaced(group, through);
  }
  if (!changes.empty()) feed->note_changes();
  for (const kv::Change& change : changes) history.add(change);
  history.publish(through);
  feed->notify();
}

void WatchDispatcher::replaced(GroupId group, kv::Revision at) {
  const std::shared_ptr<GroupFeed> feed = find(group);
  if (!feed) return;
  feed->history().restart(at);
  feed->notify();
}

void WatchDispatcher::divided(GroupId group, kv::Revision after, GroupId child,
                              const kv::RangeDescriptor& born) {
  const MutexLock lock(mutex_);
  // This is the parent's revision of the split, unless its log was shorter than a child's begins.
  const kv::Revision at = born.revision_at(kOffspringIndex);
  origins_[child] = {group, at, at.value > kOffspringIndex.value ? at : after};
  if (origins_.size() > limit_of("origins of ranges", kOriginsMax))
    origins_.erase(origins_.begin());
}

std::optional<WatchDispatcher::Origin> WatchDispatcher::origin_of(GroupId range) const {
  const MutexLock lock(mutex_);
  const auto found = origins_.find(range);
  return found == origins_.end() ? std::nullopt : std::optional(found->second);
}

void WatchDispatcher::absorbed(GroupId group, kv::Revision after, GroupId other,
                               const kv::RangeDescriptor& frozen, kv::Revision at) {
  open(group, after)->add_annex({frozen.start, at, other, frozen.frozen->at, at});
  std::shared_ptr<GroupFeed> former = find(other);
  const MutexLock lock(mutex_);
  if (!former || !absorbed_.try_emplace(other, std::move(former)).second) return;
  absorbed_order_.push_back(other);
  if (absorbed_order_.size() <= limit_of("absorbed ranges", kAbsorbedMax)) return;
  absorbed_.erase(absorbed_order_.front());
  absorbed_order_.pop_front();
}

std::shared_ptr<GroupFeed> WatchDispatcher::find_with_absorbed(GroupId range) const {
  if (std::shared_ptr<GroupFeed> feed = find(range)) return feed;
  const MutexLock lock(mutex_);
  const auto found = absorbed_.find(range);
  return found == absorbed_.end() ? nullptr : found->second;
}

// This goes back through the splits and merges that this node has applied. The registry could not
// name them, because it learns of each one later than the replicas do, and then forgets it.
std::optional<WatchDispatcher::Lineage> WatchDispatcher::lineage_of(GroupId range,
                                                                    const std::string& start,
                                                                    const std::string& end,
                                                                    kv::Revision from) const {
  std::optional<Lineage> lineage = trace(range, start, end, from);
  if (!lineage || !lineage->through) return lineage;
  // A replica that came by a snapshot may have missed merges, and so knows too few ancestors.
  const std::shared_ptr<GroupFeed> feed = find_with_absorbed(range);
  return feed && feed->history().find(*lineage->through) ? lineage : std::nullopt;
}

std::optional<std::vector<HistoryPiece>> WatchDispatcher::pieces_of(GroupId range,
                                                                    const std::string& start,
                                                                    const std::string& end,
                                                                    kv::Revision after,
                                                                    kv::Revision through) const {
  std::optional<Lineage> lineage = trace(range, start, end, after);
  std::shared_ptr<GroupFeed> feed = find(range);
  if (!lineage || lineage->is_pending || !feed) return std::nullopt;
  lineage->pieces.push_back(
      {std::move(feed), start, end, lineage->through.value_or(after), through});
  return std::move(lineage->pieces);
}

std::optional<WatchDispatcher::Lineage> WatchDispatcher::trace(GroupId range,
                                                               const std::string& start,
                                                               const std::string& end,
                                                               kv::Revision from) const {
  Lineage lineage;
  size_t bytes = 0;
  Holders holders;
  holders.add({range, start, end, kv::Revision(UINT64_MAX), {}});
  for (bool is_present = true; !holders.empty(); is_present = false) {
    Holder holder = holders.take_latest();
    if (holder.through <= from) continue;
    std::shared_ptr<GroupFeed> feed = holder.range ? find_with_absorbed(holder.range) : nullptr;
    bytes += sizeof(HistoryPiece) + holder.start.size() + holder.end.size();
    if (!feed || feed->history().end().applied < holder.published || bytes > kLineageBytesMax) {
      return std::nullopt;
    }
    kv::Revision since = from;
    if (const auto annex = feed->last_annex(from, holder.through, holder.end)) {
      MR_COVERAGE("service: watch reads the changes from before a merge");
      since = annex->at;
      holders.add({annex->source, std::max(holder.start, annex->start), holder.end, annex->through,
                   annex->through});
      if (holder.start < annex->start) {
        holders.add({holder.range, holder.start, annex->start, kv::Revision(since.value - 1), {}});
      }
    } else if (const auto origin = origin_of(holder.range); origin && from < origin->at) {
      since = origin->at;
      holders.add({origin->parent, holder.start, holder.end, since, origin->parent_through});
    }
    if (is_present) {
      if (since == from) break;
      lineage.is_pending = feed->history().end().applied < since;
      if (lineage.is_pending) break;
      lineage.through = since;
    } else if (since < holder.through) {
      lineage.pieces.push_back(
          {std::move(feed), std::move(holder.start), std::move(holder.end), since, holder.through});
    }
  }
  return lineage;
}

void WatchDispatcher::closed(GroupId group) {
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
