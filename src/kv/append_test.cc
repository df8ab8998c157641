// Appends within a range and in decide steps, in both engines.

#include "kv/append.h"

#include <gtest/gtest.h>

#include <string>

#include "kv/testing/keyspace_ranges.h"
#include "kv/txn/step.h"

namespace multiraft::kv {
namespace {

class AppendTest : public ::testing::TestWithParam<testing::EngineKind> {
 protected:
  static constexpr WallTime kNow{5'000};

  Operation entry(std::string_view value = "v") const {
    return {Operation::Kind::kAppend, tail_, value};
  }
  Outcome run(const Transaction& transaction, WallTime now = kNow) {
    return ranges_.run(remembering_key(transaction), encode_transaction(transaction), now);
  }
  /// The new key, or the name of the refusal.
  std::string append(WallTime now = kNow) { return key_in(run({{}, {entry()}, {}}, now)); }
  static std::string key_in(const Outcome& outcome) {
    if (outcome.code == ResultCode::kApplied)
      return std::string(outcome.results.back().value.view());
    return std::string(result_code_name(static_cast<uint64_t>(outcome.code)));
  }
  Outcome decide(uint64_t ticket, std::string_view token) {
    const SharedBytes no_results = encode_outcome({}, LogIndex()).data;
    const Step step{.kind = Step::Kind::kDecide,
                    .id = {tail_, Revision(TxnId::kTicketBit | ticket), 1},
                    .part = {{}, {entry("first"), entry("second")}, {}},
                    .decision = {true, {}},
                    .token = token,
                    .fingerprint = 1,
                    .answer = no_results,
                    .stamp = Stamp{kNow},
                    .places = "TT",
                    .shares = true};
    return ranges_.run(tail_, encode_step(step), kNow);
  }
  std::string value_of(const std::string& key) {
    const std::optional<KvValue> found = *ranges_[key].get(key);
    return found ? std::string(found->value.view()) : "none";
  }

  const std::string tail_ = log_tail("log/");
  testing::KeyspaceRanges ranges_{GetParam()};
};

INSTANTIATE_TEST_SUITE_P(, AppendTest,
                         ::testing::Values(testing::EngineKind::kRocks,
                                           testing::EngineKind::kMemory));

TEST_P(AppendTest, Key_HasTheTimeAndTheNumberOfTheAppend) {
  const Outcome outcome =
      run({{}, {entry("a"), {Operation::Kind::kPut, "k", "v"}, entry("b")}, {}});
  EXPECT_EQ(outcome.results[0].value.view(), "log/00000000004c4b400000");
  EXPECT_EQ(key_in(outcome), "log/00000000004c4b400001");
  EXPECT_EQ(value_of(key_in(outcome)), "b");
  EXPECT_EQ(outcome.results[2].revision, outcome.revision);
  EXPECT_EQ(value_of(tail_), "none");
}

TEST_P(AppendTest, Ids_RiseThroughEverything_EvenIfTheLogIsEmptyAndTheClockGoesBack) {
  std::string last = append();
  const auto expect_rise = [&](const char* after) {
    ranges_.run(last, encode_delete(last));
    const std::string next = append(WallTime(1));
    EXPECT_TRUE(is_log_key("log/", next) && next > last) << next << " after " << after;
    last = next;
  };
  expect_rise("a deletion");
  ranges_.split("b");
  expect_rise("a split");
  ranges_.restart();
  expect_rise("a restart");
  ranges_.move(tail_);
  expect_rise("a move");
  ranges_.merge("b");
  expect_rise("a merge");
  for (const std::string& boundary : {last + '\0', std::string("log/01"), std::string("log/m")}) {
    ranges_.split(boundary);
    expect_rise("a split within the prefix");
  }
}

TEST_P(AppendTest, ClockAtTheEndOfTime_LeavesIds) {
  const std::string first = append(WallTime(UINT64_MAX / 4));
  EXPECT_LT(first, append());
  EXPECT_LT(append(), tail_);
}

TEST_P(AppendTest, HigherKey_BlocksTheLog_AndIsNotRemembered) {
  ranges_.run("log/x", encode_put("log/x", "harmless"));
  ranges_.run("log/001", encode_put("log/001", "v"));
  const Transaction keyed{{}, {{Operation::Kind::kPut, "k", "v"}, entry()}, {}, "token"};
  EXPECT_EQ(key_in(run(keyed)), "LOG_BLOCKED");
  EXPECT_EQ(key_in(decide(1, "other")), "LOG_BLOCKED");
  EXPECT_EQ(value_of("k"), "none");
  ranges_.run("log/001", encode_delete("log/001"));
  const std::string key = key_in(run(keyed));
  EXPECT_EQ(value_of(key), "v");
  ranges_.run("log/001", encode_put("log/001", "v"));
  EXPECT_EQ(key_in(run(keyed)), key);
}

TEST_P(AppendTest, BoundaryAmongFutureKeys_RefusesUntilAMerge) {
  ranges_.split("log/001");
  EXPECT_EQ(append(), "LOG_DIVIDED");
  EXPECT_EQ(key_in(decide(1, "token")), "LOG_DIVIDED");
  ranges_.merge("log/001");
  EXPECT_EQ(value_of(key_in(decide(2, "token"))), "second");
}

TEST_P(AppendTest, LockedSpan_KeepsOutOnlyTheKeysThatItHas) {
  const auto lock = [&](std::string_view end, uint64_t number) {
    const Step step{.kind = Step::Kind::kLock,
                    .id = {"home", Revision(number)},
                    .part = {{count_compare("log/", end, 5)}, {}, {}},
                    .shares = true};
    ASSERT_EQ(ranges_.run("log/", encode_step(step)).code, ResultCode::kApplied);
  };
  lock(append() + '\0', 1);
  EXPECT_EQ(value_of(append()), "v");
  lock("log/001", 2);
  EXPECT_EQ(append(), "LOCKED");
  EXPECT_EQ(key_in(decide(1, "token")), "LOCKED");
}

TEST_P(AppendTest, RepeatedDecide_ReturnsTheSameKeys) {
  const Outcome first = decide(1, "token");
  EXPECT_EQ(value_of(std::string(first.results[0].value.view())), "first");
  EXPECT_EQ(decide(2, "token").results, first.results);
  EXPECT_EQ(ranges_[tail_].scan({.start = "log/"})->items.size(), 2u);
}

TEST_P(AppendTest, Commands_NeedVersion7_AndOneLog_AndNoLockCanAppend) {
  EXPECT_EQ(version_needed(encode_transaction({{}, {entry()}, {}})), 7u);
  const std::string other = log_tail("other/");
  EXPECT_FALSE(check_limits({{}, {entry()}, {{Operation::Kind::kAppend, other, "v"}}}));
  EXPECT_FALSE(check_limits({{}, {{Operation::Kind::kAppend, "log/", "v"}}, {}}));
  EXPECT_FALSE(decode_step(encode_step({.kind = Step::Kind::kLock,
                                        .id = {"home", Revision(1)},
                                        .part = {{}, {entry()}, {}},
                                        .shares = true})));
}

TEST_P(AppendTest, Home_IsTheLog_OrTheLowestContestedKey_OrTheFirstKey) {
  const auto put = [](std::string_view key, bool is_contested) {
    return Operation{.kind = Operation::Kind::kPut, .key = key, .is_contested = is_contested};
  };
  Transaction transaction{{{Compare::Kind::kAbsent, "c"}}, {put("a", false)}, {}};
  EXPECT_EQ(remembering_key(transaction), "c");
  transaction.then.insert(transaction.then.end(), {put("z", true), put("y", true)});
  const SharedBytes command = encode_transaction(transaction);
  CommandView decoded;
  ASSERT_EQ(decode_command(command, decoded), ResultCode::kApplied);
  EXPECT_EQ(remembering_key(decoded.transaction), "y");
  EXPECT_EQ(version_needed(command), 7u);
  transaction.otherwise = {entry()};
  EXPECT_EQ(remembering_key(transaction), tail_);
}

}  // namespace
}  // namespace multiraft::kv
