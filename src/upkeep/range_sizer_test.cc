#include "upkeep/range_sizer.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <set>
#include <string>
#include <vector>

#include "base/range_groups.h"
#include "host/testing/sim_hosts.h"
#include "kv/pins/pin_command.h"

namespace multiraft::upkeep {
namespace {

using host::testing::SimHosts;
using testing::AllOf;
using testing::Each;
using testing::Gt;
using testing::IsEmpty;
using testing::Le;
using testing::Not;

class RangeSizerTest : public ::testing::Test {
 protected:
  RangeSizerTest() {
    const SimHosts::Write claim = hosts_.start_write(0, kv::encode_claim("", ""));
    EXPECT_TRUE(hosts_.until([&] { return claim->has_value(); }));
  }
  ~RangeSizerTest() override { sizer_.reset(); }

  void start(size_t i, uint64_t bytes_max) {
    RangeSizerOptions options;
    options.node = NodeId(i + 1);
    options.limits.bytes_max = bytes_max;
    options.entity_of = [](std::string_view) { return EntityRule{"/", 1}; };
    options.ask_if_full = [this](GroupId, NodeId, Callback<void(bool)> done) {
      done(full_at_leader_);
    };
    options.history_bytes_max = 40'000;
    options.kept_history = [this](GroupId) { return kept_; };
    options.ranges_per_slowdown = ranges_per_slowdown_;
    options.changed_ranges = [this] { return ranges_; };
    options.split = [this](GroupId range, SplitOrder order, Callback<void(Status)> done) {
      EXPECT_LT(range.value - kFirstRangeGroup.value, ranges_.size());
      split_times_.insert(hosts_.now());
      borders_.push_back(std::move(order.key));
      done(Status::ok());
    };
    options.limits.ops_per_s_max = ops_per_s_max_;
    options.thread_busy_ns = [this] { return busy_ns_; };
    options.has_spare_node = [this](GroupId) { return has_spare_node_; };
    sizer_ = std::make_unique<RangeSizer>(std::move(options), hosts_.host(i),
                                          hosts_.machine(i).clock(), meter_, stats_);
  }
  void fill(const std::string& prefix) {
    for (char c = 'a'; c <= 'h'; ++c) ASSERT_TRUE(hosts_.put(0, prefix + c, std::string(500, 'x')));
  }

  /// Reads 100 keys per second for half a minute, with workers that are busy for this share of it.
  void read_busily(int64_t percent) {
    for (int second = 0; second < 30; ++second) {
      for (int i = 100; i < 200; ++i) meter_.count_read(kFirstRangeGroup, std::to_string(i), 1);
      busy_ns_ += env::kSecond * percent / 100;
      hosts_.pass(env::kSecond);
    }
  }

  /// Gives the first node ten ranges, which count as many.
  void add_many_ranges() {
    ranges_per_slowdown_ = 1;
    const ReplicaId replica = ReplicaId::make(NodeId(1), 1);
    raft::Snapshot founding{LogIndex(1), Term(1), {}};
    founding.conf_state.voters = {replica};
    while (ranges_.size() < 10) {
      const GroupId id(kFirstRangeGroup.value + ranges_.size());
      ranges_.push_back({id});
      hosts_.host(0).create_replica(id, replica, founding, hosts_.host(0).executor(0),
                                    [](const Status& status) { EXPECT_TRUE(status); });
      ASSERT_TRUE(hosts_.until([&] { return hosts_.leads(0, id); }));
      const SimHosts::Write claim = hosts_.start_write(0, kv::encode_claim("", ""), id);
      ASSERT_TRUE(hosts_.until([&] { return claim->has_value(); }));
    }
  }
  /// Stores about so many thousand bytes in a range.
  void grow(size_t range, int thousands) {
    for (int i = 0; i < thousands; ++i) {
      ASSERT_TRUE(hosts_.put(0, std::to_string(i), std::string(1'000, 'x'), ranges_[range].id));
    }
  }
  /// Counts the writes of each second for the first range, and returns how often it was measured.
  int visits_while_writing(int seconds, size_t writes_per_s, size_t value_bytes = 1) {
    const std::string value(value_bytes, 'x');
    const std::vector<kv::Change> changes(writes_per_s, {kv::Revision(1), "k", value});
    int visits = 0;
    for (int second = 0; second < seconds; ++second) {
      stats_.erase(kFirstRangeGroup);
      meter_.count_writes(kFirstRangeGroup, changes);
      hosts_.pass(env::kSecond);
      visits += stats_.find(kFirstRangeGroup) ? 1 : 0;
    }
    return visits;
  }

  std::vector<ListedRange> ranges_{{kFirstRangeGroup}};
  size_t ranges_per_slowdown_ = RangeSizerOptions().ranges_per_slowdown;
  std::set<env::MonotonicTime> split_times_;
  uint64_t ops_per_s_max_ = 0;
  int64_t busy_ns_ = 0;
  KeptHistory kept_;
  bool has_spare_node_ = false;
  SimHosts hosts_{1, {}, kFirstRangeGroup};
  RangeMeter meter_;
  cluster::RangeStatsTable stats_;
  bool full_at_leader_ = false;
  std::vector<std::string> borders_;
  std::unique_ptr<RangeSizer> sizer_;
};

TEST_F(RangeSizerTest, RangeThatGrowsTooLarge_DividesInside) {
  start(0, 50'000);
  for (char c = 'a'; c <= 'h'; ++c) {
    ASSERT_TRUE(hosts_.put(0, std::string(1, c), std::string(5'000, 'x')));
  }
  hosts_.pass(10 * env::kSecond);
  EXPECT_THAT(borders_, IsEmpty());
  for (char c = 'i'; c <= 'p'; ++c) {
    ASSERT_TRUE(hosts_.put(0, std::string(1, c), std::string(5'000, 'x')));
  }
  hosts_.pass(10 * env::kSecond);
  EXPECT_THAT(borders_, AllOf(Not(IsEmpty()), Each(AllOf(Gt("a"), Le("p")))));
}

TEST_F(RangeSizerTest, LargeEntity_IsOnlySplitFromOtherKeys) {
  start(0, 1'000);
  fill("m/");
  hosts_.pass(10 * env::kSecond);
  EXPECT_THAT(borders_, IsEmpty());
  ASSERT_TRUE(hosts_.put(0, "z", "v"));
  ASSERT_TRUE(hosts_.until([&] { return !borders_.empty(); }));
  EXPECT_EQ(borders_.back(), "m0");
  ASSERT_TRUE(hosts_.put(0, "a", "v"));
  EXPECT_TRUE(hosts_.until([&] { return borders_.back() == "m/"; }));
}

TEST_F(RangeSizerTest, BusyRange_WithoutAnIdleWorker_StaysWhole) {
  ops_per_s_max_ = 50;
  start(0, 0);
  read_busily(95);
  EXPECT_THAT(borders_, IsEmpty());
  EXPECT_THAT(stats_.all().front().second.not_split, Each(testing::HasSubstr("no worker is idle")));
  read_busily(50);
  EXPECT_THAT(borders_, Not(IsEmpty()));
}

TEST_F(RangeSizerTest, BusyRange_WithASpareNode_IsSplit) {
  ops_per_s_max_ = 50;
  has_spare_node_ = true;
  start(0, 0);
  read_busily(95);
  EXPECT_THAT(borders_, Not(IsEmpty()));
}

TEST_F(RangeSizerTest, Measurements_EndWithTheLeadership) {
  fill("k");
  start(0, 0);
  ASSERT_TRUE(hosts_.until([&] { return !stats_.all().empty(); }));
  EXPECT_GE(stats_.all().front().second.size_bytes, 4'000u);
  hosts_.cut(0, 1, true);
  hosts_.cut(0, 2, true);
  EXPECT_TRUE(hosts_.until([&] { return stats_.all().empty(); }));
}

TEST_F(RangeSizerTest, Follower_IsFullWhileTheLeaderSaysSo) {
  fill("k");
  meter_.count_read(kFirstRangeGroup, "k", 1);
  full_at_leader_ = true;
  start(1, 100);
  EXPECT_TRUE(hosts_.until([&] { return meter_.is_full(kFirstRangeGroup); }));
  full_at_leader_ = false;
  EXPECT_TRUE(hosts_.until([&] { return !meter_.is_full(kFirstRangeGroup); }));
}

TEST_F(RangeSizerTest, Follower_LeavesItToTheLeader) {
  start(1, 1'000);
  for (char c = 'a'; c <= 'h'; ++c) {
    ASSERT_TRUE(hosts_.put(0, std::string(1, c), std::string(5'000, 'x')));
  }
  hosts_.pass(10 * env::kSecond);
  EXPECT_THAT(borders_, IsEmpty());
}

TEST_F(RangeSizerTest, FewRanges_AreMeasuredAfterAnyWrite) {
  start(0, 1'000'000);
  EXPECT_GE(visits_while_writing(30, 1), 29);
}

TEST_F(RangeSizerTest, ManyRanges_QuietOnesAreMeasuredRarely) {
  add_many_ranges();
  start(0, 1'000'000);
  hosts_.pass(2 * env::kSecond);
  EXPECT_THAT(visits_while_writing(100, 0), AllOf(Gt(1), Le(4)));
  EXPECT_THAT(visits_while_writing(100, 1), AllOf(Gt(7), Le(11)));
}

TEST_F(RangeSizerTest, ManyRanges_BusyOrGrowingOnesAreMeasuredEverySecond) {
  add_many_ranges();
  start(0, 1'000'000);
  hosts_.pass(2 * env::kSecond);
  EXPECT_GE(visits_while_writing(30, 100), 29);
  EXPECT_GE(visits_while_writing(30, 1, 100'000), 29);
}

TEST_F(RangeSizerTest, ManyRanges_NewBoundariesAreMeasuredAtOnce) {
  add_many_ranges();
  start(0, 1'000'000);
  hosts_.pass(5 * env::kSecond);
  ASSERT_EQ(visits_while_writing(5, 0), 0);
  ++ranges_[0].version;
  EXPECT_EQ(visits_while_writing(5, 0), 1);
}

TEST_F(RangeSizerTest, ManyRanges_DuringWrites_SplitsBySizeStartTogether) {
  add_many_ranges();
  start(0, 20'000);
  for (size_t range = 1; range <= 3; ++range) {
    grow(range, 21);
    meter_.count_read(ranges_[range].id, "k", 21'000);
    visits_while_writing(10, 1);
  }
  EXPECT_THAT(borders_, IsEmpty());
  for (int second = 0; second < 30 && borders_.empty(); ++second) visits_while_writing(1, 1);
  EXPECT_EQ(borders_.size(), 3u);
  EXPECT_EQ(split_times_.size(), 1u);
}

TEST_F(RangeSizerTest, ManyRanges_RangeFarAboveItsLimit_DoesNotWait) {
  add_many_ranges();
  grow(1, 30);
  start(0, 20'000);
  visits_while_writing(3, 1);
  EXPECT_THAT(borders_, Not(IsEmpty()));
}

TEST_F(RangeSizerTest, ManyRanges_WithoutWrites_SplitDoesNotWait) {
  add_many_ranges();
  grow(1, 21);
  start(0, 20'000);
  visits_while_writing(3, 0);
  EXPECT_THAT(borders_, Not(IsEmpty()));
}

TEST_F(RangeSizerTest, SavedRows_AreInTheFootprintAndCauseNoSplit) {
  hosts_.start_write(0, kv::encode_pin_command({kv::PinCommand::Action::kAdd, {.id = 1}}));
  for (int i = 0; i < 6; ++i) ASSERT_TRUE(hosts_.put(0, "a", std::string(1'000, 'x')));
  ASSERT_TRUE(hosts_.put(0, "b", "x"));
  start(0, 2'000);
  const auto measured = [this] {
    hosts_.pass(5 * env::kSecond);
    return stats_.find(kFirstRangeGroup).value().footprint.value();
  };
  EXPECT_THAT(measured().history_bytes, AllOf(Gt(5'000U), Le(5'500U)));
  EXPECT_THAT(measured().pin_percent, AllOf(Gt(50U), Le(55U)));
  EXPECT_THAT(borders_, IsEmpty());

  kept_ = {20'000};  // The engine has compressed them.
  EXPECT_EQ(measured().pin_percent, 200U);
  kept_ = {0, kv::Revision(hosts_.status(0).last_index.value)};  // All are garbage.
  EXPECT_EQ(measured().history_bytes, 0U);
}

}  // namespace
}  // namespace multiraft::upkeep
