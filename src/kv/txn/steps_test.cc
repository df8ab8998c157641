// The steps of transactions across ranges, in both engines. keyspace/txn/model_test has their
// order.

#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/prng.h"
#include "kv/testing/keyspace_ranges.h"
#include "kv/txn/backup_reader.h"
#include "kv/txn/step.h"

namespace multiraft::kv {
namespace {

using testing::EngineKind;
using Kind = Step::Kind;
using Op = Operation::Kind;

Transaction puts(std::string_view key, std::string_view value) {
  return {{}, {{Op::kPut, key, value}}, {}};
}

/// Two ranges with a border at "m". "a" and "x" have the value "old".
class StepsTest : public ::testing::TestWithParam<EngineKind> {
 protected:
  void SetUp() override {
    for (const char* key : {"a", "x"}) ranges_.run(key, encode_put(key, "old"));
    ranges_.split("m");
  }

  Outcome run(const Step& step) { return ranges_.run(step.key(), encode_step(step)); }
  void begin(const Transaction& part = puts("a", "new")) {
    id_ = {"a", run({.kind = Kind::kBegin, .id = {"a", {}}, .part = part}).revision};
    parts_ = {{"a", key_after("a"), id_.begun}};
  }
  Outcome lock(const Transaction& part = puts("x", "new")) {
    Outcome outcome = run({.kind = Kind::kLock, .id = id_, .part = part});
    const std::vector<Claim> keys = key_claims_of(part);
    parts_.resize(2);
    parts_[1] = {std::string(keys.front().start), keys.back().behind(), outcome.revision};
    return outcome;
  }
  Outcome commit(std::string_view token = {}) {
    return run({.kind = Kind::kCommit, .id = id_, .decision = {true, parts_}, .token = token});
  }
  Outcome finish(const TxnPart& part, bool succeeded = true) {
    return run({.kind = Kind::kFinish, .id = id_, .decision = {succeeded, {part}}});
  }
  /// Commits the transaction `id_`, which has a ticket and one put in another range.
  Outcome decide(std::string_view token, const Transaction& part = puts("a", "new")) {
    const SharedBytes others =
        encode_outcome({.revision = {}, .results = {{Op::kPut}}}, LogIndex()).data;
    return run({.kind = Kind::kDecide,
                .id = id_,
                .part = part,
                .decision = {true, {parts_[1]}},
                .token = token,
                .answer = others,
                .stamp = Stamp{WallTime(1'000)},
                .places = "tT"});
  }
  void take_ticket(uint64_t ticket) { id_ = {"a", Revision(TxnId::kTicketBit | ticket), 9}; }
  Outcome at_home(Kind kind) { return run({.kind = kind, .id = id_}); }
  Outcome cut(const std::string& key) { return run({.kind = Kind::kCut, .id = {key, {}}}); }
  ResultCode uncut(const std::string& start, Revision fence) {
    return run({.kind = Kind::kUncut, .id = {start, fence}}).code;
  }
  ResultCode put(std::string_view key, std::string_view value) {
    return ranges_.run(key, encode_put(key, value)).code;
  }
  std::string value_of(std::string_view key) {
    const auto found = ranges_[key].get(key);
    return *found ? std::string((*found)->value.view()) : "none";
  }

  testing::KeyspaceRanges ranges_{GetParam()};
  TxnId id_;
  std::vector<TxnPart> parts_;
};

INSTANTIATE_TEST_SUITE_P(, StepsTest, ::testing::Values(EngineKind::kRocks, EngineKind::kMemory),
                         [](const auto& engine) {
                           return engine.param == EngineKind::kRocks ? "Rocks" : "Memory";
                         });

TEST(Step, Encoding_IsFixed) {
  const Step abort{.kind = Kind::kAbort, .id = {"k", Revision(7)}};
  const SharedBytes bytes = encode_step(abort);
  EXPECT_EQ(bytes.view(), std::string_view("\1\x20\0\0\4\1\0\0\0k\7\0\0\0\0\0\0\0", 18));
  EXPECT_EQ(version_needed(bytes), 3U);
  for (size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_FALSE(decode_step(bytes.view().substr(0, size)));
  }
}

TEST_P(StepsTest, LockedKey_RefusesEveryOtherWrite) {
  ranges_.run("y", encode_put("y", "short", {.ttl_seconds = 1}));
  begin();
  lock({{{Compare::Kind::kAbsent, "w"}, {Compare::Kind::kExists, "y"}}, {}, {}});
  for (const SharedBytes& command :
       {encode_put("w", "v"), encode_put("w", "v", {.token = "t"}), encode_delete("y"),
        encode_delete_range("n", "x"), encode_transaction({{}, {}, {{Op::kGet, "y"}}})}) {
    EXPECT_EQ(ranges_.run("w", command).code, ResultCode::kLocked);
  }
  testing::outcomes_of(ranges_["y"],
                       {with_time(encode_expire({{WallTime(2'000), "y"}}), WallTime(9'000))});
  EXPECT_EQ(put("x", "between"), ResultCode::kApplied);
  EXPECT_EQ(value_of("y"), "short");
}

TEST_P(StepsTest, Transaction_SurvivesEveryChangeAfterEveryStep) {
  const std::vector<std::function<void()>> changes = {
      [&] { ranges_.restart(); }, [&] { ranges_.move("a"), ranges_.move("x"); },
      [&] { ranges_.merge("m"), ranges_.split("m"); },
      [&] { ranges_.move("x"), ranges_.merge("m"), ranges_.restart(), ranges_.split("m"); }};
  int round = 0;
  for (const auto& change : changes) {
    const std::string value = std::to_string(++round);
    begin(puts("a", value));
    change();
    EXPECT_EQ(put("a", "other"), ResultCode::kLocked);
    const Outcome locked = lock(puts("x", value));
    change();
    EXPECT_EQ(put("x", "other"), ResultCode::kLocked);
    EXPECT_EQ(lock(puts("x", value)), locked);
    const Outcome committed = commit();
    change();
    EXPECT_EQ(commit(), committed);
    EXPECT_EQ(decision_of(at_home(Kind::kAbort))->parts.size(), 1U);
    EXPECT_NE(value_of("x"), value);
    finish(parts_[1]);
    change();
    at_home(Kind::kForget);
    change();
    EXPECT_EQ(value_of("a") + value_of("x"), value + value);
    EXPECT_EQ((*ranges_["x"].get("x"))->revision, locked.revision);
    EXPECT_FALSE(ranges_.has_transactions());
  }
}

TEST_P(StepsTest, SpanLock_KeepsWritesOut_ThroughSplitsMergesAndRestarts) {
  take_ticket(1);
  const Step step{
      .kind = Kind::kLock,
      .id = id_,
      .part = {
          {count_compare("p", "y", 5), count_compare("q", "r", 5)}, {{Op::kPut, "w", "new"}}, {}}};
  const Outcome locked = run(step);
  EXPECT_EQ(locked.results.at(1).revision, Revision(1));
  EXPECT_EQ(locked.results.at(2).revision, Revision(0));
  const std::vector<std::function<void()>> changes = {
      [] {}, [&] { ranges_.split("s"); }, [&] { ranges_.restart(); },
      [&] { ranges_.move("p"), ranges_.move("s"); }, [&] { ranges_.merge("s"); }};
  for (const auto& change : changes) {
    change();
    for (const char* key : {"p", "r9", "s", "x"}) {
      EXPECT_EQ(put(key, "v"), ResultCode::kLocked) << key;
      EXPECT_EQ(ranges_.run(key, encode_delete_range(key, key_after(key))).code,
                ResultCode::kLocked);
    }
    EXPECT_EQ(
        run({.kind = Kind::kBegin, .id = {"n", {}}, .part = {{count_compare("n", "q", 0)}, {}, {}}})
            .code,
        ResultCode::kLocked);
    for (const char* key : {"o", "y"}) EXPECT_EQ(put(key, "v"), ResultCode::kApplied);
  }
  EXPECT_EQ(run(step), locked);
  const auto read = [&](std::string_view end) {
    return ranges_["p"]
        .reader()
        ->read({{count_compare("p", end, 0)}, {}, {}}, ReadTier::kAny)
        ->code;
  };
  EXPECT_EQ(read("w"), ResultCode::kApplied);
  EXPECT_EQ(read("x"), ResultCode::kLocked);
  finish({"p", "y", locked.revision});
  ranges_.restart();
  EXPECT_EQ(value_of("w"), "new");
  EXPECT_FALSE(ranges_.has_transactions());
}

TEST_P(StepsTest, ExceededCount_LocksOnlyThroughItsFirstSurplusKey) {
  for (const char* key : {"p", "q", "r"}) put(key, "v");
  take_ticket(1);
  const Transaction part{{count_compare("n", "z", 1)}, {}, {{Op::kGet, "x"}}};
  const Outcome locked = lock(part);
  for (const char* key : {"n", "q", "x"}) EXPECT_EQ(put(key, "v"), ResultCode::kLocked) << key;
  EXPECT_EQ(put("r", "v"), ResultCode::kApplied);
  EXPECT_EQ(lock(part), locked);
}

TEST_P(StepsTest, Count_SeesTheUncommittedWritesOfItsBatch) {
  ranges_.move("x");  // The merged range then has two extents.
  ranges_.merge("m");
  std::set<std::string> keys = {"a", "x"};
  Prng random(1);
  const auto any_key = [&] { return std::string(1, static_cast<char>('a' + random.below(26))); };
  for (int round = 0; round < 200; ++round) {
    std::vector<SharedBytes> batch;
    std::map<size_t, bool> holds;
    while (batch.size() < 8) {
      const auto [start, last] = std::minmax({any_key(), any_key()});
      const auto count =
          static_cast<uint64_t>(std::distance(keys.lower_bound(start), keys.upper_bound(last)));
      if (random.chance(0.5)) {
        const uint64_t expected = random.chance(0.5) ? count : random.below(count + 2);
        holds[batch.size()] = expected == count;
        batch.push_back(
            encode_transaction({{count_compare(start, key_after(last), expected)}, {}, {}}));
      } else if (random.chance(0.85)) {
        batch.push_back(encode_put(*keys.insert(any_key()).first, "v"));
      } else {
        batch.push_back(encode_delete_range(start, last));
        keys.erase(keys.lower_bound(start), keys.lower_bound(last));
      }
    }
    std::vector<Command> commands;
    LogIndex index = ranges_["a"].applied_index();
    for (const SharedBytes& each : batch) commands.push_back({++index, Term(1), each.view()});
    if (auto prefetch = ranges_["a"].prefetch(commands); prefetch.reads) prefetch.reads();
    const std::vector<Outcome> outcomes = testing::outcomes_of(ranges_["a"], batch);
    for (const auto& [at, expected] : holds) ASSERT_EQ(outcomes[at].succeeded, expected) << round;
    if (round % 3 == 0) {
      ASSERT_TRUE(testing::commit(*ranges_.engine).is_ok());
    }
    if (round % 90 == 0) ranges_.restart();
  }
  ASSERT_TRUE(testing::commit(*ranges_.engine).is_ok());
}

TEST_P(StepsTest, Decide_CommitsOnce) {
  take_ticket(5);
  lock();
  EXPECT_EQ(decide("t").results.size(), 2U);
  ranges_.restart();
  EXPECT_TRUE(decide("t").replayed);
  EXPECT_EQ(value_of("a") + value_of("x"), "newold");
  finish(decision_of(at_home(Kind::kAbort))->parts.at(0));
  run({.kind = Kind::kForget, .id = {"b", Revision(1)}, .more_ids = {id_}});
  EXPECT_EQ(decide("another").code, ResultCode::kEnded);
  EXPECT_EQ(value_of("x"), "new");
  EXPECT_FALSE(ranges_.has_transactions());
}

TEST_P(StepsTest, VoidTicket_StaysVoid_ThroughSplitsMergesAndRestarts) {
  parts_.assign(2, {"x", "y"});
  const std::vector<std::function<void()>> changes = {
      [&] { ranges_.restart(); }, [&] { ranges_.move("a"); }, [&] { ranges_.split("a"); },
      [&] { ranges_.merge("a"); }};
  for (size_t i = 0; i < changes.size(); ++i) {
    take_ticket(i + 1);
    at_home(Kind::kAbort);
    changes[i]();
    EXPECT_EQ(decide("t").code, ResultCode::kEnded) << i;
  }
  take_ticket(10);
  const Revision fence = cut("a").revision;
  EXPECT_EQ(decide("t").code, ResultCode::kFenced);
  uncut("", fence);
  EXPECT_EQ(decide("t").code, ResultCode::kEnded);
  EXPECT_EQ(value_of("a"), "old");
}

TEST_P(StepsTest, Lock_AnswersForBothBranches_AndFinishWritesOne) {
  begin();
  const Outcome locked = lock({{{Compare::Kind::kValue, "x", {}, "other"}},
                               {{Op::kPut, "x", "then"}, {Op::kGet, "x"}},
                               {{Op::kGet, "x"}, {Op::kDelete, "x"}, {Op::kPut, "y", "else", 5}}});
  EXPECT_FALSE(locked.succeeded);
  ASSERT_EQ(locked.results.size(), 5U);
  EXPECT_EQ(locked.results[1].value.view(), "then");
  EXPECT_EQ(locked.results[2].value.view(), "old");
  EXPECT_TRUE(locked.results[3].found);
  finish(parts_[1], false);
  EXPECT_EQ(value_of("x") + value_of("y"), "noneelse");
  EXPECT_EQ(ranges_["y"].reader()->expired(WallTime(5'999), 9)->size(), 0U);
  EXPECT_EQ(ranges_["y"].reader()->expired(WallTime(6'000), 9)->size(), 1U);
}

TEST_P(StepsTest, AbortedTransaction_NeverCommits_NotEvenAfterALateBegin) {
  for (uint64_t i = 0; i < 2 * kOffspringIndex.value; ++i) put("b", "raises the revision");
  begin();
  const TxnId first = id_;
  EXPECT_EQ(at_home(Kind::kAbort).code, ResultCode::kApplied);
  EXPECT_EQ(commit().code, ResultCode::kEnded);
  ranges_.split("a");
  begin();
  EXPECT_GT(id_.begun, first.begun);
  id_ = first;
  EXPECT_EQ(commit().code, ResultCode::kEnded);
  EXPECT_EQ(value_of("a"), "old");
}

TEST_P(StepsTest, LateLock_NeverWritesAgain) {
  begin();
  lock();
  commit();
  const TxnPart part = parts_[1];
  finish(part);
  put("x", "later");
  lock();
  finish(part);
  EXPECT_EQ(value_of("x"), "later");
  EXPECT_EQ(put("x", "free"), ResultCode::kApplied);
}

TEST_P(StepsTest, Merge_KeepsTheLocksOfBothRanges) {
  begin();
  lock();
  ranges_.merge("m");
  for (const char* key : {"a", "x"}) EXPECT_EQ(put(key, "other"), ResultCode::kLocked);
  EXPECT_TRUE(decision_of(commit())->parts.empty());
  EXPECT_EQ(value_of("a") + value_of("x"), "newnew");
}

TEST_P(StepsTest, Finish_IsRefusedUnlessTheRangeOwnsAll) {
  begin();
  lock({{}, {{Op::kPut, "n", "new"}, {Op::kPut, "x", "new"}}, {}});
  ranges_.split("t");
  EXPECT_EQ(finish(parts_[1]).code, ResultCode::kNotInRange);
}

TEST_P(StepsTest, KnownIdempotencyKey_AbortsAtTheCommit) {
  begin();
  const Outcome first = commit("token");
  begin(puts("a", "again"));
  const Outcome second = commit("token");
  EXPECT_TRUE(second.replayed);
  EXPECT_EQ(second.revision, first.revision);
  EXPECT_EQ(value_of("a"), "new");
  EXPECT_EQ(at_home(Kind::kAbort).code, ResultCode::kEnded);
}

TEST_P(StepsTest, Page_EndsBeforeALock_OrHasOnlyThatKey) {
  for (const char* key : {"n", "z"}) put(key, "v");
  begin();
  lock();
  for (const bool reverse : {false, true}) {
    std::string start = "m";
    std::string end;
    std::string pages;
    for (bool goes_on = true; goes_on; pages += '|') {
      const auto page =
          ranges_["x"].scan({.start = start, .end = end, .reverse = reverse, .ends_at_lock = true});
      for (const KvItem& item : page->items) pages += item.key;
      goes_on = page->next.has_value();
      (reverse ? end : start) = page->next.value_or("");
    }
    EXPECT_EQ(pages, reverse ? "z|x|n|" : "n|x|z|");
  }
  EXPECT_EQ(ranges_["x"].reader()->read({{}, {{Op::kGet, "x"}}, {}})->code, ResultCode::kLocked);
}

TEST_P(StepsTest, Readers_HeedALockUntilTheyCanSeeItsValue) {
  begin();
  lock();
  const Step step{.kind = Kind::kFinish, .id = id_, .decision = {true, {parts_[1]}}};
  testing::outcomes_of(ranges_["x"], {encode_step(step)});
  const TxnTable& locks = *ranges_["x"].reader()->transactions();
  EXPECT_EQ(static_cast<bool>(locks.newest_change("x", "")), value_of("x") == "old");
  ASSERT_TRUE(testing::commit(*ranges_.engine).is_ok());
  EXPECT_TRUE(locks.empty());
}

TEST_P(StepsTest, Cut_KeepsLocksOut_AndWaitsForThoseThatAreThere) {
  begin();
  EXPECT_EQ(cut("a").code, ResultCode::kLocked);
  const Outcome right = cut("x");
  EXPECT_EQ(lock().code, ResultCode::kFenced);
  EXPECT_EQ(put("x", "plain"), ResultCode::kApplied);
  at_home(Kind::kAbort);
  EXPECT_EQ(cut("a").code, ResultCode::kApplied);
  EXPECT_EQ(uncut("m", right.revision), ResultCode::kApplied);
  EXPECT_EQ(lock().code, ResultCode::kApplied);
}

TEST_P(StepsTest, Uncut_ReportsAFenceThatHasNotStood) {
  const Revision lifted = cut("x").revision;
  uncut("m", lifted);
  const Revision divided = cut("x").revision;
  EXPECT_EQ(uncut("m", lifted), ResultCode::kEnded);
  ranges_.split("t");
  EXPECT_EQ(uncut("m", divided), ResultCode::kEnded);
  const Revision merged = cut("x").revision;
  ranges_.merge("t");
  EXPECT_EQ(uncut("t", merged), ResultCode::kEnded);
  EXPECT_FALSE(ranges_.has_transactions());
}

TEST_P(StepsTest, Backup_HasNoRowsOfTransactions) {
  begin();
  const auto reader = without_transactions(std::move(*ranges_["a"].snapshot()));
  const testing::Snapshot backup{reader->applied_index(), reader->applied_term(),
                                 testing::chunks_of(*reader, 1)};
  ASSERT_TRUE(testing::restore(ranges_["a"], backup).is_ok());
  EXPECT_FALSE(ranges_.has_transactions());
  EXPECT_EQ(value_of("a"), "old");
}

}  // namespace
}  // namespace multiraft::kv
