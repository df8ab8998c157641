#include "nodes/cluster_clock.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <initializer_list>

namespace multiraft::nodes {
namespace {

constexpr int64_t kHourNs = 3'600 * env::kSecond;

class SkewedClock final : public env::Clock {
 public:
  SkewedClock(const int64_t& true_ns, int64_t skew_ns) : true_ns_(true_ns), skew_ns_(skew_ns) {}
  env::MonotonicTime now() const override { return {true_ns_}; }
  int64_t wall_ns() const override { return true_ns_ + skew_ns_; }
  void set_skew(int64_t skew_ns) { skew_ns_ = skew_ns; }

 private:
  const int64_t& true_ns_;
  int64_t skew_ns_;
};

class ClusterClockTest : public ::testing::Test {
 protected:
  void start(std::initializer_list<int64_t> skews_ns) {
    for (const int64_t skew_ns : skews_ns) {
      clocks_.emplace_back(machines_.emplace_back(true_ns_, skew_ns));
    }
  }
  void ask(size_t asker, size_t asked, int64_t answer_ns = 0) {
    SelfReport report;
    clocks_[asked].describe(report);
    true_ns_ += answer_ns;
    clocks_[asker].sample(NodeId(asked + 1), report, answer_ns);
    clocks_[asker].decide(clocks_.size());
  }
  void all_ask() {
    true_ns_ += env::kSecond;
    for (size_t asker = 0; asker < clocks_.size(); ++asker) {
      for (size_t asked = 0; asked < clocks_.size(); ++asked) {
        if (asker != asked) ask(asker, asked);
      }
    }
  }
  void expect_all_at(int64_t skew_ns) const {
    for (const ClusterClock& clock : clocks_) EXPECT_EQ(clock.wall_ns() - true_ns_, skew_ns);
  }

  int64_t true_ns_ = 1'000 * kHourNs;
  std::deque<SkewedClock> machines_;
  std::deque<ClusterClock> clocks_;
};

TEST_F(ClusterClockTest, WrongClocksOfAMinority_AreCorrectedAndNamed) {
  start({0, 2 * kHourNs, 0, -kHourNs, 0});
  EXPECT_FALSE(clocks_[1].is_settled());
  all_ask();
  expect_all_at(0);
  EXPECT_TRUE(clocks_[1].is_settled());
  EXPECT_EQ(clocks_[1].own_error_ns(), 2 * kHourNs);
  EXPECT_EQ(clocks_[1].error_ns(NodeId(4)), -kHourNs);
  EXPECT_EQ(clocks_[1].error_ns(NodeId(1)), 0);
}

TEST_F(ClusterClockTest, Jump_IsNotFollowed_EvenBeforeTheNextReport) {
  start({0, 0, 0});
  all_ask();
  for (const int64_t skew_ns : {kHourNs, -kHourNs, int64_t{0}}) {
    machines_[0].set_skew(skew_ns);
    expect_all_at(0);
    clocks_[0].decide(3);
    expect_all_at(0);
    all_ask();
    expect_all_at(0);
  }
}

TEST_F(ClusterClockTest, JumpOfAllClocks_IsFollowed) {
  start({0, 0, 0});
  all_ask();
  for (SkewedClock& machine : machines_) machine.set_skew(kHourNs);
  all_ask();
  expect_all_at(kHourNs);
}

TEST_F(ClusterClockTest, SecondNode_TakesTheTimeOfTheFirst) {
  start({0});
  clocks_[0].decide(1);
  start({-kHourNs});
  all_ask();
  all_ask();
  expect_all_at(0);
}

TEST_F(ClusterClockTest, TwoNodesThatStartTogether_TakeTheEarlierTime) {
  start({kHourNs, 0});
  all_ask();
  expect_all_at(0);
}

TEST_F(ClusterClockTest, SlowAnswer_IsNoWrongClock) {
  start({0, 0});
  ask(0, 1, 3 * env::kSecond);
  EXPECT_EQ(clocks_[0].error_ns(NodeId(2)), 0);
  expect_all_at(0);
}

}  // namespace
}  // namespace multiraft::nodes
