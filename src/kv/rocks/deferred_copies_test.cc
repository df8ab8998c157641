// Small commands that replace large pinned values, in a range without a saving limit.

#include <gtest/gtest.h>

#include <deque>
#include <span>
#include <string>
#include <vector>

#include "base/range_groups.h"
#include "kv/pins/pin_command.h"
#include "kv/testing/rocks_fixture.h"

namespace multiraft::kv {
namespace {

/// The memory engine applies the same commands, and copies every row at once.
class DeferredCopiesTest : public testing::RocksTest {
 protected:
  static constexpr int kDocuments = 40;

  void SetUp() override {
    start();
    machine_ = testing::open_group(*engine_, kFirstRangeGroup.value);
    run_in_both({encode_claim("", "")});
    for (int i = 0; i < kDocuments; ++i) run_in_both({encode_put(key(i), document(i))});
    run_in_both({encode_pin_command({PinCommand::Action::kAdd, {Pin::Kind::kFeed, 1}})});
    ASSERT_TRUE(engine_->flush().is_ok());
  }

  static std::string document(int i) {
    std::string text(limits::kMiB, static_cast<char>('A' + i));
    return text;
  }
  SharedBytes replacing_all() {
    Transaction batch;
    std::deque<std::string> keys;
    for (int i = 0; i < kDocuments; ++i) {
      batch.then.push_back({Operation::Kind::kPut, keys.emplace_back(key(i)), "archived"});
    }
    return encode_transaction(batch);
  }
  void run_in_both(const std::vector<SharedBytes>& commands) {
    testing::run(*engine_, *machine_, commands);
    testing::run(*memory_, *model_, commands);
  }
  /// Leaves some of the copies in the database, and the entry uncommitted.
  void begin_commit() {
    testing::apply(*machine_, {replacing_all()});
    ASSERT_EQ(engine_->commit(0).code(), StatusCode::kOverloaded);
    ASSERT_TRUE(engine_->flush().is_ok());
    ASSERT_GT(*machine_->reader()->history_bytes(), 0U);
  }
  /// How many of the commands prefetch() lets the worker apply together.
  size_t applied_together(const std::vector<SharedBytes>& payloads) {
    std::vector<Command> commands;
    commands.reserve(payloads.size());
    LogIndex index = machine_->applied_index();
    for (const SharedBytes& each : payloads) commands.push_back({++index, Term(1), each.view()});
    for (int calls = 0; calls < 2; ++calls) {
      StateMachine::Prefetch prefetch = machine_->prefetch(commands);
      if (prefetch.reads) prefetch.reads();
      if (prefetch.commands > 0) return prefetch.commands;
    }
    return 0;
  }

  std::unique_ptr<KvEngine> memory_ = make_memory_engine();
  std::unique_ptr<KvStateMachine> model_ = testing::open_group(*memory_, kFirstRangeGroup.value);
};

TEST_F(DeferredCopiesTest, Commit_TakesSeveralCalls_AndReachesTheSameState) {
  begin_commit();
  EXPECT_LT(engine_->stats().memtable_bytes, 8 * limits::kMiB);
  EXPECT_EQ((*machine_->get(key(0)))->value.view(), document(0)) << "the entry is atomic";
  ASSERT_TRUE(testing::commit(*engine_).is_ok());
  testing::run(*memory_, *model_, {replacing_all()});
  EXPECT_EQ(testing::hash_of(*machine_), testing::hash_of(*model_));
}

TEST_F(DeferredCopiesTest, ValuesThatTheSameBatchHasWritten_AreSavedInTheirOrder) {
  run_in_both({encode_put(key(30), document(1)), replacing_all(), encode_put(key(31), document(2)),
               encode_delete(key(31))});
  EXPECT_EQ(testing::hash_of(*machine_), testing::hash_of(*model_));
}

TEST_F(DeferredCopiesTest, PowerLossDuringTheCommit_LeavesTheStateBeforeTheEntry) {
  run_in_both({encode_put("earlier", "saves a row")});
  begin_commit();
  crash();
  machine_ = testing::open_group(*engine_, kFirstRangeGroup.value);
  EXPECT_EQ(testing::hash_of(*machine_), testing::hash_of(*model_));
  const Result<HistoryPage> page = machine_->reader()->inspect_history("");
  EXPECT_EQ(page->kept_bytes, model_->reader()->inspect_history("")->kept_bytes);
  EXPECT_TRUE(page->garbage.empty());
  const Revision pinned = machine_->reader()->descriptor().pins.parts().front().revision;
  EXPECT_EQ(machine_->reader()->changes({"", "", pinned, {}})->changes.size(), 1U);
  run_in_both({replacing_all()});
  EXPECT_EQ(testing::hash_of(*machine_), testing::hash_of(*model_));
}

TEST_F(DeferredCopiesTest, ManySmallPutsOfLargeValues_AreAppliedAFewAtATime) {
  std::vector<SharedBytes> puts(kDocuments);
  for (int i = 0; SharedBytes & put : puts) put = encode_put(key(i++), "");
  EXPECT_EQ(applied_together(puts), 1U) << "the values are larger than the first guess";
  EXPECT_EQ(applied_together(puts), 4U);
  puts.insert(puts.begin(), encode_pin_command({PinCommand::Action::kAdd, {Pin::Kind::kFeed, 2}}));
  EXPECT_EQ(applied_together(puts), 1U) << "a new pin changes what later commands cost";
}

TEST_F(DeferredCopiesTest, PutsOfSmallValuesOnTheDisk_AreAppliedTogether) {
  std::vector<SharedBytes> puts(kDocuments);
  for (int i = 0; SharedBytes & put : puts) put = encode_put(key(i++), "small");
  run_in_both(puts);
  ASSERT_TRUE(engine_->flush().is_ok());
  EXPECT_EQ(applied_together(puts), puts.size());
  run_in_both(puts);
  EXPECT_EQ(testing::hash_of(*machine_), testing::hash_of(*model_));
}

}  // namespace
}  // namespace multiraft::kv
