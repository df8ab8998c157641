#include "service/watch/change_history.h"

#include <gtest/gtest.h>

#include <memory>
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
  static void write(ChangeHistory& history, size_t value_bytes) {
    const std::string value(value_bytes, 'v');
    kv::Change change;
    change.revision = history.written_through() + 1;
    change.key = "key";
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
