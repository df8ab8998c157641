#include "kv/rocks/inline_responses.h"

#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <utility>

#include "base/small_limits.h"
#include "kv/rocks/rocks_verify.h"
#include "kv/testing/index_rows.h"
#include "kv/testing/keyspace_ranges.h"
#include "kv/testing/rocks_fixture.h"

namespace multiraft::kv {
namespace {

TEST(InlineResponse, Bytes_AreGolden_AndGiveTheRowBack) {
  using namespace std::string_literals;
  const Outcome outcome{ResultCode::kApplied, true, Revision(301)};
  const Execution execution{WallTime(2), 4, encode_outcome(outcome, LogIndex())};
  const std::string row = idempotency_row("k", "t");
  const RememberedRequest request = RememberedRequest::of(row, 1, Revision(300), execution);
  std::string packed;
  ASSERT_TRUE(pack_response(request, execution, packed));
  std::string page;
  encode_index_entry({request, false, 0, packed}, page);
  EXPECT_EQ(page, "\2\0\3k\0\0\x10\x09\x0d\xac\2\4\0\0\0\0\0\0\0\0\1\1\1t"s);

  IndexEntry entry = *decode_index_entry(page, 0, nullptr);
  std::string stored;
  ASSERT_TRUE(unpack_response(entry, stored));
  EXPECT_EQ(stored, std::string(ValueHead(Revision(300)).view()) + encode_execution(execution));
  entry.response.remove_suffix(1);
  EXPECT_FALSE(unpack_response(entry, stored));
}

/// Both engines get the same requests. The memory engine has a row for each.
class InlineResponses : public ::testing::Test {
 protected:
  static constexpr size_t kKeys = 100;

  static std::string key_of(size_t number) { return {static_cast<char>('a' + number * 7 % 26)}; }
  static Outcome send(testing::KeyspaceRanges& ranges, size_t number) {
    const std::string token = std::to_string(number);
    return ranges.run(key_of(number), encode_put(key_of(number), "v", {.token = token}));
  }
  void write(size_t count) {
    for (; count > 0; --count, ++written_)
      EXPECT_TRUE(send(rocks_, written_) == send(memory_, written_));
  }
  void upgrade_and_fill() {
    rocks_.upgrade();
    write(kKeys);
  }
  size_t rows() {
    return testing::rows_in_space(*rocks_.engine, static_cast<uint8_t>(Space::kIdempotency)).size();
  }
  uint64_t rows_written() { return testing::db_of(*rocks_.engine).GetLatestSequenceNumber(); }
  void expect_equal_states() {
    for (const std::string_view key : {"a", "z"}) {
      // With chunks of one byte, the cursor pauses after each row.
      EXPECT_EQ(testing::take_snapshot(rocks_[key], 1).chunks,
                testing::take_snapshot(memory_[key], 1).chunks);
    }
    for (size_t i = written_ - kKeys; i < written_; ++i) {
      const Outcome retry = send(rocks_, i);
      EXPECT_TRUE(retry.replayed && retry == send(memory_, i)) << i;
    }
  }

  size_t inline_bytes_max_ = SIZE_MAX;
  const SmallLimits limits_{[this](std::string_view name, size_t usual, size_t) -> size_t {
    if (name == "inline bytes") return inline_bytes_max_;
    if (name == "sorted inline rows") return 2'000;
    return name == "idempotency keys" ? kKeys : usual;
  }};
  testing::KeyspaceRanges memory_{testing::EngineKind::kMemory};
  testing::KeyspaceRanges rocks_{testing::EngineKind::kRocks, {}, 4U};
  size_t written_ = 0;
};

TEST_F(InlineResponses, Requests_HaveRows_OnlyWhileADowngradeIsPossible) {
  write(kKeys);
  EXPECT_EQ(rows(), kKeys);
  rocks_.upgrade();
  write(kKeys / 2);
  EXPECT_EQ(rows(), kKeys / 2);
  expect_equal_states();
  write(kKeys / 2);
  EXPECT_EQ(rows(), 0U);
  rocks_.restart();
  expect_equal_states();
}

TEST_F(InlineResponses, BeyondTheLimitOfTheGroup_GetRows) {
  inline_bytes_max_ = 1'000;
  upgrade_and_fill();
  EXPECT_GT(rows(), kKeys / 2);
  EXPECT_LT(rows(), kKeys);
  expect_equal_states();
}

TEST_F(InlineResponses, SplitAndMerge_WithoutThePool_KeepEveryResponse) {
  upgrade_and_fill();
  for (auto* ranges : {&rocks_, &memory_}) ranges->split("m");
  rocks_.restart();
  write(kKeys / 2);
  expect_equal_states();
  for (auto* ranges : {&rocks_, &memory_}) ranges->merge("m");
  rocks_.restart();
  expect_equal_states();
}

TEST_F(InlineResponses, SpillOnThePool_LeavesNoRowsForTheWorker) {
  upgrade_and_fill();
  testing::spill_task(rocks_["a"])();
  EXPECT_EQ(testing::hash_of(rocks_["a"]), testing::hash_of(memory_["a"]));
  const uint64_t before = rows_written();
  for (auto* ranges : {&rocks_, &memory_}) ranges->split("m");
  EXPECT_LT(rows_written() - before, 10U);
  expect_equal_states();
}

TEST_F(InlineResponses, SpillWithoutItsSplit_LeavesNoRowOfAForgottenRequest) {
  for (const bool restarts : {false, true}) {
    upgrade_and_fill();
    testing::spill_task(rocks_["a"])();
    if (restarts) rocks_.restart();
    ASSERT_EQ(rows(), kKeys);
    write(kKeys);
    EXPECT_EQ(rows(), 0U);
    expect_equal_states();
  }
}

TEST_F(InlineResponses, StepOfAMerge_SpillsOnlyIfItDiscardsTheIndex) {
  for (auto* ranges : {&rocks_, &memory_}) ranges->split("m");
  upgrade_and_fill();
  MergeStep step{rocks_.id_of("a"), rocks_.id_of("z"), rocks_.descriptor("a").version,
                 rocks_.descriptor("z").version};
  const auto spills = [&](std::string_view key, CommandKind kind) {
    const SharedBytes entry = encode_merge_step(kind, step);
    const Command command{rocks_[key].applied_index() + 1, Term(1), entry.view()};
    return rocks_[key].prefetch({&command, 1}).reads != nullptr;
  };
  EXPECT_FALSE(spills("a", CommandKind::kCancelMerge));
  EXPECT_FALSE(spills("z", CommandKind::kThaw));
  EXPECT_TRUE(spills("z", CommandKind::kFreeze));
  rocks_.run("z", encode_merge_step(CommandKind::kFreeze, step));
  step.voters = {ReplicaId::make(NodeId(1), 7)};
  EXPECT_TRUE(spills("a", CommandKind::kAbsorb));
}

TEST_F(InlineResponses, SpillThatComesLate_WritesNothing) {
  upgrade_and_fill();
  Task spill = testing::spill_task(rocks_["a"]);
  write(1);
  spill();
  EXPECT_EQ(rows(), 0U);
}

TEST_F(InlineResponses, PageThatIsLost_FailsTheHash_InsteadOfLeavingResponsesOut) {
  upgrade_and_fill();
  const TabletId tablet = tablet_of(testing::index_rows(*rocks_.engine).begin()->first);
  const std::string page(IndexKeys(tablet, kFirstRangeGroup).page(1));
  ASSERT_TRUE(testing::db_of(*rocks_.engine).Delete(unlogged(false), page).ok());
  EXPECT_EQ(rocks_["a"].hash().status().code(), StatusCode::kCorruption);
}

TEST_F(InlineResponses, HeadThatIsOutdatedOrMalformed_IsReported_InsteadOfBeingBuiltAgain) {
  upgrade_and_fill();
  const auto [key, outdated] = *testing::index_rows(*rocks_.engine).begin();
  write(1);
  for (const std::string& head : {outdated, outdated.substr(0, 5)}) {
    ASSERT_TRUE(testing::db_of(*rocks_.engine).Put(unlogged(false), key, head).ok());
    EXPECT_EQ(rocks_["a"].hash().status().code(), StatusCode::kCorruption);
  }
  ASSERT_TRUE(rocks_.engine->flush().is_ok());
  const Status verified = verify_rocks(testing::db_of(*rocks_.engine).GetName(), false).status();
  EXPECT_NE(verified.message().find("idempotency keys"), std::string::npos) << verified.to_string();
}

class DamagedIndex : public testing::RocksTest {
 protected:
  void SetUp() override {
    start();
    machine_ = testing::open_group(*engine_);
    for (int i = 0; i < 300; ++i) {
      testing::run(*engine_, *machine_, {encode_put("k", "v", {.token = key(i)})});
    }
    keys_.emplace(tablet_of(testing::index_rows(*engine_).begin()->first), GroupId(1));
    ASSERT_TRUE(verify().is_ok());
  }
  void lose(std::string_view row) {
    ASSERT_TRUE(testing::index_rows(*engine_).contains(std::string(row)));
    ASSERT_TRUE(testing::db_of(*engine_).Delete(unlogged(false), to_slice(row)).ok());
  }
  Status verify() {
    EXPECT_TRUE(testing::db_of(*engine_).Flush({}).ok());
    return verify_rocks(dir_.path(), /*every_byte=*/true).status();
  }

  const SmallLimits limits_{[](std::string_view name, size_t usual, size_t) -> size_t {
    return name == "tokens per table" ? 100 : usual;
  }};
  std::optional<IndexKeys> keys_;
};

TEST_F(DamagedIndex, LostPage_IsFoundByVerify_AndLoggedByWhoeverReadsTheState) {
  lose(keys_->page(1));
  EXPECT_NE(verify().message().find("repair -from_peers"), std::string::npos);
  EXPECT_FALSE(machine_->hash().is_ok());
  const std::lock_guard lock(warnings_mutex_);
  EXPECT_NE(warnings_.find("idempotency keys of group 1"), std::string::npos) << warnings_;
}

TEST_F(DamagedIndex, LostRowOfTheTable_IsFoundByVerify) {
  lose(keys_->table(0));
  EXPECT_EQ(verify().code(), StatusCode::kCorruption);
}

}  // namespace
}  // namespace multiraft::kv
