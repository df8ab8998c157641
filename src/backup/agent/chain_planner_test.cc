// When an agent saves a base and checks its location, and what it claims.

#include "backup/agent/chain_planner.h"

#include <gtest/gtest.h>

#include "base/prng.h"

namespace multiraft::agent {
namespace {

class ChainPlanning : public testing::Test {
 protected:
  using Chain = ChainPlanner::Chain;
  using Check = ChainPlanner::Check;
  using Reason = BasePacing::Reason;
  using Verdict = ChainPlanner::Verdict;

  uint64_t now_ms() const { return static_cast<uint64_t>(now.ns / env::kMillisecond); }
  RunId next_id() { return {now_ms(), 0, ++sequence}; }
  void pass(int64_t seconds) { now = now + seconds * env::kSecond; }
  std::optional<Reason> reason() const { return planner.reason_for_base(record, now); }

  ChainPlanner::Before begin_check() {
    planner.schedule_check(now);
    EXPECT_EQ(planner.next_check(record, now), Check::kDue);
    return planner.begin_check(now + 3'600 * env::kSecond);
  }
  Verdict end_check(const ChainPlanner::Before& before, std::optional<RunId> base) {
    std::optional<ChainPlanner::FoundBase> found;
    if (base) found = {*base, base->time_ms};
    const Verdict verdict = planner.take_verdict(before, found, now, now_ms());
    planner.end_check(true, now);
    return verdict;
  }
  RunId save_base(bool is_saved = true) {
    planner.begin_base(record, now);
    const RunId base = next_id();
    planner.name_base(base, record, now);
    planner.note_point({next_id(), 0, now_ms()}, now);
    planner.end_base(is_saved, now);
    return base;
  }
  RunId begin_backup() {
    planner.lose_chain(now);
    const RunId base = save_base();
    EXPECT_EQ(end_check(begin_check(), base), Verdict::kIntact);
    return base;
  }
  bool add_point() {
    pass(1);
    const Point tip = *planner.tip();
    return planner.note_point({tip.segment, tip.number + 1, now_ms()}, now);
  }

  ChainPlanner planner{FollowOptions()};
  Record record;
  env::MonotonicTime now{1'000'000 * env::kSecond};
  uint64_t sequence = 0;
};

TEST_F(ChainPlanning, PointAfterAGap_IsFollowedByACheck) {
  begin_backup();
  add_point();
  pass(30);
  add_point();
  EXPECT_FALSE(planner.is_check_due(now)) << "an idle cluster has such pauses";
  pass(60);
  add_point();
  EXPECT_TRUE(planner.is_check_due(now));
}

TEST_F(ChainPlanning, NewPoints_AreReportedOnlyAfterACheck) {
  planner.lose_chain(now);
  EXPECT_EQ(reason(), Reason::kRepair);
  const RunId base = save_base();
  EXPECT_EQ(reason(), std::nullopt);
  EXPECT_FALSE(add_point());
  EXPECT_TRUE(planner.is_check_due(now));
  end_check(begin_check(), base);
  EXPECT_TRUE(add_point());
}

TEST_F(ChainPlanning, ACatalogFromBeforeTheLossOfTheChain_DecidesNothing) {
  const RunId base = begin_backup();
  const ChainPlanner::Before before = begin_check();
  planner.lose_chain(now);
  EXPECT_EQ(end_check(before, base), Verdict::kNoNews);
  EXPECT_EQ(planner.chain(), Chain::kBroken);
}

TEST_F(ChainPlanning, ANewTurn_TakesTheAgeOfTheBaseFromTheLocation) {
  const RunId base = next_id();
  pass(86'000);
  planner.note_point({next_id(), 0, now_ms()}, now);
  end_check(begin_check(), base);
  pass(399);
  EXPECT_EQ(reason(), std::nullopt);
  pass(1);
  EXPECT_EQ(reason(), Reason::kSchedule);
}

TEST_F(ChainPlanning, ARequest_EndsThePauseOnlyOnce_AndLastsUntilABaseIsSaved) {
  begin_backup();
  record.base_requests = 1;
  EXPECT_EQ(reason(), Reason::kRequest);
  save_base(/*is_saved=*/false);
  EXPECT_EQ(reason(), Reason::kSchedule);
  save_base();
  EXPECT_EQ(reason(), std::nullopt);
}

TEST_F(ChainPlanning, ALostBase_IsReplaced_AlthoughTheChainLeadsPastIt) {
  const RunId first = begin_backup();
  pass(10);
  save_base();
  EXPECT_EQ(end_check(begin_check(), first), Verdict::kBaseLost);
  EXPECT_EQ(reason(), Reason::kRepair);
  EXPECT_TRUE(add_point());
}

TEST_F(ChainPlanning, ReportedDamage_WithdrawsAllPointsBeforeTheNextBase) {
  const RunId first = begin_backup();
  const Point old = *planner.tip();
  record.awaits_repair = true;
  record.base_requests = 1;
  std::vector<Point> points = {old};
  EXPECT_EQ(planner.claim(points, {}, record, 60'000, now_ms()), RestorablePeriod());
  pass(10);
  save_base();
  EXPECT_FALSE(planner.trusts(first));
  points = {old, *planner.tip()};
  EXPECT_EQ(planner.claim(points, begin_check(), record, 60'000, now_ms()),
            (RestorablePeriod{now_ms(), now_ms()}));
}

TEST_F(ChainPlanning, ThePeriod_BeginsAtTheLastPointBeforeKeep) {
  const RunId segment = next_id();
  std::vector<Point> points;
  for (uint64_t number = 1; number <= 9; ++number) points.push_back({segment, number, number * 10});
  EXPECT_EQ(planner.claim(points, {}, record, 25, 100), (RestorablePeriod{60, 90}));
}

TEST_F(ChainPlanning, AStepOutOfOrder_Aborts) {
  EXPECT_DEATH(planner.end_base(true, now), "kIdle");
  EXPECT_DEATH(planner.end_check(true, now), "kLoading");
}

/// Interleaves the steps of the stream, the bases and the checks as their threads can.
class ChainThreads {
 public:
  explicit ChainThreads(uint64_t seed) : random_(seed) { planner.lose_chain(now_); }

  void step(bool has_faults) {
    now_ = now_ + static_cast<int64_t>(random_.between(1, 5)) * env::kSecond;
    has_faults_ = has_faults;
    if (fails(0.02)) ++record.base_requests;
    if (fails(0.02)) intact_.reset();
    const uint64_t thread = random_.below(3);
    if (thread == 0) step_stream();
    if (thread == 1) step_base();
    if (thread == 2) step_check();
  }

  ChainPlanner planner{FollowOptions()};
  Record record;

 private:
  using Check = ChainPlanner::Check;

  bool fails(double chance) { return has_faults_ && random_.chance(chance); }
  uint64_t now_ms() const { return static_cast<uint64_t>(now_.ns / env::kMillisecond); }
  RunId next_id() { return {now_ms(), 0, ++sequence_}; }

  void step_stream() {
    if (!planner.tip()) return;
    if (fails(0.05)) {
      planner.lose_chain(now_);
      intact_.reset();
      is_confirmed_ = false;
      ++chain_;
      return;
    }
    const Point tip = *planner.tip();
    const bool is_reported = planner.note_point({tip.segment, tip.number + 1, now_ms()}, now_);
    EXPECT_EQ(is_reported, is_confirmed_);
  }

  void step_base() {
    if (base_) {
      const bool is_saved = !fails(0.3);
      planner.end_base(is_saved, now_);
      if (is_saved && base_chain_ == chain_) intact_ = base_;
      base_.reset();
    } else if (planner.reason_for_base(record, now_)) {
      planner.begin_base(record, now_);
      if (fails(0.2)) return planner.end_base(false, now_);
      base_ = next_id();
      base_chain_ = chain_;
      planner.name_base(*base_, record, now_);
      planner.note_point({next_id(), 0, now_ms()}, now_);
    }
  }

  void step_check() {
    if (before_) return finish_check(*std::exchange(before_, std::nullopt));
    Check state = planner.next_check(record, now_);
    if (state == Check::kSampling) state = planner.end_sample(!intact_, now_);
    if (state != Check::kDue) return;
    before_ = planner.begin_check(now_ + 3'600 * env::kSecond);
    found_.reset();
    if (intact_) found_ = {*intact_, intact_->time_ms};
    found_chain_ = chain_;
  }

  void finish_check(const ChainPlanner::Before& before) {
    const bool has_succeeded = !fails(0.2);
    if (has_succeeded && before.tip &&
        planner.take_verdict(before, found_, now_, now_ms()) != ChainPlanner::Verdict::kNoNews) {
      EXPECT_EQ(found_chain_, chain_);
      is_confirmed_ = found_.has_value();
    }
    if (has_succeeded) record.base_requests_served = before.requests_served;
    planner.end_check(has_succeeded, now_);
  }

  Prng random_;
  env::MonotonicTime now_;
  bool has_faults_ = false;
  uint64_t sequence_ = 0;
  uint64_t chain_ = 0;
  bool is_confirmed_ = false;
  std::optional<RunId> intact_;  ///< The base from which the location can restore the tip.
  std::optional<RunId> base_;
  uint64_t base_chain_ = 0;
  std::optional<ChainPlanner::Before> before_;
  std::optional<ChainPlanner::FoundBase> found_;
  uint64_t found_chain_ = 0;
};

TEST(ChainPlanner, AnyInterleaving_ReportsOnlyCheckedPoints_AndRecoversWhenTheFaultsEnd) {
  for (uint64_t seed = 1; seed <= 300 && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    ChainThreads threads(seed);
    for (int step = 0; step < 800; ++step) threads.step(/*has_faults=*/step < 500);
    EXPECT_EQ(threads.planner.chain(), ChainPlanner::Chain::kRestorable);
    EXPECT_FALSE(threads.record.wants_base());
  }
}

}  // namespace
}  // namespace multiraft::agent
