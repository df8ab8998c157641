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
/// A first survey reports all replicas, and must not block the worker meanwhile. The other stages
/// delay writes, so they do not pause.
constexpr size_t kSurveyedAtOnce = 2'048;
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
  using Done = Callback<void(RoundReports)>;

  /// `origin` is the thread of take_part().
  WorkerStage(const NodeServiceContext& context, uint32_t worker, env::Executor& origin,
              std::shared_ptr<const CutRequest> request, Done done)
      : context_(context),
        worker_(worker),
        executor_(context.host->executor(worker)),
        origin_(origin),
        request_(std::move(request)),
        payer_{request_->tenant, request_->is_checkpoint, request_->is_backup, request_->waited_ns},
        done_(std::move(done)) {}

  void start(std::vector<CutRequest::Range> ranges) {
    const uint64_t attempt = request_->attempt;
    if (request_->stage == CutStage::kRelease) {
      resume(context_, context_.holds->lift(worker_, attempt));
      return done_({});
    }
    std::ranges::sort(ranges, {}, &CutRequest::Range::id);
    deadline_ = context_.clock->now() + request_->hold_ns;
    if (request_->stage == CutStage::kDrain || request_->stage == CutStage::kHold) {
      resume(context_,
             context_.holds->spread(hold_of(request_->start, request_->end), covers_first(ranges)));
    }
    if (is_incremental()) add_awake(ranges);
    const env::MonotonicTime grace_ends = context_.clock->now() + request_->grace_ns;
    for (const CutRequest::Range& range : ranges) open_.push_back({range, grace_ends});
    look();
    if (request_->stage == CutStage::kSurvey) return;
    if (request_->stage == CutStage::kCheck && !hold_only_new_leaders()) return;
    // The coordinator may be gone, or its next request may be lost.
    executor_.run_at(deadline_,
                     [&context = context_, worker = worker_, attempt, until = deadline_] {
                       resume(context, context.holds->lift(worker, attempt, until));
                     });
  }

 private:
  struct Open {
    CutRequest::Range asked;
    env::MonotonicTime ends_blockers_at;
    std::optional<LogIndex> awaited{};       ///< The stage continues once this index is applied.
    std::optional<kv::TxnId> first_ended{};  ///< Of the transactions that were last handed over.
  };

  bool is_incremental() const { return request_->awake_since.has_value(); }

  static void resume(const NodeServiceContext& context, const std::vector<GroupId>& ranges) {
    for (const GroupId range : ranges) context.host->resume_writes(range);
  }

  WriteHolds::Hold hold_of(const std::string& start, const std::string& end) const {
    return {request_->attempt,
            start,
            end,
            payer_,
            deadline_,
            request_->stage == CutStage::kDrain,
            worker_};
  }

  /// The children of splits are among the ranges that have a new leader.
  WriteHolds::Covers covers_new_leaders() const {
    return [&host = *context_.host, worker = worker_](GroupId group, env::MonotonicTime began) {
      if (!is_range_group(group) || host.worker_of(group) != worker) return false;
      const std::optional<host::ReplicaGlance> replica = host.glance(group);
      return replica && replica->leads && replica->leads_since >= began;
    };
  }

  WriteHolds::Covers covers_first(const std::vector<CutRequest::Range>& ranges) const {
    if (is_incremental()) {
      return [&host = *context_.host, worker = worker_](GroupId group, env::MonotonicTime) {
        return is_range_group(group) && host.worker_of(group) == worker;
      };
    }
    return [ranges, is_new = covers_new_leaders()](GroupId group, env::MonotonicTime began) {
      return std::ranges::binary_search(ranges, group, {}, &CutRequest::Range::id) ||
             is_new(group, began);
    };
  }

  /// The coordinator may have to check such a range again. Returns false if nothing was held.
  bool hold_only_new_leaders() const {
    const auto is_waiting = [this](GroupId range) {
      return std::ranges::any_of(open_,
                                 [range](const Open& each) { return each.asked.id == range; });
    };
    const auto released = context_.holds->narrow(worker_, request_->attempt, deadline_,
                                                 covers_new_leaders(), is_waiting);
    if (released) resume(context_, *released);
    return released.has_value();
  }

  /// `ranges` are sorted.
  void add_awake(std::vector<CutRequest::Range>& ranges) {
    const host::AwakeGroups awake =
        context_.host->awake_since(worker_, env::MonotonicTime{request_->awake_since->ns});
    out_.replaces_earlier = awake.is_all;
    const auto listed = std::ssize(ranges);
    for (const GroupId id : awake.groups) {
      if (is_range_group(id) && !std::ranges::binary_search(ranges.begin(), ranges.begin() + listed,
                                                            id, {}, &CutRequest::Range::id)) {
        ranges.push_back({id, /*leads=*/true});
      }
    }
  }

  void look() {
    is_late_ = context_.clock->now() >= deadline_;
    size_t left = request_->stage == CutStage::kSurvey ? kSurveyedAtOnce : SIZE_MAX;
    std::erase_if(open_, [this, &left](Open& range) {
      if (left == 0) return false;
      --left;
      const size_t reports_before = out_.reports.size();
      const GroupId id = range.asked.id;
      if (!report_on(range)) return false;
      if (is_incremental() && out_.reports.size() == reports_before) {
        out_.reports.push_back({id, ReplicaId(), Term()});
      }
      if (request_->stage == CutStage::kCheck && context_.holds->release(id, request_->attempt)) {
        context_.host->resume_writes(id);
      }
      return true;
    });
    if (open_.empty()) return done_(std::move(out_));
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
      report.changed_at = report.revision;
      if (!is_incremental()) report.pins = range.pins;
      if (span_of(report).is_empty() || !range.owns(report.start, report.end)) return true;
      const std::optional<CutState> state = state_of(open, *replica, *reader, range, report);
      if (!state && !is_late_) return false;
      report.state = state.value_or(CutState::kChanged);
      if (is_incremental() ||
          (request_->stage == CutStage::kCheck && report.state == CutState::kReady)) {
        report.voters = replica->members->voters;
        report.outgoing_voters = replica->members->voters_outgoing;
      }
    }
    out_.reports.push_back(std::move(report));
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
    if (is_incremental() && is_idle(replica, reader, report)) return CutState::kIdle;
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
    report.is_compact = std::ranges::all_of(parts, &kv::Pin::is_compact);
    report.may_release = parts.size() > 1 || reader.saved_through() > report.pinned_at;
  }

  /// Such a report would pass every stage, and stays true until the replica wakes.
  static bool is_idle(const host::ReplicaGlance& replica, const kv::KvReader& reader,
                      const RangeReport& report) {
    return replica.hibernates && replica.has_committed_in_term && replica.applied == replica.last &&
           !has_changing_lock(reader, report);
  }

  CutState survey(const host::ReplicaGlance& replica, const kv::KvReader& reader,
                  const RangeReport& report) const {
    if (is_idle(replica, reader, report)) return CutState::kIdle;
    const bool is_locked = has_changing_lock(reader, report);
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
    context_.holds->hold(span.range, hold_of(span.start, span.end));
    return true;
  }

  /// This is the leader's half of a read index. The coordinator does the other half, by comparing
  /// the terms of the voters, so no message wakes the group.
  std::optional<CutState> check(Open& open, const host::ReplicaGlance& replica,
                                const kv::KvReader& reader, RangeReport& report) const {
    if (!open.awaited && replica.has_committed_in_term) open.awaited = replica.commit;
    if (!open.awaited || replica.applied < *open.awaited) return std::nullopt;
    // In an incremental round, the coordinator compares the boundaries itself.
    if (!is_incremental() && report.version != open.asked.version) return CutState::kChanged;
    if (has_changing_lock(reader, report)) return CutState::kLocked;
    if (open.asked.since != report.revision) {
      const auto feed = context_.watch_feed->open(report.range, report.revision);
      if (!open.asked.since) {
        report.changed_at = last_change_of(*feed, report.revision);
      } else if (have_keys_changed(*context_.watch_feed, report.range, span_of(report),
                                   open.asked.since, report.revision)) {
        return CutState::kChanged;
      } else {
        report.changed_at = open.asked.since;
      }
    }
    return is_incremental() && is_idle(replica, reader, report) ? CutState::kIdle
                                                                : CutState::kReady;
  }

  const NodeServiceContext& context_;
  const uint32_t worker_;
  env::Executor& executor_;
  env::Executor& origin_;
  const std::shared_ptr<const CutRequest> request_;
  const WriteHolds::Payer payer_;
  Done done_;
  env::MonotonicTime deadline_;
  bool is_late_ = false;
  int64_t look_ns_ = kFirstLookNs;
  std::vector<Open> open_;
  RoundReports out_;
};

/// Joins the reports of the workers.
struct StageGathering {
  void take(RoundReports part) {
    std::ranges::move(part.reports, std::back_inserter(all.reports));
    (part.replaces_earlier ? has_complete_part : has_incremental_part) = true;
    if (--open_workers > 0) return;
    // A worker that lists all of its replicas does not name those that it has removed. So the
    // coordinator must forget what it knows about all workers, and ask for everything next time.
    all.replaces_earlier = has_complete_part;
    if (has_complete_part && has_incremental_part) all.mark = {};
    std::exchange(done, nullptr)(std::move(all));
  }

  size_t open_workers = 0;
  Callback<void(RoundReports)> done;
  RoundReports all{};
  bool has_complete_part = false;
  bool has_incremental_part = false;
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
                   Callback<void(RoundReports)> done) {
  std::map<uint32_t, std::vector<CutRequest::Range>> by_worker;
  for (const CutRequest::Range& range : std::exchange(request.ranges, {})) {
    if (is_range_group(range.id)) by_worker[context.host->worker_of(range.id)].push_back(range);
  }
  CutMark mark;
  if (std::optional<CutMark>& since = request.awake_since) {
    mark = {context.host->steady_incarnation(), context.clock->now().ns};
    if (mark.incarnation == 0 || since->incarnation != mark.incarnation) since->ns = INT64_MIN;
    for (uint32_t worker = 0; worker < context.host->workers(); ++worker) by_worker[worker];
  }
  if (by_worker.empty()) return done({});
  const auto gathering = std::make_shared<StageGathering>(
      StageGathering{by_worker.size(), std::move(done), {.mark = mark}});
  const auto shared = std::make_shared<const CutRequest>(std::move(request));
  for (auto& [worker, ranges] : by_worker) {
    WorkerStage::Done take = [gathering](RoundReports part) { gathering->take(std::move(part)); };
    auto stage = std::make_shared<WorkerStage>(context, worker, executor, shared,
                                               env::posted_to(executor, std::move(take)));
    // A task of its own, because the caller may be in the middle of a replica's turn.
    context.host->executor(worker).post(
        [stage = std::move(stage), own = std::move(ranges)]() mutable {
          stage->start(std::move(own));
        });
  }
}

}  // namespace multiraft::service
