#include "upkeep/expiry_sweeper.h"

#include <absl/container/flat_hash_set.h>

#include <deque>
#include <utility>
#include <vector>

#include "kv/command.h"
#include "kv/reader_of.h"

namespace multiraft::upkeep {
namespace {

/// Keys deleted by one log entry.
constexpr size_t kKeysAtOnce = 1'000;
/// Groups processed at the same time.
constexpr size_t kGroupsAtOnce = 16;

}  // namespace

/// The object that callbacks keep alive. If they come after the sweeper is gone they do nothing.
class ExpirySweeper::Work : public std::enable_shared_from_this<Work> {
 public:
  Work(NodeId node, host::NodeHost& host, kv::KvEngine& engine, const env::Clock& clock)
      : node_(node), host_(host), engine_(engine), clock_(clock), executor_(host.executor(0)) {}

  void start() {
    executor_.post([self = shared_from_this()] { self->look(); });
  }
  void stop() {
    executor_.run_and_wait([this] {
      stopped_ = true;
      if (timer_ != 0) executor_.cancel(timer_);
    });
  }

 private:
  void look();
  void sweep_next();
  /// On the thread of the group's worker.
  void read(GroupId group, const host::ReadPermit& permit);
  void remove(GroupId group, const std::vector<kv::ExpiredKey>& keys);
  void done(GroupId group);
  kv::WallTime now() const {
    return kv::WallTime(static_cast<uint64_t>(clock_.wall_ns() / env::kMillisecond));
  }

  const NodeId node_;
  host::NodeHost& host_;
  kv::KvEngine& engine_;
  const env::Clock& clock_;
  env::Executor& executor_;
  bool stopped_ = false;
  env::TimerId timer_ = 0;
  std::deque<GroupId> waiting_;
  absl::flat_hash_set<GroupId> under_way_;
};

void ExpirySweeper::Work::look() {
  if (stopped_) return;
  if (waiting_.empty()) {
    for (const GroupId group : engine_.groups_with_expired(now())) {
      if (!under_way_.contains(group)) waiting_.push_back(group);
    }
    sweep_next();
  }
  timer_ =
      executor_.run_at(clock_.now() + kIntervalNs, [self = shared_from_this()] { self->look(); });
}

void ExpirySweeper::Work::sweep_next() {
  while (!stopped_ && !waiting_.empty() && under_way_.size() < kGroupsAtOnce) {
    const GroupId group = waiting_.front();
    waiting_.pop_front();
    under_way_.insert(group);
    host_.read(group, host::ReadMode::kLocal,
               [self = shared_from_this(), group](const host::ReadPermit& permit) {
                 self->read(group, permit);
               });
  }
}

void ExpirySweeper::Work::read(GroupId group, const host::ReadPermit& permit) {
  if (!permit.status) {
    executor_.post([self = shared_from_this(), group] { self->done(group); });
    return;
  }
  auto reader = kv::reader_of(*permit.state_machine);
  const bool leads = permit.leader.node() == node_;
  // Followers look as well, so that the engine learns when the next key expires after the leader
  // has deleted the first. For that they need only one key.
  host_.pool().post(env::BlockingPool::Lane::kUrgent, [self = shared_from_this(), group, leads,
                                                       reader = std::move(reader)] {
    Result<std::vector<kv::ExpiredKey>> keys =
        reader->expired(self->now(), leads ? kKeysAtOnce : 1);
    if (!keys || !leads) keys = std::vector<kv::ExpiredKey>();
    self->executor_.post([self, group, keys = std::move(*keys)] { self->remove(group, keys); });
  });
}

void ExpirySweeper::Work::remove(GroupId group, const std::vector<kv::ExpiredKey>& keys) {
  if (stopped_ || keys.empty()) return done(group);
  std::vector<kv::ExpiringKey> expiring;
  expiring.reserve(keys.size());
  for (const kv::ExpiredKey& key : keys) expiring.push_back({key.at, key.key});
  const bool more = keys.size() == kKeysAtOnce;
  host_.write(group, kv::encode_expire(expiring), executor_,
              [self = shared_from_this(), group, more](const host::WriteResult& result) {
                // Keys that remain are found again.
                if (more && result.status) self->waiting_.push_front(group);
                self->done(group);
              });
}

void ExpirySweeper::Work::done(GroupId group) {
  under_way_.erase(group);
  sweep_next();
}

ExpirySweeper::ExpirySweeper(NodeId node, host::NodeHost& host, kv::KvEngine& engine,
                             const env::Clock& clock)
    : work_(std::make_shared<Work>(node, host, engine, clock)) {
  work_->start();
}

ExpirySweeper::~ExpirySweeper() { work_->stop(); }

}  // namespace multiraft::upkeep
