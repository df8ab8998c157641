#include "upkeep/request_sweeper.h"

#include <utility>

#include "base/coverage.h"
#include "base/feature.h"
#include "kv/command.h"
#include "kv/reader_of.h"
#include "kv/request_retention.h"
#include "registry/types.h"

namespace multiraft::upkeep {
namespace {

constexpr uint64_t kRoundsPerRetention = 4;
constexpr size_t kSweptGroupsAtOnce = 4;

kv::WallTime time_of_day(const env::Clock& clock) {
  return kv::WallTime(static_cast<uint64_t>(clock.wall_ns() / env::kMillisecond));
}

/// Rounds follow the time of day, so that restarts and changes of leaders do not postpone them.
bool is_round_due(kv::WallTime last, kv::WallTime now, bool is_space_short) {
  const auto has_passed = [&](uint64_t period_ms) {
    return last.value / period_ms != now.value / period_ms;
  };
  return !last || has_passed(kv::request_retention_ms() / kRoundsPerRetention) ||
         (is_space_short && has_passed(kv::long_retention_ms()));
}

/// The command that the group needs, or nothing. On the pool.
SharedBytes needed_sweep(const kv::KvReader& reader, kv::WallTime now) {
  const kv::RangeDescriptor group = reader.descriptor();
  if (group.kind == kv::RangeDescriptor::Kind::kStore || !group.owns(group.start, group.end)) {
    return {};
  }
  const Result<kv::OldestRequest> oldest = reader.oldest_request();
  if (!oldest || !oldest->time) return {};
  const bool is_left_by_burst = oldest->is_surplus && !kv::is_request_young(oldest->time, now);
  if (!is_left_by_burst && !kv::is_request_overdue(oldest->time, now)) return {};
  static_assert(version_of(Feature::kLongRetention) <= version_of(Feature::kIdleForgetting));
  return kv::encode_sweep(group.start, /*keeps_long=*/true);
}

}  // namespace

RequestSweeper::RequestSweeper(host::NodeHost& host, const env::Clock& clock,
                               std::function<uint64_t()> cluster_version,
                               std::function<bool()> is_space_short)
    : host_(host),
      clock_(clock),
      executor_(host.executor(0)),
      cluster_version_(std::move(cluster_version)),
      is_space_short_(std::move(is_space_short)) {
  executor_.post(if_alive(*lifetime_, [this] { tick(); }));
}

RequestSweeper::~RequestSweeper() {
  executor_.run_and_wait([this] { lifetime_.reset(); });
}

void RequestSweeper::tick() {
  executor_.run_at(clock_.now() + env::kSecond, if_alive(*lifetime_, [this] { tick(); }));
  if (!has_feature(cluster_version_(), Feature::kIdleForgetting)) return;
  const bool is_space_short = is_space_short_();
  const kv::WallTime now = time_of_day(clock_);
  if (visits_ > 0 || !is_round_due(round_began_at_, now, is_space_short)) return;
  round_began_at_ = now;
  ++visits_;  // The listing counts as one, so that no second round begins meanwhile.
  host_.list(executor_, if_alive(*lifetime_, [this](const std::vector<host::ReplicaStatus>& all) {
               begin_round(all);
             }));
}

void RequestSweeper::begin_round(const std::vector<host::ReplicaStatus>& replicas) {
  for (const host::ReplicaStatus& replica : replicas) {
    const bool leads = replica.raft.soft_state.role == raft::Role::kLeader;
    if (leads && replica.group != registry::kRegistryGroup) waiting_.push_back(replica.group);
  }
  end_visit();
}

void RequestSweeper::visit_next() {
  const GroupId group = waiting_.back();
  waiting_.pop_back();
  ++visits_;
  Callback<void(SharedBytes)> found =
      env::posted_to(executor_, if_alive(*lifetime_, [this, group](const SharedBytes& command) {
                       command.empty() ? end_visit() : sweep(group, command);
                     }));
  host_.inspect(group, [&host = host_, now = time_of_day(clock_),
                        found = std::move(found)](const host::ReadPermit& permit) mutable {
    if (!permit.status) return found({});
    host.pool().post(env::BlockingPool::Lane::kBulk,
                     [reader = kv::reader_of(*permit.state_machine), now,
                      found = std::move(found)]() mutable { found(needed_sweep(*reader, now)); });
  });
}

// This node may no longer lead. That is safe, because the group forgets only what is too old at the
// time in the entry. After a failure, the next round finds the remaining requests.
void RequestSweeper::sweep(GroupId group, const SharedBytes& command) {
  MR_COVERAGE("upkeep: an idle group forgets its requests");
  host_.write(group, command, executor_,
              if_alive(*lifetime_, [this, group, command](const host::WriteResult& written) {
                const bool has_more =
                    written.status &&
                    written.result.code == static_cast<uint64_t>(kv::ResultCode::kApplied);
                has_more ? sweep(group, command) : end_visit();
              }));
}

void RequestSweeper::end_visit() {
  --visits_;
  while (!waiting_.empty() && visits_ < kSweptGroupsAtOnce) visit_next();
}

}  // namespace multiraft::upkeep
