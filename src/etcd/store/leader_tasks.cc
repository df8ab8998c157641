#include "etcd/store/leader_tasks.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/coverage.h"
#include "kv/revision_floor.h"
#include "registry/view.h"

namespace multiraft::etcd {
namespace {

constexpr env::MonotonicTime kAtOnce{INT64_MIN};
/// A compaction by age keeps history for up to one sampling interval longer than configured.
constexpr int64_t kSamplesPerPeriod = 10;
constexpr int64_t kTimerNsMax = 24 * 3600 * env::kSecond;
/// Leases must also expire on a worker that is always late.
constexpr int kRepeatedWaitsMax = 2;

}  // namespace

LeaderTasks::LeaderTasks(Context& context, GroupId group, Proposals& proposals,
                         const StoreStatus& status)
    : context_(context),
      group_(group),
      proposals_(proposals),
      status_(status),
      timer_(context.executor, [this] { look(); }) {}

void LeaderTasks::look() {
  if (!status_.is_loaded) return;
  take_sample();
  if (!status_.leads) return;
  configure();
  // A state that was restored or taken over must jump first. Until then, nothing else is proposed.
  if (!status_.is_current()) return;
  if (!status_.is_stalled && !status_.awaits_version && !status_.is_tied) expire();
  compact();
  if (status_.meta.needs_sweep() && may_begin(sweeping_, kAtOnce)) {
    propose(sweeping_, &mvcc::encode_sweep);
  }
}

bool LeaderTasks::may_begin(const TaskState& task, env::MonotonicTime due) {
  if (task.is_running) return false;
  const env::MonotonicTime now = context_.now();
  due = std::max(due, task.not_before);
  if (due > now) timer_.run_by(std::min(due, now + kTimerNsMax));
  return due <= now;
}

void LeaderTasks::propose(TaskState& task, Proposals::Encode encode) {
  MR_ASSERT(status_.leads);
  MR_ASSERT(!task.is_running);
  // This replica may have been deposed without knowing it. The command is valid only in the
  // current term, so it has no effect if it reaches the log through a later leader.
  task.is_running = true;
  proposals_.propose(std::move(encode), Proposals::Terms::kThisOne,
                     [this, &task, before = status_.meta](const mvcc::Applied& applied) {
                       MR_ASSERT(task.is_running);
                       task.is_running = false;
                       if (applied.answer.error || applied.meta == before) {
                         task.not_before = context_.now() + context_.node.election_ns / 4;
                       }
                       if (&task == &expiring_) {
                         context_.counters.leases_expired.add(applied.leases.size());
                       }
                       // This callback runs while the store is still handling a commit, which may
                       // end with a reload of the state. So the next step waits for the timer.
                       timer_.run_by(context_.now());
                     });
}

// The decision depends only on the registry's record and the replicated state, so after a crash or
// a leader change the next leader reaches the same decision. A duplicate command has no effect.
void LeaderTasks::configure() {
  const registry::StoreRecord& record = status_.record;
  if (status_.is_current() && status_.meta.settings.version >= record.version) return;
  if (!may_begin(configuring_, kAtOnce)) return;
  const mvcc::Settings settings{record.id, record.epoch, record.version,
                                record.settings.quota_bytes};
  const auto first_revision =
      static_cast<int64_t>(std::max(record.settings.first_revision, status_.floor));
  // Either clock may be behind, and only a revision that is too low misleads clients.
  const int64_t now_ms =
      std::max<int64_t>({context_.env.clock().wall_ns(), context_.node.cluster_time_ns(), 0}) /
      env::kMillisecond;
  const auto by_clock =
      static_cast<int64_t>(kv::store_revision_by_clock(static_cast<uint64_t>(now_ms)).value);
  propose(configuring_, [settings, first_revision, by_clock](mvcc::Origin origin) {
    return mvcc::encode_configure(origin, settings, first_revision, by_clock);
  });
}

// A new leader may not have applied the latest renewals yet, and more may be in flight. Proposing
// is safe anyway: the command carries the renewal number that this table knows, and the state
// machine skips every lease whose number has changed.
void LeaderTasks::expire() {
  const std::optional<env::MonotonicTime> next = status_.leases.next_deadline();
  if (!next || !may_begin(expiring_, *next)) return;
  if (*next > expires_through_) {
    expires_through_ = context_.now();
    repeated_waits_left_ = kRepeatedWaitsMax;
    return await_renewals(std::max(*next, expiring_.not_before));
  }
  const bool has_paused = context_.now() - expiring_.not_before > context_.node.election_ns / 10;
  if (has_paused && repeated_waits_left_ > 0) {
    --repeated_waits_left_;
    return await_renewals(expiring_.not_before);
  }
  repeated_waits_left_ = 0;
  MR_COVERAGE("store: leases expire");
  propose(expiring_, [due = status_.leases.due(expires_through_, mvcc::kLeasesAtOnce)](
                         mvcc::Origin origin) { return mvcc::encode_expire(origin, due); });
}

// After a pause of this worker or of the followers, renewals that were sent in time are still
// unread. A linearizable read ends when a quorum runs again. The renewals then get a moment to
// enter the log, and more time if there was a pause. A failed read counts too, so that clients
// cannot prevent the expiry by filling the queue of reads.
void LeaderTasks::await_renewals(env::MonotonicTime due) {
  expiring_.is_running = true;
  auto wait = [this, due](const host::ReadPermit&) {
    const int64_t election_ns = context_.node.election_ns;
    const env::MonotonicTime now = context_.now();
    expiring_.is_running = false;
    expiring_.not_before = now + std::clamp(now - due, election_ns / 10, election_ns);
    timer_.run_by(expiring_.not_before);
  };
  context_.host.read(group_, host::ReadMode::kLinearizable, if_alive(lifetime_, wait));
}

// A sample is dated at the end of its interval, which is never before the store reached its
// revision. Compacting at that revision one period later therefore removes only versions that were
// replaced at least a period ago. Followers take samples too, so that a leader change does not
// postpone the compaction.
void LeaderTasks::take_sample() {
  const int64_t period_ns = status_.record.settings.compact_after_s * env::kSecond;
  const mvcc::Meta& meta = status_.meta;
  if (period_ns == 0) return samples_.clear();
  const env::MonotonicTime now = context_.now();
  while (!samples_.empty() &&
         (samples_.front().revision <= meta.compacted ||
          (samples_.size() > 1 && std::next(samples_.begin())->at + period_ns <= now))) {
    samples_.pop_front();
  }
  if (meta.revision <= (samples_.empty() ? meta.compacted : samples_.back().revision)) return;
  const env::MonotonicTime slot_end = now + period_ns / kSamplesPerPeriod;
  if (samples_.empty() || samples_.back().at < now) samples_.push_back({slot_end, 0});
  samples_.back() = {std::min(samples_.back().at, slot_end), meta.revision};
}

void LeaderTasks::compact() {
  const int64_t period_ns = status_.record.settings.compact_after_s * env::kSecond;
  if (samples_.empty() || !may_begin(compacting_, samples_.front().at + period_ns)) return;
  propose(compacting_, [revision = samples_.front().revision](mvcc::Origin origin) {
    etcdserverpb::CompactionRequest request;
    request.set_revision(revision);
    return mvcc::encode_request(mvcc::Kind::kCompact, origin, request);
  });
}

}  // namespace multiraft::etcd
