#include "client/cluster_pin.h"

#include <algorithm>
#include <utility>

namespace multiraft::client {

ClusterPin::ClusterPin(std::string given_id, const std::vector<env::Address>& endpoints)
    : is_given_(!given_id.empty()), id_(std::move(given_id)) {
  for (const env::Address& endpoint : endpoints) mismatches_.push_back({endpoint});
}

std::string ClusterPin::id() const {
  MutexLock lock(mutex_);
  return id_;
}

std::optional<env::Address> ClusterPin::chosen_at() const {
  MutexLock lock(mutex_);
  return chosen_at_;
}

bool ClusterPin::accept(std::string_view id, const env::Address& address, env::MonotonicTime now) {
  constexpr uint64_t kLastingCount = 5;
  constexpr int64_t kLastingNs = 2 * env::kSecond;
  MutexLock lock(mutex_);
  if (id_.empty()) {
    id_ = id;
    chosen_at_ = address;
  }
  const bool is_ours = id == id_;
  for (Mismatches& seen : mismatches_) {
    if (is_ours) {
      seen.count = 0;
      seen.are_lasting = false;
    } else if (seen.endpoint == address) {
      if (++seen.count == 1) seen.first_at = now;
      seen.are_lasting = seen.count >= kLastingCount && now - seen.first_at >= kLastingNs;
    }
  }
  return is_ours;
}

bool ClusterPin::is_suspect(const env::Address& endpoint) const {
  MutexLock lock(mutex_);
  const auto seen = std::ranges::find(mismatches_, endpoint, &Mismatches::endpoint);
  return seen != mismatches_.end() && seen->count > 0 && !seen->are_lasting;
}

bool ClusterPin::is_replaced() const {
  MutexLock lock(mutex_);
  return std::ranges::all_of(mismatches_, &Mismatches::are_lasting);
}

}  // namespace multiraft::client
