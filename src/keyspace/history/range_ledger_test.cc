#include "keyspace/history/range_ledger.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace multiraft::keyspace {
namespace {

using service::RangeReport;
using State = RangeReport::State;
using ::testing::ElementsAre;

class RangeLedgerTest : public ::testing::Test {
 protected:
  static ReplicaId replica_on(uint64_t node) { return ReplicaId::make(NodeId(node), 1); }
  static RangeReport follows(uint64_t range, uint64_t node, uint64_t term = 1) {
    return {GroupId(range), replica_on(node), Term(term)};
  }
  static RangeReport leads(uint64_t range, uint64_t node, std::string start, std::string end,
                           uint64_t version = 1, uint64_t term = 1, State state = State::kIdle) {
    RangeReport report{GroupId(range), replica_on(node), Term(term),    state,
                       version,        std::move(start), std::move(end)};
    report.voters = {replica_on(1), replica_on(2), replica_on(3)};
    return report;
  }
  void take(uint64_t node, uint64_t round, std::vector<RangeReport> reports,
            bool replaces_earlier = false) {
    ledger_.take(NodeId(node), round, {std::move(reports), replaces_earlier});
  }
  const RangeLedger::Range& range(uint64_t id) { return *ledger_.find(GroupId(id)); }
  std::vector<uint64_t> leaders() const {
    std::vector<uint64_t> ids;
    for (const auto& each : ledger_.leaders()) ids.push_back(each.second->leader.range.value);
    return ids;
  }

  RangeLedger ledger_{{}, 0, /*is_incremental=*/true};
};

TEST_F(RangeLedgerTest, EmptyResponses_ConfirmAnIdleRange_OnlyWithAMajority) {
  take(1, 1, {leads(7, 1, "", "")});
  take(2, 1, {follows(7, 2)});
  EXPECT_FALSE(ledger_.is_current(range(7), 2));
  take(1, 2, {});
  EXPECT_TRUE(ledger_.is_current(range(7), 2));
  take(3, 2, {});  // It has never reported a replica.
  EXPECT_FALSE(ledger_.is_confirmed(range(7), 2));
  take(2, 2, {});
  EXPECT_TRUE(ledger_.is_confirmed(range(7), 2));
}

TEST_F(RangeLedgerTest, RangeThatWasNotIdle_NeedsANewReport) {
  take(1, 1, {leads(7, 1, "", "", 1, 1, State::kLocked)});
  take(1, 2, {});
  EXPECT_FALSE(ledger_.is_current(range(7), 2));
  EXPECT_THAT(ledger_.restless(), ElementsAre(GroupId(7)));
}

TEST_F(RangeLedgerTest, FollowerInALaterTerm_OrOfAnotherIncarnation_DoesNotConfirm) {
  take(1, 1, {leads(7, 1, "", "")});
  take(2, 1, {follows(7, 2, 2)});
  take(3, 1, {{GroupId(7), ReplicaId::make(NodeId(3), 2), Term(1)}});
  EXPECT_FALSE(ledger_.is_confirmed(range(7), 1));
}

TEST_F(RangeLedgerTest, RestartedNode_WithdrawsWhatItHasReported) {
  take(1, 1, {leads(7, 1, "", "m"), leads(8, 1, "m", "")});
  take(1, 2, {follows(7, 1)}, /*replaces_earlier=*/true);
  EXPECT_THAT(leaders(), ElementsAre());
  EXPECT_EQ(ledger_.find(GroupId(8)), nullptr);
}

TEST_F(RangeLedgerTest, LateResponse_ChangesNothing) {
  take(1, 2, {follows(7, 1, 2)});
  take(1, 1, {leads(7, 1, "", "")});
  EXPECT_THAT(leaders(), ElementsAre());
}

TEST_F(RangeLedgerTest, NewerBoundariesWin_InAnyOrder) {
  take(1, 1, {leads(7, 1, "", "")});
  take(2, 1, {leads(8, 2, "m", "", 2)});
  EXPECT_THAT(leaders(), ElementsAre(8));
  take(1, 2, {leads(7, 1, "", "")});
  EXPECT_THAT(leaders(), ElementsAre(8));
  take(1, 3, {leads(7, 1, "", "m", 2)});
  EXPECT_THAT(leaders(), ElementsAre(7, 8));
  take(3, 3, {leads(7, 3, "", "", 3, 2)});  // A merge.
  EXPECT_THAT(leaders(), ElementsAre(7));
  EXPECT_EQ(range(7).leader.replica, replica_on(3));
}

}  // namespace
}  // namespace multiraft::keyspace
