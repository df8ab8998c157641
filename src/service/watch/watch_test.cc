// Watches on histories that the test writes in the same way as the engines do.

#include "service/watch/watch.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "env/sim/sim_environment.h"

namespace multiraft::service {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;
using testing::SizeIs;

constexpr GroupId kGroup{7};
constexpr size_t kAtOnce = 64 * limits::kKiB;

class WatchTest : public ::testing::Test {
 protected:
  explicit WatchTest(HistoryLimits limits = {}) : feed_(limits) {}

  /// Adds one log entry that writes these keys. An empty value removes the key.
  void write(std::vector<std::pair<std::string, std::string>> changes, GroupId group = kGroup) {
    kv::Revision& index = applied_[group.value];
    const kv::Revision before = index;
    ++index;
    std::vector<kv::Change> list;
    for (const auto& [key, value] : changes) list.push_back({index, key, value, value.empty()});
    feed_.committed(group, before, index, list);
  }
  std::unique_ptr<Watch> watch(WatchRequest request, GroupId group = kGroup) {
    return Watch::start(feed_.open(group, applied_[group.value]), std::move(request), *executor_,
                        env_.clock(), [this] { ++woken_; });
  }
  /// Returns "3 a=x", "4 a-", ..., or "progress 4", or the state of a watch that is not open.
  std::vector<std::string> next(Watch& watch, size_t bytes_max = kAtOnce) {
    Watch::Batch batch;
    const Watch::State state = watch.next(bytes_max, batch);
    std::vector<std::string> events;
    for (const kv::Change& change : batch.changes) {
      std::string event = to_string(change.revision) + " " + std::string(change.key);
      event += change.removed ? "-" : "=" + std::string(change.value.substr(0, 10));
      events.push_back(std::move(event));
    }
    if (batch.progress) {
      events.push_back("progress" + (batch.through ? " " + to_string(*batch.through) : ""));
    }
    if (state == Watch::State::kLagging) events.emplace_back("lagging");
    if (state == Watch::State::kGone) events.emplace_back("gone");
    return events;
  }

  env::SimEnvironment env_;
  std::unique_ptr<env::Executor> executor_ = env_.start_executor("clients");
  WatchDispatcher feed_;
  std::map<uint64_t, kv::Revision> applied_;
  int woken_ = 0;
};

TEST_F(WatchTest, Changes_ComeInOrder_OfTheKeysAskedFor) {
  write({{"a", "0"}});
  const auto one = watch({"a", false, {}});
  const auto some = watch({"a", true, {}});
  EXPECT_THAT(next(*one), ElementsAre("progress 1"));
  EXPECT_THAT(next(*some), ElementsAre("progress 1"));
  write({{"a", "1"}, {"ab", "2"}, {"b", "3"}});
  write({{"a", ""}});
  env_.run_until_idle();
  EXPECT_EQ(woken_, 2) << "once for each watch, however much there was";
  EXPECT_THAT(next(*one), ElementsAre("2 a=1", "3 a-"));
  EXPECT_THAT(next(*some), ElementsAre("2 a=1", "2 ab=2", "3 a-"));
  EXPECT_THAT(next(*some), IsEmpty());
}

TEST_F(WatchTest, LargeEntry_ComesInPieces_WithoutAPositionInsideIt) {
  const auto all = watch({.key = "k", .prefix = true, .from = {}, .confirm = true});
  std::vector<std::pair<std::string, std::string>> deleted(2 * Watch::kBatchChangesMax, {"k", ""});
  deleted.emplace_back("other", "");
  write(deleted);
  for (const bool is_last : {false, true}) {
    Watch::Batch batch;
    ASSERT_EQ(all->next(SIZE_MAX, batch), Watch::State::kOpen);
    EXPECT_EQ(batch.changes.size(), Watch::kBatchChangesMax);
    EXPECT_EQ(batch.ends_within_entry, !is_last);
    EXPECT_EQ(batch.through, kv::Revision(is_last ? 1 : 0));
  }
}

TEST_F(WatchTest, FromAnIndexOfThePast_AllBehindItCome) {
  for (int i = 0; i < 5; ++i) write({{"k", std::to_string(i)}});
  EXPECT_THAT(next(*watch({"", true, kv::Revision(3)})),
              ElementsAre("4 k=3", "5 k=4", "progress 5"));
  EXPECT_THAT(next(*watch({"", true, kv::Revision(0)})), SizeIs(6));
  // This member lags behind. Changes that the client has seen elsewhere are not repeated.
  const auto ahead = watch({"", true, kv::Revision(7)});
  EXPECT_THAT(next(*ahead), ElementsAre("progress"));
  write({{"k", "5"}});
  write({{"k", "6"}});
  write({{"k", "7"}});
  EXPECT_THAT(next(*ahead), ElementsAre("8 k=7"));
}

TEST_F(WatchTest, GroupThatWasNeverWritten_KnowsWhatFollows) {
  applied_[kGroup.value] = kv::Revision(40);
  EXPECT_EQ(watch({"", true, kv::Revision(39)}), nullptr);
  const auto first = watch({"", true, kv::Revision(40)});
  ASSERT_NE(first, nullptr);
  write({{"k", "1"}});
  EXPECT_THAT(next(*first), ElementsAre("41 k=1", "progress 41"));
}

TEST_F(WatchTest, Batch_EndsWithAnIndex) {
  const auto all = watch({"", true, kv::Revision(0)});
  write({{"a", "1"}, {"b", "1"}, {"c", "1"}});
  write({{"a", "2"}});
  EXPECT_THAT(next(*all, 1), ElementsAre("1 a=1", "1 b=1", "1 c=1"));
  EXPECT_THAT(next(*all, 1), ElementsAre("2 a=2", "progress 2"));
}

TEST_F(WatchTest, SmallBatch_DividesOnlyLargeEntries) {
  const auto all = watch({"", true, kv::Revision(0)});
  for (int i = 0; i < 43; ++i) write({{"a", "1"}, {"b", "1"}, {"c", "1"}});
  write(std::vector<std::pair<std::string, std::string>>(1'000, {"k", ""}));
  write(std::vector<std::pair<std::string, std::string>>(2'500, {"k", ""}));
  EXPECT_THAT(next(*all, 16 * limits::kKiB), SizeIs(3 * 43));
  EXPECT_THAT(next(*all, 16 * limits::kKiB), SizeIs(1'000));
  EXPECT_THAT(next(*all, 16 * limits::kKiB), SizeIs(limits::kTransactionItemsMax));
  EXPECT_THAT(next(*all, 16 * limits::kKiB), SizeIs(limits::kTransactionItemsMax));
}

TEST_F(WatchTest, Silence_IsBrokenByProgress) {
  const auto all = watch({"nothing", true, {}});
  EXPECT_THAT(next(*all), ElementsAre("progress 0"));
  write({{"a", "1"}});
  env_.run_until_idle();
  EXPECT_THAT(next(*all), IsEmpty());
  woken_ = 0;
  env_.advance(10 * env::kSecond);
  EXPECT_EQ(woken_, 1);
  EXPECT_THAT(next(*all), ElementsAre("progress 1"));
}

TEST_F(WatchTest, ClientThatFallsBehind_LosesItsWatch) {
  const std::string large(300 * limits::kKiB, 'x');
  const auto slow = watch({"", true, {}});
  const auto elsewhere = watch({"other", true, {}});
  next(*slow);
  write({{"a", "1"}});
  EXPECT_THAT(next(*slow), ElementsAre("1 a=1"));
  EXPECT_THAT(next(*elsewhere), ElementsAre("progress 1"));
  // The client is still busy with that change.
  for (int i = 0; i < 4; ++i) write({{"a", large}});
  EXPECT_THAT(next(*slow), ElementsAre("progress 1", "lagging"));
  EXPECT_THAT(next(*elsewhere), IsEmpty()) << "changes of other keys do not count";
}

TEST_F(WatchTest, OneLargeChange_IsStillSent_AndSoIsABurst) {
  const std::string huge(3 * limits::kMiB, 'x');
  const auto slow = watch({"", true, {}});
  next(*slow);
  write({{"a", "1"}});
  EXPECT_THAT(next(*slow), SizeIs(1));
  write({{"a", huge}});
  EXPECT_THAT(next(*slow), ElementsAre("2 a=xxxxxxxxxx"));
  EXPECT_THAT(next(*slow), IsEmpty());
  // The client is waiting for changes, so it is not too slow if many arrive at once.
  for (int i = 0; i < 3; ++i) write({{"a", huge}});
  EXPECT_THAT(next(*slow), SizeIs(1));
  EXPECT_THAT(next(*slow), SizeIs(1));
  EXPECT_THAT(next(*slow), SizeIs(1));
}

TEST_F(WatchTest, Gap_EndsWatches_AndTheHistory) {
  write({{"a", "1"}});
  const auto all = watch({"", true, {}});
  next(*all);
  feed_.replaced(kGroup, kv::Revision(9));
  applied_[kGroup.value] = kv::Revision(9);
  EXPECT_THAT(next(*all), ElementsAre("progress 1", "lagging"));
  EXPECT_EQ(watch({"", true, kv::Revision(8)}), nullptr);
  write({{"a", "2"}});
  EXPECT_THAT(next(*watch({"", true, kv::Revision(9)})), ElementsAre("10 a=2", "progress 10"));
  // These changes were not reported by the engine.
  applied_[kGroup.value] = kv::Revision(20);
  write({{"a", "3"}});
  EXPECT_EQ(watch({"", true, kv::Revision(19)}), nullptr);
  EXPECT_THAT(next(*watch({"", true, kv::Revision(20)})), ElementsAre("21 a=3", "progress 21"));
}

TEST_F(WatchTest, ReplicaThatGoes_EndsWatches_AfterTheLastChange) {
  const auto all = watch({"", true, {}});
  next(*all);
  write({{"a", "1"}});
  feed_.closed(kGroup);
  EXPECT_THAT(next(*all), ElementsAre("1 a=1", "progress 1", "gone"));
}

TEST_F(WatchTest, WatchThatEndsWhileOthersAreWoken_IsNotCalled) {
  std::vector<std::unique_ptr<Watch>> watches;
  int calls = 0;
  for (int i = 0; i < 3; ++i) {
    watches.push_back(
        Watch::start(feed_.open(kGroup, {}), {"", true, {}}, *executor_, env_.clock(), [&] {
          ++calls;
          watches.clear();
        }));
  }
  write({{"a", "1"}});
  env_.run_until_idle();
  EXPECT_EQ(calls, 1);
}

class WatchLimitsTest : public WatchTest {
 protected:
  static constexpr HistoryLimits kLimits{100, 256 * limits::kKiB, 1'024 * limits::kKiB};
  WatchLimitsTest() : WatchTest(kLimits) {}
  /// Number of recent changes that clients can still ask for.
  size_t remembered(GroupId group) {
    const uint64_t last = applied_[group.value].value;
    size_t changes = 0;
    while (changes < last && watch({"", true, kv::Revision(last - changes - 1)}, group)) ++changes;
    return changes;
  }
};

TEST_F(WatchLimitsTest, TheLastChanges_AreKept_AndLittleMore) {
  for (int i = 0; i < 5'000; ++i) write({{"k", "small"}});
  EXPECT_GE(remembered(kGroup), kLimits.changes_per_group);
  EXPECT_LE(remembered(kGroup), 3 * kLimits.changes_per_group);
}

TEST_F(WatchLimitsTest, LargeValues_AreForgottenBySize) {
  for (int i = 0; i < 200; ++i) write({{"k", std::string(10'000, 'x')}});
  EXPECT_GE(remembered(kGroup), kLimits.bytes_per_group / 10'100);
  EXPECT_LE(feed_.history_bytes(), 2 * kLimits.bytes_per_group);
}

TEST_F(WatchLimitsTest, BudgetOfTheNode_TakesTheOldest) {
  for (uint64_t group = 1; group <= 20; ++group) {
    for (int i = 0; i < 90; ++i) write({{"k", std::string(2'000, 'x')}}, GroupId(group));
  }
  EXPECT_LE(feed_.history_bytes(), kLimits.bytes_per_node + 64 * limits::kKiB);
  EXPECT_LT(remembered(GroupId(1)), 90U);
  EXPECT_EQ(remembered(GroupId(20)), 90U);
  for (uint64_t group = 1; group <= 20; ++group) feed_.closed(GroupId(group));
  EXPECT_EQ(feed_.history_bytes(), 0U);
}

TEST_F(WatchTest, RangeThatDivides_EndsTheWatchBeforeAnythingOfLater) {
  bool is_whole = true;
  WatchRequest request{"", true, {}};
  request.is_whole = [&] { return is_whole; };
  const auto watch = this->watch(std::move(request));
  write({{"a", "1"}});
  EXPECT_THAT(next(*watch), ElementsAre("1 a=1", "progress 1"));
  write({{"a", "2"}});
  is_whole = false;
  EXPECT_THAT(next(*watch), ElementsAre("progress 1", "lagging"));
}

}  // namespace
}  // namespace multiraft::service
