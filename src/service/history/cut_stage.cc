#include "service/history/cut_stage.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "base/coverage.h"
#include "base/range_groups.h"
#include "kv/reader_of.h"
#include "kv/txn/txn_table.h"
#include "service/history/write_holds.h"
#include "service/node_service.h"

namespace multiraft::service {
namespace {

using CutStage = CutRequest::Stage;
using CutState = RangeReport::State;

/// A cut does not hold writes for a transaction that has had its locks for longer than this.
constexpr uint64_t kStuckLockMs = 500;
/// Ranges that must wait are looked at again after this time, which then grows by a quarter.
constexpr int64_t kFirstLookNs = 200'000;

bool has_changing_lock(const kv::KvReader& reader, const RangeReport& span) {
  const kv::TxnTable* const locks = reader.transactions();
  return locks != nullptr && !locks->empty() && locks->newest_change(span.start, span.end);
}

bool has_stuck_lock(const kv::TxnTable& locks, const RangeReport& span, uint64_t now_ms) {
  bool is_stuck = false;
  locks.inspect([&](const kv::TxnRows& rows) {
    for (auto at = rows.locks.lower_bound(span.start);
         !is_stuck && at != rows.locks.end() && (span.end.empty() || at->first < span.end); ++at) {
      is_stuck = at->second.changes && at->second.holder->since.value + kStuckLockMs < now_ms;
    }
  });
  return is_stuck;
}

/// A gap in the history counts as a change.
bool has_changed(const ChangeHistory& history, kv::Revision since, const RangeReport& span) {
  const ChangeHistory::End end = history.end();
  std::optional<ChangeHistory::Offset> at = history.find(since);
  if (!at || end.applied < span.revision) return true;
  while (*at < end.offset) {
    const std::optional<ChangeHistory::Slice> slice = history.read(*at);
    if (!slice) return true;
    *at += slice->bytes.size();
    std::string_view rest = slice->bytes;
    for (kv::Change change; ChangeHistory::next(rest, change);) {
      const bool is_inside =
          span.start <= change.key && (span.end.empty() || change.key < span.end);
      if (is_inside && change.revision > since) return true;
    }
  }
  return false;
}

/// The ranges of one request that belong to one worker. Used on that worker's thread.
class WorkerStage : public std::enable_shared_from_this<WorkerStage> {
 public:
  using Done = Callback<void(std::vector<RangeReport>)>;

  WorkerStage(const NodeServiceContext& context, env::Executor& executor,
              std::shared_ptr<const CutRequest> request, Done done)
      : context_(context),
        executor_(executor),
        request_(std::move(request)),
        done_(std::move(done)) {}

  void start(const std::vector<CutRequest::Range>& ranges) {
    deadline_ = context_.clock->now() + request_->hold_ns;
    for (const CutRequest::Range& range : ranges) open_.push_back({range, std::nullopt});
    look();
    if (held_.empty()) return;
    // The coordinator may be gone, or its next request may be lost.
    executor_.run_at(deadline_,
                     [&context = context_, attempt = request_->attempt, held = std::move(held_)] {
                       for (const GroupId range : held) release(context, range, attempt);
                     });
  }

 private:
  struct Open {
    CutRequest::Range asked;
    std::optional<LogIndex> awaited;  ///< The stage continues once this index is applied.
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
    look_ns_ += look_ns_ / 4;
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
    if (replica->leads && is_asked && !context_.has_wrong_state(id)) {
      const std::shared_ptr<const kv::KvReader> reader = kv::reader_of(*replica->state_machine);
      const kv::RangeDescriptor range = reader->descriptor();
      report.version = range.version;
      report.start = std::max(request_->start, range.start);
      const bool ends_first =
          !range.end.empty() && (request_->end.empty() || range.end < request_->end);
      report.end = ends_first ? range.end : request_->end;
      report.revision = range.revision_at(replica->applied);
      const bool has_keys = report.end.empty() || report.start < report.end;
      if (!has_keys || !range.owns(report.start, report.end)) return true;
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
    if (request_->stage == CutStage::kSurvey) return survey(replica, reader, report);
    if (request_->stage == CutStage::kCheck) return check(open, replica, reader, report);
    if (!open.awaited) {
      if (!begin_hold(report)) return CutState::kNoBudget;
      open.awaited = replica.last;
    }
    if (replica.applied < *open.awaited) return std::nullopt;
    if (!has_changing_lock(reader, report)) return CutState::kReady;
    return request_->stage == CutStage::kDrain ? std::nullopt : std::optional(CutState::kLocked);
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
    if (has_changing_lock(reader, report)) {
      const auto now_ms = static_cast<uint64_t>(context_.clock->wall_ns() / env::kMillisecond);
      const bool is_stuck = has_stuck_lock(*reader.transactions(), report, now_ms);
      return is_stuck ? CutState::kStuck : CutState::kLocked;
    }
    const bool is_idle = replica.hibernates && replica.applied == replica.last;
    return is_idle ? CutState::kIdle : CutState::kReady;
  }

  bool begin_hold(const RangeReport& span) {
    WriteHolds& holds = *context_.holds;
    if (!holds.has_time(span.range, request_->tenant, request_->is_checkpoint)) {
      MR_COVERAGE("cut: no time for a hold");
      return false;
    }
    const bool drains = request_->stage == CutStage::kDrain;
    holds.hold(span.range,
               {request_->attempt, span.start, span.end, request_->tenant, deadline_, drains});
    held_.push_back(span.range);
    if (drains) context_.host->resume_writes(span.range);  // Decide steps may be waiting.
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
      if (has_changed(feed->history(), open.asked.since, report)) return CutState::kChanged;
    }
    report.voters = replica.members->voters;
    report.outgoing_voters = replica.members->voters_outgoing;
    return CutState::kReady;
  }

  const NodeServiceContext& context_;
  env::Executor& executor_;
  const std::shared_ptr<const CutRequest> request_;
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
    auto stage = std::make_shared<WorkerStage>(context, worker, shared,
                                               env::posted_to(executor, std::move(take)));
    // A task of its own, because the caller may be in the middle of a replica's turn.
    worker.post(
        [stage = std::move(stage), ranges = std::move(share.second)] { stage->start(ranges); });
  }
}

}  // namespace multiraft::service
