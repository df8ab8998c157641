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
constexpr size_t kGroupsAtOnce = 16;

using Found = Callback<void(ExpirySweeper::Due)>;

kv::WallTime wall_time(const env::Clock& clock) {
  return kv::WallTime(static_cast<uint64_t>(clock.wall_ns() / env::kMillisecond));
}

/// Reads past the locked keys, however many there are. Their number is limited like that of all
/// locks.
ExpirySweeper::Due read_due(const kv::KvReader& reader, kv::WallTime now) {
  const kv::TxnTable* const locks = reader.transactions();
  for (size_t keys_max = kKeysAtOnce;; keys_max *= 2) {
    Result<std::vector<kv::ExpiredKey>> keys = reader.expired(now, keys_max);
    if (!keys) return {};
    ExpirySweeper::Due due;
    for (kv::ExpiredKey& key : *keys) {
      if (locks != nullptr && !locks->empty() && locks->lock_of(key.key)) {
        due.locked.push_back(std::move(key));
      } else if (due.free.size() < kKeysAtOnce) {
        due.free.push_back(std::move(key));
      }
    }
    if (keys->size() < keys_max || due.free.size() == kKeysAtOnce) return due;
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
                             const env::Clock& clock, WriteInTurn write_in_turn)
    : node_(node),
      host_(host),
      engine_(engine),
      clock_(clock),
      executor_(host.executor(0)),
      write_in_turn_(std::move(write_in_turn)) {
  executor_.post(if_alive(*lifetime_, [this] { look(); }));
}

ExpirySweeper::~ExpirySweeper() {
  executor_.run_and_wait([this] { lifetime_.reset(); });
}

void ExpirySweeper::look() {
  if (waiting_.empty()) {
    const std::vector<GroupId> due = engine_.groups_with_expired(wall_time(clock_));
    for (const GroupId group : due) {
      if (!under_way_.contains(group)) waiting_.push_back(group);
    }
    std::erase_if(queued_, [&](const auto& group) {
      return group.second.keys.empty() && std::ranges::find(due, group.first) == due.end();
    });
    sweep_next();
  }
  executor_.run_at(clock_.now() + kIntervalNs, if_alive(*lifetime_, [this] { look(); }));
}

void ExpirySweeper::sweep_next() {
  MR_ASSERT(under_way_.size() <= kGroupsAtOnce);
  while (!waiting_.empty() && under_way_.size() < kGroupsAtOnce) {
    const GroupId group = waiting_.front();
    waiting_.pop_front();
    under_way_.insert(group);
    Found found = env::posted_to(executor_, if_alive(*lifetime_, [this, group](const Due& due) {
                                   queue(group, due.locked);
                                   remove(group, due.free, due.has_more);
                                 }));
    host_.read(group, host::ReadMode::kLocal,
               [&host = host_, &clock = clock_, node = node_,
                found = std::move(found)](const host::ReadPermit& permit) mutable {
                 find_expired(host, clock, node, permit, std::move(found));
               });
  }
}

void ExpirySweeper::remove(GroupId group, const std::vector<kv::ExpiredKey>& keys, bool more) {
  if (keys.empty()) return done(group);
  std::vector<kv::ExpiringKey> expiring;
  expiring.reserve(keys.size());
  for (const kv::ExpiredKey& key : keys) expiring.push_back({key.at, key.key});
  // The keys were read without a lock, and this node may no longer lead. That is safe, because the
  // state machine deletes a key only if it still has this expiry time, and that time has passed
  // according to the log entry.
  host_.write(group, kv::encode_expire(expiring), executor_,
              if_alive(*lifetime_, [this, group, more](const host::WriteResult& result) {
                // A full batch is followed by the next at once. After a failure, the next periodic
                // check finds the remaining keys.
                if (more && result.status) waiting_.push_front(group);
                done(group);
              }));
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

void ExpirySweeper::done(GroupId group) {
  under_way_.erase(group);
  sweep_next();
}

}  // namespace multiraft::upkeep
