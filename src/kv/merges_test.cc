// Ranges that merge, in both engines. tests/model has the crashes.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

#include "base/prng.h"
#include "base/range_groups.h"
#include "kv/range_merge.h"
#include "kv/testing/snapshots.h"

namespace multiraft::kv {
namespace {

using ::testing::ElementsAre;
using testing::EngineKind;

constexpr GroupId kLeft = kFirstRangeGroup;
constexpr GroupId kRight{kLeft.value + 1};
constexpr ReplicaId kMember = ReplicaId::make(NodeId(1), 7);

/// The ranges of one node.
struct Ranges {
  explicit Ranges(EngineKind kind) : engine(testing::make_engine(kind, directory.path(), disk)) {
    open[kLeft] = testing::open_group(*engine, kLeft.value);
    run(kLeft, encode_claim("", ""));
  }
  KvStateMachine& operator[](GroupId id) { return *open.at(id); }
  RangeDescriptor descriptor(GroupId id) { return open.at(id)->reader()->descriptor(); }
  Outcome run(GroupId id, const SharedBytes& command) {
    Outcome outcome = testing::outcomes_of(*open.at(id), {command}).front();
    EXPECT_TRUE(testing::commit(*engine).is_ok());
    return outcome;
  }
  ResultCode step(CommandKind kind, MergeStep step) {
    if (kind == CommandKind::kAbsorb) step.voters = {kMember};
    const bool is_left = kind == CommandKind::kAbsorb || kind == CommandKind::kCancelMerge;
    return run(is_left ? step.left : step.right, encode_merge_step(kind, step)).code;
  }
  MergeStep plan(GroupId left, GroupId right) {
    return {left, right, descriptor(left).version, descriptor(right).version};
  }
  void split(GroupId id, std::string_view key, GroupId child) {
    const SplitRange order{descriptor(id).version, key, {child, {kMember}, {}}};
    ASSERT_EQ(testing::split(*engine, *open.at(id), order, kMember), ResultCode::kApplied);
    open[child] = testing::open_group(*engine, child.value);
  }
  void destroy(GroupId id) {
    open.erase(id);
    ASSERT_TRUE(engine->destroy(id).is_ok());
  }
  void merge(GroupId left, GroupId right) {
    const MergeStep merge = plan(left, right);
    ASSERT_EQ(step(CommandKind::kFreeze, merge), ResultCode::kApplied);
    ASSERT_EQ(step(CommandKind::kAbsorb, merge), ResultCode::kApplied);
    destroy(right);
  }
  /// Gives the range a tablet of its own, as a move does.
  void reinstall(GroupId id) {
    ASSERT_TRUE(testing::restore(*open.at(id), testing::take_snapshot(*open.at(id))).is_ok());
  }
  /// Page by page.
  std::vector<std::string> keys(GroupId id, bool reverse = false) {
    RangeDescriptor rest = descriptor(id);
    std::vector<std::string> found;
    for (;;) {
      const auto page = open.at(id)->scan(
          {.start = rest.start, .end = rest.end, .items_max = 3, .reverse = reverse});
      EXPECT_TRUE(page.is_ok()) << page.status().to_string();
      if (!page) return found;
      for (const KvItem& item : page->items) found.push_back(item.key);
      if (!page->next) return found;
      (reverse ? rest.end : rest.start) = *page->next;
    }
  }

  testing::TempDir directory;
  testing::FaultyDisk disk;
  std::unique_ptr<KvEngine> engine;
  std::map<GroupId, std::unique_ptr<KvStateMachine>> open;
};

class MergesTest : public ::testing::TestWithParam<EngineKind> {
 protected:
  void SetUp() override {
    for (const char* key : {"a", "m", "z"}) ranges_.run(kLeft, encode_put(key, "1"));
    ranges_.split(kLeft, "m", kRight);
    ranges_.reinstall(kRight);
    merge_ = ranges_.plan(kLeft, kRight);
  }
  ResultCode step(CommandKind kind) { return ranges_.step(kind, merge_); }

  Ranges ranges_{GetParam()};
  MergeStep merge_;
};

INSTANTIATE_TEST_SUITE_P(, MergesTest, ::testing::Values(EngineKind::kRocks, EngineKind::kMemory),
                         [](const auto& engine) {
                           return engine.param == EngineKind::kRocks ? "Rocks" : "Memory";
                         });

TEST_P(MergesTest, FrozenRange_ReadsAndWritesNothing) {
  ASSERT_EQ(step(CommandKind::kFreeze), ResultCode::kApplied);
  EXPECT_EQ(ranges_[kRight].get("m").status().code(), StatusCode::kConflict);
  EXPECT_EQ(ranges_[kRight].scan({.start = "m"}).status().code(), StatusCode::kConflict);
  for (const SharedBytes& command :
       {encode_put("m", "2"), encode_transaction({}), encode_load({Revision(900)})}) {
    EXPECT_EQ(ranges_.run(kRight, command).code, ResultCode::kNotInRange);
  }
  const SplitRange split{
      ranges_.descriptor(kRight).version, "t", {GroupId(kRight.value + 1), {kMember}, {}}};
  EXPECT_EQ(testing::split(*ranges_.engine, ranges_[kRight], split, kMember),
            ResultCode::kStaleRange);
}

TEST_P(MergesTest, Absorb_TakesAllKeys_WhichOutliveTheirFormerRange) {
  ranges_.merge(kLeft, kRight);
  EXPECT_THAT(ranges_.keys(kLeft), ElementsAre("a", "m", "z"));
  EXPECT_THAT(ranges_.keys(kLeft, true), ElementsAre("z", "m", "a"));
  EXPECT_EQ(ranges_[kLeft].scan({.count_only = true})->count, 3u);
  EXPECT_EQ(ranges_.descriptor(kLeft).version, 4u);
  EXPECT_EQ(ranges_[kLeft].reader()->extents(), GetParam() == EngineKind::kRocks ? 2u : 1u);
}

TEST_P(MergesTest, Revisions_AfterAMerge_AreAboveThoseOfBothRanges) {
  Revision last;
  for (int i = 0; i < 50; ++i) last = ranges_.run(kRight, encode_put("z", "2")).revision;
  ranges_.merge(kLeft, kRight);
  EXPECT_EQ((*ranges_[kLeft].get("z"))->revision, last);
  EXPECT_GT(ranges_.run(kLeft, encode_put("z", "3")).revision, last);
}

TEST_P(MergesTest, AbsorbAndCancel_ExcludeEachOther) {
  step(CommandKind::kFreeze);
  EXPECT_EQ(step(CommandKind::kCancelMerge), ResultCode::kApplied);
  EXPECT_EQ(step(CommandKind::kAbsorb), ResultCode::kStaleRange);
  EXPECT_EQ(step(CommandKind::kThaw), ResultCode::kApplied);
  EXPECT_THAT(ranges_.keys(kRight), ElementsAre("m", "z"));
  merge_ = ranges_.plan(kLeft, kRight);
  step(CommandKind::kFreeze);
  EXPECT_EQ(step(CommandKind::kAbsorb), ResultCode::kApplied);
  EXPECT_EQ(step(CommandKind::kCancelMerge), ResultCode::kStaleRange);
}

TEST_P(MergesTest, Freeze_AfterItsThaw_HasNoEffect) {
  EXPECT_EQ(step(CommandKind::kThaw), ResultCode::kApplied);
  EXPECT_EQ(step(CommandKind::kFreeze), ResultCode::kStaleRange);
}

TEST_P(MergesTest, Absorb_WaitsUntilTheRangeIsFrozenHere) {
  MergeStep absorb = merge_;
  absorb.voters = {kMember};
  const SharedBytes put = encode_put("a", "2");
  const SharedBytes entry = encode_merge_step(CommandKind::kAbsorb, absorb);
  const std::vector<Command> commands{{LogIndex(90), Term(1), put.view()},
                                      {LogIndex(91), Term(1), entry.view()},
                                      {LogIndex(92), Term(1), put.view()}};
  EXPECT_THAT(ranges_[kLeft].voters_assumed(entry.view()), ElementsAre(kMember));
  EXPECT_EQ(ranges_[kLeft].prefetch(commands).commands, 1u);
  EXPECT_EQ(ranges_[kLeft].prefetch(std::span(commands).subspan(1)).commands, 0u);
  step(CommandKind::kFreeze);
  EXPECT_EQ(ranges_[kLeft].prefetch(std::span(commands).subspan(1)).commands, 1u);
}

TEST_P(MergesTest, SnapshotOfTheFrozenRange_AfterTheAbsorb_LeavesTheRowsAlone) {
  step(CommandKind::kFreeze);
  ranges_.run(kRight, encode_checkpoint());
  const testing::Snapshot frozen = testing::take_snapshot(ranges_[kRight]);
  step(CommandKind::kAbsorb);
  ranges_.run(kLeft, encode_delete("m"));
  ASSERT_TRUE(testing::restore(ranges_[kRight], frozen).is_ok());
  EXPECT_THAT(ranges_.keys(kLeft), ElementsAre("a", "z"));
  ranges_.destroy(kRight);
  EXPECT_THAT(ranges_.keys(kLeft), ElementsAre("a", "z"));
}

TEST_P(MergesTest, SnapshotOfTheFrozenRange_WhileTheAbsorbIsPending_LeavesTheRowsAlone) {
  step(CommandKind::kFreeze);
  merge_.voters = {kMember};
  testing::apply(ranges_[kLeft], {encode_merge_step(CommandKind::kAbsorb, merge_)});
  ranges_.reinstall(kRight);
  ASSERT_TRUE(testing::commit(*ranges_.engine).is_ok());
  EXPECT_THAT(ranges_.keys(kLeft), ElementsAre("a", "m", "z"));
}

TEST_P(MergesTest, KeysThatExpire_AreFoundAfterAThaw_AndAfterAMerge) {
  const WallTime late(1'000'000);
  const auto due = [&](GroupId id) { return ranges_[id].reader()->expired(late, 9)->size(); };
  ranges_.run(kRight, encode_put("t", "1", {{}, 5}));
  step(CommandKind::kFreeze);
  EXPECT_EQ(due(kRight), 0u);
  step(CommandKind::kThaw);
  EXPECT_THAT(ranges_.engine->groups_with_expired(late), ElementsAre(kRight));
  ranges_.merge(kLeft, kRight);
  EXPECT_THAT(ranges_.engine->groups_with_expired(late), ElementsAre(kLeft));
  EXPECT_EQ(due(kLeft), 1u);
}

TEST_P(MergesTest, IdempotencyKey_ThatBothRangesKnow_AnswersBothRequests) {
  const SharedBytes lower = encode_put("b", "1", {{}, 0, "same"});
  const SharedBytes upper = encode_put("n", "1", {{}, 0, "same"});
  ranges_.run(kLeft, lower);
  ranges_.run(kRight, upper);
  ranges_.merge(kLeft, kRight);
  EXPECT_TRUE(ranges_.run(kLeft, lower).replayed);
  EXPECT_TRUE(ranges_.run(kLeft, upper).replayed);
}

TEST_P(MergesTest, SplitKey_OfAMergedRange_IsInTheMiddleOfAllItsRows) {
  Prng random(1);
  for (int i = 100; i < 500; ++i) {
    std::string value(1'000, ' ');
    for (char& c : value) c = static_cast<char>(random.next());
    ranges_.run(i < 200 ? kLeft : kRight,
                encode_put((i < 200 ? "c" : "p") + std::to_string(i), value));
  }
  ranges_.merge(kLeft, kRight);
  const std::string middle = ranges_[kLeft].reader()->split_key()->value();
  EXPECT_THAT(middle, ::testing::AllOf(::testing::Gt("p240"), ::testing::Lt("p360")));
  EXPECT_GT(*ranges_[kLeft].reader()->approximate_bytes(), 350'000u);
}

TEST(Merges, Step_HasItsDocumentedBytes_AndNoOthers) {
  using namespace std::string_literals;
  const MergeStep step{kLeft, kRight, 2, 3, {ReplicaId(9)}};
  const std::string bytes(encode_merge_step(CommandKind::kAbsorb, step).view());
  EXPECT_EQ(bytes,
            "\1\16\0\0"
            "\0\0\0\0\0\0\0\100"
            "\1\0\0\0\0\0\0\100"
            "\2\0\0\0\0\0\0\0"
            "\3\0\0\0\0\0\0\0"
            "\1\0\11\0\0\0\0\0\0\0"s);
  EXPECT_EQ(absorb_of(bytes), step);
  for (size_t size = 0; size < bytes.size(); ++size) EXPECT_FALSE(absorb_of(bytes.substr(0, size)));
  EXPECT_FALSE(absorb_of(bytes + '\0'));
}

// RocksDB keeps the rows of a range in several tablets, the memory engine in one map.
TEST(Merges, RandomSplitsMergesAndWrites_GiveEqualStatesInBothEngines) {
  for (uint64_t seed = 1; seed <= 6; ++seed) {
    SCOPED_TRACE(seed);
    Prng random(seed);
    Ranges rocks(EngineKind::kRocks);
    Ranges memory(EngineKind::kMemory);
    std::map<std::string, GroupId> owners{{"", kLeft}};
    GroupId newest = kLeft;
    for (int i = 0; i < 400 && !HasFailure(); ++i) {
      const std::string key{static_cast<char>('a' + random.below(8)),
                            static_cast<char>(random.below(3))};
      const auto next = owners.upper_bound(key);
      const GroupId id = std::prev(next)->second;
      const uint64_t action = random.below(20);
      const std::string token = random.chance(0.3) ? std::to_string(random.below(40)) : "";
      const WriteOptions options{
          {}, static_cast<uint32_t>(random.below(3) * random.below(9)), token};
      SharedBytes command = encode_put(key, std::to_string(i), options);
      if (action == 0 && !owners.contains(key)) {
        owners[key] = newest = GroupId(newest.value + 1);
        for (Ranges* each : {&rocks, &memory}) each->split(id, key, newest);
      } else if (action == 1 && next != owners.end()) {
        rocks.reinstall(next->second);
        for (Ranges* each : {&rocks, &memory}) each->merge(id, next->second);
        owners.erase(next);
      } else if (action == 2 && next != owners.end() && random.chance(0.3)) {
        for (Ranges* each : {&rocks, &memory}) each->merge(id, next->second);
        owners.erase(next);
      } else if (action == 3 && random.chance(0.3)) {
        rocks.reinstall(id);
      } else if (action == 4) {
        command = encode_delete_range(key, rocks.descriptor(id).end);
      } else if (action == 5) {
        command = encode_delete(key);
      }
      ASSERT_EQ(rocks.run(id, command), memory.run(id, command));
      for (const auto& [start, range] : owners) {
        ASSERT_EQ(testing::hash_of(rocks[range]), testing::hash_of(memory[range]));
      }
      ASSERT_EQ(rocks.keys(id, i % 2 == 0), memory.keys(id, i % 2 == 0));
      ASSERT_EQ(rocks[id].get(key).is_ok() && *rocks[id].get(key),
                memory[id].get(key).is_ok() && *memory[id].get(key));
    }
  }
}

}  // namespace
}  // namespace multiraft::kv
