// Commands with more changes than RocksDB keeps in memory. The memory engine shows what they must
// do.

#include <gtest/gtest.h>
#include <malloc.h>

#include <algorithm>
#include <atomic>
#include <deque>
#include <string>
#include <thread>
#include <vector>

#include "admission/apply_cost.h"
#include "etcd/mvcc/rows.h"
#include "etcd/mvcc/testing/test_replica.h"
#include "etcd/mvcc/writer.h"
#include "kv/store/spill_retries.h"

namespace multiraft::mvcc::testing {
namespace {

class SpillTest : public ::testing::Test {
 protected:
  static constexpr size_t kBufferBytes = 32 << 10;
  static constexpr int64_t kLease = 5;

  void SetUp() override {
    rocks_.set_buffer_bytes(kBufferBytes);
    prepare(rocks_);
    prepare(memory_);
  }
  static void prepare(TestReplica& replica) {
    replica.one(encode_configure({}, kSettings, 1));
    replica.one(command<etcdserverpb::LeaseGrantRequest>(Kind::kLeaseGrant, "TTL: 60 ID: 5"));
  }
  static std::string key(int number) {
    return std::to_string(10'000 + number) + std::string(3'000, 'k');
  }
  static void fill(TestReplica& replica, int keys) {
    for (int i = 0; i < keys; ++i) replica.submit({put(key(i), "v", kLease)}, /*at_once=*/true);
  }
  void fill(int keys) {
    fill(rocks_, keys);
    fill(memory_, keys);
  }
  static uint64_t hash(TestReplica& replica) { return kv::testing::hash_of(*replica.machine); }

  /// Returns the answer.
  std::string run_on_both(const SharedBytes& payload) {
    const Applied expected = memory_.one(payload);
    const admission::ApplyCost batch;
    const Applied applied = rocks_.one(payload);
    EXPECT_LT(batch.bytes(), kBufferBytes);
    EXPECT_EQ(shown(applied.answer), shown(expected.answer));
    EXPECT_EQ(applied.events.size(), expected.events.size());
    EXPECT_EQ(applied.leases, expected.leases);
    EXPECT_EQ(hash(rocks_), hash(memory_));
    EXPECT_FALSE(rocks_.has_staged_files());
    return shown(applied.answer);
  }
  Command next_entry(TestReplica& replica) const {
    return {replica.machine->applied_index() + 1, replica.term, delete_all_.view()};
  }
  StateMachine::Prefetch prefetch(TestReplica& replica) const {
    const Command entry = next_entry(replica);
    return replica.machine->prefetch({&entry, 1});
  }

  const SharedBytes delete_all_ =
      command<etcdserverpb::DeleteRangeRequest>(Kind::kDeleteRange, "key: '1' range_end: '2'");
  TestReplica rocks_{kv::testing::EngineKind::kRocks};
  TestReplica memory_{kv::testing::EngineKind::kMemory};
};

TEST_F(SpillTest, DeletionOfSeveralPieces_BypassesTheBatch) {
  fill(800);
  EXPECT_EQ(run_on_both(delete_all_), "header { revision: 802 } deleted: 800");
  EXPECT_EQ(rocks_.range("key: '1' range_end: '2'"), "header { revision: 802 }");
  run_on_both(put("later", "v"));
}

TEST_F(SpillTest, RevocationOfSeveralPieces_BypassesTheBatch) {
  fill(800);
  run_on_both(command<etcdserverpb::LeaseRevokeRequest>(Kind::kLeaseRevoke, "ID: 5"));
  EXPECT_EQ(rocks_.range("key: '1' range_end: '2'"), "header { revision: 802 }");
}

TEST_F(SpillTest, DeletionOfManyTablesWorth_DoesNotFillLevel0) {
  fill(200);
  rocks_.restart();
  rocks_.disk().hold_compactions(true);
  const uint64_t files_before = rocks_.engine->stats().l0_files;
  run_on_both(delete_all_);
  EXPECT_LE(rocks_.engine->stats().l0_files, files_before + 2) << "the rows and the position";
  rocks_.disk().hold_compactions(false);
}

TEST_F(SpillTest, ExpiryAndSweep_BypassTheBatch) {
  fill(100);
  const Lease lease{kLease, 0, 1};
  run_on_both(encode_expire({}, {&lease, 1}));
  run_on_both(put("later", "v"));
  run_on_both(command<etcdserverpb::CompactionRequest>(Kind::kCompact, "revision: 103"));
  while (rocks_.meta().needs_sweep()) run_on_both(encode_sweep({}));
  EXPECT_EQ(rocks_.all_rows().size(), 3U);
}

TEST_F(SpillTest, Transaction_ReadsItsSpilledChanges) {
  fill(200);
  run_on_both(command<etcdserverpb::TxnRequest>(Kind::kTxn, R"(
      success { request_put { key: '0' value: 'first' lease: 5 } }
      success { request_delete_range { key: '10050' range_end: '10150' prev_kv: true } }
      success { request_range { key: '0' range_end: '2' } }
      success { request_delete_range { key: '1' range_end: '10190' } }
      success { request_range { key: '0' range_end: '2' revision: 150 } })"));
}

TEST_F(SpillTest, RefusalAfterASpill_ChangesNothing) {
  TestReplica damaged(kv::testing::EngineKind::kRocks);
  damaged.set_buffer_bytes(kBufferBytes);
  damaged.submit({kv::encode_put(attached_key(kLease, "missing"), "\1")});
  prepare(damaged);
  fill(damaged, 100);
  const auto before = damaged.all_rows();
  const auto revoke = command<etcdserverpb::LeaseRevokeRequest>(Kind::kLeaseRevoke, "ID: 5");
  EXPECT_EQ(damaged.submit({revoke}).at(0).answer.error, etcd_api::kDamaged);
  EXPECT_TRUE(damaged.all_rows() == before);
  EXPECT_FALSE(damaged.has_staged_files());
}

TEST_F(SpillTest, PowerLossAtAnyStep_LeavesTheStateOfOneIndex) {
  constexpr int kKeys = 12;
  const std::vector<SharedBytes> log{put("unflushed", "v"), delete_all_, put("later", "v")};
  fill(memory_, kKeys);
  const uint64_t first = memory_.machine->applied_index().value;
  std::vector<uint64_t> hashes{hash(memory_)};
  for (const SharedBytes& payload : log) {
    memory_.one(payload);
    hashes.push_back(hash(memory_));
  }
  size_t survived = 0;
  for (uint64_t changes = 1, lost = 1; lost != 0 && !HasFailure(); ++changes) {
    SCOPED_TRACE(changes);
    TestReplica replica(kv::testing::EngineKind::kRocks);
    prepare(replica);
    fill(replica, kKeys);
    replica.set_buffer_bytes(kBufferBytes);
    replica.disk().lose_power_after(changes);
    replica.submit(log);
    const LogIndex durable = replica.machine->durable_index();
    lost = replica.disk().power_lost() ? 1 : 0;
    replica.crash();
    if (lost == 0) {
      EXPECT_GE(replica.machine->applied_index(), durable);
    }
    survived = replica.machine->applied_index().value - first;
    EXPECT_EQ(hash(replica), hashes.at(survived));
    EXPECT_FALSE(replica.has_staged_files());
    replica.submit({log.begin() + static_cast<std::ptrdiff_t>(survived), log.end()});
    EXPECT_EQ(hash(replica), hashes.back());
  }
  EXPECT_EQ(survived, 2U) << "an ingestion is durable without a flush";
}

TEST_F(SpillTest, ReadersAndSnapshots_SeeTheOldOrTheNewState) {
  fill(200);
  const uint64_t before = hash(memory_);
  const auto snapshot = std::move(*rocks_.machine->snapshot());
  memory_.one(delete_all_);
  const uint64_t after = hash(memory_);
  std::atomic<bool> is_done = false;
  std::thread reader([&] {
    while (!is_done) {
      const uint64_t seen = hash(rocks_);
      EXPECT_TRUE(seen == before || seen == after);
    }
  });
  rocks_.one(delete_all_);
  is_done = true;
  reader.join();
  const kv::testing::Snapshot old{snapshot->applied_index(), snapshot->applied_term(),
                                  kv::testing::chunks_of(*snapshot, 64 << 10)};
  TestReplica copy(kv::testing::EngineKind::kMemory);
  ASSERT_TRUE(kv::testing::restore(*copy.machine, old));
  EXPECT_EQ(hash(copy), before);
}

TEST_F(SpillTest, ReplicaThatIsClosedMeanwhile_InstallsNothing) {
  fill(100);
  ASSERT_TRUE(rocks_.engine->flush());
  StateMachine::Prefetch task = prefetch(rocks_);
  ASSERT_TRUE(task.reads);
  rocks_.disk().hold_compactions(true);
  rocks_.disk().hold_tables(true);
  std::thread pool([&] { task.reads(); });
  rocks_.disk().wait_for_held_table();
  rocks_.machine.reset();
  rocks_.disk().hold_tables(false);
  rocks_.disk().hold_compactions(false);
  pool.join();
  rocks_.machine = kv::testing::open_group(*rocks_.engine);
  EXPECT_EQ(hash(rocks_), hash(memory_));
  EXPECT_FALSE(rocks_.has_staged_files());
}

TEST_F(SpillTest, EarlierEntriesAndARunningTask_AreAwaited) {
  fill(100);
  Command entry = next_entry(rocks_);
  ++entry.index;
  EXPECT_EQ(rocks_.machine->prefetch({&entry, 1}).commands, 0U);
  StateMachine::Prefetch task = prefetch(rocks_);
  EXPECT_EQ(prefetch(rocks_).commands, 0U);
  task.reads();
  run_on_both(delete_all_);
}

TEST_F(SpillTest, OtherStoresRunLongCommands_OnlyLongOnesWaitAndTheyNeedNoThread) {
  fill(100);
  std::string comparisons;
  for (int i = 0; i < 20; ++i)
    comparisons += "compare { key: 'large' target: VALUE result: GREATER value: '' }";
  const SharedBytes long_read = command<etcdserverpb::TxnRequest>(
      Kind::kTxn, comparisons + "success { request_put { key: 'compared' } }");
  for (TestReplica* replica : {&rocks_, &memory_})
    replica->one(put("large", std::string(1 << 20, 'v')));

  int uncached_key = 0;
  for (const SharedBytes& payload : {long_read, delete_all_}) {
    rocks_.restart();
    std::deque<kv::LongCommands::Permit> others;
    for (const GroupId other : {GroupId(101), GroupId(102)}) {
      ASSERT_TRUE(others.emplace_back(rocks_.long_commands(), other).try_acquire());
    }
    const int pool_tasks = rocks_.pool_tasks;
    run_on_both(put(key(uncached_key += 30), "short"));
    EXPECT_GT(rocks_.pool_tasks, pool_tasks);

    const Command entry{rocks_.machine->applied_index() + 1, rocks_.term, payload.view()};
    StateMachine::Prefetch attempt = rocks_.machine->prefetch({&entry, 1});
    ASSERT_TRUE(attempt.reads);
    attempt.reads();
    const StateMachine::Prefetch waiting = rocks_.machine->prefetch({&entry, 1});
    EXPECT_FALSE(waiting.reads);
    EXPECT_EQ(attempt.commands + waiting.commands, 0U);
    EXPECT_EQ(hash(rocks_), hash(memory_));

    others.pop_back();
    EXPECT_FALSE(others.emplace_back(rocks_.long_commands(), GroupId(102)).try_acquire())
        << "a store has overtaken the one that waits";
    run_on_both(payload);
  }
}

TEST_F(SpillTest, OtherStoresHoldTheMemoryForEffects_OnlyLargeEffectsWait) {
  rocks_.set_buffer_bytes(8 << 20);
  fill(100);
  const SharedBytes large_put = put("large", std::string(1 << 20, 'v'));
  for (const SharedBytes& payload : {large_put, delete_all_}) {
    if (payload.view() == delete_all_.view()) rocks_.restart();  // The pool must run this one.
    {
      const MemoryCharge others = rocks_.effect_budget().charge(kv::EffectBudget::kBytesMax);
      run_on_both(put("small", "v"));
      const Command entry{rocks_.machine->applied_index() + 1, rocks_.term, payload.view()};
      StateMachine::Prefetch attempt = rocks_.machine->prefetch({&entry, 1});
      if (attempt.reads) attempt.reads();
      const StateMachine::Prefetch waiting = rocks_.machine->prefetch({&entry, 1});
      EXPECT_FALSE(waiting.reads);
      EXPECT_EQ(attempt.commands + waiting.commands, 0U);
    }
    EXPECT_EQ(shown(rocks_.one(payload).answer), shown(memory_.one(payload).answer));
    EXPECT_EQ(hash(rocks_), hash(memory_));
  }
}

TEST_F(SpillTest, MalformedCommandAtTheEndOfABatch_LeavesNoEffectCharged) {
  const MemoryCharge others = rocks_.effect_budget().charge(kv::EffectBudget::kBytesMax - 1);
  const SharedBytes valid = put("key", "v");
  const LogIndex first = rocks_.machine->applied_index() + 1;
  const Command entries[] = {{first, rocks_.term, valid.view()},
                             {first + 1, rocks_.term, valid.view().substr(0, 2)}};
  EXPECT_EQ(rocks_.machine->prefetch(entries).commands, 1U);
  EXPECT_FALSE(rocks_.effect_budget().has_room());
  rocks_.one(valid);
  EXPECT_TRUE(rocks_.effect_budget().has_room());
}

TEST(LongCommands, StoresThatNeverUseTheirTurn_LoseIt) {
  kv::LongCommands commands;
  ASSERT_TRUE(commands.poll(GroupId(1)) && commands.poll(GroupId(2)));
  EXPECT_FALSE(commands.poll(GroupId(3)));
  for (int poll = 0; poll < 100; ++poll) commands.poll(GroupId(3));
  EXPECT_TRUE(kv::LongCommands::Permit(commands, GroupId(3)).try_acquire());
}

TEST_F(SpillTest, FullDisk_LeavesModerateChangesInMemory) {
  fill(20);
  rocks_.restart();
  rocks_.disk().set_full(true);
  prefetch(rocks_).reads();
  EXPECT_EQ(hash(rocks_), hash(memory_));
  EXPECT_FALSE(rocks_.has_staged_files());
  rocks_.one(delete_all_);
  memory_.one(delete_all_);
  EXPECT_EQ(hash(rocks_), hash(memory_));
  rocks_.disk().set_full(false);
}

TEST_F(SpillTest, FullDisk_MakesLargeChangesWaitForSpace) {
  fill(200);
  rocks_.restart();
  rocks_.disk().set_full(true);
  for (StateMachine::Prefetch attempt; attempt.obstacle.is_ok();) {
    attempt = prefetch(rocks_);
    ASSERT_EQ(attempt.commands, 0U) << "the command would be applied in memory";
    if (attempt.reads) attempt.reads();
  }
  EXPECT_EQ(hash(rocks_), hash(memory_));
  EXPECT_FALSE(rocks_.has_staged_files());
  rocks_.disk().set_full(false);
  run_on_both(delete_all_);
}

TEST(SpillRetries, FirstRetryIsImmediate_AndLaterOnesWaitLonger) {
  constexpr uint64_t kSecond = 1'000'000'000;
  const Status full(StatusCode::kNoSpace, "full");
  kv::SpillRetries retries;
  retries.note_failure(full, kSecond);
  EXPECT_TRUE(retries.is_due(kSecond));
  EXPECT_TRUE(retries.obstacle().is_ok());
  for (int failure = 0; failure < 20; ++failure) retries.note_failure(full, kSecond);
  EXPECT_EQ(retries.obstacle().code(), StatusCode::kNoSpace);
  EXPECT_FALSE(retries.is_due(15 * kSecond));
  EXPECT_TRUE(retries.is_due(16 * kSecond));
}

/// Discards what is spilled, and measures the heap at these moments.
class MeasuredRows final : public kv::StoreRows {
 public:
  explicit MeasuredRows(kv::StoreRows& below) : below_(below) {}
  Result<std::string_view> find(std::string_view key) override { return below_.find(key); }
  Status scan(std::string_view start, std::string_view end, Visit visit) override {
    return below_.scan(start, end, visit);
  }
  size_t buffer_bytes_max() const override { return kPieceBytesMax; }
  Status spill(const kv::RowChanges&) override {
    peak_bytes_ = std::max(peak_bytes_, heap_bytes());
    return Status::ok();
  }
  size_t growth_bytes() const { return peak_bytes_ - first_bytes_; }

 private:
  static size_t heap_bytes() { return ::mallinfo2().uordblks + ::mallinfo2().hblkhd; }

  kv::StoreRows& below_;
  const size_t first_bytes_ = heap_bytes();
  size_t peak_bytes_ = first_bytes_;
};

TEST_F(SpillTest, Command_HoldsOnePieceAndOneBuffer) {
  fill(memory_, 3'000);
  const auto revoke = command<etcdserverpb::LeaseRevokeRequest>(Kind::kLeaseRevoke, "ID: 5");
  for (const SharedBytes& payload : {delete_all_, revoke}) {
    const auto below = memory_.rows();
    MeasuredRows rows(*below);
    kv::CommandView view;
    ASSERT_EQ(kv::decode_command(payload.view(), view), kv::ResultCode::kApplied);
    EXPECT_TRUE((*execute(view.value, rows, {}))->has_spilled_rows);
    EXPECT_LT(rows.growth_bytes(), 3 * kPieceBytesMax);
  }
}

}  // namespace
}  // namespace multiraft::mvcc::testing
