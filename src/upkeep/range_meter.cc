#include "upkeep/range_meter.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/range_groups.h"
#include "kv/txn/step.h"

namespace multiraft::upkeep {

/// Reservoir sampling (Vitter's algorithm R).
void RangeMeter::Entry::sample(std::string_view key, Prng& random) {
  if (!sampling) return;
  if (++keys_seen <= kSampledKeysMax) {
    traffic.keys.emplace_back(key);
  } else if (const uint64_t slot = random.below(keys_seen); slot < kSampledKeysMax) {
    MR_ASSERT(slot < traffic.keys.size());
    traffic.keys[slot] = key;
  }
}

void RangeMeter::count_read(GroupId range, std::string_view key, size_t bytes) {
  Shard& shard = shard_of(range);
  const MutexLock lock(shard.mutex);
  Entry& entry = shard.ranges[range];
  entry.traffic.reads += 1;
  entry.traffic.bytes += bytes;
  entry.sample(key, shard.random);
}

void RangeMeter::count_writes(GroupId range, std::span<const kv::Change> changes) {
  Shard& shard = shard_of(range);
  const MutexLock lock(shard.mutex);
  Entry& entry = shard.ranges[range];
  entry.traffic.writes += changes.size();
  for (const kv::Change& change : changes) {
    entry.traffic.bytes += change.key.size() + change.value.size();
    entry.sample(change.key, shard.random);
  }
}

void RangeMeter::see_command(GroupId range, std::string_view payload) {
  if (!is_range_group(range) || kv::step_kind(payload) || !is_sampling(range)) return;
  kv::CommandView command;
  if (kv::decode_command(payload, command) != kv::ResultCode::kApplied) return;
  if (command.kind == kv::CommandKind::kTransaction) see_transaction(range, command.transaction);
}

void RangeMeter::see_transaction(GroupId range, const kv::Transaction& transaction) {
  if (!is_sampling(range)) return;
  std::string_view first = kv::remembering_key(transaction);
  std::string_view last = first;
  const auto include = [&](const auto& items) {
    for (const auto& item : items) {
      first = std::min(first, item.key);
      last = std::max(last, item.key);
    }
  };
  include(transaction.compares);
  include(transaction.then);
  include(transaction.otherwise);
  std::string_view end;
  for (const kv::Compare& compare : transaction.compares) end = std::max(end, compare.end);
  const std::string last_counted = end.empty() ? std::string() : kv::key_before(end);
  last = std::max<std::string_view>(last, last_counted);
  if (first == last) return;
  Shard& shard = shard_of(range);
  const MutexLock lock(shard.mutex);
  Entry& entry = shard.ranges[range];
  std::vector<FirstAndLast>& spans = entry.traffic.spans;
  if (++entry.spans_seen <= kSampledKeysMax) {
    spans.push_back({std::string(first), std::string(last)});
  } else if (const uint64_t slot = shard.random.below(entry.spans_seen); slot < kSampledKeysMax) {
    MR_ASSERT(slot < spans.size());
    spans[slot] = {std::string(first), std::string(last)};
  }
}

bool RangeMeter::is_sampling(GroupId range) const {
  Shard& shard = shard_of(range);
  const MutexLock lock(shard.mutex);
  const auto it = shard.ranges.find(range);
  return it != shard.ranges.end() && it->second.sampling;
}

Traffic RangeMeter::take(GroupId range) {
  Shard& shard = shard_of(range);
  const MutexLock lock(shard.mutex);
  Entry& entry = shard.ranges[range];
  entry.keys_seen = entry.spans_seen = 0;
  return std::exchange(entry.traffic, {});
}

Traffic RangeMeter::peek(GroupId range) const {
  Shard& shard = shard_of(range);
  const MutexLock lock(shard.mutex);
  const auto it = shard.ranges.find(range);
  if (it == shard.ranges.end()) return {};
  const Traffic& traffic = it->second.traffic;
  return {.writes = traffic.writes, .reads = traffic.reads, .bytes = traffic.bytes};
}

absl::flat_hash_map<GroupId, Traffic> RangeMeter::peek_used() const {
  absl::flat_hash_map<GroupId, Traffic> used;
  for (Shard& shard : shards_) {
    const MutexLock lock(shard.mutex);
    for (const auto& [range, entry] : shard.ranges) {
      const Traffic& traffic = entry.traffic;
      if (traffic.reads + traffic.writes == 0) continue;
      used[range] = {.writes = traffic.writes, .reads = traffic.reads, .bytes = traffic.bytes};
    }
  }
  return used;
}

void RangeMeter::set_sampling(GroupId range, bool on) {
  Shard& shard = shard_of(range);
  const MutexLock lock(shard.mutex);
  shard.ranges[range].sampling = on;
}

bool RangeMeter::is_full(GroupId range) const {
  Shard& shard = shard_of(range);
  const MutexLock lock(shard.mutex);
  const auto it = shard.ranges.find(range);
  return it != shard.ranges.end() && it->second.full;
}

void RangeMeter::set_full(GroupId range, bool full) {
  Shard& shard = shard_of(range);
  const MutexLock lock(shard.mutex);
  shard.ranges[range].full = full;
}

void RangeMeter::forget(GroupId range) {
  Shard& shard = shard_of(range);
  const MutexLock lock(shard.mutex);
  shard.ranges.erase(range);
}

}  // namespace multiraft::upkeep
