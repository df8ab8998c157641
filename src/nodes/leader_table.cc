#include "nodes/leader_table.h"

#include <algorithm>

#include "base/limits.h"
#include "base/small_limits.h"

namespace multiraft::nodes {
namespace {

constexpr int64_t kDeletedKeptNs = 3'600 * env::kSecond;
/// Above this limit no hints about new groups are added.
constexpr size_t kHintsMax = 2 * limits::kGroupsMax;

uint64_t mixed(uint64_t sum, uint64_t value) {
  sum = (sum ^ value) * 0xff51afd7ed558ccdULL;
  return sum ^ (sum >> 32);
}

/// A digest is the sum of these, so that it does not depend on the order of the hints.
uint64_t hash_of(const LeaderHint& hint) {
  uint64_t hash = mixed(0x9e3779b97f4a7c15ULL, hint.group.value);
  hash = mixed(hash, hint.generation);
  // For a deleted group the term is ignored, because nodes may know different ones.
  hash = mixed(hash, hint.leader ? hint.term.value : 0);
  return mixed(hash, hint.leader.value);
}

}  // namespace

size_t LeaderTable::bucket_of(GroupId group) { return mixed(0, group.value) % kBuckets; }

bool LeaderTable::learn(const LeaderHint& hint, env::MonotonicTime now) {
  MutexLock lock(mutex_);
  const size_t bucket = bucket_of(hint.group);
  Hints& hints = buckets_[bucket];
  const auto found = hints.find(hint.group.value);
  if (found != hints.end()) {
    LeaderHint& known = found->second.hint;
    if (!hint.overrides(known)) {
      if (hint == known) found->second.heard_at = now;
      return false;
    }
    digest_[bucket] -= hash_of(known);
    if (known.leader && --led_[known.leader.value] == 0) led_.erase(known.leader.value);
    found->second = {hint, now};
  } else {
    if (size_ >= limit_of("gossiped leaders", kHintsMax)) return false;
    ++size_;
    hints.emplace(hint.group.value, Known{hint, now});
  }
  digest_[bucket] += hash_of(hint);
  if (hint.leader) ++led_[hint.leader.value];
  return true;
}

std::optional<LeaderTable::Known> LeaderTable::find(GroupId group) const {
  MutexLock lock(mutex_);
  const Hints& hints = buckets_[bucket_of(group)];
  const auto found = hints.find(group.value);
  if (found == hints.end() || !found->second.hint.leader) return std::nullopt;
  return found->second;
}

absl::flat_hash_map<uint64_t, uint64_t> LeaderTable::led_by_node() const {
  MutexLock lock(mutex_);
  return led_;
}

LeaderTable::Digest LeaderTable::digest() const {
  MutexLock lock(mutex_);
  return digest_;
}

std::vector<LeaderHint> LeaderTable::in_bucket(uint8_t bucket) const {
  MutexLock lock(mutex_);
  std::vector<LeaderHint> hints;
  if (bucket >= kBuckets) return hints;
  hints.reserve(buckets_[bucket].size());
  for (const auto& [group, known] : buckets_[bucket]) hints.push_back(known.hint);
  // Sorted, because the order of the map differs between processes and simulations must repeat.
  std::sort(hints.begin(), hints.end(),
            [](const LeaderHint& a, const LeaderHint& b) { return a.group < b.group; });
  return hints;
}

void LeaderTable::expire(env::MonotonicTime now) {
  MutexLock lock(mutex_);
  for (size_t bucket = 0; bucket < kBuckets; ++bucket) {
    for (auto it = buckets_[bucket].begin(); it != buckets_[bucket].end();) {
      const Known& known = it->second;
      if (known.hint.leader || now - known.heard_at < kDeletedKeptNs) {
        ++it;
        continue;
      }
      digest_[bucket] -= hash_of(known.hint);
      buckets_[bucket].erase(it++);
      --size_;
    }
  }
}

size_t LeaderTable::size() const {
  MutexLock lock(mutex_);
  return size_;
}

}  // namespace multiraft::nodes
