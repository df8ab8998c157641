#include "service/history/cut_stage.h"

#include <absl/container/flat_hash_map.h>

#include <algorithm>
#include <iterator>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "base/coverage.h"
#include "base/range_groups.h"
#include "base/span.h"
#include "kv/reader_of.h"
#include "kv/txn/txn_table.h"
#include "service/fence_gate.h"
#include "service/history/write_holds.h"
#include "service/node_service.h"
#include "service/watch/changed_since.h"

namespace multiraft::service {
namespace {

using CutStage = CutRequest::Stage;
using CutState = RangeReport::State;

/// Ranges that must wait are looked at again after this time, which then grows by a quarter.
constexpr int64_t kFirstLookNs = 200'000;
constexpr int64_t kLookNsMax = 4 * env::kMillisecond;
/// For one range at a time. The others get their turn when these have ended.
constexpr size_t kBlockersMax = 256;

bool has_changing_lock(const kv::KvReader& reader, const RangeReport& span) {
  const kv::TxnTable* const locks = reader.transactions();
  return locks != nullptr && !locks->empty() && locks->newest_change(span.start, span.end);
}

/// The transactions whose locks may change keys of the span, or only the one with this id.
std::vector<Blocker> blockers_of(const kv::KvReader& reader, const RangeReport& span,
                                 const std::optional<kv::TxnId>& only = std::nullopt) {
  std::vector<Blocker> blockers;
  reader.transactions()->inspect([&](const kv::TxnRows& rows) {
    absl::flat_hash_map<const kv::Holder*, size_t> index_of;
    for (auto at = rows.locks.lower_bound(span.start);
         at != rows.locks.end() && span_of(span).ends_after(at->first); ++at) {
      const kv::Holder* const holder = at->second.holder.get();
      if (!at->second.changes || (only && holder->id != *only)) continue;
      if (!index_of.contains(holder)) {
        if (blockers.size() == kBlockersMax) continue;
        index_of[holder] = blockers.size();
        blockers.push_back({holder->id, {at->first, {}}});
      }
      blockers[index_of[holder]].locks.end = key_after(at->first);
    }
  });
  return blockers;
}

/// The ranges of one request that belong to one worker. Used on that worker's thread.
class WorkerStage : public std::enable_shared_from_this<WorkerStage> {
 public:
  using Done = Callback<void(std::vector<RangeReport>)>;

  /// `origin` is the thread of take_part().
  WorkerStage(const NodeServiceContext& context, env::Executor& executor, env::Executor& origin,
              std::shared_ptr<const CutRequest> request, Done done)
      : context_(context),
        executor_(executor),
        origin_(origin),
        request_(std::move(request)),
        payer_{request_->tenant, request_->is_checkpoint, request_->is_backup, request_->waited_ns},
        done_(std::move(done)) {}

  void start(const std::vector<CutRequest::Range>& ranges) {
    deadline_ = context_.clock->now() + request_->hold_ns;
    const env::MonotonicTime grace_ends = context_.clock->now() + request_->grace_ns;
    for (const CutRequest::Range& range : ranges) open_.push_back({range, grace_ends});
    look();
    if (held_.empty()) return;
    // The coordinator may be gone, or its next request may be lost.
    executor_.run_at(deadline_, [&context = context_, attempt = request_->attempt,
                                 until = deadline_, held = std::move(held_)] {
      for (const GroupId range : held) {
        if (context.holds->expire(range, attempt, until)) context.host->resume_writes(range);
      }
    });
  }

 private:
  struct Open {
    CutRequest::Range asked;
    env::MonotonicTime ends_blockers_at;
    std::optional<LogIndex> awaited{};       ///< The stage continues once this index is applied.
    std::optional<kv::TxnId> first_ended{};  ///< Of the transactions that were last handed over.
  };

  static void release(const NodeServiceContext& context, GroupId range, uint64_t attempt) {
    if (context.holds->release(range, attempt)) context.host->resume_writes(range);
  }

  void look() {
    is_late_ = context_.clock->now() >= deadline_;
    std::erase_if(open_, [this](Open& range) {
      if (request_->stage != CutStage::kRelease && !report_on(range)) return false;
      if (request_->stage >= CutStage::kCheck) release(context_, range.asked.id, request_->attempt);
      return true;
    });
    if (open_.empty()) return done_(std::move(reports_));
    executor_.run_at(context_.clock->now() + look_ns_,
                     [self = shared_from_this()] { self->look(); });
    look_ns_ = std::min(look_ns_ + look_ns_ / 4, kLookNsMax);
  }

  /// Returns false if the range must be looked at again.
  bool report_on(Open& open) {
    const GroupId id = open.asked.id;
    const std::optional<host::ReplicaGlance> replica = context_.host->glance(id);
    if (!replica) return true;
    RangeReport report{id, replica->replica, replica->term};
    // A follower keeps a leader that has failed until its grace period is over.
    const NodeId leader = replica->leads ? NodeId() : replica->leader.node();
    if (leader && !context_.host->is_silent(context_.host->worker_of(id), leader))
      report.leader = leader;
    const bool is_asked = request_->stage != CutStage::kCheck || open.asked.leads;
    if (replica->leads && is_asked && context_.replica_trust(id) == ReplicaTrust::kTrusted) {
      const std::shared_ptr<const kv::KvReader> reader = kv::reader_of(*replica->state_machine);
      const kv::RangeDescriptor range = reader->descriptor();
      report.version = range.version;
      report.start = std::max(request_->start, range.start);
      report.end = min_end(range.end, request_->end);
      report.revision = range.revision_at(replica->applied);
      report.pins = range.pins;
      if (span_of(report).is_empty() || !range.owns(report.start, report.end)) return true;
      const std::optional<CutState> state = state_of(open, *replica, *reader, range, report);
      if (!state && !is_late_) return false;
      report.state = state.value_or(CutState::kChanged);
    }
    reports_.push_back(std::move(report));
    return true;
  }

  /// nullopt while the range must wait.
  std::optional<CutState> state_of(Open& open, const host::ReplicaGlance& replica,
                                   const kv::KvReader& reader, const kv::RangeDescriptor& range,
                                   RangeReport& report) {
    if (request_->feed != 0) describe_feed(reader, range, report);
    if (range.restore.closes_span(report.start, report.end)) return CutState::kClosed;
    if (const uint64_t fence = range.fences.blocking_read(report.start, report.end)) {
      // If the fence has ended, the next attempt finds it gone.
      executor_.post([&context = context_, &executor = executor_, id = report.range, fence] {
        meet_fence(context, executor, id, fence, [](const Error&) {});
      });
      return CutState::kWriteFenced;
    }
    if (request_->stage == CutStage::kSurvey) {
      const CutState state = survey(replica, reader, report);
      // A longer waiter may be about to begin a hold, which this attempt can join.
      return state == CutState::kNoBudget && !is_late_ ? std::nullopt : std::optional(state);
    }
    if (request_->stage == CutStage::kCheck) return check(open, replica, reader, report);
    if (!open.awaited) {
      if (!begin_hold(report)) return CutState::kNoBudget;
      open.awaited = replica.last;
    }
    if (replica.applied < *open.awaited) return std::nullopt;
    if (!has_changing_lock(reader, report)) return CutState::kReady;
    return request_->stage == CutStage::kDrain ? drain(open, reader, report) : CutState::kLocked;
  }

  /// For a range that still has locks.
  std::optional<CutState> drain(Open& open, const kv::KvReader& reader, const RangeReport& span) {
    if (is_late_) {
      if (open.first_ended) context_.holds->note_stuck(span.range, *open.first_ended);
      return CutState::kLocked;
    }
    const env::MonotonicTime now = context_.clock->now();
    if (request_->grace_ns == 0 || now < open.ends_blockers_at) return std::nullopt;
    open.ends_blockers_at = now + request_->grace_ns;
    std::vector<Blocker> blockers = blockers_of(reader, span);
    if (blockers.empty()) return std::nullopt;
    open.first_ended = blockers.front().id;
    context_.holds->count_delay(span.range, request_->attempt);
    hand_over(std::move(blockers));
    return std::nullopt;
  }

  void hand_over(std::vector<Blocker> blockers) const {
    if (!request_->end_blockers) return;
    origin_.post([request = request_, blockers = std::move(blockers)]() mutable {
      request->end_blockers(std::move(blockers));
    });
  }

  void describe_feed(const kv::KvReader& reader, const kv::RangeDescriptor& range,
                     RangeReport& report) const {
    const std::span<const kv::Pin> parts =
        range.pins.covering(kv::Pin::Kind::kFeed, request_->feed, report.start, report.end);
    if (parts.empty()) return;
    report.pinned_at = std::ranges::min_element(parts, {}, &kv::Pin::revision)->revision;
    report.may_release = parts.size() > 1 || reader.saved_through() > report.pinned_at;
  }

  CutState survey(const host::ReplicaGlance& replica, const kv::KvReader& reader,
                  const RangeReport& report) const {
    const bool is_locked = has_changing_lock(reader, report);
    if (!is_locked && replica.hibernates && replica.applied == replica.last) return CutState::kIdle;
    const CutState usual = is_locked ? CutState::kLocked : CutState::kReady;
    if (request_->attempt == 0) return usual;  // No hold will follow.
    if (is_locked && has_stuck_lock(reader, report)) return CutState::kStuck;
    // If only the hold found this out, the other ranges would use up their shares in vain.
    const bool is_alone = report.start == request_->start && report.end == request_->end;
    const bool needs_hold = is_locked || !is_alone;
    return needs_hold && !has_time(report.range) ? CutState::kNoBudget : usual;
  }

  /// Such a lock waits for its home, so a further drain would only delay other transactions. The
  /// sweeper keeps asking a home that it cannot reach. Any other one is asked again here, because
  /// it may have got its majority back.
  bool has_stuck_lock(const kv::KvReader& reader, const RangeReport& span) const {
    if (reader.transactions()->stuck_home(span.start, span.end, kv::Revision(UINT64_MAX)))
      return true;
    const std::optional<kv::TxnId> noted = context_.holds->stuck_in(span.range);
    if (!noted) return false;
    std::vector<Blocker> stuck = blockers_of(reader, span, noted);
    if (stuck.empty()) return false;
    MR_COVERAGE("cut: a lock is stuck");
    hand_over(std::move(stuck));
    return true;
  }

  bool has_time(GroupId range) const {
    if (context_.holds->has_time(range, payer_, request_->attempt)) return true;
    MR_COVERAGE("cut: no time for a hold");
    return false;
  }

  bool begin_hold(const RangeReport& span) {
    if (!has_time(span.range)) return false;
    const bool drains = request_->stage == CutStage::kDrain;
    context_.holds->hold(span.range,
                         {request_->attempt, span.start, span.end, payer_, deadline_, drains});
    held_.push_back(span.range);
    if (drains) context_.host->resume_writes(span.range);  // The earlier hold has ended.
    return true;
  }

  /// This is the leader's half of a read index. The coordinator does the other half, by comparing
  /// the terms of the voters, so no message wakes the group.
  std::optional<CutState> check(Open& open, const host::ReplicaGlance& replica,
                                const kv::KvReader& reader, RangeReport& report) const {
    if (!open.awaited && replica.has_committed_in_term) open.awaited = replica.commit;
    if (!open.awaited || replica.applied < *open.awaited) return std::nullopt;
    if (report.version != open.asked.version) return CutState::kChanged;
    if (has_changing_lock(reader, report)) return CutState::kLocked;
    if (open.asked.since && open.asked.since != report.revision) {
      const auto feed = context_.watch_feed->open(report.range, report.revision);
      const auto is_inside = [&report](std::string_view key) {
        return span_of(report).contains(key);
      };
      if (has_changed(feed->history(), open.asked.since, report.revision, is_inside)) {
        return CutState::kChanged;
      }
    }
    report.voters = replica.members->voters;
    report.outgoing_voters = replica.members->voters_outgoing;
    return CutState::kReady;
  }

  const NodeServiceContext& context_;
  env::Executor& executor_;
  env::Executor& origin_;
  const std::shared_ptr<const CutRequest> request_;
  const WriteHolds::Payer payer_;
  Done done_;
  env::MonotonicTime deadline_;
  bool is_late_ = false;
  int64_t look_ns_ = kFirstLookNs;
  std::vector<Open> open_;
  std::vector<GroupId> held_;
  std::vector<RangeReport> reports_;
};

}  // namespace

size_t bytes_of(const kv::ChangesPage& page) {
  size_t bytes = page.changes.size() * sizeof(kv::SavedChange);
  for (const kv::SavedChange& each : page.changes) bytes += each.key.size() + each.value.size();
  for (const kv::DeletedSpan& span : page.deleted_spans)
    bytes += span.start.size() + span.end.size();
  return bytes;
}

void run_cut_stage(const NodeServiceContext& context, env::Executor& executor, CutRequest request,
                   Callback<void(std::vector<RangeReport>)> done) {
  std::map<uint32_t, std::vector<CutRequest::Range>> by_worker;
  for (const CutRequest::Range& range : std::exchange(request.ranges, {})) {
    if (is_range_group(range.id)) by_worker[context.host->worker_of(range.id)].push_back(range);
  }
  if (by_worker.empty()) return done({});
  struct Gathering {
    size_t open_workers;
    Callback<void(std::vector<RangeReport>)> done;
    std::vector<RangeReport> reports;
  };
  const auto all = std::make_shared<Gathering>(Gathering{by_worker.size(), std::move(done), {}});
  const auto shared = std::make_shared<const CutRequest>(std::move(request));
  for (auto& share : by_worker) {
    env::Executor& worker = context.host->executor(share.first);
    WorkerStage::Done take = [all](std::vector<RangeReport> reports) {
      std::ranges::move(reports, std::back_inserter(all->reports));
      if (--all->open_workers == 0) std::exchange(all->done, nullptr)(std::move(all->reports));
    };
    auto stage = std::make_shared<WorkerStage>(context, worker, executor, shared,
                                               env::posted_to(executor, std::move(take)));
    // A task of its own, because the caller may be in the middle of a replica's turn.
    worker.post(
        [stage = std::move(stage), ranges = std::move(share.second)] { stage->start(ranges); });
  }
}

}  // namespace multiraft::service
