// The limit for the old values that one entry saves, in both engines.

#include <gtest/gtest.h>

#include <deque>
#include <string>
#include <vector>

#include "kv/pins/pin_command.h"
#include "kv/pins/pin_sink.h"
#include "kv/testing/keyspace_ranges.h"
#include "kv/txn/backup_reader.h"
#include "kv/txn/step.h"

namespace multiraft::kv {
namespace {

/// Ten keys, "a0" to "a9", with values of which four fit into the limit.
class SavingLimitTest : public ::testing::TestWithParam<testing::EngineKind>, public PinSink {
 protected:
  static constexpr uint32_t kLimitBytes = 4'500;

  SavingLimitTest() {
    for (int i = 0; i < 10; ++i) {
      ranges_.run("a", encode_put(key(i), std::string(1'000, 'v'), {.ttl_seconds = 1}));
    }
  }
  void on_dropped(GroupId /*group*/, const Pin& pin) override { dropped_.push_back(pin.id); }

  static std::string key(int i) { return "a" + std::to_string(i); }
  void add(const Pin& pin, uint32_t limit_bytes = kLimitBytes) {
    const PinCommand command{PinCommand::Action::kAdd, pin, {}, limit_bytes};
    ASSERT_EQ(ranges_.run(pin.start, encode_pin_command(command)).code, ResultCode::kApplied);
  }
  Transaction replacing(int count) {
    Transaction batch;
    for (int i = 0; i < count; ++i) {
      batch.then.push_back({Operation::Kind::kPut, keys_.emplace_back(key(i)), "new"});
    }
    return batch;
  }
  size_t pins(std::string_view at = "a") const {
    return ranges_.descriptor(at).pins.parts().size();
  }
  uint64_t keys_left() const { return ranges_["a"].scan({.count_only = true})->count; }

  std::deque<std::string> keys_;
  std::vector<uint64_t> dropped_;
  testing::KeyspaceRanges ranges_{GetParam(), {.pins = this}};
};

INSTANTIATE_TEST_SUITE_P(, SavingLimitTest,
                         ::testing::Values(testing::EngineKind::kRocks,
                                           testing::EngineKind::kMemory));

TEST(SavingLimit, Encodings_AreFixed) {
  using std::string_view_literals::operator""sv;
  const PinCommand add{PinCommand::Action::kAdd, {Pin::Kind::kFeed, 1}};
  const SharedBytes bytes = with_saving_limit(add);
  EXPECT_EQ(bytes.view(),
            "\1\x26\2\0\1\1\1\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0"
            "\0\0\0\0\0\0\0\0\0\4"sv);
  EXPECT_EQ(decode_pin_command(bytes)->saving_limit_bytes, kSavingLimitBytes);
  EXPECT_EQ(version_needed(bytes), 6U);
  EXPECT_EQ(version_needed(encode_pin_command(add)), 5U);
  EXPECT_FALSE(takes_time(bytes));
  for (size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_FALSE(decode_pin_command(bytes.view().substr(0, size)));
  }

  const RangeDescriptor limited{.saving_limit_bytes = 0x0102};
  std::string with;
  std::string without;
  encode_descriptor(limited, with);
  encode_descriptor(descriptor_for_backup(limited), without);
  EXPECT_EQ(with, std::string("\x83\2\1\0\0"sv) + without);
}

TEST_P(SavingLimitTest, EntriesWithinTheLimit_KeepThePin_EvenIfAppliedTogether) {
  add({Pin::Kind::kFeed, 1});
  const SharedBytes others = encode_transaction(
      {{}, {{Operation::Kind::kDelete, "a8"}, {Operation::Kind::kDelete, "a9"}}, {}});
  testing::run(*ranges_.engine, ranges_["a"], {encode_transaction(replacing(4)), others});
  EXPECT_EQ(pins(), 1U);
  EXPECT_TRUE(dropped_.empty());
}

TEST_P(SavingLimitTest, EntryBeyondTheLimit_IsApplied_AndDropsOnlyThePinsOfItsKeys) {
  add({Pin::Kind::kFeed, 1});
  add({.kind = Pin::Kind::kOpenSnapshot, .id = 2, .start = "a", .end = "b"});
  add({.kind = Pin::Kind::kFeed, .id = 3, .start = "b"});
  EXPECT_EQ(ranges_.run("a", encode_transaction(replacing(10))).code, ResultCode::kApplied);
  EXPECT_EQ((*ranges_["a"].get("a9"))->value.view(), "new");
  EXPECT_EQ(dropped_, (std::vector<uint64_t>{2, 1}));
  ranges_.restart();
  ASSERT_EQ(pins(), 1U);
  EXPECT_EQ(ranges_.descriptor("a").pins.parts().front().id, 3U);
  EXPECT_EQ(ranges_["a"].reader()->inspect_history("")->garbage.size(), 4U);
}

TEST_P(SavingLimitTest, CommitOfATransactionAcrossRanges_CountsToo) {
  add({Pin::Kind::kFeed, 1});
  TxnId id{"a0", {}};
  id.begun =
      ranges_.run("a", encode_step({.kind = Step::Kind::kBegin, .id = id, .part = replacing(10)}))
          .revision;
  EXPECT_EQ(pins(), 1U);
  const Decision decision{true, {{"a", "b", id.begun}}};
  ranges_.run("a", encode_step({.kind = Step::Kind::kCommit, .id = id, .decision = decision}));
  EXPECT_EQ(pins(), 0U);
  EXPECT_EQ((*ranges_["a"].get("a9"))->value.view(), "new");
}

// Replicas of 0.4.0 may apply the same entry.
TEST_P(SavingLimitTest, RangeWithoutALimit_SavesEverything) {
  add({Pin::Kind::kFeed, 1}, 0);
  ranges_.run("a", encode_transaction(replacing(10)));
  EXPECT_GT(ranges_["a"].reader()->inspect_history("")->kept_bytes, 10'000U);
}

TEST_P(SavingLimitTest, Deletion_ProceedsInPieces_AndKeepsThePin) {
  add({Pin::Kind::kFeed, 1});
  const Outcome first = ranges_.run("a", encode_delete_range("a", "b"));
  ASSERT_EQ(first.results.size(), 1U);
  EXPECT_EQ(first.results.front().value.view(), "a5");
  EXPECT_EQ(keys_left(), 5U);
  EXPECT_TRUE(ranges_.run("a", encode_delete_range("a5", "b")).results.empty());
  EXPECT_EQ(keys_left(), 0U);
  EXPECT_EQ(pins(), 1U);
}

TEST_P(SavingLimitTest, Expiry_ProceedsInPieces_AndKeepsThePin) {
  add({Pin::Kind::kFeed, 1});
  std::vector<ExpiringKey> expiring(10, {WallTime(2'000), {}});
  for (int i = 0; ExpiringKey & each : expiring) each.key = keys_.emplace_back(key(i++));
  for (const uint64_t left : {5U, 0U}) {
    ranges_.run("a", encode_expire(expiring), WallTime(3'000));
    EXPECT_EQ(keys_left(), left);
  }
  EXPECT_EQ(pins(), 1U);
}

TEST_P(SavingLimitTest, Limit_SurvivesSplitsMergesMovesAndRestarts) {
  add({Pin::Kind::kFeed, 1});
  ranges_.split("a");
  ranges_.move("a");
  ranges_.restart();
  EXPECT_EQ(ranges_.descriptor("a").saving_limit_bytes, kLimitBytes);
  add({.kind = Pin::Kind::kFeed, .id = 1, .start = "a"}, kLimitBytes + 1);
  ranges_.merge("a");
  EXPECT_EQ(ranges_.descriptor("").saving_limit_bytes, kLimitBytes + 1);
  ASSERT_EQ(pins(), 2U);
  ranges_.run("a", encode_transaction(replacing(5)));
  EXPECT_EQ(pins(), 0U) << "all parts of the feed are dropped";
}

// Large values are kept in memory only where the transaction needs them.
TEST_P(SavingLimitTest, LargeValue_ThatIsFirstComparedByExistence_IsStillReadWhole) {
  const std::string value(1'000, 'v');
  const Transaction transaction{{{Compare::Kind::kExists, "a0"}, {Compare::Kind::kExists, "a1"}},
                                {{Operation::Kind::kGet, "a0"}, {Operation::Kind::kDelete, "a1"}},
                                {}};
  EXPECT_EQ(ranges_.run("a", encode_transaction(transaction)).results.at(0).value.view(), value);
  for (const std::string& expected : {std::string(), value.substr(1), value}) {
    const Transaction compared{{{Compare::Kind::kExists, "a0"},
                                {.kind = Compare::Kind::kValue, .key = "a0", .value = expected}},
                               {},
                               {}};
    EXPECT_EQ(ranges_.run("a", encode_transaction(compared)).succeeded, expected == value);
  }
}

}  // namespace
}  // namespace multiraft::kv
