#include "keyspace/history/cut_attempt.h"

#include <absl/container/flat_hash_map.h>

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "base/coverage.h"
#include "keyspace/history/cut_round.h"
#include "keyspace/txn/questions.h"

namespace multiraft::keyspace {
namespace {

using Stage = service::CutRequest::Stage;
using ReportState = service::RangeReport::State;

/// How long a survey waits for a hold that it can join, besides two round trips, and at most.
constexpr int64_t kJoiningNs = 20 * env::kMillisecond;
constexpr int64_t kJoiningNsMax = 500 * env::kMillisecond;

std::optional<service::Error> unreachable_leader_error(const RangeCaller& ranges,
                                                       const RangeReports& reports) {
  const NodeId here = ranges.service.node();
  for (const service::RangeReport& report : reports) {
    if (!report.leader || report.leader == here || !ranges.peers.is_silent(report.leader)) continue;
    return service::Error{StatusCode::kUnavailable,
                          "node " + to_string(here) + " cannot reach node " +
                              to_string(report.leader) + ", which leads range " +
                              to_string(report.range) +
                              ": use another node, and check the network between these two"};
  }
  return std::nullopt;
}

/// One attempt:
///
///   survey --> hold --> check        Idle ranges are not held.
///      '--> drain <--'               Only if transactions have locks in the span.
///
/// Take the moment just before the check is sent. The check shows for each range that its part of
/// the span has not changed from before that moment until after it, and that no lock remains. A
/// transaction that had committed by then had all of its locks, so it was finished everywhere.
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
  void start(RangesByNode replicas) {
    replicas_ = std::move(replicas);
    // After a failure all nodes are heard, because a former leader may always respond first.
    auto is_enough = [self = shared_from_this()](const RangeReports& reports) {
      return self->measure(reports) && self->plan_->failures == 0;
    };
    send(Stage::kSurvey, replicas_, std::move(is_enough), &CutAttempt::surveyed);
  }

 private:
  struct Leader {
    service::RangeReport report;
    bool is_held = false;
  };
  using Continuation = void (CutAttempt::*)(const RangeReports&);

  void send(Stage stage, RangesByNode nodes, Callback<bool(const RangeReports&)> is_enough,
            Continuation then) {
    request_.stage = stage;
    round_began_ = ranges_.clock.now();
    run_cut_round(ranges_, request_, std::move(nodes), std::move(is_enough),
                  [self = shared_from_this(), then](const RangeReports& reports) {
                    ((*self).*then)(reports);
                  });
  }

  /// The survey has taken a round trip once all leaders and another node have responded. A node
  /// that is slower than that delays no later round. Returns true if all leaders have responded.
  bool measure(const RangeReports& reports) {
    if (first_gap(leaders_among(reports), plan_->start, plan_->end)) return false;
    const auto is_remote = [here = ranges_.service.node()](const service::RangeReport& report) {
      return report.replica.node() != here;
    };
    if (request_.hold_ns == 0 && std::ranges::any_of(reports, is_remote) &&
        !std::exchange(has_measured_, true)) {
      cuts_.pace.note_round_trip(ranges_.clock.now() - round_began_);
    }
    return true;
  }

  /// The registry of a node that is behind may lack members. If the reports name such a member,
  /// this starts the attempt again with it, and returns true.
  bool restarts_with_more_members(const RangeReports& reports) {
    std::set<std::pair<NodeId, GroupId>> asked;
    for (const auto& [node, ranges] : replicas_) {
      for (const service::CutRequest::Range& range : ranges) asked.emplace(node, range.id);
    }
    bool has_more = false;
    const auto add = [&](NodeId node, GroupId range) {
      if (!asked.emplace(node, range).second) return;
      replicas_[node].push_back({range});
      has_more = true;
    };
    for (const service::RangeReport& report : reports) {
      if (report.leader) add(report.leader, report.range);
      for (const ReplicaId voter : report.voters) add(voter.node(), report.range);
    }
    if (!has_more) return false;
    MR_COVERAGE("cut: replicas name a member that the registry lacks");
    std::make_shared<CutAttempt>(cuts_, request_.tenant, plan_, std::move(done_))
        ->start(std::move(replicas_));
    return true;
  }

  void surveyed(const RangeReports& reports) {
    measure(reports);
    const std::vector<const service::RangeReport*> leaders = leaders_among(reports);
    if (const std::optional<std::string> gap = first_gap(leaders, plan_->start, plan_->end)) {
      if (restarts_with_more_members(reports)) return;
      if (std::optional<service::Error> error = unreachable_leader_error(ranges_, reports)) {
        plan_->needs_other_node = true;
        plan_->cause = error->detail;
        return fail(std::move(*error));
      }
      const service::KeyRange range =
          ranges_.service.ranges().find(*gap).value_or(service::KeyRange());
      return fail(range.id, "has no leader that responds, or is being split or merged");
    }
    bool has_locks = false;
    for (const service::RangeReport* report : leaders) {
      if (report->state > ReportState::kLocked) return fail(*report);
      has_locks |= report->state == ReportState::kLocked;
      const bool is_held = report->state != ReportState::kIdle || plan_->failures > 0;
      leaders_.push_back({*report, is_held});
      index_of_[report->range] = leaders_.size() - 1;
    }
    if (leaders_.size() == 1 && !has_locks && plan_->failures == 0) {
      // Every state of one range is an instant.
      leaders_.front().report.revision = {};
      leaders_.front().is_held = false;
    }
    limits_ = cuts_.pace.limits_for({.ends_transactions = plan_->is_checkpoint || plan_->is_backup,
                                     .may_hold_long = plan_->may_hold_long || plan_->is_backup,
                                     .failures = plan_->failures});
    if (std::ranges::none_of(leaders_, &Leader::is_held)) return check();
    hold(has_locks ? Stage::kDrain : Stage::kHold);
  }

  RangesByNode held_ranges() const {
    RangesByNode nodes;
    for (const Leader& each : leaders_) {
      if (each.is_held) nodes[each.report.replica.node()].push_back({each.report.range});
    }
    return nodes;
  }

  void hold(Stage stage) {
    const bool drains = stage == Stage::kDrain;
    has_drained_ |= drains;
    request_.hold_ns = drains ? limits_.drain_ns : limits_.hold_ns;
    request_.grace_ns = drains ? limits_.grace_ns : 0;
    if (!drains) hold_began_ = ranges_.clock.now();
    has_held_ = true;
    send(stage, held_ranges(), nullptr, &CutAttempt::held);
  }

  void held(const RangeReports& reports) {
    bool has_locks = false;
    for (const service::RangeReport& report : reports) {
      Leader* const leader = leader_of(report);
      if (leader == nullptr) return fail(report.range, "has changed its leader or its boundaries");
      const bool is_locked = report.state == ReportState::kLocked;
      if (report.state > ReportState::kLocked || (is_locked && has_drained_)) return fail(report);
      has_locks |= is_locked;
      leader->report = report;
    }
    if (std::cmp_not_equal(reports.size(), std::ranges::count_if(leaders_, &Leader::is_held))) {
      return fail({}, "the leader of a range does not respond");
    }
    // Writes have continued during a drain, so its revisions are outdated.
    if (request_.stage == Stage::kDrain) return hold(Stage::kHold);
    if (!has_locks) return check();
    MR_COVERAGE("cut: a hold finds locks");
    hold(Stage::kDrain);
  }

  /// Null unless the report is from the replica that led in the survey, and it still leads the same
  /// keys.
  Leader* leader_of(const service::RangeReport& report) {
    const auto found = index_of_.find(report.range);
    if (found == index_of_.end() || report.state == ReportState::kFollows) return nullptr;
    const service::RangeReport& known = leaders_[found->second].report;
    const bool is_same = known.replica == report.replica && known.term == report.term &&
                         known.version == report.version;
    return is_same ? &leaders_[found->second] : nullptr;
  }

  void check() {
    RangesByNode nodes = replicas_;
    for (auto& [node, asked] : nodes) {
      for (service::CutRequest::Range& range : asked) {
        const auto found = index_of_.find(range.id);
        if (found == index_of_.end()) continue;
        const service::RangeReport& report = leaders_[found->second].report;
        if (report.replica.node() == node)
          range = {range.id, true, report.version, report.revision};
      }
    }
    request_.hold_ns = limits_.hold_ns;
    time_ = wall_time_of(ranges_.clock);
    // If the attempt starts again, its callers have been waiting since the first time.
    if (Task notify = std::exchange(plan_->on_last_round, nullptr)) notify();
    auto is_enough = [self = shared_from_this()](const RangeReports& reports) {
      return self->first_unconfirmed(reports) == nullptr;
    };
    send(Stage::kCheck, std::move(nodes), std::move(is_enough), &CutAttempt::checked);
  }

  /// Takes the reports that have arrived since the last call. A leader is confirmed as in a read
  /// index: if a majority is in no later term, no other leader had committed anything when the
  /// check was sent.
  const Leader* first_unconfirmed(const RangeReports& reports) {
    witnesses_.resize(leaders_.size());
    for (; reports_taken_ < reports.size(); ++reports_taken_) {
      const service::RangeReport& report = reports[reports_taken_];
      const auto found = index_of_.find(report.range);
      if (found == index_of_.end()) continue;
      if (report.term <= leaders_[found->second].report.term) {
        witnesses_[found->second].push_back(report.replica);
      }
      if (Leader* const leader = leader_of(report)) leader->report = report;
    }
    for (size_t i = 0; i < leaders_.size(); ++i) {
      const auto has_majority = [&](const std::vector<ReplicaId>& voters) {
        const auto is_witness = [&](ReplicaId id) {
          return std::ranges::count(witnesses_[i], id) > 0;
        };
        return std::cmp_greater(2 * std::ranges::count_if(voters, is_witness), voters.size());
      };
      // Only a check that has succeeded names the voters.
      const service::RangeReport& report = leaders_[i].report;
      if (!has_majority(report.voters)) return &leaders_[i];
      if (!report.outgoing_voters.empty() && !has_majority(report.outgoing_voters)) {
        return &leaders_[i];
      }
    }
    return nullptr;
  }

  void checked(const RangeReports& reports) {
    has_held_ = false;  // The check has ended the holds.
    if (const Leader* const leader = first_unconfirmed(reports)) {
      if (!restarts_with_more_members(reports)) fail(leader->report);
      return;
    }
    Cut cut{{}, time_};
    for (const Leader& each : leaders_) {
      cut.position.emplace_hint(cut.position.end(), each.report.start, each.report.revision);
    }
    // The survey measures nothing if this node leads all ranges, but the check needs a majority.
    const env::MonotonicTime now = ranges_.clock.now();
    if (!has_measured_) cuts_.pace.note_round_trip(now - round_began_);
    if (hold_began_) cuts_.pace.note_hold(now - *hold_began_);
    if (has_drained_ && !plan_->is_checkpoint && !plan_->is_backup) cuts_.pace.note_snapshot();
    cuts_.successes.add();
    done_({{std::move(cut)}});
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
    if (has_held_) {
      request_.stage = Stage::kRelease;
      request_.hold_ns = request_.grace_ns = 0;
      run_cut_round(ranges_, request_, held_ranges(), nullptr, [](const RangeReports&) {});
    }
    cuts_.failures.add();
    done_({{std::move(error)}});
  }

  Cuts& cuts_;
  RangeCaller& ranges_;
  const std::shared_ptr<CutPlan> plan_;
  Router::Done<Cut> done_;
  CutLimits limits_;
  service::CutRequest request_;
  RangesByNode replicas_;
  std::vector<Leader> leaders_;  ///< Sorted by key.
  absl::flat_hash_map<GroupId, size_t> index_of_;
  env::MonotonicTime round_began_;
  std::optional<env::MonotonicTime> hold_began_;
  bool has_measured_ = false;
  bool has_held_ = false;
  bool has_drained_ = false;
  // -- The check.
  kv::WallTime time_;
  size_t reports_taken_ = 0;
  std::vector<std::vector<ReplicaId>> witnesses_;  ///< For each leader.
};

}  // namespace

void run_cut_attempt(Cuts& cuts, const std::string& tenant, const std::shared_ptr<CutPlan>& plan,
                     Router::Done<Cut> done) {
  std::make_shared<CutAttempt>(cuts, tenant, plan, std::move(done))
      ->start(replicas_of_span(cuts.ranges.service, plan->start, plan->end));
}

void Cuts::check_reach(const CutPlan& plan, Callback<void(std::optional<service::Error>)> done) {
  RangesByNode replicas = replicas_of_span(ranges.service, plan.start, plan.end);
  const auto is_silent = [this](const auto& each) {
    return each.first != ranges.service.node() && ranges.peers.is_silent(each.first);
  };
  if (std::ranges::none_of(replicas, is_silent)) return done(std::nullopt);
  service::CutRequest survey;
  survey.stage = Stage::kSurvey;
  survey.start = plan.start;
  survey.end = plan.end;
  const auto has_all_leaders = [start = plan.start, end = plan.end](const RangeReports& reports) {
    return !first_gap(leaders_among(reports), start, end);
  };
  run_cut_round(
      ranges, survey, std::move(replicas), has_all_leaders,
      [this, has_all_leaders, done = std::move(done)](const RangeReports& reports) mutable {
        done(has_all_leaders(reports) ? std::nullopt : unreachable_leader_error(ranges, reports));
      });
}

}  // namespace multiraft::keyspace
