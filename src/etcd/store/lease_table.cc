#include "etcd/store/lease_table.h"

#include <algorithm>
#include "base/assert.h"

namespace multiraft::etcd {
namespace {

/// Saturates, because the longest time to live nearly fills 63 bits of nanoseconds.
env::MonotonicTime seconds_after(env::MonotonicTime now, int64_t seconds) {
  const int64_t seconds_max = (INT64_MAX - std::max<int64_t>(now.ns, 0)) / env::kSecond;
  return now + std::min(seconds, seconds_max) * env::kSecond;
}

}  // namespace

void LeaseTable::set(const mvcc::Lease& lease, env::MonotonicTime deadline) {
  const auto [entry, is_new] = leases_.try_emplace(lease.id);
  if (!is_new) deadlines_.erase({entry->second.deadline, lease.id});
  entry->second = {lease, deadline};
  deadlines_.emplace(deadline, lease.id);
  MR_ASSERT(deadlines_.size() == leases_.size());
}

void LeaseTable::erase(int64_t id) {
  if (const auto entry = leases_.extract(id)) deadlines_.erase({entry.mapped().deadline, id});
  MR_ASSERT(deadlines_.size() == leases_.size());
}

// The time to live starts when this replica applies the grant or renewal, which is always after the
// client sent it. No replica's deadline is therefore earlier than the one that the client counts
// from its request, and clocks need to agree only in their rate.
void LeaseTable::note(const mvcc::Lease& lease, env::MonotonicTime now) {
  if (noted_while_loading_) noted_while_loading_->insert(lease.id);
  if (lease.ttl_s == 0) return erase(lease.id);
  set(lease, seconds_after(now, lease.ttl_s));
}

void LeaseTable::begin_load() { noted_while_loading_.emplace(); }

void LeaseTable::finish_load(std::span<const mvcc::Lease> leases, env::MonotonicTime now) {
  MR_ASSERT_MSG(noted_while_loading_.has_value(), "begin_load() must come first");
  absl::flat_hash_set<int64_t> kept = std::move(*noted_while_loading_);
  noted_while_loading_.reset();
  for (const mvcc::Lease& lease : leases) {
    if (!kept.insert(lease.id).second) continue;
    // The state does not record when a lease was renewed. Unless we already know this very renewal,
    // the lease gets its full time to live, which can end it late but never early.
    const auto known = leases_.find(lease.id);
    if (known != leases_.end() && known->second.lease == lease) continue;
    set(lease, seconds_after(now, lease.ttl_s));
  }
  std::vector<int64_t> gone;
  for (const auto& [deadline, id] : deadlines_) {
    if (!kept.contains(id)) gone.push_back(id);
  }
  for (const int64_t id : gone) erase(id);
}

// Each lease gets at least its time to live from now on, but at most kGraceSecondsMax, so that
// frequent elections do not keep long leases alive. A deadline only ever moves later.
void LeaseTable::give_grace(env::MonotonicTime now) {
  std::vector<Entry> near;
  for (const auto& [deadline, id] : deadlines_) {
    if (deadline >= seconds_after(now, kGraceSecondsMax)) break;
    near.push_back(leases_.at(id));
  }
  for (const Entry& entry : near) {
    const int64_t grace_s = std::min(entry.lease.ttl_s, kGraceSecondsMax);
    set(entry.lease, std::max(entry.deadline, seconds_after(now, grace_s)));
  }
}

std::optional<env::MonotonicTime> LeaseTable::next_deadline() const {
  if (deadlines_.empty()) return std::nullopt;
  return deadlines_.begin()->first;
}

std::vector<mvcc::Lease> LeaseTable::due(env::MonotonicTime now, size_t count_max) const {
  std::vector<mvcc::Lease> leases;
  for (const auto& [deadline, id] : deadlines_) {
    if (deadline > now || leases.size() == count_max) break;
    leases.push_back(leases_.at(id).lease);
  }
  return leases;
}

std::vector<int64_t> LeaseTable::next_to_end(size_t count_max) const {
  std::vector<int64_t> ids;
  for (const auto& [deadline, id] : deadlines_) {
    if (ids.size() == count_max) break;
    ids.push_back(id);
  }
  return ids;
}

std::optional<int64_t> LeaseTable::seconds_left(int64_t id, env::MonotonicTime now) const {
  const auto entry = leases_.find(id);
  if (entry == leases_.end()) return std::nullopt;
  return std::max<int64_t>(entry->second.deadline - now, 0) / env::kSecond;
}

}  // namespace multiraft::etcd
