#include "upkeep/state_comparer.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "host/testing/sim_hosts.h"

namespace multiraft::upkeep {
namespace {

using host::testing::SimHosts;
using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;

class EmptyState final : public kv::RecordCursor {
  Result<bool> next(kv::Record&) override { return false; }
};

/// Passes on checkpoints of a node. If `faulty` is set, the state has changed by itself.
class Memory final : public kv::CheckpointSink {
 public:
  explicit Memory(StateComparer& comparer) : comparer_(comparer) {}
  void on_checkpoint(GroupId group, LogIndex index, std::unique_ptr<kv::StateHash> state) override {
    if (faulty) {
      state = std::make_unique<kv::StateHash>(kv::Position{index, Term(), {}},
                                              std::make_unique<EmptyState>());
    }
    comparer_.on_checkpoint(group, index, std::move(state));
  }
  void on_report(GroupId group, const kv::StateReport& report) override {
    comparer_.on_report(group, report);
  }
  bool faulty = false;

 private:
  StateComparer& comparer_;
};

class ComparerTest : public ::testing::Test {
 protected:
  ComparerTest() {
    for (size_t i = 0; i < SimHosts::kNodes; ++i) {
      comparers_[i]->start(hosts_.host(i), hosts_.machine(i).clock());
    }
  }
  ~ComparerTest() override {
    for (auto& comparer : comparers_) comparer->stop();
  }
  std::unique_ptr<StateComparer> make(size_t i) {
    StateComparerOptions options;
    options.node = NodeId(i + 1);
    options.interval_ns = 240 * env::kSecond;
    options.on_difference = [this, i](const std::string& text) { texts_[i].push_back(text); };
    return std::make_unique<StateComparer>(options);
  }

  std::array<std::vector<std::string>, SimHosts::kNodes> texts_;
  std::array<std::unique_ptr<StateComparer>, SimHosts::kNodes> comparers_{make(0), make(1),
                                                                          make(2)};
  std::array<Memory, SimHosts::kNodes> memories_{Memory(*comparers_[0]), Memory(*comparers_[1]),
                                                 Memory(*comparers_[2])};
  SimHosts hosts_{1, {}, SimHosts::kGroup, [this](size_t i) {
                    return kv::KvListeners{nullptr, &memories_[i]};
                  }};
};

TEST_F(ComparerTest, SameStates_AreFoundEqual_AgainAndAgain) {
  for (int i = 0; i < 20; ++i) ASSERT_TRUE(hosts_.put(0, std::to_string(i), "value"));
  hosts_.pass(20 * env::kSecond);
  for (const auto& comparer : comparers_) EXPECT_EQ(comparer->equal(), 1u);
  ASSERT_TRUE(hosts_.put(0, "more", "value"));
  hosts_.pass(240 * env::kSecond);
  for (const auto& comparer : comparers_) EXPECT_EQ(comparer->equal(), 2u);
  for (const auto& texts : texts_) EXPECT_THAT(texts, IsEmpty());
}

TEST_F(ComparerTest, CheckpointThatFindsAMemberBusy_IsRepeated) {
  const auto checkpoint = [this](GroupId group) {
    comparers_[2]->on_checkpoint(
        group, LogIndex(1),
        std::make_unique<kv::StateHash>(kv::Position{}, std::make_unique<EmptyState>()));
  };
  for (int i = 0; i < 50; ++i) checkpoint(GroupId(99));
  checkpoint(SimHosts::kGroup);
  hosts_.pass(2 * env::kSecond);  // Long before the first round.
  for (const auto& comparer : comparers_) EXPECT_EQ(comparer->equal(), 1u);
}

TEST_F(ComparerTest, OneDiffers_IsNamedByAllAndLeftAsItIs) {
  ASSERT_TRUE(hosts_.put(0, "k", "value"));
  memories_[2].faulty = true;
  hosts_.pass(20 * env::kSecond);
  for (const auto& texts : texts_) {
    ASSERT_EQ(texts.size(), 1u);
    EXPECT_THAT(texts[0], AllOf(HasSubstr("group 7 at index "),
                                HasSubstr("the state of node 3 differs from that of the majority"),
                                Not(HasSubstr("node 1"))));
  }
  for (const auto& comparer : comparers_) EXPECT_EQ(comparer->different(), 1u);
}

TEST_F(ComparerTest, TwoDifferWhileTheThirdIsDown_IsReportedWithoutAVerdict) {
  ASSERT_TRUE(hosts_.put(0, "k", "value"));
  comparers_[2]->stop();
  hosts_.crash(2);
  memories_[1].faulty = true;
  hosts_.pass(20 * env::kSecond);
  // The third member may still decide which of the two is right.
  ASSERT_EQ(texts_[0].size(), 1u);
  EXPECT_THAT(texts_[0][0], AllOf(HasSubstr("nodes 1, 2 differ"), HasSubstr("have not reported")));
  EXPECT_EQ(comparers_[0]->equal(), 0u);
  EXPECT_EQ(comparers_[0]->different(), 1u);
}

}  // namespace
}  // namespace multiraft::upkeep
