#include "service/txn/kept_views.h"

#include <algorithm>
#include <tuple>

#include "base/small_limits.h"

namespace multiraft::service {

uint64_t KeptViews::keep(uint64_t cut, GroupId range, std::unique_ptr<SnapshotReader> view) {
  const MutexLock lock(mutex_);
  if (!cuts_.contains(cut) && cuts_.size() >= limit_of("kept cuts", kCutsMax)) {
    // Cuts that have failed are never claimed, so they go first.
    cuts_.erase(std::min_element(cuts_.begin(), cuts_.end(), [](const auto& a, const auto& b) {
      return std::tie(a.second.is_claimed, a.second.used) <
             std::tie(b.second.is_claimed, b.second.used);
    }));
  }
  last_number_ = std::max(last_number_ + 1, static_cast<uint64_t>(clock_.wall_ns()));
  Cut& kept = cuts_[cut];
  kept.used = clock_.now();
  kept.views[{range, last_number_}] = std::move(view);
  return last_number_;
}

std::unique_ptr<SnapshotReader> KeptViews::take(GroupId range, uint64_t number) {
  const MutexLock lock(mutex_);
  for (auto cut = cuts_.begin(); cut != cuts_.end(); ++cut) {
    auto view = cut->second.views.extract({range, number});
    if (view.empty()) continue;
    cut->second.is_claimed = true;
    cut->second.used = clock_.now();
    if (cut->second.views.empty()) cuts_.erase(cut);
    return std::move(view.mapped());
  }
  return nullptr;
}

bool KeptViews::renew(GroupId range, uint64_t number) {
  const MutexLock lock(mutex_);
  for (auto& [id, cut] : cuts_) {
    if (!cut.views.contains({range, number})) continue;
    cut.is_claimed = true;
    cut.used = clock_.now();
    return true;
  }
  return false;
}

void KeptViews::drop_unused() {
  const env::MonotonicTime now = clock_.now();
  const MutexLock lock(mutex_);
  std::erase_if(cuts_, [now](const auto& cut) { return now - cut.second.used > kUnusedNs; });
}

}  // namespace multiraft::service
