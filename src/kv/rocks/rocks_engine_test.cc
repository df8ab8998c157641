// Properties of the engine with RocksDB: durability, crashes, stalls, full disks, cached reads.

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/resource.h>

#include <atomic>
#include <cerrno>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <mutex>
#include <span>
#include <string>
#include <thread>
#include <vector>

#include "base/coverage.h"
#include "base/prng.h"
#include "kv/rocks/write_pressure.h"
#include "kv/testing/rocks_fixture.h"

namespace multiraft::kv {
namespace {

using testing::apply;
using testing::contents_of;
using ::testing::ElementsAre;
using testing::hash_of;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using testing::open_group;
using testing::restore;
using testing::RocksTest;
using testing::run;
using testing::take_snapshot;

TEST_F(RocksTest, Directory_UsedByAnotherEngine_IsRefused) {
  EXPECT_FALSE(make_rocksdb_engine(options()).is_ok());
}

TEST_F(RocksTest, Apply_NotCommitted_IsNotReadButCounted) {
  machine_ = open_group(*engine_);
  apply(*machine_, {encode_put("a", "1")});
  EXPECT_EQ(machine_->applied_index(), LogIndex(1));
  EXPECT_THAT(contents_of(*machine_), IsEmpty());
  EXPECT_EQ(take_snapshot(*machine_).index, LogIndex(0));
  // Uncommitted commands decide the result of the following ones.
  EXPECT_THAT(apply(*machine_, {encode_delete("a"), encode_delete("a")}),
              ElementsAre(ResultCode::kApplied, ResultCode::kNotFound));
  apply(*machine_, {encode_put("b", "2")});
  ASSERT_TRUE(engine_->commit(0).is_ok());
  EXPECT_EQ(contents_of(*machine_), (testing::Contents{{"b", {"2", 4}}}));
}

TEST_F(RocksTest, Reopened_AfterClose_IsAsItWasLeftAndDurable) {
  machine_ = open_group(*engine_);
  fill(*machine_, 50);
  const uint64_t hash = hash_of(*machine_);
  machine_.reset();
  engine_.reset();
  start();
  machine_ = open_group(*engine_);
  EXPECT_EQ(machine_->applied_index(), LogIndex(50));
  EXPECT_EQ(machine_->durable_index(), LogIndex(50));
  EXPECT_EQ(hash_of(*machine_), hash);
}

TEST_F(RocksTest, DurableIndex_FollowsFlushesOnly) {
  machine_ = open_group(*engine_);
  fill(*machine_, 10);
  EXPECT_EQ(machine_->durable_index(), LogIndex(0));
  ASSERT_TRUE(engine_->flush().is_ok());
  EXPECT_EQ(machine_->durable_index(), LogIndex(10));
  fill(*machine_, 5);
  EXPECT_EQ(machine_->durable_index(), LogIndex(10));
}

TEST_F(RocksTest, DurableIndex_AppliedWhileTheFlushRuns_DoesNotCount) {
  machine_ = open_group(*engine_);
  fill(*machine_, 10);
  disk_->hold_tables(true);
  engine_->request_flush();
  fill(*machine_, 5);
  EXPECT_EQ(machine_->durable_index(), LogIndex(0));
  disk_->hold_tables(false);
  while (machine_->durable_index() == LogIndex(0)) std::this_thread::yield();
  EXPECT_EQ(machine_->durable_index(), LogIndex(10));
}

TEST_F(RocksTest, RequestFlush_AskedOftenWhileOneHangs_NeitherBlocksNorStallsWrites) {
  machine_ = open_group(*engine_);
  disk_->hold_tables(true);
  for (int i = 0; i < 20; ++i) {
    fill(*machine_, 1);
    engine_->request_flush();
  }
  disk_->hold_tables(false);
  ASSERT_TRUE(engine_->flush().is_ok());
  EXPECT_EQ(machine_->durable_index(), LogIndex(20));
}

// Closing does not flush: the next state machine must not report what it reads as durable.
TEST_F(RocksTest, DurableIndex_ReopenedBeforeTheFlush_IsNotTheAppliedOne) {
  machine_ = open_group(*engine_);
  fill(*machine_, 10);
  apply(*machine_, {encode_put("left", "in the batch")});
  machine_.reset();
  EXPECT_EQ(engine_->open_kv(GroupId(1)).status().code(), StatusCode::kOverloaded);
  ASSERT_TRUE(engine_->commit(0).is_ok());
  machine_ = open_group(*engine_);
  EXPECT_EQ(machine_->applied_index(), LogIndex(11));
  EXPECT_EQ(machine_->durable_index(), LogIndex(0));
  ASSERT_TRUE(engine_->flush().is_ok());
  EXPECT_EQ(machine_->durable_index(), LogIndex(11));
}

TEST_F(RocksTest, PowerLost_NothingFlushed_GroupIsEmpty) {
  machine_ = open_group(*engine_);
  fill(*machine_, 10);
  crash();
  machine_ = open_group(*engine_);
  EXPECT_EQ(machine_->applied_index(), LogIndex(0));
  EXPECT_THAT(contents_of(*machine_), IsEmpty());
}

TEST_F(RocksTest, PowerLost_SomeFlushed_GroupIsAtItsDurableIndex) {
  machine_ = open_group(*engine_);
  fill(*machine_, 10);
  ASSERT_TRUE(engine_->flush().is_ok());
  const uint64_t hash = hash_of(*machine_);
  fill(*machine_, 10);
  crash();
  machine_ = open_group(*engine_);
  EXPECT_EQ(machine_->applied_index(), LogIndex(10));
  EXPECT_EQ(machine_->durable_index(), LogIndex(10));
  EXPECT_EQ(hash_of(*machine_), hash);
}

TEST_F(RocksTest, WriteStall_Commit_IsOverloadedAndLosesNothing) {
  machine_ = open_group(*engine_);
  disk_->hold_tables(true);
  Status status;
  int keys = 0;
  while (status.is_ok() && keys < 1'000) {
    apply(*machine_, {encode_put(key(keys++), noise(16 * limits::kKiB))});
    status = engine_->commit(0);
  }
  EXPECT_EQ(status.code(), StatusCode::kOverloaded);
  EXPECT_EQ(engine_->commit(0).code(), StatusCode::kOverloaded);
  EXPECT_GT(engine_->stats().batches_refused, 0u);
  EXPECT_GT(CoverageMark::hits_of("kv: commit met a write stall"), 0u);
  // RocksDB reports this through the listener, not only in a log file that might hang as well.
  {
    const std::lock_guard lock(warnings_mutex_);
    EXPECT_THAT(warnings_, HasSubstr("writes because we have"));
  }
  EXPECT_FALSE(std::filesystem::exists(dir_.path() + "/LOG"));
  EXPECT_EQ(contents_of(*machine_).size(), static_cast<size_t>(keys - 1));
  disk_->hold_tables(false);
  while (!engine_->commit(0).is_ok()) std::this_thread::yield();
  EXPECT_EQ(contents_of(*machine_).size(), static_cast<size_t>(keys));
  EXPECT_EQ(machine_->applied_index(), LogIndex(static_cast<uint64_t>(keys)));
}

TEST_F(RocksTest, ManyFilesInLevel0_CommitIsNotSlowedDown) {
  machine_ = open_group(*engine_);
  disk_->hold_compactions(true);
  for (int files = 1; files < kLevel0FilesStop; ++files) {
    // So much that RocksDB's own slow-down would not let it pass at once.
    for (int i = 0; i < 8; ++i) apply(*machine_, {encode_put(key(i), noise(16 * limits::kKiB))});
    const Status status = engine_->commit(0);
    EXPECT_TRUE(status.is_ok()) << "with " << engine_->stats().l0_files
                                << " files: " << status.to_string();
    ASSERT_TRUE(engine_->flush().is_ok());
  }
  EXPECT_EQ(engine_->stats().l0_files, uint64_t{kLevel0FilesStop} - 1);
  disk_->hold_compactions(false);
}

TEST_F(RocksTest, DiskFull_Flush_SaysSo) {
  machine_ = open_group(*engine_);
  fill(*machine_, 10);
  disk_->set_full(true);
  EXPECT_EQ(engine_->flush().code(), StatusCode::kNoSpace);
  EXPECT_EQ(machine_->durable_index(), LogIndex(0));
  disk_->set_full(false);
}

TEST_F(RocksTest, Restore_Begun_LeavesTheDiskToTheThreadOfTheChunks) {
  machine_ = open_group(*engine_);
  fill(*machine_, 10);
  const testing::Snapshot snapshot = take_snapshot(*machine_, 1 * limits::kMiB);
  const uint64_t changes = disk_->changes();
  auto writer = machine_->restore(snapshot.index, snapshot.term);
  ASSERT_TRUE(writer.is_ok());
  EXPECT_EQ(disk_->changes(), changes);
  disk_->set_full(true);
  EXPECT_EQ((*writer)->append(snapshot.chunks.front()).code(), StatusCode::kNoSpace);
  disk_->set_full(false);
}

TEST_F(RocksTest, Quota_UsedUp_CommitIsRefusedAndHeals) {
  machine_ = open_group(*engine_);
  fill(*machine_, 10);
  disk_->set_error(EDQUOT);
  EXPECT_EQ(engine_->flush().code(), StatusCode::kNoSpace);
  apply(*machine_, {encode_put("last", "1")});
  Status status = engine_->commit(0);
  EXPECT_EQ(status.code(), StatusCode::kNoSpace);
  disk_->set_error(0);
  for (; status.code() == StatusCode::kNoSpace; status = engine_->commit(0)) {
    std::this_thread::yield();
  }
  ASSERT_TRUE(status.is_ok()) << status.to_string();
  EXPECT_EQ(contents_of(*machine_).size(), 11u);
  // RocksDB accepts writes a moment before it reports the end of its recovery.
  while (engine_->flush().code() == StatusCode::kNoSpace) std::this_thread::yield();
  EXPECT_EQ(machine_->durable_index(), LogIndex(11));
}

/// While it exists the process cannot open files.
class NoDescriptors {
 public:
  NoDescriptors() {
    EXPECT_EQ(::getrlimit(RLIMIT_NOFILE, &limit_), 0);
    const rlimit none{0, limit_.rlim_max};
    EXPECT_EQ(::setrlimit(RLIMIT_NOFILE, &none), 0);
  }
  ~NoDescriptors() { EXPECT_EQ(::setrlimit(RLIMIT_NOFILE, &limit_), 0); }
  NoDescriptors(const NoDescriptors&) = delete;
  NoDescriptors& operator=(const NoDescriptors&) = delete;

 private:
  rlimit limit_{};
};

TEST_F(RocksTest, Descriptors_UsedUp_FlushIsRefusedAndHeals) {
  machine_ = open_group(*engine_);
  fill(*machine_, 10);
  Status status;
  {
    const NoDescriptors none;
    status = engine_->flush();
    EXPECT_EQ(status.code(), StatusCode::kOverloaded) << status.to_string();
    apply(*machine_, {encode_put("last", "1")});
    EXPECT_TRUE(engine_->commit(0).is_ok());  // There is room in memory.
  }
  for (; status.code() == StatusCode::kOverloaded; status = engine_->flush()) {
    std::this_thread::yield();
  }
  ASSERT_TRUE(status.is_ok()) << status.to_string();
  EXPECT_EQ(contents_of(*machine_).size(), 11u);
  EXPECT_EQ(machine_->durable_index(), LogIndex(11));
}

TEST_F(RocksTest, RetriesDuringARecovery_DoNotReachTheDatabase) {
  machine_ = open_group(*engine_);
  fill(*machine_, 10);
  disk_->set_error(EMFILE);
  ASSERT_EQ(engine_->flush().code(), StatusCode::kOverloaded);
  EXPECT_EQ(machine_->restore(LogIndex(20), Term(1)).status().code(), StatusCode::kOverloaded);
  disk_->set_error(0);
  // Each retry has something new to flush. If RocksDB saw them, it would never recover.
  for (int writes = 0; !engine_->flush(); ++writes) {
    if (writes < 1'000) apply(*machine_, {encode_put("again", "1")});
    (void)engine_->commit(0);
    std::this_thread::yield();
  }
  EXPECT_TRUE(machine_->restore(LogIndex(2'000), Term(1)).is_ok());
}

/// A background job holds the files that it has seen until it ends, also if they were replaced.
void expect_disk_bytes_below(KvEngine& engine, uint64_t limit) {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(10);
  while (engine.stats().disk_bytes >= limit && std::chrono::steady_clock::now() < deadline) {
    std::this_thread::yield();
  }
  EXPECT_LT(engine.stats().disk_bytes, limit);
}

TEST_F(RocksTest, Reclaim_WhatWasDeleted_LeavesTheDisk) {
  machine_ = open_group(*engine_, 1);
  fill(*machine_, 2'000);
  reclaim();
  const uint64_t full = engine_->stats().disk_bytes;
  ASSERT_GT(full, 300'000u);
  EXPECT_EQ(machine_->durable_index(), machine_->applied_index());
  // Without deletions tables are not rewritten, because that would need space and free none.
  reclaim();
  EXPECT_EQ(engine_->stats().disk_bytes, full);

  std::vector<SharedBytes> deletes;
  for (int i = 0; i < 1'900; ++i) deletes.push_back(encode_delete(key(i)));
  run(*engine_, *machine_, deletes);
  reclaim();
  expect_disk_bytes_below(*engine_, full / 4);
  EXPECT_EQ(contents_of(*machine_).size(), 100u);
}

TEST_F(RocksTest, Reclaim_AfterACompactionFoundNoRoom_GivesBackWhatWasDeleted) {
  machine_ = open_group(*engine_, 1);
  fill(*machine_, 1'000);  // So few that RocksDB does not compact them by itself.
  ASSERT_TRUE(engine_->flush().is_ok());
  std::vector<SharedBytes> deletes;
  for (int i = 0; i < 900; ++i) deletes.push_back(encode_delete(key(i)));
  run(*engine_, *machine_, deletes);
  ASSERT_TRUE(engine_->flush().is_ok());
  const uint64_t full = engine_->stats().disk_bytes;
  disk_->set_free_bytes(full / 2);
  disk_->set_full(true);
  reclaim();
  disk_->set_full(false);
  {
    const std::lock_guard lock(warnings_mutex_);
    ASSERT_THAT(warnings_, HasSubstr("No space left on device"));
  }

  reclaim();
  expect_disk_bytes_below(*engine_, full / 4);
  EXPECT_EQ(contents_of(*machine_).size(), 100u);
}

TEST_F(RocksTest, CachedRead_BlockNotInMemory_IsUnavailableUntilRead) {
  machine_ = open_group(*engine_);
  fill(*machine_, 200);
  EXPECT_TRUE(machine_->get(key(7), ReadTier::kCached).is_ok()) << "from the memtable";
  machine_.reset();
  engine_.reset();
  start();
  machine_ = open_group(*engine_);
  // Not in the first block, which was read when the group was opened.
  EXPECT_EQ(machine_->get(key(150), ReadTier::kCached).status().code(), StatusCode::kUnavailable);
  EXPECT_EQ(machine_->scan({.start = key(150), .tier = ReadTier::kCached}).status().code(),
            StatusCode::kUnavailable);
  ASSERT_TRUE(machine_->get(key(150)).is_ok());
  const auto value = machine_->get(key(150), ReadTier::kCached);
  ASSERT_TRUE(value.is_ok()) << value.status().to_string();
  EXPECT_TRUE(value->has_value());
}

TEST_F(RocksTest, DamagedTable_Read_IsCorruption) {
  machine_ = open_group(*engine_);
  fill(*machine_, 200);
  machine_.reset();
  engine_.reset();
  for (const auto& entry : std::filesystem::directory_iterator(dir_.path())) {
    if (entry.path().extension() != ".sst") continue;
    std::fstream file(entry.path(), std::ios::in | std::ios::out | std::ios::binary);
    file.seekp(static_cast<std::streamoff>(entry.file_size() / 2));
    file.write("damaged damaged", 15);
  }
  start();
  machine_ = open_group(*engine_);
  EXPECT_EQ(machine_->hash().status().code(), StatusCode::kCorruption);
  EXPECT_EQ(machine_->scan({}).status().code(), StatusCode::kCorruption);
  size_t damaged = 0;
  for (int i = 0; i < 200; ++i) {
    damaged += machine_->get(key(i)).status().code() == StatusCode::kCorruption;
  }
  EXPECT_GT(damaged, 0u);
  EXPECT_LT(damaged, 50u) << "one block";
}

TEST_F(RocksTest, Restore_BiggerThanOneTable_ReplacesAllAndIsDurable) {
  machine_ = open_group(*engine_, 1);
  fill(*machine_, 1'000);
  auto target = open_group(*engine_, 2);
  fill(*target, 1'500);
  run(*engine_, *target, {encode_put("zzz", "old")});
  ASSERT_TRUE(restore(*target, take_snapshot(*machine_, 4'096)).is_ok());
  EXPECT_GT(CoverageMark::hits_of("kv: restore into several files"), 0u);
  EXPECT_EQ(contents_of(*target), contents_of(*machine_));
  EXPECT_EQ(target->durable_index(), LogIndex(1'000));
  EXPECT_TRUE(std::filesystem::is_empty(dir_.path() + "/staging"));
  const uint64_t hash = hash_of(*target);
  target.reset();
  crash();
  target = open_group(*engine_, 2);
  EXPECT_EQ(target->applied_index(), LogIndex(1'000));
  EXPECT_EQ(hash_of(*target), hash);
}

TEST_F(RocksTest, Restore_NothingElseWritten_AppliesFurtherAndSurvives) {
  machine_ = open_group(*engine_, 1);
  fill(*machine_, 100);
  auto target = open_group(*engine_, 2);
  ASSERT_TRUE(restore(*target, take_snapshot(*machine_)).is_ok());
  run(*engine_, *target, {encode_put(key(3), "new"), encode_delete(key(4))});
  const uint64_t hash = hash_of(*target);
  EXPECT_EQ(target->durable_index(), LogIndex(100));
  ASSERT_TRUE(engine_->flush().is_ok());
  EXPECT_EQ(target->durable_index(), LogIndex(102));
  target.reset();
  crash();
  target = open_group(*engine_, 2);
  EXPECT_EQ(hash_of(*target), hash);
}

TEST_F(RocksTest, Restore_EffectsOfThisTurnNotCommitted_AreReplacedToo) {
  machine_ = open_group(*engine_, 1);
  fill(*machine_, 10);
  const testing::Snapshot snapshot = take_snapshot(*machine_);
  auto target = open_group(*engine_, 2);
  apply(*target, {encode_put("waits", "in the batch")});
  ASSERT_TRUE(restore(*target, snapshot).is_ok());
  ASSERT_TRUE(engine_->commit(0).is_ok());
  EXPECT_EQ(contents_of(*target), contents_of(*machine_));
}

TEST_F(RocksTest, Restore_EffectsOfAnotherThreadNotCommitted_IsUnavailable) {
  machine_ = open_group(*engine_, 1);
  fill(*machine_, 10);
  const testing::Snapshot snapshot = take_snapshot(*machine_);
  auto target = open_group(*engine_, 2);
  apply(*target, {encode_put("waits", "in the batch")});
  std::thread([&] {
    EXPECT_EQ(restore(*target, snapshot).code(), StatusCode::kUnavailable);
  }).join();
  ASSERT_TRUE(engine_->commit(0).is_ok());
  EXPECT_EQ(contents_of(*target).size(), 1u);
}

// Skipping hundreds of thousands of deleted keys takes 0.1 s, even if all are in memory.
TEST_F(RocksTest, Scan_OverManyDeletedKeys_IsNotForAWorker) {
  machine_ = open_group(*engine_);
  fill(*machine_, 1'200, 1);
  std::vector<SharedBytes> removals;
  for (int i = 0; i < 1'198; ++i) removals.push_back(encode_delete(key(i)));
  testing::apply(*machine_, removals);
  ASSERT_TRUE(engine_->commit(0).is_ok());
  ScanRequest request;
  request.items_max = 1;
  request.tier = ReadTier::kCached;
  EXPECT_EQ(machine_->scan(request).status().code(), StatusCode::kUnavailable);
  request.reverse = true;
  ASSERT_TRUE(machine_->scan(request).is_ok());
  request.reverse = false;
  request.tier = ReadTier::kAny;
  const auto page = machine_->scan(request);
  ASSERT_TRUE(page.is_ok());
  ASSERT_EQ(page->items.size(), 1u);
  EXPECT_EQ(page->items[0].key, key(1'198));
}

TEST_F(RocksTest, Destroy_EffectsNotCommitted_StayAway) {
  machine_ = open_group(*engine_);
  fill(*machine_, 10);
  apply(*machine_, {encode_put("waits", "in the batch")});
  machine_.reset();
  // Another thread cannot remove them from the worker's batch, which would write them back.
  std::thread([&] {
    EXPECT_EQ(engine_->destroy(GroupId(1)).code(), StatusCode::kOverloaded);
  }).join();
  EXPECT_EQ(engine_->open_kv(GroupId(1)).status().code(), StatusCode::kOverloaded);
  ASSERT_TRUE(engine_->commit(0).is_ok());
  ASSERT_TRUE(engine_->destroy(GroupId(1)).is_ok());
  ASSERT_TRUE(engine_->commit(0).is_ok());
  machine_ = open_group(*engine_);
  EXPECT_EQ(machine_->applied_index(), LogIndex(0));
  EXPECT_EQ(machine_->durable_index(), LogIndex(0));
  EXPECT_THAT(contents_of(*machine_), IsEmpty());
}

TEST_F(RocksTest, Destroy_PowerLostAfterwards_StaysDone) {
  machine_ = open_group(*engine_);
  fill(*machine_, 300);
  ASSERT_TRUE(engine_->flush().is_ok());
  fill(*machine_, 10);
  machine_.reset();
  ASSERT_TRUE(engine_->destroy(GroupId(1)).is_ok());
  crash();
  machine_ = open_group(*engine_);
  EXPECT_EQ(machine_->applied_index(), LogIndex(0));
  EXPECT_THAT(contents_of(*machine_), IsEmpty());
}

TEST_F(RocksTest, Destroy_Flushed_FreesTheSpaceSoon) {
  machine_ = open_group(*engine_, 1);
  auto neighbour = open_group(*engine_, 2);
  for (int i = 0; i < 5; ++i) {
    fill(*machine_, 1'000);
    fill(*neighbour, 10);
    ASSERT_TRUE(engine_->flush().is_ok());
  }
  EXPECT_GT(engine_->stats().disk_bytes, 200'000u);
  machine_.reset();
  ASSERT_TRUE(engine_->destroy(GroupId(1)).is_ok());
  while (engine_->stats().disk_bytes > 20'000) reclaim(/*urgent=*/false);
  EXPECT_EQ(contents_of(*neighbour).size(), 10u);
}

TEST_F(RocksTest, Destroy_ManyGroups_CostsAsManyChangesOfTheDiskAsOne) {
  const auto changes_of = [&](uint64_t groups) {
    std::vector<GroupId> doomed;
    for (uint64_t g = 1; g <= groups; ++g) {
      auto machine = open_group(*engine_, g);
      fill(*machine, 5);
      doomed.emplace_back(g);
    }
    EXPECT_TRUE(engine_->flush().is_ok());
    const uint64_t before = disk_->changes();
    EXPECT_TRUE(static_cast<StateMachineEngine&>(*engine_).destroy(doomed).is_ok());
    return disk_->changes() - before;
  };
  const uint64_t one = changes_of(1);
  // With a reserve for compactions that free the space. Single removals needed eight times as much.
  EXPECT_LT(changes_of(200), 10 * one);
  const auto left = engine_->groups();
  ASSERT_TRUE(left.is_ok());
  EXPECT_THAT(*left, IsEmpty());
}

// A second attempt must not mistake the tombstone of the first one, which is only in memory, for a
// durable removal.
TEST_F(RocksTest, Destroy_WhoseFlushFoundNoSpace_IsNotDoneBeforeOneSucceeded) {
  machine_ = open_group(*engine_);
  fill(*machine_, 10);
  ASSERT_TRUE(engine_->flush().is_ok());
  machine_.reset();
  disk_->set_full(true);
  EXPECT_EQ(engine_->destroy(GroupId(1)).code(), StatusCode::kNoSpace);
  EXPECT_FALSE(engine_->destroy(GroupId(1)).is_ok());
  EXPECT_EQ(engine_->open_kv(GroupId(1)).status().code(), StatusCode::kOverloaded);
  disk_->set_full(false);
  Status destroyed = engine_->destroy(GroupId(1));
  while (!destroyed) {  // The database needs a moment to notice the space.
    ASSERT_THAT(destroyed.code(), ::testing::AnyOf(StatusCode::kNoSpace, StatusCode::kOverloaded));
    std::this_thread::yield();
    destroyed = engine_->destroy(GroupId(1));
  }
  crash();
  machine_ = open_group(*engine_);
  EXPECT_EQ(machine_->applied_index(), LogIndex(0));
}

TEST_F(RocksTest, Groups_AfterARestart_AreThoseWithAState) {
  for (uint64_t g : {3, 700, 5}) fill(*open_group(*engine_, g), 40);
  { auto empty = open_group(*engine_, 4); }
  crash();
  EXPECT_THAT(*engine_->groups(), IsEmpty());  // Nothing was flushed.
  for (uint64_t g : {3, 700, 5}) fill(*open_group(*engine_, g), 40);
  ASSERT_TRUE(engine_->flush().is_ok());
  ASSERT_TRUE(engine_->destroy(GroupId(5)).is_ok());
  crash();
  EXPECT_THAT(*engine_->groups(), ElementsAre(GroupId(3), GroupId(700)));
}

TEST_F(RocksTest, Close_WhileASnapshotIsInstalled_DoesNotWait_AndDestroyDoes) {
  machine_ = open_group(*engine_, 1);
  fill(*machine_, 50);
  const testing::Snapshot snapshot = take_snapshot(*machine_, 4'096);
  auto target = open_group(*engine_, 2);
  fill(*target, 3);  // The installation then starts with a flush.
  auto writer = target->restore(snapshot.index, snapshot.term);
  ASSERT_TRUE(writer.is_ok());
  for (const std::string& chunk : snapshot.chunks) ASSERT_TRUE((*writer)->append(chunk).is_ok());
  disk_->hold_tables(true);
  std::thread installer([&] { EXPECT_TRUE((*writer)->finish().is_ok()); });
  disk_->wait_for_held_table();
  target.reset();  // Hangs if it waits for the installation.
  EXPECT_EQ(engine_->open_kv(GroupId(2)).status().code(), StatusCode::kConflict);
  std::atomic<bool> destroyed = false;
  std::thread destroyer([&] {
    EXPECT_TRUE(engine_->destroy(GroupId(2)).is_ok());
    destroyed = true;
  });
  EXPECT_FALSE(destroyed);
  disk_->hold_tables(false);
  installer.join();
  destroyer.join();
  writer->reset();
  target = open_group(*engine_, 2);
  EXPECT_EQ(target->applied_index(), LogIndex(0));
}

// Power fails before each single change that a restore makes to the disk.
TEST_F(RocksTest, Restore_PowerLostAtEveryChange_LeavesOldOrNewNeverAMixture) {
  machine_ = open_group(*engine_, 1);
  fill(*machine_, 150);
  const testing::Snapshot snapshot = take_snapshot(*machine_, 4'096);
  const testing::Contents after = contents_of(*machine_);
  bool done = false;
  for (uint64_t change = 1; !done; ++change) {
    ASSERT_LT(change, 500u);
    machine_ = open_group(*engine_, 2);
    run(*engine_, *machine_, {encode_put("a", "old"), encode_put(key(5), "old")});
    ASSERT_TRUE(engine_->flush().is_ok());
    run(*engine_, *machine_, {encode_put("z", "old")});
    const testing::Contents before = contents_of(*machine_);

    disk_->lose_power_after(change);
    done = restore(*machine_, snapshot).is_ok() && !disk_->power_lost();
    crash(change % 3);
    machine_ = open_group(*engine_, 2);
    const uint64_t index = machine_->applied_index().value;
    if (index == 150) {
      EXPECT_EQ(contents_of(*machine_), after) << change;
    } else if (index == 3) {
      EXPECT_EQ(contents_of(*machine_), before) << change;
    } else {
      EXPECT_EQ(index, 2u) << change;
      EXPECT_EQ(contents_of(*machine_).size(), 2u) << change;
    }
    EXPECT_TRUE(!done || index == 150) << change;
    EXPECT_TRUE(std::filesystem::is_empty(dir_.path() + "/staging"));
    machine_.reset();
    ASSERT_TRUE(engine_->destroy(GroupId(2)).is_ok());
  }
  EXPECT_GT(CoverageMark::hits_of("kv: staged file of a crashed restore removed"), 0u);
}

TEST_F(RocksTest, Destroy_PowerLostAtEveryChange_LeavesAllOrNothing) {
  bool done = false;
  for (uint64_t change = 1; !done; ++change) {
    ASSERT_LT(change, 500u);
    machine_ = open_group(*engine_, 2);
    run(*engine_, *machine_, {encode_put("a", "old"), encode_put("b", "old")});
    ASSERT_TRUE(engine_->flush().is_ok());
    const testing::Contents before = contents_of(*machine_);
    machine_.reset();
    disk_->lose_power_after(change);
    done = engine_->destroy(GroupId(2)).is_ok() && !disk_->power_lost();
    crash(change % 3);
    machine_ = open_group(*engine_, 2);
    if (machine_->applied_index() == LogIndex(0)) {
      EXPECT_THAT(contents_of(*machine_), IsEmpty()) << change;
    } else {
      EXPECT_FALSE(done) << change;
      EXPECT_EQ(machine_->applied_index(), LogIndex(2)) << change;
      EXPECT_EQ(contents_of(*machine_), before) << change;
    }
    machine_.reset();
    ASSERT_TRUE(engine_->destroy(GroupId(2)).is_ok());
  }
}

// The new state is stored elsewhere. While it replaces the old one, only the database knows where
// to look.
TEST_F(RocksTest, Read_WhileAnotherStateTakesThePlace_IsOfTheOldOne) {
  machine_ = open_group(*engine_, 1);
  fill(*machine_, 50);
  const testing::Snapshot snapshot = take_snapshot(*machine_, 4'096);
  auto target = open_group(*engine_, 2);
  run(*engine_, *target, {encode_put("old", "1")});
  auto writer = target->restore(snapshot.index, snapshot.term);
  ASSERT_TRUE(writer.is_ok());
  for (const std::string& chunk : snapshot.chunks) ASSERT_TRUE((*writer)->append(chunk).is_ok());
  disk_->hold_tables(true);
  std::thread installer([&] { EXPECT_TRUE((*writer)->finish().is_ok()); });
  disk_->wait_for_held_table();
  EXPECT_TRUE(target->get("old")->has_value());
  EXPECT_FALSE(target->get(key(7))->has_value());
  EXPECT_EQ(contents_of(*target), (testing::Contents{{"old", {"1", 1}}}));
  disk_->hold_tables(false);
  installer.join();
  EXPECT_FALSE(target->get("old")->has_value());
  EXPECT_TRUE(target->get(key(7))->has_value());
  EXPECT_GT(CoverageMark::hits_of("kv: read while another state takes the place"), 0u);
}

// One thread reads a snapshot, another installs snapshots of other replicas, and the worker
// continues meanwhile.
TEST_F(RocksTest, SnapshotsAndRestoresOnOtherThreads_WorkerGoesOn_AllAreConsistent) {
  machine_ = open_group(*engine_, 1);
  auto target = open_group(*engine_, 2);
  fill(*machine_, 300);
  const testing::Snapshot snapshot = take_snapshot(*machine_, 4'096);
  const uint64_t hash = hash_of(*machine_);
  auto reader = machine_->snapshot();
  ASSERT_TRUE(reader.is_ok());
  std::atomic<bool> stop = false;
  std::thread other([&] {
    EXPECT_TRUE(restore(*target, snapshot).is_ok());
    const testing::Snapshot streamed{snapshot.index, snapshot.term,
                                     testing::chunks_of(**reader, 1'000)};
    EXPECT_TRUE(restore(*target, streamed).is_ok());
    const auto view = machine_->reader();
    for (int i = 0; i < 100; ++i) EXPECT_TRUE(view->get(key(i)).is_ok());
    EXPECT_TRUE(restore(*target, snapshot).is_ok());
    stop = true;
  });
  // The key exists in both the old and the new state of the target, from the first restore on.
  std::thread watcher([&, view = target->reader()] {
    bool seen = false;
    while (!stop) {
      const auto value = view->get(key(0));
      ASSERT_TRUE(value.is_ok());
      EXPECT_TRUE(!seen || value->has_value());
      seen = value->has_value();
    }
  });
  while (!stop) {
    fill(*machine_, 20);
    (void)machine_->durable_index();
  }
  other.join();
  watcher.join();
  EXPECT_EQ(hash_of(*target), hash);
}

}  // namespace
}  // namespace multiraft::kv
