// Which idempotency keys a range forgets after merges, and that all replicas forget the same.

#include "kv/idempotency.h"

#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

#include "base/range_groups.h"
#include "kv/memory/idempotency_table.h"
#include "kv/range_merge.h"
#include "kv/testing/snapshots.h"

namespace multiraft::kv {
namespace {

using testing::EngineKind;

constexpr GroupId kLower = kFirstRangeGroup;
constexpr GroupId kUpper{kLower.value + 1};
constexpr GroupId kThird{kLower.value + 2};
constexpr ReplicaId kMember = ReplicaId::make(NodeId(1), 7);
constexpr size_t kKeysMax = limits::kIdempotencyKeysMax;

SharedBytes keyed(std::string_view key, std::string_view token) {
  return encode_put(key, "v", {{}, 0, token});
}

/// Two replicas of each range. One keeps its tables in memory. The other is RocksDB, and gets a
/// snapshot before every step, so that it has to build them again.
class MergedKeys : public ::testing::Test {
 protected:
  struct Node {
    std::unique_ptr<KvEngine> engine;
    std::map<GroupId, std::unique_ptr<KvStateMachine>> open{};
  };

  void SetUp() override {
    for (const EngineKind kind : {EngineKind::kMemory, EngineKind::kRocks}) {
      nodes_.push_back({testing::make_engine(kind, directory_.path(), disk_)});
      nodes_.back().open[kLower] = testing::open_group(*nodes_.back().engine, kLower.value);
    }
    run(kLower, {encode_claim("", "")});
    split(kLower, "m", kUpper);
  }

  uint64_t version(GroupId id) { return nodes_[0].open[id]->reader()->descriptor().version; }

  Outcome run(GroupId id, const std::vector<SharedBytes>& commands) {
    now_ = now_ + 1;
    KvStateMachine& rebuilt = *nodes_[1].open[id];
    if (rebuilt.applied_index()) {
      EXPECT_TRUE(testing::restore(rebuilt, testing::take_snapshot(rebuilt, 1 << 20)).is_ok());
    }
    std::vector<std::vector<Outcome>> outcomes;
    for (Node& node : nodes_) {
      outcomes.push_back(testing::outcomes_of(*node.open[id], commands, now_));
      EXPECT_TRUE(testing::commit(*node.engine).is_ok());
    }
    EXPECT_TRUE(outcomes[0] == outcomes[1]);
    EXPECT_EQ(testing::hash_of(*nodes_[0].open[id]), testing::hash_of(rebuilt));
    return outcomes[0].back();
  }

  /// Executes requests with new idempotency keys.
  void fill(GroupId id, std::string_view key, size_t count) {
    std::vector<SharedBytes> commands;
    for (size_t i = 0; i < count; ++i) commands.push_back(keyed(key, std::to_string(tokens_++)));
    run(id, commands);
  }

  void split(GroupId id, std::string_view key, GroupId child) {
    const SplitRange order{version(id), key, {child, {kMember}, {}}};
    for (Node& node : nodes_) {
      ASSERT_EQ(testing::split(*node.engine, *node.open[id], order, kMember), ResultCode::kApplied);
      node.open[child] = testing::open_group(*node.engine, child.value);
    }
  }

  void merge(bool keeping = true) {
    MergeStep step{kLower, kUpper, version(kLower), version(kUpper)};
    run(kUpper, {encode_merge_step(CommandKind::kFreeze, step)});
    step.voters = {kMember};
    const SharedBytes absorb =
        keeping ? encode_keeping_absorb(step) : encode_merge_step(CommandKind::kAbsorb, step);
    ASSERT_EQ(version_needed(absorb), keeping ? 3U : 2U);
    ASSERT_EQ(run(kLower, {absorb}).code, ResultCode::kApplied);
  }

  testing::TempDir directory_;
  testing::FaultyDisk disk_;
  std::vector<Node> nodes_;
  WallTime now_{1'000};
  size_t tokens_ = 0;
};

TEST_F(MergedKeys, KeyOfTheQuietRange_StaysUntilTheMergedOneIsFullOfItsOwn) {
  run(kUpper, {keyed("z", "quiet")});
  fill(kLower, "a", kKeysMax);
  merge();
  fill(kLower, "a", kKeysMax);
  EXPECT_TRUE(run(kLower, {keyed("z", "quiet"), keyed("a", "0")}).replayed);
  EXPECT_TRUE(run(kLower, {keyed("z", "quiet")}).replayed);
  fill(kLower, "a", 1);
  EXPECT_FALSE(run(kLower, {keyed("z", "quiet")}).replayed);
}

TEST_F(MergedKeys, SplitAfterTheMerge_ForgetsNothingEither) {
  run(kUpper, {keyed("z", "quiet")});
  fill(kLower, "c", kKeysMax);
  merge();
  split(kLower, "b", kThird);
  fill(kThird, "c", 100);
  EXPECT_TRUE(run(kThird, {keyed("z", "quiet")}).replayed);
}

TEST_F(MergedKeys, InheritedKeys_GoAfterTheirHour_WhateverTheirRevisions) {
  fill(kLower, "a", 20);
  run(kLower, {keyed("a", "early")});
  now_ = now_ + 60'000;
  run(kUpper, {keyed("z", "late")});
  merge();
  now_ = now_ + (uint64_t{1'000} * limits::kIdempotencySeconds - 30'000);
  EXPECT_TRUE(run(kLower, {keyed("z", "late")}).replayed);
  EXPECT_FALSE(run(kLower, {keyed("a", "early")}).replayed);
}

/// Programs of cluster version 2 may apply the same log.
TEST_F(MergedKeys, PlainAbsorb_KeepsThoseWithTheHighestRevisions) {
  run(kUpper, {keyed("z", "quiet")});
  fill(kLower, "a", kKeysMax + 10);
  merge(/*keeping=*/false);
  fill(kLower, "a", 1);
  EXPECT_FALSE(run(kLower, {keyed("z", "quiet")}).replayed);
}

TEST_F(MergedKeys, RequestWithTheTokenOfTheMark_CannotReplaceIt) {
  merge();
  split(kLower, "b", kThird);
  EXPECT_EQ(run(kThird, {keyed("b", "\xff merge mark")}).code, ResultCode::kOtherRequest);
}

TEST(IdempotencyIndex, ManyMerges_HaveALimitToo) {
  RememberedRequest inherited = RememberedRequest::of("t", 1, Revision(1), {WallTime(1), 0, {}});
  inherited.is_inherited = true;
  std::atomic<uint64_t> surplus_bytes = 0;
  IdempotencyTable table(std::vector(IdempotencyIndex::kMergedKeysMax, inherited), Revision(2),
                         surplus_bytes);
  EXPECT_TRUE(table.displaced_by(9));
  ASSERT_TRUE(table.drop_oldest().is_ok());
  EXPECT_FALSE(table.displaced_by(9));
}

TEST(IdempotencyIndex, TokenWhoseRowsAreNotCommitted_IsFound) {
  const testing::TempDir directory;
  RocksOptions options = testing::small_rocks(directory.path());
  options.idempotency_bytes = 0;
  const auto engine = make_rocksdb_engine(options);
  ASSERT_TRUE(engine.is_ok());
  const auto one = testing::open_group(**engine, 1);
  const auto other = testing::open_group(**engine, 2);
  for (const char* token : {"first", "second", "third"}) {
    for (const bool is_repeated : {false, true, true}) {
      for (KvStateMachine* group : {one.get(), other.get()}) {
        EXPECT_EQ(testing::outcomes_of(*group, {keyed("k", token)})[0].replayed, is_repeated);
      }
      if (is_repeated) {
        ASSERT_TRUE(testing::commit(**engine).is_ok());
      }
    }
  }
}

}  // namespace
}  // namespace multiraft::kv
