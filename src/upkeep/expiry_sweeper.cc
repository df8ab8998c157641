#include "upkeep/expiry_sweeper.h"

#include <utility>

#include "base/assert.h"
#include "kv/command.h"
#include "kv/reader_of.h"

namespace multiraft::upkeep {
namespace {

/// Keys deleted by one log entry.
constexpr size_t kKeysAtOnce = 1'000;
/// Groups processed at the same time.
constexpr size_t kGroupsAtOnce = 16;

using Found = Callback<void(std::vector<kv::ExpiredKey>)>;

kv::WallTime wall_time(const env::Clock& clock) {
  return kv::WallTime(static_cast<uint64_t>(clock.wall_ns() / env::kMillisecond));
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
    auto keys = reader->expired(wall_time(clock), leads ? kKeysAtOnce : 1);
    if (!keys || !leads) return found({});
    found(std::move(*keys));
  };
  host.pool().post(env::BlockingPool::Lane::kUrgent, std::move(read));
}

}  // namespace

ExpirySweeper::ExpirySweeper(NodeId node, host::NodeHost& host, kv::KvEngine& engine,
                             const env::Clock& clock)
    : node_(node), host_(host), engine_(engine), clock_(clock), executor_(host.executor(0)) {
  executor_.post(if_alive(*lifetime_, [this] { look(); }));
}

ExpirySweeper::~ExpirySweeper() {
  executor_.run_and_wait([this] { lifetime_.reset(); });
}

void ExpirySweeper::look() {
  if (waiting_.empty()) {
    for (const GroupId group : engine_.groups_with_expired(wall_time(clock_))) {
      if (!under_way_.contains(group)) waiting_.push_back(group);
    }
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
    Found found = env::posted_to(
        executor_, if_alive(*lifetime_, [this, group](const auto& keys) { remove(group, keys); }));
    host_.read(group, host::ReadMode::kLocal,
               [&host = host_, &clock = clock_, node = node_,
                found = std::move(found)](const host::ReadPermit& permit) mutable {
                 find_expired(host, clock, node, permit, std::move(found));
               });
  }
}

void ExpirySweeper::remove(GroupId group, const std::vector<kv::ExpiredKey>& keys) {
  if (keys.empty()) return done(group);
  std::vector<kv::ExpiringKey> expiring;
  expiring.reserve(keys.size());
  for (const kv::ExpiredKey& key : keys) expiring.push_back({key.at, key.key});
  const bool more = keys.size() == kKeysAtOnce;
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

void ExpirySweeper::done(GroupId group) {
  under_way_.erase(group);
  sweep_next();
}

}  // namespace multiraft::upkeep
