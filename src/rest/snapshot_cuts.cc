#include "rest/snapshot_cuts.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/span.h"

namespace multiraft::rest {
namespace {

/// A renewal writes to every range, so not every use of a cut may cause one.
constexpr int64_t kCutRenewalNs = 60 * env::kSecond;

/// If this fails, the snapshot expires later.
void release_cut_snapshot(keyspace::Router& router, const keyspace::SnapshotId& snapshot) {
  router.snapshots().release(router.local_caller(), snapshot, [](const auto&) {});
}

/// The range may have had other boundaries at the snapshot. Its position gets the highest revision
/// of its keys, so that no ETag is above it.
kv::Position position_of_view(const keyspace::WatchPosition& revisions,
                              const service::KeyRange& range) {
  auto part = revisions.upper_bound(range.start);
  if (part != revisions.begin()) --part;
  kv::Revision highest;
  for (; part != revisions.end() && span_of(range).ends_after(part->first); ++part) {
    highest = std::max(highest, part->second);
  }
  return {LogIndex(highest.value),
          Term(),
          {.kind = kv::RangeDescriptor::Kind::kRange,
           .version = range.version,
           .start = range.start,
           .end = range.end}};
}

}  // namespace

uint64_t SnapshotCuts::keep(keyspace::Router& router, const keyspace::Snapshot& snapshot,
                            const std::vector<service::KeyRange>& ranges) {
  const env::MonotonicTime now = router.clock().now();
  std::optional<keyspace::SnapshotId> dropped;
  uint64_t first = 0;
  {
    const MutexLock lock(mutex_);
    if (cuts_.size() >= kCutsMax) {
      const auto least_used = std::ranges::min_element(cuts_, {}, [now](const auto& each) {
        const Cut& cut = each.second;
        return std::tuple(cut.is_claimed && now - cut.used <= kTtlSeconds * env::kSecond, cut.used);
      });
      dropped = std::move(least_used->second.snapshot);
      cuts_.erase(least_used);
    }
    // The clock keeps a number from being used again after a restart.
    first = std::max(next_view_, static_cast<uint64_t>(router.clock().wall_ns()));
    next_view_ = first;
    Cut& cut = cuts_[snapshot.id.number];
    cut = {snapshot.id, {}, 0, false, now, now};
    for (const service::KeyRange& range : ranges) {
      cut.unread[{range.id, next_view_++}] = position_of_view(snapshot.position, range);
    }
  }
  if (dropped) release_cut_snapshot(router, *dropped);
  return first;
}

SnapshotCuts::Cut* SnapshotCuts::find(env::MonotonicTime now, GroupId range, uint64_t number) {
  for (auto& [id, cut] : cuts_) {
    if (!cut.unread.contains({range, number})) continue;
    return now - cut.used <= kTtlSeconds * env::kSecond ? &cut : nullptr;
  }
  return nullptr;
}

std::optional<SnapshotCuts::View> SnapshotCuts::take(keyspace::Router& router, GroupId range,
                                                     uint64_t number) {
  const MutexLock lock(mutex_);
  Cut* const cut = find(router.clock().now(), range, number);
  if (cut == nullptr) return std::nullopt;
  ++cut->readers;
  return View{cut->snapshot, std::move(cut->unread.extract({range, number}).mapped())};
}

void SnapshotCuts::end_reading(keyspace::Router& router, const keyspace::SnapshotId& snapshot) {
  {
    const MutexLock lock(mutex_);
    const auto cut = cuts_.find(snapshot.number);
    if (cut == cuts_.end() || --cut->second.readers > 0 || !cut->second.unread.empty()) return;
    cuts_.erase(cut);
  }
  release_cut_snapshot(router, snapshot);
}

bool SnapshotCuts::renew(keyspace::Router& router, GroupId range, uint64_t number) {
  keyspace::SnapshotId snapshot;
  {
    const MutexLock lock(mutex_);
    const Cut* const cut = find(router.clock().now(), range, number);
    if (cut == nullptr) return false;
    snapshot = cut->snapshot;
  }
  renew(router, snapshot);
  return true;
}

void SnapshotCuts::renew(keyspace::Router& router, const keyspace::SnapshotId& snapshot) {
  {
    const MutexLock lock(mutex_);
    const auto found = cuts_.find(snapshot.number);
    if (found == cuts_.end()) return;
    Cut& cut = found->second;
    cut.is_claimed = true;
    cut.used = router.clock().now();
    if (cut.used - cut.renewed < kCutRenewalNs) return;
    cut.renewed = cut.used;
  }
  // A failure is made up for by the next renewal, or shows when a view is read.
  router.snapshots().renew(router.local_caller(), snapshot, kTtlSeconds, [](const auto&) {});
}

CutBackup::CutBackup(SnapshotCuts& cuts, keyspace::Router& router, SnapshotCuts::View view,
                     Task wake)
    : cuts_(cuts),
      router_(router),
      snapshot_(std::move(view.snapshot)),
      encoder_(std::move(view.position)),
      wake_(std::move(wake)) {
  read_ahead();
}

CutBackup::State CutBackup::next(std::string& piece) {
  if (encoder_.has_ended()) return State::kEnd;
  if (!page_) return State::kWaiting;
  if (!page_->is_ok()) return State::kFailed;
  piece.clear();
  encoder_.add(page_->value().page, piece);
  page_.reset();
  if (!encoder_.has_ended()) read_ahead();
  return piece.empty() ? State::kWaiting : State::kPiece;
}

void CutBackup::read_ahead() {
  constexpr size_t kPageItemsMax = 1'000;
  cuts_.renew(router_, snapshot_);
  auto arrived = if_alive(lifetime_, [this](service::Reply<service::ScanAnswer> page) {
    page_ = std::move(page);
    // The page may arrive during next(), which must not be entered again.
    router_.executor().post(if_alive(lifetime_, [this] { wake_(); }));
  });
  // The request's own account has a deadline, which a long download outlasts.
  router_.snapshots().scan(router_.local_caller(), snapshot_,
                           {encoder_.next_key(), encoder_.position().descriptor.end, kPageItemsMax},
                           std::move(arrived));
}

}  // namespace multiraft::rest
