// The add in both engines. tests/cluster/test_counters.py covers transactions across ranges.

#include "kv/counter.h"

#include <gtest/gtest.h>

#include <string>

#include "kv/testing/keyspace_ranges.h"
#include "kv/txn/step.h"

namespace multiraft::kv {
namespace {

Operation addition(std::string_view key, int64_t by, uint32_t ttl_seconds = 0) {
  return {Operation::Kind::kAdd, key, {}, ttl_seconds, by};
}

TEST(Counter, Text_IsAStrictDecimalInteger) {
  EXPECT_EQ(parse_counter("-9223372036854775808"), INT64_MIN);
  EXPECT_EQ(parse_counter("007"), 7);
  for (const char* text :
       {"", "-", "+1", " 1", "1\n", "1.0", "0x1", "9223372036854775808", "000000000000000000001"}) {
    EXPECT_FALSE(parse_counter(text)) << text;
  }
}

TEST(Counter, Encoding_IsFixed_AndNotValidUnderTheOlderKinds) {
  const Transaction transaction{{}, {addition("k", -2)}, {}};
  std::string bytes(encode_transaction(transaction).view());
  EXPECT_EQ(bytes,
            std::string("\1\x22\0\0\0\0\1\0\0\0\4\1\0k\0\0\0\0\xfe", 19) + std::string(7, '\xff'));
  std::string step(
      encode_step({.kind = Step::Kind::kBegin, .id = {"k", {}}, .part = transaction}).view());
  for (const std::string& command : {bytes, step}) {
    EXPECT_EQ(version_needed(command), 4U);
    EXPECT_TRUE(grows(command));
  }
  bytes[1] = static_cast<char>(CommandKind::kTransaction);
  step[1] = static_cast<char>(CommandKind::kStep);
  CommandView view;
  EXPECT_EQ(decode_command(bytes, view), ResultCode::kBadCommand);
  EXPECT_FALSE(decode_step(step));
}

TEST(Counter, Add_KeepsItsExpiry_AndAFailureChangesNothing) {
  for (const auto engine : {testing::EngineKind::kRocks, testing::EngineKind::kMemory}) {
    testing::KeyspaceRanges ranges{engine};
    const auto run = [&](const std::vector<Operation>& operations) {
      return ranges.run("k", encode_transaction({{}, operations, {}}));
    };
    const Operation get{Operation::Kind::kGet, "k"};
    const WallTime expiry = run({addition("k", INT64_MAX, 5), get}).results.at(1).expires_at;
    ASSERT_TRUE(expiry);
    const Outcome failed = run({addition("k", -1), addition("k", 2)});
    ASSERT_EQ(failed.code, ResultCode::kAddFailed);
    EXPECT_EQ(operation_failure_of(failed)->position, 1U);
    EXPECT_EQ(operation_failure_of(failed)->reason(), "overflow");

    ranges.restart();
    const OperationResult read = run({addition("k", INT64_MIN, 60), get}).results.at(1);
    EXPECT_EQ(read.value.view(), "-1");
    EXPECT_EQ(read.expires_at, expiry);
    EXPECT_EQ(ranges["k"].reader()->expired(expiry + 100'000, 10)->size(), 1U);
  }
}

Operation keeping_put(std::string_view key, bool is_strict = true) {
  return {.kind = Operation::Kind::kPut,
          .key = key,
          .value = "v",
          .keeps_ttl = true,
          .is_strict = is_strict};
}

TEST(StrictPut, OfAMissingKey_ChangesNothing_UnlessTheClientKnowsWhatItFinds) {
  for (const auto engine : {testing::EngineKind::kRocks, testing::EngineKind::kMemory}) {
    testing::KeyspaceRanges ranges{engine};
    const auto run = [&](const Transaction& transaction) {
      return ranges.run("k", encode_transaction(transaction));
    };
    const Outcome failed = run({{}, {addition("k0", 1), keeping_put("k1")}, {}});
    ASSERT_EQ(failed.code, ResultCode::kAddFailed);
    EXPECT_EQ(operation_failure_of(failed)->position, 1U);
    EXPECT_EQ(operation_failure_of(failed)->reason(), "precondition_failed");

    const std::vector<Transaction> accepted = {
        {{{Compare::Kind::kAbsent, "k0"}, {Compare::Kind::kAbsent, "k1"}}, {keeping_put("k1")}, {}},
        {{}, {keeping_put("k1")}, {}},
        {{}, {{Operation::Kind::kDelete, "k2"}, keeping_put("k2")}, {}},
        {{}, {keeping_put("k3", /*is_strict=*/false)}, {}},  // As in the logs of 0.5.0.
    };
    for (const Transaction& transaction : accepted) {
      const Outcome outcome = run(transaction);
      EXPECT_EQ(outcome.code, ResultCode::kApplied);
      EXPECT_TRUE(outcome.succeeded);
    }
  }
}

TEST(StrictPut, Encoding_DiffersOnlyInItsKind_AndKeepsTheFingerprint) {
  for (const bool hides_sum : {false, true}) {
    Operation add = addition("n", 1);
    add.hides_sum = hides_sum;
    const Transaction strict{{}, {keeping_put("k"), add}, {}};
    const SharedBytes command = encode_transaction(strict);
    std::string former(encode_transaction({{}, {keeping_put("k", false), add}, {}}).view());
    EXPECT_EQ(fingerprint_of(command), fingerprint_of(former));
    former[1] = hides_sum ? 50 : 49;
    EXPECT_EQ(command.view(), former);
    EXPECT_EQ(version_needed(command), 7U);

    Step begin{.kind = Step::Kind::kBegin, .id = {"k", {}}, .part = strict};
    begin.shares = true;
    const SharedBytes step = encode_step(begin);
    EXPECT_EQ(step.view()[1], 51);
    EXPECT_EQ(version_needed(step), 7U);
    const std::optional<Step> decoded = decode_step(step);
    ASSERT_TRUE(decoded);
    EXPECT_EQ(decoded->part, strict);
  }
}

}  // namespace
}  // namespace multiraft::kv
