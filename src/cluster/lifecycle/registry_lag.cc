#include "cluster/lifecycle/registry_lag.h"

#include <algorithm>
#include <cstddef>

#include "cluster/lifecycle/registry_lease.h"

namespace multiraft::cluster {
namespace {

constexpr size_t kAwaitedMax = 1'024;
/// Notices that arrive so soon after a pause may have waited in a socket since its start.
constexpr int64_t kOldNoticesNs = 5 * env::kSecond;

}  // namespace

void RegistryLag::hear(RegistryMark mark) {
  const MutexLock lock(mutex_);
  await(mark);
  // No read succeeds while the registry has no leader, and clients must work again all the same.
  if (after_pause_ && clock_.now() - after_pause_->since >= kOldNoticesNs) {
    after_pause_->mark = std::min(after_pause_->mark, mark);
  }
}

void RegistryLag::apply(RegistryMark mark, bool awaits_enforcement) {
  const MutexLock lock(mutex_);
  applied_ = mark;
  if (awaits_enforcement) {
    unenforced_ = mark;
    // After a start, the node has the state before it passes on any records.
    if (reached_ >= mark) reached_ = {};
    await(mark);
  } else if (!unenforced_) {
    reached_ = mark;
  }
  decide();
}

void RegistryLag::enforce(RegistryMark mark) {
  const MutexLock lock(mutex_);
  if (unenforced_ == mark) unenforced_.reset();
  reached_ = unenforced_ ? mark : applied_;
  decide();
}

void RegistryLag::note_pause() {
  const MutexLock lock(mutex_);
  after_pause_ = Awaited{{UINT32_MAX, UINT64_MAX}, clock_.now()};
  decide();
}

void RegistryLag::limit(RegistryMark mark, env::MonotonicTime time) {
  const MutexLock lock(mutex_);
  for (Awaited& each : awaited_) {
    if (each.since < time) each.mark = std::min(each.mark, mark);
  }
  if (after_pause_ && after_pause_->since <= time) {
    after_pause_->mark = std::min(after_pause_->mark, mark);
  }
  decide();
}

void RegistryLag::begin_lease(env::MonotonicTime time) {
  const MutexLock lock(mutex_);
  renewed_at_ = time;
}

void RegistryLag::renew(env::MonotonicTime time) {
  const MutexLock lock(mutex_);
  if (renewed_at_) renewed_at_ = std::max(time, *renewed_at_);
  decide();
}

bool RegistryLag::tick() {
  const MutexLock lock(mutex_);
  const bool is_worker_due = unresponsive_ticks_++ == 0;
  decide();
  return is_worker_due;
}

void RegistryLag::worker_responded() {
  const MutexLock lock(mutex_);
  unresponsive_ticks_ = 0;
  decide();
}

bool RegistryLag::is_behind() const {
  const MutexLock lock(mutex_);
  return is_behind_;
}

bool RegistryLag::is_outdated() const {
  const MutexLock lock(mutex_);
  return is_outdated_;
}

bool RegistryLag::is_catching_up() const {
  const MutexLock lock(mutex_);
  return !awaited_.empty() || after_pause_;
}

bool RegistryLag::has_reached(RegistryMark mark) const {
  const MutexLock lock(mutex_);
  return reached_ >= mark;
}

/// Each state has its own time, because a registry that changes all the time is always a little
/// ahead of every copy.
void RegistryLag::await(RegistryMark mark) {
  if (mark <= (awaited_.empty() ? reached_ : awaited_.back().mark)) return;
  if (awaited_.size() < kAwaitedMax) return awaited_.push_back({mark, clock_.now()});
  awaited_.back().mark = mark;
}

void RegistryLag::decide() {
  while (!awaited_.empty() && awaited_.front().mark <= reached_) awaited_.pop_front();
  if (after_pause_ && after_pause_->mark <= reached_) after_pause_.reset();
  const bool is_late = !awaited_.empty() && clock_.now() - awaited_.front().since >= kGraceNs;
  is_outdated_ = is_late || after_pause_ || unresponsive_ticks_ * kTickNs > stall_ns_;
  const bool has_lease = !renewed_at_ || clock_.now_since_boot() - *renewed_at_ < kRegistryLeaseNs;
  const bool is_behind = is_outdated_ || !has_lease;
  // The lock is still held, so that the changes of two threads arrive in order.
  if (std::exchange(is_behind_, is_behind) != is_behind) on_change_(is_behind);
}

}  // namespace multiraft::cluster
