#include "kv/answer_budget.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "kv/testing/snapshots.h"

namespace multiraft::kv {
namespace {

class AnswerBudgetTest : public ::testing::TestWithParam<testing::EngineKind> {
 protected:
  static SharedBytes reading(std::string_view key, std::string_view token = {}) {
    Transaction transaction;
    transaction.then = {{Operation::Kind::kPut, "n", "1"}, {Operation::Kind::kGet, key}};
    transaction.token = token;
    return encode_transaction(transaction);
  }
  /// How many of the commands the state machine wants to apply together.
  size_t covered(const std::vector<SharedBytes>& payloads) {
    std::vector<SharedBytes> entries;
    std::vector<Command> commands;
    for (const SharedBytes& payload : payloads) {
      entries.push_back(testing::as_entry(payload));
      commands.push_back(
          {machine_->applied_index() + entries.size(), Term(1), entries.back().view()});
    }
    return machine_->prefetch(commands).commands;
  }
  void run(const SharedBytes& payload) { testing::run(*engine_, *machine_, {payload}); }

  static constexpr size_t kFitting = 8;
  const std::string large_ = std::string(AnswerBudget::kBytesMax / kFitting, 'v');
  testing::TempDir dir_;
  testing::FaultyDisk disk_;
  std::unique_ptr<KvEngine> engine_ = testing::make_engine(GetParam(), dir_.path(), disk_);
  std::unique_ptr<KvStateMachine> machine_ = testing::open_group(*engine_);
};

TEST_P(AnswerBudgetTest, TransactionsThatReadSmallValues_AreAppliedTogether) {
  run(encode_put("small", "v"));
  EXPECT_EQ(covered(std::vector(500, reading("small"))), 500u);
  // Each has two operations, and other groups must not wait for more than a turn's rows.
  EXPECT_EQ(covered(std::vector(900, reading("small"))), AnswerBudget::kRowsMax / 2);
}

TEST_P(AnswerBudgetTest, TransactionsThatReadALargeValue_AreAppliedInSmallPieces) {
  run(encode_put("large", large_));
  EXPECT_LE(covered(std::vector(900, reading("large"))), kFitting);
  ASSERT_TRUE(engine_->flush());
  EXPECT_LE(covered(std::vector(900, reading("large"))), kFitting);
}

TEST_P(AnswerBudgetTest, LargeValueThatIsPutInTheSamePiece_Counts) {
  std::vector payloads(900, reading("large"));
  payloads[0] = encode_put("large", large_);
  EXPECT_LE(covered(payloads), kFitting + 1);
}

TEST_P(AnswerBudgetTest, RepetitionsOfALargeAnswer_Count_AlsoWhenTheValueIsGone) {
  run(encode_put("large", large_));
  run(reading("large", "token"));
  run(encode_delete("large"));
  EXPECT_LE(covered(std::vector(900, reading("large", "token"))), kFitting);
}

TEST(Grows, TransactionThatTakesTheTime_GrowsIfItPuts) {
  Transaction transaction;
  transaction.token = "token";
  transaction.then = {{Operation::Kind::kDelete, "key"}};
  EXPECT_FALSE(grows(encode_transaction(transaction).view()));
  transaction.otherwise = {{Operation::Kind::kPut, "key", "value"}};
  EXPECT_TRUE(grows(encode_transaction(transaction).view()));
}

INSTANTIATE_TEST_SUITE_P(Engines, AnswerBudgetTest,
                         ::testing::Values(testing::EngineKind::kRocks,
                                           testing::EngineKind::kMemory));

}  // namespace
}  // namespace multiraft::kv
