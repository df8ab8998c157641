#include "keyspace/history/cut_attempt.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <utility>

#include "base/coverage.h"
#include "keyspace/history/cut_round.h"
#include "keyspace/history/span_sweep.h"
#include "keyspace/txn/questions.h"
#include "keyspace/watch/position_span.h"

namespace multiraft::keyspace {
namespace {

using Stage = service::CutRequest::Stage;
using ReportState = service::RangeReport::State;
using SweepVerdict = SpanSweep::Verdict;

/// How long a survey waits for a hold that it can join, besides two round trips, and at most.
constexpr int64_t kJoiningNs = 20 * env::kMillisecond;
constexpr int64_t kJoiningNsMax = 500 * env::kMillisecond;

/// For a key whose leader has not responded.
std::optional<service::Error> unreachable_leader_error(const RangeCaller& ranges,
                                                       const RangeLedger& ledger,
                                                       const std::string& gap) {
  const NodeId here = ranges.service.node();
  const GroupId id = ranges.service.ranges().find(gap).value_or(service::KeyRange()).id;
  const RangeLedger::Range* const range = ledger.find(id);
  if (range == nullptr) return std::nullopt;
  for (const RangeLedger::Witness& each : range->witnesses) {
    if (!each.leader || each.leader == here || !ranges.peers.is_silent(each.leader)) continue;
    // What a node has said before it fell silent is outdated.
    if (each.replica.node() != here && ranges.peers.is_silent(each.replica.node())) continue;
    return service::Error{StatusCode::kUnavailable,
                          "node " + to_string(here) + " cannot reach node " +
                              to_string(each.leader) + ", which leads range " + to_string(id) +
                              ": use another node, and check the network between these two"};
  }
  return std::nullopt;
}

/// One attempt:
///
///   survey --> hold --> check        A few idle ranges are not held.
///      '--> drain <--'               Only if transactions have locks in the span.
///
/// Take the moment just before the check is first sent. The check shows for each key that it has
/// not changed from before that moment until after it, and that no lock remains. A transaction that
/// had committed by then had all of its locks, so it was finished everywhere. It does not matter
/// which replica has reported the earlier revision, or how late the check of a range comes.
class CutAttempt : public std::enable_shared_from_this<CutAttempt> {
 public:
  CutAttempt(Cuts& cuts, const std::string& tenant, std::shared_ptr<CutPlan> plan,
             Router::Done<Cut> done)
      : cuts_(cuts), ranges_(cuts.ranges), plan_(std::move(plan)), done_(std::move(done)) {
    request_.attempt = ranges_.new_number();
    request_.start = plan_->start;
    request_.end = plan_->end;
    request_.tenant = tenant;
    request_.is_checkpoint = plan_->is_checkpoint;
    request_.is_backup = plan_->is_backup;
    if (plan_->is_checkpoint && plan_->failures > 0 && plan_->waiting_since) {
      request_.waited_ns = ranges_.clock.now() - *plan_->waiting_since;
      if (!plan_->is_backup && plan_->setbacks == 0) {
        // Only a used-up share has stopped it. The leaders let it wait for a hold that it can join,
        // so this survey does not measure a round trip.
        const int64_t grace_ns = cuts_.pace.limits_for({.ends_transactions = true}).grace_ns;
        request_.hold_ns = std::min(grace_ns + kJoiningNs, kJoiningNsMax);
      }
    }
  }

  /// Nothing is held before every range is known to have a leader.
  void start() {
    limits_ = limits();
    // After a failure all nodes are heard, because a former leader may always respond first.
    run(Stage::kSurvey, &CutAttempt::visit_in_survey, &CutAttempt::surveyed,
        /*awaits_all_nodes=*/plan_->failures > 0);
  }

 private:
  using Visit = SweepVerdict (CutAttempt::*)(const RangeLedger::Range&, Span, uint64_t);
  using Continuation = void (CutAttempt::*)(const SpanSweep::Outcome&);

  CutLimits limits() const {
    return cuts_.pace.limits_for({.ends_transactions = plan_->is_checkpoint || plan_->is_backup,
                                  .may_hold_long = plan_->may_hold_long || plan_->is_backup,
                                  .failures = plan_->failures});
  }

  void run(Stage stage, Visit visit, Continuation then, bool awaits_all_nodes = false) {
    request_.stage = stage;
    has_locks_ = false;
    const auto self = shared_from_this();
    SpanSweep sweep{.request = request_,
                    .visit = std::bind_front(visit, self),
                    .repair_ns = limits_.repair_ns,
                    .awaits_all_nodes = awaits_all_nodes};
    if (stage == Stage::kCheck) {
      sweep.since = [self](const KeySpan& keys) {
        return revisions_within(self->position_, keys.start, keys.end).lowest;
      };
    }
    sweep_span(ranges_, ledger_, std::move(sweep), [self, then](const SpanSweep::Outcome& outcome) {
      outcome.has_failed ? self->fail(self->refusal_) : ((*self).*then)(outcome);
    });
  }

  SweepVerdict refuse(const service::RangeReport& report) {
    refusal_ = report;
    return SweepVerdict::kFailed;
  }

  void measure(const SpanSweep::Outcome& outcome) {
    if (outcome.round_trip_ns != 0 && !std::exchange(has_measured_, true)) {
      cuts_.pace.note_round_trip(outcome.round_trip_ns);
    }
  }

  SweepVerdict visit_in_survey(const RangeLedger::Range& range, Span keys, uint64_t /*round*/) {
    const service::RangeReport& report = range.leader;
    if (report.state > ReportState::kLocked) return refuse(report);
    has_locks_ |= report.state == ReportState::kLocked;
    is_idle_ &= report.state == ReportState::kIdle;
    // Among many ranges, one would always wake.
    if (!ledger_->is_incremental())
      position_.emplace_hint(position_.end(), keys.start, report.revision);
    return SweepVerdict::kPassed;
  }

  void surveyed(const SpanSweep::Outcome& outcome) {
    if (outcome.gap) {
      if (auto error = unreachable_leader_error(ranges_, *ledger_, *outcome.gap)) {
        plan_->needs_other_node = true;
        plan_->cause = error->detail;
        return fail(std::move(*error));
      }
      return fail_at(*outcome.gap, "has no leader that responds, or is being split or merged");
    }
    if (request_.hold_ns == 0) measure(outcome);
    limits_ = limits();
    if (has_locks_) return hold(Stage::kDrain);
    if (plan_->failures > 0 || position_.empty()) return hold(Stage::kHold);
    if (position_.size() == 1) {
      // Every state of one range is an instant.
      position_.begin()->second = {};
      return check();
    }
    is_idle_ ? check() : hold(Stage::kHold);
  }

  void hold(Stage stage) {
    const bool drains = stage == Stage::kDrain;
    has_drained_ |= drains;
    request_.hold_ns = drains ? limits_.drain_ns : limits_.hold_ns;
    request_.grace_ns = drains ? limits_.grace_ns : 0;
    if (!drains) hold_began_ = ranges_.clock.now();
    has_held_ = true;
    position_.clear();
    run(stage, &CutAttempt::visit_in_hold, &CutAttempt::held);
  }

  SweepVerdict visit_in_hold(const RangeLedger::Range& range, Span keys, uint64_t /*round*/) {
    const service::RangeReport& report = range.leader;
    const bool is_locked = report.state == ReportState::kLocked;
    if (report.state > ReportState::kLocked || (is_locked && has_drained_)) return refuse(report);
    has_locks_ |= is_locked;
    // Writes continue during a drain, so its revisions are outdated.
    if (request_.stage == Stage::kHold) {
      position_.emplace_hint(position_.end(), keys.start, report.revision);
    }
    return SweepVerdict::kPassed;
  }

  void held(const SpanSweep::Outcome& outcome) {
    if (outcome.gap) return fail_at(*outcome.gap, "has lost its leader, or is being merged");
    if (request_.stage == Stage::kDrain) return hold(Stage::kHold);
    if (!has_locks_) return check();
    MR_COVERAGE("cut: a hold finds locks");
    hold(Stage::kDrain);
  }

  void check() {
    request_.hold_ns = limits_.hold_ns;
    time_ = wall_time_of(ranges_.clock);
    next_piece_ = position_.begin();
    if (Task notify = std::exchange(plan_->on_last_round, nullptr)) notify();
    run(Stage::kCheck, &CutAttempt::visit_in_check, &CutAttempt::checked);
  }

  /// The entry of the position that has exactly these keys, or end(). The keys of most calls follow
  /// those of the one before.
  WatchPosition::iterator piece_of(Span keys) {
    auto piece = next_piece_;
    if (piece == position_.end() || piece->first != keys.start) {
      piece = position_.find(std::string(keys.start));
    }
    next_piece_ = piece == position_.end() ? piece : std::next(piece);
    const std::string& end = next_piece_ == position_.end() ? plan_->end : next_piece_->first;
    return end == keys.end ? piece : position_.end();
  }

  SweepVerdict visit_in_check(const RangeLedger::Range& range, Span keys, uint64_t first_round) {
    const service::RangeReport& report = range.leader;
    const auto piece = piece_of(keys);
    const bool has_moved = piece == position_.end();
    // The leader has compared other boundaries. The next round names the new ones.
    if (report.state == ReportState::kChanged && has_moved && !ledger_->is_incremental()) {
      return SweepVerdict::kOpen;
    }
    if (report.state > ReportState::kReady) return refuse(report);
    if (!ledger_->is_confirmed(range, first_round)) return SweepVerdict::kOpen;
    const kv::Revision since =
        has_moved
            ? revisions_within(position_, std::string(keys.start), std::string(keys.end)).lowest
            : piece->second;
    // Two ranges that nothing has held have no common instant.
    if (!since && has_moved) return refuse(report);
    if (ledger_->is_incremental() && report.changed_at > since) return SweepVerdict::kOpen;
    if (has_moved) {
      MR_COVERAGE("cut: a range passes the check with other boundaries");
      replace_pieces(keys, report.revision);
    } else {
      piece->second = report.revision;
    }
    return SweepVerdict::kPassed;
  }

  void replace_pieces(Span keys, kv::Revision revision) {
    auto end = position_.end();
    if (keys.end != plan_->end) {
      const std::string key(keys.end);
      end = position_.try_emplace(key, std::prev(position_.upper_bound(key))->second).first;
    }
    position_.erase(position_.lower_bound(std::string(keys.start)), end);
    position_.emplace_hint(end, keys.start, revision);
    next_piece_ = end;
  }

  void checked(const SpanSweep::Outcome& outcome) {
    if (outcome.gap) {
      return fail_at(*outcome.gap, "keeps changing, or a majority of its voters does not respond");
    }
    // The survey measures nothing if this node leads all ranges, but the check needs a majority.
    measure(outcome);
    if (hold_began_) cuts_.pace.note_hold(ranges_.clock.now() - *hold_began_);
    if (has_drained_ && !plan_->is_checkpoint && !plan_->is_backup) cuts_.pace.note_snapshot();
    cuts_.successes.add();
    finish({{Cut{std::move(position_), time_}}});
  }

  void finish(Routed<Cut> result) {
    if (has_held_) {
      request_.stage = Stage::kRelease;
      request_.hold_ns = request_.grace_ns = 0;
      tell_span(ranges_, *ledger_, request_);
    }
    ranges_.ledgers.give_back(ledger_);
    done_(std::move(result));
  }

  void fail_at(const std::string& key, std::string_view why) {
    fail(ranges_.service.ranges().find(key).value_or(service::KeyRange()).id, why);
  }

  void fail(const service::RangeReport& report) {
    if (report.state == ReportState::kNoBudget) {
      plan_->cause = "snapshots and checkpoints have delayed the writes of range " +
                     to_string(report.range) + " for as long as they may";
      return fail({StatusCode::kOverloaded,
                   plan_->cause + ": take snapshots less often, or of fewer keys",
                   {},
                   service::kTooManyHolds});
    }
    if (report.state == ReportState::kWriteFenced) {
      plan_->cause = "a write fence has closed keys of range " + to_string(report.range);
      return fail({StatusCode::kUnavailable,
                   plan_->cause + ": retry later, or see multiraftctl fence list",
                   {},
                   service::kFenced});
    }
    std::string_view why = "keeps changing, or a majority of its voters does not respond";
    if (report.state == ReportState::kClosed) why = "is being restored from a backup";
    if (report.state == ReportState::kLocked) why = "has keys that transactions keep locked";
    if (report.state == ReportState::kStuck) {
      why = "has keys locked by a transaction that cannot end while another range is unavailable";
    }
    fail(report.range, why);
  }

  void fail(GroupId range, std::string_view why) {
    const std::string subject = range ? "range " + to_string(range) + " " : std::string();
    plan_->cause = subject + std::string(why);
    fail({StatusCode::kUnavailable,
          "no consistent state of the keys was found, because " + plan_->cause + ": try again"});
  }

  void fail(service::Error error) {
    MR_COVERAGE("cut: an attempt fails");
    const env::MonotonicTime now = ranges_.clock.now();
    if (has_drained_) cuts_.pace.note_short_drain(limits_);
    if (request_.stage != Stage::kDrain && hold_began_ && now - *hold_began_ >= limits_.hold_ns) {
      cuts_.pace.note_short_hold(limits_);
    }
    cuts_.failures.add();
    finish({{std::move(error)}});
  }

  Cuts& cuts_;
  RangeCaller& ranges_;
  const std::shared_ptr<CutPlan> plan_;
  Router::Done<Cut> done_;
  const std::shared_ptr<RangeLedger> ledger_ = ranges_.ledgers.take(plan_->start, plan_->end);
  CutLimits limits_;
  service::CutRequest request_;
  /// Revisions from before the check, which then replaces them.
  WatchPosition position_;
  WatchPosition::iterator next_piece_;
  service::RangeReport refusal_;
  kv::WallTime time_;
  std::optional<env::MonotonicTime> hold_began_;
  bool is_idle_ = true;
  bool has_locks_ = false;  ///< In the current stage.
  bool has_measured_ = false;
  bool has_held_ = false;
  bool has_drained_ = false;
};

}  // namespace

void run_cut_attempt(Cuts& cuts, const std::string& tenant, const std::shared_ptr<CutPlan>& plan,
                     Router::Done<Cut> done) {
  std::make_shared<CutAttempt>(cuts, tenant, plan, std::move(done))->start();
}

void Cuts::check_reach(const CutPlan& plan, Callback<void(std::optional<service::Error>)> done) {
  const auto is_silent = [this](const auto& each) {
    return each.first != ranges.service.node() && ranges.peers.is_silent(each.first);
  };
  if (std::ranges::none_of(replicas_of_span(ranges.service, plan.start, plan.end), is_silent)) {
    return done(std::nullopt);
  }
  const std::shared_ptr<RangeLedger> ledger = ranges.ledgers.take(plan.start, plan.end);
  SpanSweep survey{.request = {.start = plan.start, .end = plan.end},
                   .visit = [](const RangeLedger::Range&, multiraft::Span, uint64_t) {
                     return SweepVerdict::kPassed;
                   }};
  sweep_span(
      ranges, ledger, std::move(survey),
      [this, ledger, done = std::move(done)](const SpanSweep::Outcome& outcome) mutable {
        ranges.ledgers.give_back(ledger);
        done(outcome.gap ? unreachable_leader_error(ranges, *ledger, *outcome.gap) : std::nullopt);
      });
}

}  // namespace multiraft::keyspace
