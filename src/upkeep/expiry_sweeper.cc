#include "upkeep/expiry_sweeper.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/coverage.h"
#include "base/limits.h"
#include "base/small_limits.h"
#include "kv/command.h"
#include "kv/reader_of.h"
#include "kv/txn/txn_table.h"

namespace multiraft::upkeep {
namespace {

/// Keys deleted by one log entry.
constexpr size_t kKeysAtOnce = 1'000;
/// Every replica reads the values of these keys, and saves those that are pinned.
constexpr size_t kValueBytesAtOnce = limits::kApplyBytesPerCommit;
/// Groups processed at the same time.
constexpr size_t kGroupsAtOnce = 64;
/// A group with a locked key stays due, and each visit reads past all such keys.
constexpr int64_t kLockedRestNs = 100 * env::kMillisecond;
/// Each visit reads past the expired keys in write fences too, but only past about this many.
constexpr size_t kFencedKeysMax = 16'000;

using Found = Callback<void(ExpirySweeper::Due)>;

kv::WallTime wall_time(const env::Clock& clock) {
  return kv::WallTime(static_cast<uint64_t>(clock.wall_ns() / env::kMillisecond));
}

/// Reads past the locked keys, however many there are. Their number is limited like that of all
/// locks.
ExpirySweeper::Due read_due(const kv::KvReader& reader, kv::WallTime now) {
  const kv::TxnTable* const locks = reader.transactions();
  const kv::WriteFences fences = reader.descriptor().fences;
  for (size_t keys_max = kKeysAtOnce;; keys_max *= 2) {
    Result<std::vector<kv::ExpiredKey>> keys = reader.expired(now, keys_max);
    if (!keys) return {};
    ExpirySweeper::Due due;
    due.is_led = true;
    size_t fenced_keys = 0;
    for (kv::ExpiredKey& key : *keys) {
      if (const uint64_t fence = fences.blocking_write(key.key)) {
        due.fence = fence;
        ++fenced_keys;
      } else if (locks != nullptr && !locks->empty() && locks->lock_of(key.key)) {
        due.locked.push_back(std::move(key));
      } else if (due.free.size() < kKeysAtOnce) {
        due.free.push_back(std::move(key));
      }
    }
    if (keys->size() < keys_max || due.free.size() == kKeysAtOnce) return due;
    if (fenced_keys >= kFencedKeysMax) return due;
  }
}

/// Leaves the keys after the first kValueBytesAtOnce to the next entry.
ExpirySweeper::Due cut_to_one_entry(const kv::KvReader& reader, ExpirySweeper::Due due) {
  due.has_more = due.free.size() == kKeysAtOnce;
  size_t keys = 0;
  for (size_t bytes = 0; keys < due.free.size() && bytes < kValueBytesAtOnce; ++keys) {
    const Result<std::optional<kv::KvValue>> found = reader.get(due.free[keys].key);
    if (found && *found) bytes += (*found)->value.size();
  }
  due.has_more |= keys < due.free.size();
  due.free.resize(keys);
  return due;
}

/// On the thread of the group's worker, perhaps after the sweeper is gone. `found` gets the keys
/// that `node` has to remove, on any thread.
void find_expired(host::NodeHost& host, const env::Clock& clock, NodeId node,
                  const host::ReadPermit& permit, Found found) {
  if (!permit.status) return found({});
  const bool leads = permit.leader.node() == node;
  // Followers look as well, so that the engine learns when the next key expires after the leader
  // has deleted the first. For that they need only one key.
  auto read = [&clock, leads, reader = kv::reader_of(*permit.state_machine),
               found = std::move(found)]() mutable {
    if (leads) return found(cut_to_one_entry(*reader, read_due(*reader, wall_time(clock))));
    (void)reader->expired(wall_time(clock), 1);
    found({});
  };
  host.pool().post(env::BlockingPool::Lane::kUrgent, std::move(read));
}

}  // namespace

ExpirySweeper::ExpirySweeper(NodeId node, host::NodeHost& host, kv::KvEngine& engine,
                             const env::Clock& clock, WriteInTurn write_in_turn, OnFence on_fence)
    : node_(node),
      host_(host),
      engine_(engine),
      clock_(clock),
      executor_(host.executor(0)),
      write_in_turn_(std::move(write_in_turn)),
      on_fence_(std::move(on_fence)) {
  executor_.post(if_alive(*lifetime_, [this] { look(); }));
}

ExpirySweeper::~ExpirySweeper() {
  executor_.run_and_wait([this] { lifetime_.reset(); });
}

void ExpirySweeper::look() {
  timer_ = 0;
  looked_at_ = clock_.now();
  const kv::WallTime now = wall_time(clock_);
  absl::erase_if(resting_until_, [&](const auto& group) { return group.second <= looked_at_; });
  const std::vector<GroupId> due = engine_.groups_with_expired(now);
  for (const GroupId group : due) {
    if (resting_until_.contains(group) || !visits_.try_emplace(group, now).second) continue;
    waiting_.push_back(group);
  }
  std::erase_if(queued_, [&](const auto& group) {
    return group.second.keys.empty() && std::ranges::find(due, group.first) == due.end();
  });
  // A group that rests hides its later keys from the engine's schedule.
  env::MonotonicTime next = looked_at_ + kIntervalNs;
  for (const auto& group : resting_until_) next = std::min(next, group.second);
  look_by(next);
  look_at_next_expiry(now);
  sweep_next();
}

void ExpirySweeper::look_by(env::MonotonicTime when) {
  when = std::max(when, looked_at_ + kPaceNs);
  if (timer_ != 0 && next_look_ <= when) return;
  if (timer_ != 0) executor_.cancel(timer_);
  next_look_ = when;
  timer_ = executor_.run_at(when, if_alive(*lifetime_, [this] { look(); }));
}

void ExpirySweeper::look_at_next_expiry(kv::WallTime after) {
  const kv::WallTime next = engine_.next_expiry(after);
  if (!next) return;
  const kv::WallTime now = wall_time(clock_);
  const uint64_t left_ms = next.value - std::min(next, now).value;
  if (left_ms > static_cast<uint64_t>(kIntervalNs / env::kMillisecond)) return;
  look_by(clock_.now() + static_cast<int64_t>(left_ms) * env::kMillisecond);
}

void ExpirySweeper::sweep_next() {
  MR_ASSERT(under_way_ <= kGroupsAtOnce);
  while (!waiting_.empty() && under_way_ < kGroupsAtOnce) {
    const GroupId group = waiting_.front();
    waiting_.pop_front();
    ++under_way_;
    Found found = env::posted_to(executor_, if_alive(*lifetime_, [this, group](const Due& due) {
                                   queue(group, due.locked);
                                   remove(group, due);
                                 }));
    host_.read(group, host::ReadMode::kLocal,
               [&host = host_, &clock = clock_, node = node_,
                found = std::move(found)](const host::ReadPermit& permit) mutable {
                 find_expired(host, clock, node, permit, std::move(found));
               });
  }
}

void ExpirySweeper::remove(GroupId group, const Due& due) {
  if (!due.is_led) return done(group, kIntervalNs);
  if (due.fence != 0 && on_fence_) on_fence_(group, due.fence);
  const int64_t rest_ns = !due.locked.empty() ? kLockedRestNs : due.fence != 0 ? kIntervalNs : 0;
  if (due.free.empty()) return done(group, rest_ns);
  std::vector<kv::ExpiringKey> expiring;
  expiring.reserve(due.free.size());
  for (const kv::ExpiredKey& key : due.free) expiring.push_back({key.at, key.key});
  auto written = [this, group, rest_ns, has_more = due.has_more](const host::WriteResult& write) {
    if (!write.status || write.result.code != static_cast<uint64_t>(kv::ResultCode::kApplied)) {
      return done(group, kIntervalNs);
    }
    if (has_more) {
      // A full batch is followed by the next at once, after the groups that are waiting.
      --under_way_;
      waiting_.push_back(group);
      return sweep_next();
    }
    // Only the next visit lets the engine learn when the group's next key expires.
    look_by(clock_.now());
    done(group, rest_ns);
  };
  // The keys were read without a lock, and this node may no longer lead. That is safe, because the
  // state machine deletes a key only if it still has this expiry time, and that time has passed
  // according to the log entry.
  host_.write(group, kv::encode_expire(expiring), executor_,
              if_alive(*lifetime_, std::move(written)));
}

// The state machine skips a locked key, and a key that transactions use all the time is hardly ever
// free. So its deletion takes a turn among them. Each key has a command of its own, because a
// command holds its lower keys while it waits for a higher one.
void ExpirySweeper::queue(GroupId group, const std::vector<kv::ExpiredKey>& locked) {
  if (locked.empty()) return;
  Queued& queued = queued_[group];
  const auto after_cursor = std::ranges::find_if(locked, [&](const kv::ExpiredKey& key) {
    return std::pair(key.at, key.key) > queued.cursor;
  });
  const auto first = static_cast<size_t>(after_cursor - locked.begin());
  for (size_t i = 0;
       i < locked.size() && queued.keys.size() < limit_of("queued expiries", kQueuedPerGroupMax);
       ++i) {
    // Every group gets one place, whatever the others have taken.
    if (queued_keys_ >= kQueuedMax && !queued.keys.empty()) break;
    const kv::ExpiredKey& key = locked[(first + i) % locked.size()];
    if (!queued.keys.insert(key.key).second) continue;
    MR_COVERAGE("expiry waits for a locked key");
    ++queued_keys_;
    queued.cursor = {key.at, key.key};
    const std::vector<kv::ExpiringKey> expiring{{key.at, key.key}};
    write_in_turn_(group, kv::encode_expire(expiring),
                   if_alive(*lifetime_, [this, group, name = key.key] {
                     queued_.at(group).keys.erase(name);
                     --queued_keys_;
                   }));
  }
}

void ExpirySweeper::done(GroupId group, int64_t rest_ns) {
  const auto visit = visits_.extract(group);
  MR_ASSERT(!visit.empty());
  --under_way_;
  if (rest_ns > 0) {
    resting_until_[group] = clock_.now() + rest_ns;
    look_by(clock_.now() + rest_ns);
  } else {
    // The visit has corrected the schedule, perhaps to a time that has passed meanwhile.
    look_at_next_expiry(visit.mapped());
  }
  sweep_next();
}

}  // namespace multiraft::upkeep
