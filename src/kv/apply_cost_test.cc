// Applying an entry and scanning keys have a bounded cost, whatever the stored data.

#include "admission/apply_cost.h"
#include "admission/command_costs.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "admission/meter.h"
#include "kv/answer_budget.h"
#include "kv/rocks/level0_room.h"
#include "kv/testing/keyspace_ranges.h"
#include "kv/txn/step.h"
#include "kv/txn/txn_table.h"

namespace multiraft::kv {
namespace {

/// Counts the changes since the last gap.
class CountingFeed final : public ChangeObserver {
 public:
  bool wants(GroupId) override { return true; }
  void committed(GroupId, Revision after, Revision through, std::span<const Change> all) override {
    has_gap |= through_ && after != through_;
    through_ = through;
    changes += all.size();
  }
  void replaced(GroupId, Revision) override {}
  void divided(GroupId, Revision, GroupId, const RangeDescriptor&) override {}
  void absorbed(GroupId, Revision, GroupId, const RangeDescriptor&, Revision) override {}
  void closed(GroupId) override {}

  size_t changes = 0;
  bool has_gap = false;

 private:
  Revision through_;
};

Transaction puts_of(const std::vector<std::string>& keys) {
  Transaction all;
  for (const std::string& key : keys) all.then.push_back({Operation::Kind::kPut, key});
  return all;
}

std::vector<std::string> keys_from(size_t first, size_t count, size_t key_bytes) {
  std::vector<std::string> keys(count);
  for (size_t i = 0; i < count; ++i) {
    keys[i] = "k" + std::to_string(1'000'000 + first + i);
    keys[i].resize(key_bytes, 'x');
  }
  return keys;
}

class ApplyCostTest : public ::testing::Test {
 protected:
  void fill(size_t count, size_t key_bytes) {
    for (size_t i = 0; i < count; i += 512) {
      ranges_.run("k", encode_transaction(puts_of(keys_from(i, 512, key_bytes))));
    }
    feed_.changes = 0;
  }
  /// How many copies of the command the state machine wants to apply together.
  size_t covered(const SharedBytes& payload) {
    const SharedBytes entry = testing::as_entry(payload);
    const Command command{ranges_["k"].applied_index() + 1, Term(1), entry.view()};
    return ranges_["k"].prefetch(std::vector(100, command)).commands;
  }

  CountingFeed feed_;
  TxnTables tables_;
  testing::KeyspaceRanges ranges_{testing::EngineKind::kRocks, {&feed_, nullptr, &tables_}};
};

TEST_F(ApplyCostTest, DeletionOfManyLongKeys_ListsNoneOfThem_AndWatchersFindAGap) {
  fill(2 * kRangeChangeBytesMax / limits::kKeyBytesMax, limits::kKeyBytesMax);
  const admission::ApplyCost cost;
  ranges_.run("k", encode_delete_range("k", "l"));
  EXPECT_LT(cost.bytes(), limits::kKiB);
  EXPECT_EQ(feed_.changes, 0U);
  EXPECT_TRUE(feed_.has_gap);
  EXPECT_EQ(ranges_["k"].scan({.count_only = true})->count, 0U);
}

TEST_F(ApplyCostTest, DeletionAtTheLimit_ReachesWatchers_AndEndsTheBatchOfTheWorker) {
  const size_t count = kRangeChangeBytesMax / limits::kKeyBytesMax;
  fill(count, limits::kKeyBytesMax);
  const admission::ApplyCost cost;
  ranges_.run("k", encode_delete_range("k", "l"));
  EXPECT_TRUE(cost.is_used_up());
  EXPECT_EQ(feed_.changes, count);
  EXPECT_FALSE(feed_.has_gap);
}

TEST(DeletionCostTest, OnEachEngine_IsReportedByTheNumberOfKeys) {
  for (const auto engine : {testing::EngineKind::kRocks, testing::EngineKind::kMemory}) {
    testing::KeyspaceRanges ranges(engine);
    ranges.run("k", encode_transaction(puts_of(keys_from(0, 510, 10))));
    const auto rows_until = [&](std::string_view end) {
      admission::CommandCosts costs;
      ranges.run("k", encode_delete_range("k", end));
      return costs.of(ranges["k"].applied_index()) / admission::kRowCost;
    };
    const admission::Cost few = rows_until("k1000010");
    EXPECT_GE(few, 10U);
    EXPECT_LT(few, 32U);
    EXPECT_GE(rows_until("l"), 500U);
  }
}

TEST_F(ApplyCostTest, LocksWithALongHome_ShareIt_AlsoAfterARestart) {
  const std::vector<std::string> keys = keys_from(0, 1'024, 10);
  const TxnId id{std::string(limits::kKeyBytesMax, 'h'), Revision(1)};
  const SharedBytes lock =
      encode_step({.kind = Step::Kind::kLock, .id = id, .part = puts_of(keys)});
  EXPECT_EQ(covered(lock), AnswerBudget::kRowsMax / keys.size());
  ranges_.run("k", lock);
  for (int start = 0; start < 2; ++start) {
    const TxnTable& locks = *ranges_["k"].reader()->transactions();
    EXPECT_EQ(locks.lock_of(keys.front())->holder, locks.lock_of(keys.back())->holder);
    EXPECT_EQ(tables_.memory_bytes(), keys.size() * lock_memory(keys.front()) + holder_memory(id));
    ranges_.restart();
  }
  ranges_.run(
      "k", encode_step({.kind = Step::Kind::kFinish, .id = id, .decision = {false, {{"k", "l"}}}}));
  EXPECT_EQ(tables_.memory_bytes(), 0U);
}

TEST_F(ApplyCostTest, SingleLocksWithLongHomes_AreCountedWithTheirHomes) {
  const std::vector<std::string> keys = keys_from(0, 100, 10);
  for (size_t i = 0; i < keys.size(); ++i) {
    const TxnId id{std::string(limits::kKeyBytesMax, 'h'), Revision(1 + i)};
    ranges_.run("k",
                encode_step({.kind = Step::Kind::kLock, .id = id, .part = puts_of({keys[i]})}));
  }
  EXPECT_GT(tables_.memory_bytes(), keys.size() * limits::kKeyBytesMax);
}

TEST_F(ApplyCostTest, FinishOfLargeValues_CountsThem) {
  const std::string value(AnswerBudget::kBytesMax / 4, 'v');
  const TxnId id{"h", Revision(1)};
  ranges_.run("k", encode_step({.kind = Step::Kind::kLock,
                                .id = id,
                                .part = {{}, {{Operation::Kind::kPut, "k", value}}, {}}}));
  EXPECT_EQ(covered(encode_step(
                {.kind = Step::Kind::kFinish, .id = id, .decision = {true, {{"k", "l"}}}})),
            4U);
}

TEST_F(ApplyCostTest, TransactionsThatReturnALargeValue_TakeATurnEach) {
  const std::string value(limits::kValueBytesMax / 2, 'v');
  ranges_.run("k", encode_transaction({{}, {{Operation::Kind::kPut, "k", value}}, {}}));
  EXPECT_EQ(covered(encode_transaction({{}, {{Operation::Kind::kGet, "k", ""}}, {}})), 1U);
}

TEST(Level0Room, Ingestion_WaitsForCompactionsAndForOtherIngestions) {
  Level0Room room;
  uint64_t level0 = 21;
  room.reserve(
      10, [&] { return --level0; }, [] { return false; });
  EXPECT_EQ(level0 + 10, WritePressure::kFilesLow - 1);

  int checks = 0;
  room.reserve(
      100, [] { return 0U; }, [&] { return ++checks == 3; });
  EXPECT_EQ(checks, 3);
  room.release(110);
  room.reserve(
      100, [] { return 0U; }, [&] { return ++checks > 9; });
  EXPECT_EQ(checks, 4) << "files that can never fit need only an empty level";
}

/// All rows stay in the memtable, so no scan needs the disk.
class ScanCostTest : public ::testing::Test {
 protected:
  ScanCostTest() {
    RocksOptions options;
    options.directory = directory_.path();
    engine_ = std::move(*make_rocksdb_engine(options));
    machine_ = testing::open_group(*engine_);
  }
  void run(const SharedBytes& command) { testing::run(*engine_, *machine_, {command}); }
  void fill(size_t count) {
    for (size_t i = 0; i < count; i += 512) run(encode_transaction(puts_of(keys_from(i, 512, 8))));
  }

  testing::TempDir directory_;
  std::unique_ptr<KvEngine> engine_;
  std::unique_ptr<KvStateMachine> machine_;
};

TEST_F(ScanCostTest, ScanOverScatteredDeletions_LeavesTheWorker) {
  fill(10'240);
  for (size_t i = 0; i < 10'000; i += 500) {
    run(encode_delete_range(keys_from(i + 1, 1, 8)[0], keys_from(i + 500, 1, 8)[0]));
  }
  const admission::Meter meter;
  EXPECT_EQ(machine_->scan({.tier = ReadTier::kCached}).status().code(), StatusCode::kUnavailable);
  EXPECT_GT(meter.cost(), 2'000 * admission::kRowCost);
  EXPECT_EQ(machine_->scan({})->count, 260U);
}

TEST_F(ScanCostTest, ScanUnderARangeTombstone_IsCharged_AndTheNextOneLeavesTheWorker) {
  fill(20'480);
  run(encode_delete_range("k", keys_from(20'400, 1, 8)[0]));
  const admission::Meter meter;
  EXPECT_EQ(machine_->scan({.tier = ReadTier::kCached})->count, 80U);
  EXPECT_GT(meter.cost(), 10'000 * admission::kRowCost);
  EXPECT_EQ(machine_->scan({.tier = ReadTier::kCached}).status().code(), StatusCode::kUnavailable);
}

TEST_F(ScanCostTest, ScanThatItsMeterStops_ReturnsNoPartialResult) {
  fill(1'024);
  const auto never = [](admission::Cost) { return false; };
  const admission::Meter meter(never);
  EXPECT_EQ(machine_->scan({.count_only = true}).status().code(), StatusCode::kUnavailable);
}

}  // namespace
}  // namespace multiraft::kv
