#include "cluster/ranges/range_divider.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "base/range_groups.h"
#include "cluster/testing/fake_cluster.h"

namespace multiraft::cluster {
namespace {

using namespace testing;
using ::testing::ElementsAre;
using ::testing::IsEmpty;

constexpr uint64_t kRange = kFirstRangeGroup.value;

/// Three nodes with the first range, which node 1 leads.
class RangeDividerTest : public ::testing::Test {
 protected:
  RangeDividerTest() {
    for (uint64_t id = 1; id <= 3; ++id) {
      cluster_.node(id).versions = {1, 2};
      EXPECT_TRUE(cluster_.start(id, StartOptions{id == 1 ? 0u : 1u}));
      EXPECT_TRUE(cluster_.run_until([&] { return cluster_.ready(id); }));
    }
    EXPECT_TRUE(cluster_.run_until([&] {
      return cluster_.voters(kRange) == std::vector<uint64_t>{1, 2, 3};
    }));
    cluster_.elect(kRange, 1);
    cluster_.run_for(env::kSecond);
  }
  ~RangeDividerTest() override { EXPECT_THAT(cluster_.violations(), IsEmpty()); }

  using Answer = std::shared_ptr<std::optional<Status>>;
  Answer start_split(uint64_t at, const std::string& key) {
    auto answer = std::make_shared<std::optional<Status>>();
    cluster_.node(at).controller->split_range(kFirstRangeGroup, key, cluster_.caller(),
                                              [answer](Status status) { *answer = status; });
    return answer;
  }
  Status split(uint64_t at, const std::string& key) {
    const Answer answer = start_split(at, key);
    EXPECT_TRUE(cluster_.run_until([&] { return answer->has_value(); }));
    return answer->value_or(Status(StatusCode::kInternal, "no answer"));
  }
  std::vector<std::string> borders(uint64_t node = 1) {
    std::vector<std::string> list;
    cluster_.view(node).ranges().for_each(
        [&](const registry::RangeEntry& range) { list.push_back(range.start); });
    return list;
  }
  bool divides(std::vector<std::string> wanted) {
    return cluster_.run_until([&] { return borders() == wanted; });
  }
  GroupId reserved() { return cluster_.view(1).group(kFirstRangeGroup)->range->offspring; }
  /// Both halves have their replicas, and nothing is left over.
  void expect_confirmed() {
    cluster_.run_for(10 * env::kSecond);
    EXPECT_EQ(reserved(), GroupId());
    cluster_.view(1).ranges().for_each([&](const registry::RangeEntry& range) {
      EXPECT_THAT(cluster_.voters(range.group.value), ElementsAre(1, 2, 3));
      for (uint64_t id = 1; id <= 3; ++id) EXPECT_TRUE(cluster_.hosts(id, range.group.value));
    });
  }
  /// The reservation of a former leader, which reaches the registry late.
  void reserve_late() {
    const registry::GroupRecord& record = *cluster_.view(1).group(kFirstRangeGroup);
    registry::ReserveSplit late{kFirstRangeGroup, record.range->version, Term(1), {}, {}};
    for (const registry::MemberRecord& m : record.members) late.voters.push_back(m.replica);
    ASSERT_EQ(cluster_.propose(2, late).code, registry::RegistryCode::kOk);
  }
  /// Group 0 hears no report of a split from this node.
  void silence(uint64_t node) {
    cluster_.takes_command = [node](NodeId from, const registry::RegistryCommand& command) {
      return from != NodeId(node) || !(std::holds_alternative<registry::SplitDone>(command) ||
                                       std::holds_alternative<registry::LearnGroups>(command));
    };
  }
  /// From now on a flush ends only when the test calls its entry in `flushes_`.
  void hold_flushes() {
    for (uint64_t id = 1; id <= 3; ++id) {
      cluster_.node(id).flush_engine = [this, id](Task done) {
        EXPECT_TRUE(flushes_.emplace(id, std::move(done)).second) << "asked twice";
      };
    }
  }
  /// True if the range is split within a fraction of the time that flushes may take.
  bool is_split_soon() {
    cluster_.run_for(200 * env::kMillisecond);
    return borders().size() > 1;
  }

  FakeCluster cluster_;
  std::map<uint64_t, Task> flushes_;
};

TEST_F(RangeDividerTest, Split_IsReported_AndBothHalvesGoOn) {
  EXPECT_TRUE(split(1, "m"));
  EXPECT_THAT(borders(), ElementsAre("", "m"));
  EXPECT_TRUE(split(1, "m")) << "there is a border already";
  EXPECT_TRUE(split(1, "c"));
  EXPECT_EQ(split(1, "x").code(), StatusCode::kConflict) << "another range's key";
  EXPECT_THAT(borders(), ElementsAre("", "c", "m"));
  expect_confirmed();
}

TEST_F(RangeDividerTest, Split_WaitsUntilAMajorityHasFlushed) {
  hold_flushes();
  (void)start_split(1, "m");
  EXPECT_FALSE(is_split_soon());
  ASSERT_EQ(flushes_.size(), 3u);
  flushes_[1]();
  EXPECT_FALSE(is_split_soon());
  flushes_[3]();
  EXPECT_TRUE(is_split_soon());
}

TEST_F(RangeDividerTest, Split_WaitsUntilTheLeaderHasFlushed) {
  hold_flushes();
  (void)start_split(1, "m");
  ASSERT_TRUE(cluster_.run_until([&] { return flushes_.size() == 3; }));
  flushes_[2]();
  flushes_[3]();
  EXPECT_FALSE(is_split_soon());
  flushes_[1]();
  EXPECT_TRUE(is_split_soon());
}

TEST_F(RangeDividerTest, FlushesThatHang_OnlyDelayTheSplit) {
  hold_flushes();
  EXPECT_TRUE(split(1, "m"));
  expect_confirmed();
}

TEST_F(RangeDividerTest, Hint_DuringAFlush_StartsNoOtherOne) {
  hold_flushes();  // It fails the test if a node starts a second flush.
  ASSERT_TRUE(split(1, "m"));
  const Answer second = start_split(1, "g");
  cluster_.run_for(10 * env::kMillisecond);
  for (auto& [id, flush_ends] : flushes_) flush_ends();
  ASSERT_TRUE(cluster_.run_until([&] { return second->has_value(); }));
  EXPECT_TRUE(**second) << (*second)->to_string();
}

TEST_F(RangeDividerTest, OthersThanTheLeader_Refuse) {
  EXPECT_EQ(split(2, "m").code(), StatusCode::kNotLeader);
  EXPECT_EQ(reserved(), GroupId());
}

// A disk that hangs, or a quorum that is slow: the leader gives the request up and goes on leading.
TEST_F(RangeDividerTest, SplitThatIsCommittedLate_LosesNothing) {
  cluster_.set_splits_hang(true);
  EXPECT_EQ(split(1, "m").code(), StatusCode::kUnknownOutcome);
  cluster_.run_for(20 * env::kSecond);
  EXPECT_NE(reserved(), GroupId()) << "the split may still come";
  cluster_.set_splits_hang(false);
  EXPECT_TRUE(divides({"", "m"}));
  expect_confirmed();
}

TEST_F(RangeDividerTest, NextLeader_ReportsWhatTheFormerHasDone) {
  silence(1);
  const Answer answer = start_split(1, "m");
  cluster_.run_for(env::kSecond);
  EXPECT_THAT(borders(), ElementsAre(""));
  // The report suffices: the index needs no correction.
  cluster_.takes_command = [](NodeId from, const registry::RegistryCommand& command) {
    return !std::holds_alternative<registry::LearnGroups>(command) &&
           (from != NodeId(1) || !std::holds_alternative<registry::SplitDone>(command));
  };
  cluster_.elect(kRange, 2);
  EXPECT_TRUE(divides({"", "m"}));
  EXPECT_TRUE(cluster_.run_until([&] { return answer->has_value(); }));
  expect_confirmed();
}

// The first reads of a new leader may fail, although it goes on leading.
TEST_F(RangeDividerTest, LeaderThatCannotReadItsRangeYet_LooksAgain) {
  silence(1);
  (void)start_split(1, "m");
  cluster_.run_for(env::kSecond);
  cluster_.range_reads = Status(StatusCode::kOverloaded, "too many reads wait");
  cluster_.elect(kRange, 2);
  cluster_.run_for(10 * env::kSecond);
  EXPECT_THAT(borders(), ElementsAre(""));
  cluster_.range_reads = Status::ok();
  EXPECT_TRUE(divides({"", "m"}));
  expect_confirmed();
}

TEST_F(RangeDividerTest, ReservationThatNobodyUses_IsDropped) {
  reserve_late();
  EXPECT_TRUE(cluster_.run_until([&] { return reserved() == GroupId(); }));
  expect_confirmed();
}

// The order is served before the reservation is looked at, and it ends without using it.
TEST_F(RangeDividerTest, ReservationBesideAnOrderThatNeedsNone_IsDropped) {
  cluster_.range_reads = Status(StatusCode::kOverloaded, "too many reads wait");
  const Answer answer = start_split(1, "");
  reserve_late();
  cluster_.run_for(env::kSecond);
  ASSERT_NE(reserved(), GroupId());
  cluster_.range_reads = Status::ok();
  expect_confirmed();
  EXPECT_TRUE(answer->has_value());
}

// Whatever the registry was made to believe: there are keys in it.
TEST_F(RangeDividerTest, ReplicaOfARangeThatTheRegistryLacks_IsKept) {
  silence(1);
  (void)start_split(1, "m");
  cluster_.run_for(env::kSecond);
  const GroupId upper = reserved();
  const registry::DropReservation wrong{kFirstRangeGroup, cluster_.group(kRange).term};
  ASSERT_EQ(cluster_.propose(2, wrong).code, registry::RegistryCode::kOk);
  cluster_.run_for(10 * env::kSecond);
  for (uint64_t id = 1; id <= 3; ++id) EXPECT_TRUE(cluster_.hosts(id, upper.value));
}

TEST_F(RangeDividerTest, SplitThatTheRegistryHasForgotten_IsCorrectedByBothLeaders) {
  silence(1);
  (void)start_split(1, "m");
  cluster_.run_for(env::kSecond);
  const GroupId upper = reserved();
  const registry::DropReservation wrong{kFirstRangeGroup, cluster_.group(kRange).term};
  ASSERT_EQ(cluster_.propose(2, wrong).code, registry::RegistryCode::kOk);
  cluster_.takes_command = nullptr;
  ASSERT_TRUE(divides({"", "m"}));
  EXPECT_EQ(cluster_.view(1).ranges().find("m")->group, upper);
  EXPECT_TRUE(split(1, "c"));
  expect_confirmed();
}

TEST_F(RangeDividerTest, OrderThatCannotBeCarriedOut_IsAnswered) {
  cluster_.takes_command = [](NodeId, const registry::RegistryCommand& command) {
    return !std::holds_alternative<registry::ReserveSplit>(command);
  };
  EXPECT_EQ(split(1, "m").code(), StatusCode::kUnavailable);
  cluster_.takes_command = nullptr;
  EXPECT_TRUE(split(1, "m"));
  expect_confirmed();
}

}  // namespace
}  // namespace multiraft::cluster
