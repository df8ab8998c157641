// Groups that are ranges: which keys they own and how they are split, in both engines.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <tuple>
#include <vector>

#include "base/range_groups.h"
#include "kv/refill.h"
#include "kv/stored_value.h"
#include "kv/testing/rocks_fixture.h"
#include "kv/testing/snapshots.h"

namespace multiraft::kv {
namespace {

using testing::Contents;
using ::testing::ElementsAre;
using testing::EngineKind;

constexpr uint64_t kParent = kFirstRangeGroup.value;
constexpr GroupId kChild{kParent + 1};
constexpr GroupId kGrandchild{kParent + 2};
constexpr ReplicaId kNewborn = ReplicaId::make(NodeId(1), 7);

class RangesTest : public ::testing::TestWithParam<EngineKind> {
 protected:
  void SetUp() override {
    engine_ = testing::make_engine(GetParam(), directory_.path(), disk_);
    machine_ = testing::open_group(*engine_, kParent);
  }
  std::vector<ResultCode> run(const std::vector<SharedBytes>& commands) {
    return testing::run(*engine_, *machine_, commands);
  }
  /// Splits machine_ at this key. `newborn` receives the upper part.
  ResultCode split(std::string_view key, GroupId child, ReplicaId newborn = kNewborn) {
    const uint64_t version = machine_->reader()->descriptor().version;
    return testing::split(*engine_, *machine_, {version, key, {child, {kNewborn}, {}}}, newborn);
  }
  StatusCode code_of_get(std::string_view key) { return machine_->get(key).status().code(); }
  StatusCode code_of_scan(std::string_view start, std::string_view end) {
    return machine_->scan({.start = start, .end = end}).status().code();
  }

  testing::TempDir directory_;
  testing::FaultyDisk disk_;
  std::unique_ptr<KvEngine> engine_;
  std::unique_ptr<KvStateMachine> machine_;
};

INSTANTIATE_TEST_SUITE_P(, RangesTest, ::testing::Values(EngineKind::kRocks, EngineKind::kMemory),
                         [](const auto& engine) {
                           return engine.param == EngineKind::kRocks ? "Rocks" : "Memory";
                         });

TEST_P(RangesTest, NewRange_UntilItsClaim_OwnsNothing) {
  EXPECT_EQ(machine_->reader()->descriptor().version, 0u);
  EXPECT_THAT(run({encode_put("a", "1")}), ElementsAre(ResultCode::kNotInRange));
  EXPECT_EQ(code_of_get("a"), StatusCode::kConflict);
  EXPECT_EQ(code_of_scan("", ""), StatusCode::kConflict);
  EXPECT_THAT(run({encode_claim("", ""), encode_put("a", "1")}),
              ElementsAre(ResultCode::kApplied, ResultCode::kApplied));
  EXPECT_EQ(machine_->reader()->descriptor().version, 1u);
  EXPECT_EQ((*machine_->get("a"))->value.view(), "1");
}

TEST_P(RangesTest, Refill_IsHiddenUntilTheClaim_AndRefusedAfterIt) {
  const std::string stored = std::string(ValueHead(Revision(9), WallTime(5)).view()) + "old";
  const Load load{Revision(10), {{"c", stored}}};
  EXPECT_THAT(run({encode_load(load), with_stamp(encode_load(load), {})}),
              ::testing::Each(ResultCode::kNotInRange));
  EXPECT_THAT(run({encode_refill(load), encode_refill(load)}),
              ::testing::Each(ResultCode::kApplied));
  EXPECT_EQ(code_of_get("c"), StatusCode::kConflict);
  EXPECT_TRUE(machine_->reader()->expired(WallTime(10'000), 10)->empty());
  ASSERT_TRUE(testing::restore(*machine_, testing::take_snapshot(*machine_)).is_ok());

  run({encode_claim("b", "d")});
  EXPECT_EQ(machine_->reader()->expired(WallTime(10'000), 10)->size(), 1u);
  EXPECT_THAT(run({encode_delete("c"), encode_refill(load)}),
              ElementsAre(ResultCode::kApplied, ResultCode::kNotInRange));
}

TEST_P(RangesTest, Claim_Again_ChangesNothing) {
  EXPECT_THAT(run({encode_claim("b", "d"), encode_claim("b", "d"), encode_claim("b", "e")}),
              ElementsAre(ResultCode::kApplied, ResultCode::kApplied, ResultCode::kStaleRange));
  const RangeDescriptor descriptor = machine_->reader()->descriptor();
  EXPECT_EQ(descriptor.version, 1u);
  EXPECT_EQ(descriptor.start, "b");
  EXPECT_EQ(descriptor.end, "d");
}

TEST_P(RangesTest, Claim_OfAnExplicitGroup_IsRefused) {
  const auto explicit_group = testing::open_group(*engine_, 1);
  EXPECT_THAT(testing::run(*engine_, *explicit_group, {encode_claim("b", "d")}),
              ElementsAre(ResultCode::kStaleRange));
  EXPECT_THAT(testing::run(*engine_, *explicit_group, {encode_put("x", "1")}),
              ElementsAre(ResultCode::kApplied));
}

TEST_P(RangesTest, Command_WithAKeyOfAnotherRange_ChangesNothing) {
  run({encode_claim("b", "d"), encode_put("c", "1")});
  Transaction transaction;
  transaction.then = {{Operation::Kind::kPut, "c", "2"}, {Operation::Kind::kGet, "d"}};
  Transaction compares;
  compares.compares = {{Compare::Kind::kExists, "a"}};
  const std::vector<SharedBytes> refused{encode_put("a", ""),
                                         encode_put("d", ""),
                                         encode_delete("a"),
                                         encode_delete_range("b", ""),
                                         encode_delete_range("a", "c"),
                                         encode_delete_range("c", "dd"),
                                         encode_transaction(compares),
                                         encode_transaction(transaction),
                                         encode_put("d", "", {{}, 0, "token"}),
                                         encode_expire({{WallTime(1), "c"}, {WallTime(1), "e"}})};
  EXPECT_THAT(run(refused), ::testing::Each(ResultCode::kNotInRange));
  EXPECT_EQ((*machine_->get("c"))->value.view(), "1");
  EXPECT_THAT(run({encode_delete_range("b", "d")}), ElementsAre(ResultCode::kApplied));
  EXPECT_FALSE((*machine_->get("c")).has_value());
}

// Such a command changes no key, but its record would lie among the rows of a neighbour.
TEST_P(RangesTest, Command_ThatWouldBeRememberedOutsideTheRange_IsRefused) {
  run({encode_claim("b", "d")});
  Transaction empty;
  empty.token = "one";
  EXPECT_THAT(run({encode_transaction(empty), encode_delete_range("x", "c", "two")}),
              ::testing::Each(ResultCode::kNotInRange));
}

TEST_P(RangesTest, Reads_OfWhatIsNotOwned_SaySo) {
  run({encode_claim("b", "d"), encode_put("c", "1")});
  EXPECT_EQ(code_of_get("a"), StatusCode::kConflict);
  EXPECT_EQ(code_of_get("d"), StatusCode::kConflict);
  EXPECT_EQ(code_of_get("b"), StatusCode::kOk);
  EXPECT_EQ(code_of_scan("b", "d"), StatusCode::kOk);
  EXPECT_EQ(code_of_scan("b", ""), StatusCode::kConflict);
  EXPECT_EQ(code_of_scan("a", "c"), StatusCode::kConflict);
  Transaction transaction;
  transaction.then = {{Operation::Kind::kGet, "c"}};
  EXPECT_TRUE(machine_->reader()->read(transaction).is_ok());
  transaction.compares = {{Compare::Kind::kExists, "e"}};
  EXPECT_EQ(machine_->reader()->read(transaction).status().code(), StatusCode::kConflict);
}

// -- Splits.

Contents range_of(const KvStateMachine& machine) {
  const RangeDescriptor descriptor = machine.reader()->descriptor();
  Contents contents;
  const auto page = machine.scan({.start = descriptor.start, .end = descriptor.end});
  EXPECT_TRUE(page.is_ok()) << page.status().to_string();
  for (const KvItem& item : page->items) {
    contents[item.key] = {std::string(item.value.view()), item.revision.value};
  }
  return contents;
}

TEST_P(RangesTest, Split_GivesEachHalfItsKeys) {
  run({encode_claim("", ""), encode_put("a", "1"), encode_put("m", "2"), encode_put("z", "3")});
  EXPECT_EQ(split("m", kChild), ResultCode::kApplied);
  const auto child = testing::open_group(*engine_, kChild.value);
  EXPECT_EQ(range_of(*machine_), (Contents{{"a", {"1", 2}}}));
  EXPECT_EQ(range_of(*child), (Contents{{"m", {"2", 3}}, {"z", {"3", 4}}}));
  EXPECT_EQ(code_of_get("m"), StatusCode::kConflict);
  EXPECT_EQ(child->get("a").status().code(), StatusCode::kConflict);
  EXPECT_THAT(run({encode_put("z", "4")}), ElementsAre(ResultCode::kNotInRange));

  const RangeDescriptor left = machine_->reader()->descriptor();
  const RangeDescriptor right = child->reader()->descriptor();
  EXPECT_EQ(std::tie(left.version, left.start, left.end, left.last_child),
            std::make_tuple(2u, "", "m", kChild));
  EXPECT_EQ(std::tie(right.version, right.start, right.end, right.last_child),
            std::make_tuple(2u, "m", "", GroupId()));
}

TEST_P(RangesTest, CommandThatIsSentAgainAfterASplit_GetsItsFirstAnswer) {
  Transaction transaction;
  transaction.then = {{Operation::Kind::kPut, "a", "1"}, {Operation::Kind::kPut, "z", "1"}};
  transaction.token = "one";
  run({encode_claim("", ""), encode_transaction(transaction)});
  split("m", kChild);
  EXPECT_THAT(run({encode_transaction(transaction)}), ElementsAre(ResultCode::kApplied));
  transaction.token = "two";
  EXPECT_THAT(run({encode_transaction(transaction)}), ElementsAre(ResultCode::kNotInRange));
  EXPECT_EQ((*machine_->get("a"))->value.view(), "1");
}

TEST_P(RangesTest, Revisions_OfAKey_GrowAcrossSplits) {
  run({encode_claim("", "")});
  for (int i = 0; i < 20; ++i) run({encode_put("z", "old")});
  const Revision before = (*machine_->get("z"))->revision;
  split("m", kChild);
  const auto child = testing::open_group(*engine_, kChild.value);
  EXPECT_EQ(child->applied_index(), kOffspringIndex);
  testing::run(*engine_, *child, {encode_put("z", "new")});
  EXPECT_GT((*child->get("z"))->revision, before);
  EXPECT_GT((*child->get("z"))->revision, machine_->scan({.end = "m"})->revision);
}

TEST_P(RangesTest, Split_OfAnOtherVersionOrAtABorder_ChangesNothing) {
  run({encode_claim("b", "y"), encode_put("n", "1")});
  const auto refused = [&](uint64_t version, std::string_view key) {
    return testing::split(*engine_, *machine_, {version, key, {kChild, {kNewborn}, {}}}, kNewborn);
  };
  for (const char* key : {"a", "b", "y", "z"}) EXPECT_EQ(refused(1, key), ResultCode::kStaleRange);
  EXPECT_EQ(refused(2, "n"), ResultCode::kStaleRange);
  EXPECT_EQ(machine_->reader()->descriptor().version, 1u);
  EXPECT_EQ(machine_->applied_index(), LogIndex(7));
  EXPECT_EQ((*machine_->get("n"))->value.view(), "1");
  const auto child = testing::open_group(*engine_, kChild.value);
  EXPECT_EQ(child->applied_index(), LogIndex(0));
}

TEST_P(RangesTest, Split_WithoutAReplicaOfTheChild_DropsThatPart) {
  run({encode_claim("", ""), encode_put("a", "1"), encode_put("z", "3", {{}, 1, ""})});
  EXPECT_EQ(split("m", kChild, ReplicaId()), ResultCode::kApplied);
  EXPECT_EQ(range_of(*machine_), (Contents{{"a", {"1", 2}}}));
  EXPECT_TRUE(machine_->reader()->expired(WallTime(10'000), 10)->empty());
  const auto child = testing::open_group(*engine_, kChild.value);
  EXPECT_EQ(child->applied_index(), LogIndex(0));
}

TEST_P(RangesTest, ExpiringKeysAndExecutedRequests_GoWithTheirKeys) {
  const SharedBytes left = encode_put("a", "1", {{}, 1, "left"});
  const SharedBytes right = encode_put("z", "1", {{}, 1, "right"});
  run({encode_claim("", ""), left, right});
  split("m", kChild);
  const auto child = testing::open_group(*engine_, kChild.value);
  const auto expired = [](const KvStateMachine& machine) {
    std::vector<std::string> keys;
    const auto found = machine.reader()->expired(WallTime(10'000), 10);
    for (const ExpiredKey& key : *found) keys.push_back(key.key);
    return keys;
  };
  EXPECT_THAT(expired(*machine_), ElementsAre("a"));
  EXPECT_THAT(expired(*child), ElementsAre("z"));
  EXPECT_TRUE(testing::outcomes_of(*machine_, {left}).front().replayed);
  const std::vector<Outcome> again = testing::outcomes_of(
      *child,
      {right, encode_put("z", "2", {{}, 0, "left"}), encode_put("z", "3", {{}, 0, "right"})});
  EXPECT_TRUE(again[0].replayed);
  EXPECT_FALSE(again[1].replayed);
  EXPECT_EQ(again[1].code, ResultCode::kApplied) << "the token belongs to the other half";
  EXPECT_EQ(again[2].code, ResultCode::kOtherRequest);
  EXPECT_TRUE(testing::commit(*engine_).is_ok());
}

// A member that applies the split and one that gets a later snapshot must have equal states.
TEST_P(RangesTest, Halves_AreTheSameStateAsTheirSnapshots) {
  run({encode_claim("", ""), encode_put("a", "1", {{}, 1, "one"}), encode_put("m", "2"),
       encode_put("z", "3", {{}, 1, "two"})});
  split("m", kChild);
  const auto child = testing::open_group(*engine_, kChild.value);
  testing::run(*engine_, *child, {encode_put("n", "4")});
  for (KvStateMachine* half : {machine_.get(), child.get()}) {
    const testing::Snapshot snapshot = testing::take_snapshot(*half);
    for (const EngineKind kind : {EngineKind::kRocks, EngineKind::kMemory}) {
      testing::TempDir directory;
      testing::FaultyDisk disk;
      const auto other = testing::make_engine(kind, directory.path(), disk);
      const auto copy = testing::open_group(*other, kParent);
      ASSERT_TRUE(testing::restore(*copy, snapshot).is_ok());
      EXPECT_EQ(testing::hash_of(*copy), testing::hash_of(*half));
      EXPECT_EQ(copy->reader()->descriptor(), half->reader()->descriptor());
      EXPECT_EQ(range_of(*copy), range_of(*half));
    }
  }
}

TEST_P(RangesTest, SnapshotOfOneHalf_LeavesTheOtherAsItIs) {
  run({encode_claim("", ""), encode_put("a", "1", {{}, 1, "one"}),
       encode_put("z", "3", {{}, 1, "two"})});
  split("m", kChild);
  const auto child = testing::open_group(*engine_, kChild.value);
  const uint64_t hash = testing::hash_of(*child);
  const testing::Snapshot snapshot = testing::take_snapshot(*machine_);
  run({encode_put("b", "2", {{}, 1, "three"})});
  ASSERT_TRUE(testing::restore(*machine_, snapshot).is_ok());
  EXPECT_EQ(range_of(*machine_), (Contents{{"a", {"1", 2}}}));
  EXPECT_EQ(testing::hash_of(*child), hash);
  ASSERT_TRUE(testing::restore(*child, testing::take_snapshot(*child)).is_ok());
  EXPECT_EQ(testing::hash_of(*child), hash);
  EXPECT_EQ(range_of(*machine_), (Contents{{"a", {"1", 2}}}));
}

TEST_P(RangesTest, Destroy_OfAnyOfThem_LeavesTheOthers) {
  for (const size_t doomed : {0, 1, 2}) {
    run({encode_claim("", ""), encode_put("a", "1", {{}, 1, "one"}),
         encode_put("n", "2", {{}, 1, "two"}), encode_put("z", "3", {{}, 1, "three"})});
    split("t", kGrandchild);
    split("m", kChild);
    std::vector<std::unique_ptr<KvStateMachine>> ranges;
    ranges.push_back(std::move(machine_));
    ranges.push_back(testing::open_group(*engine_, kChild.value));
    ranges.push_back(testing::open_group(*engine_, kGrandchild.value));
    std::vector<uint64_t> hashes;
    for (const auto& range : ranges) hashes.push_back(testing::hash_of(*range));
    ranges[doomed].reset();
    ASSERT_TRUE(engine_->destroy(GroupId(kParent + doomed)).is_ok());
    for (size_t i = 0; i < ranges.size(); ++i) {
      if (i == doomed) continue;
      EXPECT_EQ(testing::hash_of(*ranges[i]), hashes[i]) << i << " " << doomed;
    }
    ranges.clear();
    for (size_t i = 0; i < 3; ++i) ASSERT_TRUE(engine_->destroy(GroupId(kParent + i)).is_ok());
    machine_ = testing::open_group(*engine_, kParent);
    EXPECT_EQ(machine_->applied_index(), LogIndex(0));
  }
}

TEST_P(RangesTest, SplitKey_HalvesTheRange) {
  run({encode_claim("", "")});
  EXPECT_FALSE(machine_->reader()->split_key()->has_value());
  run({encode_put("only", "1")});
  EXPECT_FALSE(machine_->reader()->split_key()->has_value());
  std::vector<SharedBytes> puts;
  for (int i = 0; i < 4'000; ++i) {
    puts.push_back(
        encode_put("key/" + std::to_string(10'000 + i) + "/tail", std::string(100, 'v')));
  }
  run(puts);
  const std::string key = machine_->reader()->split_key()->value();
  const uint64_t bytes = *machine_->reader()->approximate_bytes();
  EXPECT_GT(bytes, 20'000u);
  EXPECT_LT(key.size(), 12u) << key;
  const uint64_t before = machine_->scan({.end = key, .count_only = true})->count;
  EXPECT_GT(before, 1'000u) << key;
  EXPECT_LT(before, 3'000u) << key;
  EXPECT_EQ(split(key, kChild), ResultCode::kApplied);
  const auto child = testing::open_group(*engine_, kChild.value);
  EXPECT_LT(*machine_->reader()->approximate_bytes(), bytes);
  EXPECT_LT(*child->reader()->approximate_bytes(), bytes);
}

// RocksDB's own estimate for memtables depends on the random shape of a skip list, hence the
// rounds.
TEST_P(RangesTest, Size_CountsWhatIsNotFlushed) {
  constexpr uint64_t kKeys = 200;
  constexpr uint64_t kValueBytes = 200;
  for (uint64_t group = kParent + 1; group <= kParent + 40; ++group) {
    const auto range = testing::open_group(*engine_, group);
    testing::run(*engine_, *range, {encode_claim("", "")});
    for (uint64_t i = 0; i < kKeys; ++i) {
      testing::run(*engine_, *range,
                   {encode_put(std::to_string(1'000 + i), std::string(kValueBytes, 'v'))});
    }
    const uint64_t bytes = *range->reader()->approximate_bytes();
    EXPECT_GE(bytes, kKeys * kValueBytes);
    EXPECT_LE(bytes, kKeys * kValueBytes * 3 / 2);
    ASSERT_TRUE(engine_->flush().is_ok());
    EXPECT_LE(*range->reader()->approximate_bytes(), bytes) << "flushed rows count once";
  }
}

class RocksRangesTest : public testing::RocksTest {};

TEST_F(RocksRangesTest, Birth_IsRememberedUntilItIsForgotten) {
  machine_ = testing::open_group(*engine_, kParent);
  testing::run(*engine_, *machine_, {encode_claim("", ""), encode_put("z", "1")});
  const Offspring child{kChild, {kNewborn, ReplicaId::make(NodeId(2), 8)}, {ReplicaId(5)}};
  testing::split(*engine_, *machine_, {1, "m", child}, kNewborn);
  ASSERT_TRUE(engine_->flush().is_ok());
  crash();
  auto births = engine_->births();
  ASSERT_TRUE(births.is_ok());
  ASSERT_EQ(births->size(), 1u);
  EXPECT_EQ(births->front().group, child);
  EXPECT_EQ(births->front().replica, kNewborn);
  EXPECT_THAT(*engine_->groups(), ElementsAre(GroupId(kParent), kChild));
  engine_->forget_birth(kChild);
  ASSERT_TRUE(engine_->flush().is_ok());
  crash();
  EXPECT_TRUE(engine_->births()->empty());
  EXPECT_EQ((*testing::open_group(*engine_, kChild.value)->get("z"))->value.view(), "1");
}

// After a crash a tablet that several groups use must not be mistaken for that of a single group.
TEST_F(RocksRangesTest, SharedTablet_AfterARestart_IsStillShared) {
  machine_ = testing::open_group(*engine_, kParent);
  testing::run(*engine_, *machine_,
               {encode_claim("", ""), encode_put("a", "1"), encode_put("z", "1")});
  testing::split(*engine_, *machine_, {1, "m", {kChild, {kNewborn}, {}}}, kNewborn);
  ASSERT_TRUE(engine_->flush().is_ok());
  crash();
  ASSERT_TRUE(engine_->destroy(GroupId(kParent)).is_ok());
  const auto child = testing::open_group(*engine_, kChild.value);
  EXPECT_EQ(range_of(*child), (Contents{{"z", {"1", 3}}}));
}

}  // namespace
}  // namespace multiraft::kv
