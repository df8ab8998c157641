#include "service/watch/change_history.h"

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace multiraft::service {
namespace {

class HistoryBudgetTest : public ::testing::Test {
 protected:
  static constexpr size_t kNodeBytes = limits::kMiB;

  std::shared_ptr<ChangeHistory> new_history() {
    return histories_.emplace_back(std::make_shared<ChangeHistory>(budget_, kv::Revision(0)));
  }
  static void write(ChangeHistory& history, size_t value_bytes, std::string_view key = "key") {
    const std::string value(value_bytes, 'v');
    kv::Change change;
    change.revision = history.written_through() + 1;
    change.key = key;
    change.value = value;
    history.add(change);
    history.publish(change.revision);
  }
  static size_t changes_after(const ChangeHistory& history, uint64_t revision) {
    size_t count = 0;
    for (auto at = history.find(kv::Revision(revision)); at && *at != history.end().offset;) {
      std::string_view bytes = history.read(*at)->bytes;
      *at += bytes.size();
      for (kv::Change change; ChangeHistory::next(bytes, change);) {
        count += change.revision.value > revision ? 1 : 0;
      }
    }
    return count;
  }
  static std::optional<std::set<std::string>> keys_after(const ChangeHistory& history,
                                                         uint64_t revision) {
    std::set<std::string> keys;
    const bool is_known = history.visit_keys(kv::Revision(revision), history.written_through(),
                                             [&](std::string_view key) { keys.emplace(key); });
    return is_known ? std::optional(keys) : std::nullopt;
  }
  /// Groups that take one large write and then stay idle.
  void add_idle_groups(int count) {
    for (int i = 0; i < count; ++i) write(*new_history(), kNodeBytes / 8);
  }
  /// As many bytes, in groups that are small enough for the reserve.
  void add_modest_groups(int count) {
    for (int i = 0; i < 16 * count; ++i) write(*new_history(), kNodeBytes / 128);
  }

  const std::shared_ptr<HistoryBudget> budget_ =
      std::make_shared<HistoryBudget>(HistoryLimits{.bytes_per_node = kNodeBytes});
  std::vector<std::shared_ptr<ChangeHistory>> histories_;
};

TEST_F(HistoryBudgetTest, KeysOfDroppedChanges_AreKnownOnlyWhileTheyAreWanted) {
  const auto history = new_history();
  for (int i = 0; i < 40; ++i) write(*history, kNodeBytes / 10, "unwanted");
  budget_->keep_dropped_keys(true);
  write(*history, 10, "rare");
  for (int i = 0; i < 40; ++i) write(*history, kNodeBytes / 10);
  EXPECT_FALSE(history->find(kv::Revision(40)));
  EXPECT_TRUE(keys_after(*history, 40).value().contains("rare"));
  EXPECT_FALSE(keys_after(*history, 0));
  budget_->keep_dropped_keys(false);
  EXPECT_FALSE(keys_after(*history, 40));
}

TEST_F(HistoryBudgetTest, KeysOfDroppedChanges_StayWithinTheBudget_AndAreNeverListedInPart) {
  budget_->keep_dropped_keys(true);
  const auto history = new_history();
  constexpr uint64_t kChanges = 20'000;
  const auto key_at = [](uint64_t revision) {
    return std::string(100, 'k') + std::to_string(revision);
  };
  for (uint64_t i = 1; i <= kChanges; ++i) write(*history, 1'000, key_at(i));
  EXPECT_LE(budget_->used(), kNodeBytes);
  uint64_t known = 0;
  for (uint64_t after = 0; after < kChanges; after += 100) {
    const auto keys = keys_after(*history, after);
    if (!keys) continue;
    known = std::max(known, kChanges - after);
    for (uint64_t i = after + 1; i <= kChanges; ++i) ASSERT_TRUE(keys->contains(key_at(i)));
  }
  EXPECT_GT(known, 2 * kNodeBytes / 1'100);
  EXPECT_LT(known, kChanges);
}

TEST_F(HistoryBudgetTest, IdleGroups_LoseTheirLastBlocks_AndLeaveSpaceForABusyOne) {
  add_idle_groups(150);
  EXPECT_LE(budget_->used(), kNodeBytes);
  const auto busy = new_history();
  for (int i = 0; i < 200; ++i) write(*busy, 100);
  EXPECT_EQ(changes_after(*busy, 0), 200u);
  EXPECT_LE(budget_->used(), kNodeBytes);
}

TEST_F(HistoryBudgetTest, GroupThatLostItsLastBlock_GoesOn_ForReadersThatHadReadIt) {
  const auto quiet = new_history();
  write(*quiet, 10);
  const auto held = quiet->read(0);
  const ChangeHistory::Offset end = quiet->end().offset;
  add_modest_groups(20);
  EXPECT_FALSE(quiet->find(kv::Revision(0)));
  write(*quiet, 10);
  EXPECT_TRUE(quiet->read(end));
  EXPECT_EQ(changes_after(*quiet, 1), 1u);
  add_modest_groups(20);
  EXPECT_FALSE(quiet->find(kv::Revision(1)));
}

TEST_F(HistoryBudgetTest, BusyGroups_DoNotDisplaceTheChangesOfAQuietOne) {
  const auto quiet = new_history();
  for (int i = 0; i < 50; ++i) write(*quiet, 100);
  const auto busy = new_history();
  for (int i = 0; i < 1000; ++i) write(*busy, kNodeBytes / 100);
  add_idle_groups(20);
  EXPECT_EQ(changes_after(*quiet, 0), 50u);
  EXPECT_LE(budget_->used(), kNodeBytes);
  add_modest_groups(20);
  EXPECT_FALSE(quiet->find(kv::Revision(0))) << "the reserve has a limit";
  EXPECT_LE(budget_->used(), kNodeBytes);
}

TEST_F(HistoryBudgetTest, LastBlockThatStillGrows_Stays) {
  const auto slow = new_history();
  for (int i = 0; i < 15; ++i) {
    write(*slow, 1);
    add_modest_groups(4);
  }
  EXPECT_EQ(changes_after(*slow, 0), 15u);
}

}  // namespace
}  // namespace multiraft::service
