// Transactions and locks on one embedded node, whose keyspace has a boundary at "m". Conflicts are
// made from within the transaction's function, so that no test depends on timing.

#include "multiraft/optimistic_transaction.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <future>

#include "base/limits.h"
#include "keyspace/router.h"
#include "kv/append.h"
#include "library/calling_thread.h"
#include "library/key_transaction.h"
#include "library/keyspace_gate.h"
#include "library/testing/results.h"

namespace multiraft {
namespace {

using ::testing::AllOf;
using ::testing::Gt;
using ::testing::HasSubstr;
using ::testing::Le;
using ::testing::MatchesRegex;
using ::testing::Optional;
using Txn = OptimisticTransaction;

constexpr uint32_t kHour = 3'600;
constexpr int64_t kPatienceMs = 120'000;

KeyValue item_of(Result<std::optional<KeyValue>> result) {
  return value_of(std::move(result)).value_or(KeyValue{"", "absent"});
}

std::string text_of(Result<std::vector<KeyValue>> items) {
  std::string text;
  for (const KeyValue& item : value_of(std::move(items))) text += item.key + item.value + " ";
  return text;
}

auto within_the_hour() { return Optional(AllOf(Gt(kHour / 2), Le(kHour + 1))); }

class TransactionTest : public ::testing::Test {
 protected:
  static std::unique_ptr<NodeHost> start() {
    Options options{.id = NodeId(1)};
    options.keyspace.emplace();
    options.log_in_memory = true;
    return value_of(NodeHost::start(std::move(options)));
  }
  void SetUp() override {
    ASSERT_TRUE(node_->wait_ready());
    // A count is refused until the new cluster has its version.
    for (library::RetryTimer timer(kPatienceMs);
         !keys_.split("m") || !keys_.transact({{KeyCondition::count_is({}, 0)}}); timer.pause()) {
      ASSERT_GT(timer.left_ms(), 0);
    }
    for (const char* key : {"b", "d", "p", "r"}) ASSERT_TRUE(keys_.put(key, "1"));
  }

  /// How often a transaction runs if `change` happens after its first scan. The change is undone.
  int runs_with(const KeyOperation& change, const TransactionScanOptions& options) {
    const bool existed = value_of(keys_.get(change.key)).has_value();
    int runs = 0;
    EXPECT_TRUE(run_transaction(keys_, [&](Txn& txn) {
      MR_RETURN_IF_ERROR(txn.scan({"a", "x"}, options).status());
      txn.add("z", 1);
      return ++runs == 1 ? keys_.transact({.then = {change}}).status() : Status::ok();
    }));
    EXPECT_TRUE(existed ? keys_.put(change.key, "1").status() : keys_.erase(change.key).status());
    return runs;
  }

  std::unique_ptr<NodeHost> node_ = start();
  Keyspace keys_{*node_};
};

TEST_F(TransactionTest, CountAndGetMany_WorkAcrossRanges) {
  EXPECT_TRUE(value_of(keys_.transact({{KeyCondition::count_is({"c", ""}, 3)}})).succeeded);
  EXPECT_FALSE(value_of(keys_.transact({{KeyCondition::count_is({}, 3)}})).succeeded);
  for (const KeyCondition& bad :
       {KeyCondition::count_is({"b", "a"}, 0), KeyCondition::count_is({}, uint64_t{1} << 32)}) {
    EXPECT_EQ(keys_.transact({{bad}}).status().code(), StatusCode::kInvalidArgument);
  }
  const auto last = value_of(keys_.get("r"));
  EXPECT_THAT(value_of(keys_.get_many({"r", "c", "r"})),
              ::testing::ElementsAre(last, std::nullopt, last));
  EXPECT_EQ(value_of(keys_.count(KeySpan::with_prefix("d").from("a"))), 1U);
  EXPECT_EQ(value_of(keys_.count(KeySpan::with_prefix("d").from("d0"))), 0U);
}

TEST_F(TransactionTest, Bound_FailsTheCommitAcrossRanges_AlsoIfItsKeyIsOverwritten) {
  const auto create = [&](const char* file, bool resets) {
    return run_transaction(keys_, [&](Txn& txn) {
      txn.put(file, "x");
      txn.add("quota", 1, 0, {.at_most = 2});
      if (resets) txn.put("quota", "0");
      return Status::ok();
    });
  };
  EXPECT_TRUE(create("f1", false));
  EXPECT_EQ(value_of(keys_.add("quota", 1, {}, {.at_most = 2})), 2);
  EXPECT_EQ(create("f2", false).code(), StatusCode::kConflict);
  EXPECT_EQ(create("f2", true).code(), StatusCode::kConflict);
  EXPECT_EQ(text_of(value_of(keys_.scan({"f", "g"})).items), "f1x ");
  EXPECT_EQ(item_of(keys_.get("quota")).value, "2");
  EXPECT_EQ(keys_.add("quota", 1, {.ttl_seconds = 1}, {.delete_at_zero = true}).status().code(),
            StatusCode::kInvalidArgument);
}

TEST_F(TransactionTest, MaxAndDeletionAtZero_AreSeenByTheirOwnRun) {
  ASSERT_TRUE(keys_.max("c", -7));
  ASSERT_TRUE(run_transaction(keys_, [](Txn& txn) {
    txn.add("b", -1, 0, {.delete_at_zero = true});
    txn.add("d", 1, 0, {.delete_at_zero = true});
    txn.max("c", -9);
    txn.max("p", 5);
    EXPECT_EQ(text_of(txn.scan({"a", "x"}, {.limit = 2, .keys_only = true})), "c d ");
    EXPECT_EQ(text_of(txn.scan({"a", "x"})), "c-7 d2 p5 r1 ");
    return Status::ok();
  }));
  EXPECT_EQ(text_of(value_of(keys_.scan({"a", "m"})).items), "c-7 d2 ");
  EXPECT_EQ(item_of(keys_.get("p")).value, "5");
}

TEST_F(TransactionTest, TimeToLive_IsReadAndKept) {
  ASSERT_TRUE(keys_.put("a", "1", {.ttl_seconds = kHour, .keep_ttl = true}));
  ASSERT_TRUE(keys_.put("a", "2", {.ttl_seconds = 1, .keep_ttl = true}));
  EXPECT_EQ(keys_.put("a", "0", {.if_revision = 0, .keep_ttl = true}).status().code(),
            StatusCode::kConflict);
  ASSERT_TRUE(run_transaction(keys_, [](Txn& txn) {
    for (const char* key : {"a", "p"}) txn.put(key, "3", {.ttl_seconds = 1, .keep_ttl = true});
    EXPECT_THAT(item_of(txn.get("a")).ttl_seconds, within_the_hour());
    return Status::ok();
  }));
  EXPECT_EQ(item_of(keys_.get("a")).value, "3");
  EXPECT_THAT(item_of(keys_.get("a")).ttl_seconds, within_the_hour());
  EXPECT_THAT(value_of(keys_.scan({})).items.at(0).ttl_seconds, within_the_hour());
  EXPECT_THAT(value_of(keys_.batch({KeyOperation::get("a")})).at(0)->ttl_seconds,
              within_the_hour());
  EXPECT_EQ(item_of(keys_.get("p")).ttl_seconds, std::nullopt);
}

TEST_F(TransactionTest, KeepTtl_CreatesOnlyAKeyThatTheRunHasReadOrWritten) {
  const auto keep_after = [&](const std::function<void(Txn&)>& before) {
    int runs = 0;
    const Status status = run_transaction(keys_, [&](Txn& txn) {
      ++runs;
      before(txn);
      txn.put("n", "7", {.keep_ttl = true});
      txn.add("a", 1);
      return Status::ok();
    });
    EXPECT_EQ(runs, 1);
    EXPECT_EQ(item_of(keys_.get("n")).value, status ? "7" : "absent");
    EXPECT_TRUE(keys_.erase("n"));
    return status.code();
  };
  EXPECT_EQ(keep_after([](Txn& txn) { txn.add("n", 1); }), StatusCode::kOk);
  EXPECT_EQ(keep_after([](Txn& txn) { txn.put("n", "1"); }), StatusCode::kOk);
  EXPECT_EQ(keep_after([](Txn& txn) { txn.erase("n"); }), StatusCode::kOk);
  EXPECT_EQ(keep_after([](Txn& txn) { EXPECT_TRUE(txn.get("n")); }), StatusCode::kOk);
  EXPECT_EQ(keep_after([](Txn& txn) { EXPECT_TRUE(txn.scan({"c", "o"}, {})); }), StatusCode::kOk);
  EXPECT_EQ(keep_after([](Txn& txn) {
              EXPECT_TRUE(txn.scan({"c", "n"}, {}));
            }),
            StatusCode::kNotFound);
  EXPECT_EQ(keep_after([](Txn&) {}), StatusCode::kNotFound);
  EXPECT_EQ(item_of(keys_.get("a")).value, "5");
}

TEST_F(TransactionTest, Reads_SeeOwnWrites) {
  const auto function = [](Txn& txn) {
    txn.erase("b");
    txn.put("c", "2");
    txn.add("c", 3);
    txn.add("p", 6);
    txn.add("s", -1);
    EXPECT_EQ(item_of(txn.get("e")).value, "absent");
    EXPECT_EQ(text_of(txn.scan({}, {.limit = 3, .keys_only = true})), "c d p ");
    EXPECT_EQ(item_of(txn.get("p")).value, "7");
    EXPECT_EQ(item_of(txn.get("b")).value, "absent");
    EXPECT_EQ(text_of(txn.scan({}, {.limit = 4, .reverse = true})), "s-1 r1 p7 d1 ");
    EXPECT_EQ(text_of(txn.scan({})), "c5 d1 p7 r1 s-1 ");
    return Status::ok();
  };
  ASSERT_TRUE(run_transaction(keys_, function, {.timeout_ms = 0}));
  EXPECT_EQ(item_of(keys_.get("c")).value, "5");
  EXPECT_EQ(value_of(keys_.count({})), 5U);
}

TEST_F(TransactionTest, Scan_ProtectsExactlyThePartThatItHasRead) {
  const auto put = [](const char* key) { return KeyOperation::put(key, "2"); };
  for (const char* key : {"a", "d", "l", "w"}) EXPECT_EQ(runs_with(put(key), {}), 2) << key;
  for (const char* key : {"A", "x", "z"}) EXPECT_EQ(runs_with(put(key), {}), 1) << key;
  EXPECT_EQ(runs_with(KeyOperation::erase("p"), {}), 2);
  EXPECT_EQ(runs_with(put("c"), {.limit = 2}), 2);
  EXPECT_EQ(runs_with(put("d0"), {.limit = 2}), 1);
  EXPECT_EQ(runs_with(put("e"), {.limit = 3, .reverse = true}), 2);
  EXPECT_EQ(runs_with(put("c"), {.limit = 3, .reverse = true}), 1);
}

TEST_F(TransactionTest, Scan_ContinuesAfterTheLongestKey) {
  const std::string longest(limits::kKeyBytesMax, 'c');
  ASSERT_TRUE(keys_.put(longest, "1"));
  EXPECT_TRUE(run_transaction(keys_, [&](Txn& txn) {
    EXPECT_EQ(value_of(txn.scan({"c", ""}, {.limit = 1})).at(0).key, longest);
    EXPECT_EQ(text_of(txn.scan({longest + '\0', "m"})), "d1 ");
    return Status::ok();
  }));
}

TEST_F(TransactionTest, ReadsThatContradictEachOther_NeverCommit) {
  for (const KeyOperation& change :
       {KeyOperation::put("c", "2"), KeyOperation::put("b", "2"), KeyOperation::erase("d")}) {
    const auto function = [&](Txn& txn) {
      EXPECT_TRUE(txn.scan({}));
      EXPECT_TRUE(keys_.transact({.then = {change}}));
      EXPECT_FALSE(txn.scan({}));
      txn.put("z", "1");
      return Status::ok();
    };
    EXPECT_EQ(run_transaction(keys_, function, {.timeout_ms = 0}).code(), StatusCode::kUnavailable);
  }
  EXPECT_FALSE(value_of(keys_.get("z")));
}

TEST_F(TransactionTest, ErrorOfTheFunction_IsReportedOnlyForValidReads) {
  const Status status = run_transaction(keys_, [&](Txn& txn) {
    const std::string seen = item_of(txn.get("b")).value;
    if (seen == "1") value_of(keys_.put("b", "2"));
    txn.put("z", "1");
    return Status(StatusCode::kNotFound, seen);
  });
  EXPECT_EQ(status, Status(StatusCode::kNotFound, "2"));
  EXPECT_FALSE(value_of(keys_.get("z")));
}

TEST_F(TransactionTest, TransactionBeyondALimit_NamesIt_AndChangesNothing) {
  std::vector<KeyOperation> puts(limits::kTransactionItemsMax, KeyOperation::put("n", "1"));
  for (size_t i = 0; i < puts.size(); ++i) puts[i].key += std::to_string(i);
  ASSERT_TRUE(keys_.transact({.then = puts}));
  const auto scan_and_add = [&](size_t limit) {
    return run_transaction(keys_, [limit](Txn& txn) {
      txn.add("z", 1);
      return txn.scan({}, {.limit = limit}).status();
    });
  };
  EXPECT_THAT(scan_and_add(SIZE_MAX).message(), HasSubstr("1,024"));
  EXPECT_THAT(scan_and_add(1'023).message(), HasSubstr("1,024"));
  EXPECT_TRUE(scan_and_add(1'022));
  EXPECT_EQ(item_of(keys_.get("z")).value, "1");
}

TEST_F(TransactionTest, ConcurrentGuests_NeverOverbook) {
  std::vector<std::future<Status>> guests;
  for (const char* name : {"h", "i", "j", "m", "n", "o"}) {
    const auto book = [name](Txn& txn) {
      const auto booked = txn.scan({"h", "p"});
      if (booked && booked->size() < 3) txn.put(name, "booked");
      return booked.status();
    };
    guests.push_back(
        std::async(std::launch::async, [this, book] { return run_transaction(keys_, book); }));
  }
  for (auto& guest : guests) EXPECT_EQ(guest.get().to_string(), "OK");
  EXPECT_EQ(value_of(keys_.count({"h", "p"})), 3U);
}

TEST_F(TransactionTest, ReadsAfterAConflict_ComeFromOneState_AndNeedNoCommit) {
  std::vector<std::string> seen;
  EXPECT_TRUE(run_transaction(keys_, [&](Txn& txn) {
    const std::string other = item_of(txn.get("z")).value;
    seen.push_back(text_of(txn.scan({"a", "x"}, {.reverse = seen.size() == 1})) + other);
    return keys_.put("q", std::to_string(seen.size())).status();
  }));
  EXPECT_THAT(seen, ::testing::ElementsAre("b1 d1 p1 r1 absent", "r1 q1 p1 d1 b1 absent"));
}

TEST_F(TransactionTest, LoserOfConflicts_GetsItsTurn_AndItsRivalWaits) {
  for (const char* other : {"d", "p"}) {  // Within one range, and across two.
    int runs = 0;
    std::future<Status> rival;
    EXPECT_TRUE(run_transaction(keys_, [&](Txn& txn) {
      const std::string value = item_of(txn.get("b")).value;
      txn.put("b", value + "!");
      txn.put(other, value);
      rival = std::async(std::launch::async, [&] { return keys_.put("b", "rival").status(); });
      ++runs;
      // Under a reservation the rival does not return, and this time is part of the next one.
      (void)rival.wait_for(std::chrono::milliseconds(200));
      return Status::ok();
    }));
    EXPECT_TRUE(rival.get());
    EXPECT_LE(runs, 6);
    EXPECT_EQ(item_of(keys_.get("b")).value, "rival");
  }
}

TEST_F(TransactionTest, RetryText_IsAvailableBeforeTheCommit) {
  std::string text;
  const auto order = [](Txn& txn) {
    txn.put("c", "order");
    txn.add("z", 5);
    return Status::ok();
  };
  const auto crash = [&](std::string_view given) {
    text = given;
    return Status(StatusCode::kCancelled, "the program has crashed");
  };
  EXPECT_EQ(run_transaction(keys_, order, crash, {}).code(), StatusCode::kCancelled);
  EXPECT_EQ(item_of(keys_.get("z")).value, "absent");
  for (int i = 0; i < 2; ++i) EXPECT_TRUE(value_of(keys_.retry(text)).succeeded);
  EXPECT_EQ(item_of(keys_.get("z")).value, "5");
}

TEST_F(TransactionTest, RequiredLock_FencesAFormerHolder) {
  KeyLock first = value_of(KeyLock::acquire(keys_, "lock", {.ttl_seconds = kHour}));
  const KeyValue stored = item_of(keys_.get("lock"));
  EXPECT_THAT(stored.value, MatchesRegex(R"(\{"value":"","host":".*","pid":[0-9]+,"id":".+"\})"));
  EXPECT_THAT(stored.ttl_seconds, within_the_hour());
  EXPECT_EQ(KeyLock::acquire(keys_, "lock", {.wait_ms = 5}).status().code(), StatusCode::kConflict);
  const auto add = [&](Txn& txn) {
    txn.require(first);
    txn.add("z", 1);
    return Status::ok();
  };
  EXPECT_TRUE(first.renew());
  EXPECT_TRUE(run_transaction(keys_, add));
  auto waiter = std::async(std::launch::async, [&] {
    return KeyLock::acquire(keys_, "lock", {.ttl_seconds = kHour, .wait_ms = kPatienceMs});
  });
  ASSERT_TRUE(keys_.erase("lock"));
  {
    const KeyLock second = value_of(waiter.get());
    EXPECT_GT(second.token(), first.token());
    for (const Status& status : {run_transaction(keys_, add), first.renew(), first.release()}) {
      EXPECT_EQ(status.code(), StatusCode::kConflict);
    }
    EXPECT_TRUE(value_of(keys_.get("lock")));
  }
  EXPECT_FALSE(value_of(keys_.get("lock")));
  EXPECT_EQ(item_of(keys_.get("z")).value, "1");
}

TEST_F(TransactionTest, Retry_ReturnsTheFirstResult) {
  const KeyTransaction commit{.conditions = {KeyCondition::count_is({}, 4)},
                              .then = {KeyOperation::add("z", 5)},
                              .idempotency_key = "once",
                              .first_attempt = value_of(keys_.now())};
  const std::string text = library::encode_retry_text(commit, value_of(keys_.cluster_id()));
  EXPECT_EQ(keys_.retry(library::encode_retry_text(commit, 9)).status().code(),
            StatusCode::kWrongNode);
  ASSERT_TRUE(keys_.transact(commit));
  EXPECT_EQ(value_of(keys_.retry(text)).results.at(0).value, "5");
  for (size_t size = 0; size < text.size(); size += 1 + size / 8) {
    EXPECT_EQ(keys_.retry(text.substr(0, size)).status().code(), StatusCode::kInvalidArgument);
  }

  EXPECT_EQ(keys_.erase_all(KeySpan::with_prefix("")).code(), StatusCode::kInvalidArgument);
  const KeySpan all{std::string(1, 0)};
  const KeyEraseOptions once{"erase", value_of(keys_.now())};
  ASSERT_TRUE(keys_.erase_all(all, once));
  ASSERT_TRUE(keys_.put("later", "1"));
  ASSERT_TRUE(keys_.erase_all(all, once));
  EXPECT_EQ(value_of(keys_.count({})), 1U);

  node_.reset();
  EXPECT_EQ(keys_.retry(text).status().code(), StatusCode::kUnknownOutcome);
}

TEST_F(TransactionTest, Append_ReturnsRisingKeys_AndItsRetryTheSameKey) {
  const KeyWriteOptions once{
      .ttl_seconds = kHour, .idempotency_key = "once", .first_attempt = value_of(keys_.now())};
  const std::string first = value_of(keys_.append("log/", "1", once));
  EXPECT_THAT(first, MatchesRegex("log/[0-9a-f]{16}0000"));
  EXPECT_THAT(item_of(keys_.get(first)).ttl_seconds, within_the_hour());
  ASSERT_TRUE(keys_.split(first));
  const std::string second = value_of(keys_.append("log/", "2"));
  EXPECT_LT(first, second);
  EXPECT_EQ(value_of(keys_.append("log/", "1", once)), first);

  const auto both = value_of(
      keys_.transact({.then = {KeyOperation::append("log/", "3"), KeyOperation::put("z", "1"),
                               KeyOperation::append("log/", "4")}}));
  const KeyResult& last = both.results.at(2);
  EXPECT_EQ(item_of(keys_.get(last.value)).revision, last.revision);
  EXPECT_EQ(text_of(value_of(keys_.scan(KeySpan::with_prefix("log/"))).items),
            first + "1 " + second + "2 " + both.results[0].value + "3 " + last.value + "4 ");
}

TEST_F(TransactionTest, Append_RefusesWhatItCannotDo) {
  const KeyOperation entry = KeyOperation::append("log/", "v");
  for (const Status& refused : {
           keys_.append("", "v").status(),
           keys_.append(std::string(kv::kLogPrefixBytesMax + 1, 'l'), "v").status(),
           keys_.append("log/", "v", {.if_revision = 0}).status(),
           keys_.append("log/", "v", {.keep_ttl = true}).status(),
           keys_.batch({entry}).status(),
           keys_.transact({.then = {entry, KeyOperation::append("other/", "v")}}).status(),
           keys_.transact({.otherwise = {KeyOperation::append("", "v")}}).status(),
       }) {
    EXPECT_EQ(refused.code(), StatusCode::kInvalidArgument) << refused.to_string();
  }
  EXPECT_EQ(value_of(keys_.count({})), 4U);
  EXPECT_TRUE(keys_.append(std::string(kv::kLogPrefixBytesMax, 'l'), "v"));
}

TEST_F(TransactionTest, Append_IsWrittenOnceByTheRunThatCommits_WhichDoesNotSeeIt) {
  const KeySpan log = KeySpan::with_prefix("log/");
  int runs = 0;
  std::string text;
  const auto function = [&](Txn& txn) {
    const std::string read = item_of(txn.get("p")).value;
    txn.append("log/", "first of " + read);
    txn.append("log/", "second of " + read, kHour);
    EXPECT_EQ(text_of(txn.scan(log)), "");
    return ++runs == 1 ? keys_.put("p", "2").status() : Status::ok();
  };
  const auto store = [&](std::string_view retry_text) {
    text = retry_text;
    return Status::ok();
  };
  ASSERT_TRUE(run_transaction(keys_, function, store, {}));
  EXPECT_EQ(runs, 2);
  const KeyTransactionResult retried = value_of(keys_.retry(text));
  const std::vector<KeyValue> entries = value_of(keys_.scan(log)).items;
  ASSERT_EQ(entries.size(), 2U);
  EXPECT_EQ(entries[0].value, "first of 2");
  EXPECT_THAT(entries[1].ttl_seconds, within_the_hour());
  EXPECT_EQ(retried.results.at(1).value, entries[1].key);
}

TEST_F(TransactionTest, BlockedLog_EndsTheTransactionWithoutAnotherRun) {
  ASSERT_TRUE(keys_.put("log/00ff", "1"));
  EXPECT_EQ(keys_.append("log/", "v").status().code(), StatusCode::kConflict);
  int runs = 0;
  const auto function = [&](Txn& txn) {
    ++runs;
    txn.put("z", item_of(txn.get("p")).value);
    txn.append("log/", "v");
    return Status::ok();
  };
  EXPECT_EQ(run_transaction(keys_, function, {.local = true}).code(), StatusCode::kConflict);
  EXPECT_EQ(runs, 1);
  EXPECT_FALSE(value_of(keys_.get("z")));
}

TEST_F(TransactionTest, LocalRun_IsValidatedEvenAfterOneRead) {
  for (const bool local : {false, true}) {
    int runs = 0;
    const auto function = [&](Txn& txn) {
      MR_RETURN_IF_ERROR(txn.get("p").status());
      return ++runs == 1 ? keys_.put("p", "2").status() : Status::ok();
    };
    EXPECT_TRUE(run_transaction(keys_, function, {.local = local}));
    EXPECT_EQ(runs, local ? 2 : 1);
  }
}

TEST_F(TransactionTest, LocalRun_ThatExceedsALimit_IsFollowedByOneOrdinaryRun) {
  for (const int runs_with_excess : {1, 2}) {
    int runs = 0;
    const auto function = [&](Txn& txn) {
      const size_t reads = ++runs <= runs_with_excess ? limits::kTransactionItemsMax + 1 : 1;
      for (size_t i = 0; i < reads; ++i) MR_RETURN_IF_ERROR(txn.get(std::to_string(i)).status());
      return Status::ok();
    };
    EXPECT_EQ(run_transaction(keys_, function, {.local = true}).code(),
              runs_with_excess == 1 ? StatusCode::kOk : StatusCode::kInvalidArgument);
    EXPECT_EQ(runs, 2);
  }
}

TEST_F(TransactionTest, ContestedKey_NeverMakesARetryApplyAgain) {
  library::ContestedKeys& contested =
      dynamic_cast<library::HasKeyspace&>(*node_).keyspace_gate()->contested_keys();
  const KeyTransaction own{.then = {KeyOperation::add("a", 1), KeyOperation::add("z", 1)},
                           .idempotency_key = "own",
                           .first_attempt = value_of(keys_.now())};
  ASSERT_TRUE(keys_.transact(own));
  contested.remember("z", env::monotonic_now());
  ASSERT_TRUE(keys_.transact(own));
  EXPECT_EQ(item_of(keys_.get("z")).value, "1");

  std::string text;
  const auto function = [](Txn& txn) {
    txn.add("a", 1);
    txn.put("z", "marked");
    return Status::ok();
  };
  const auto store = [&](std::string_view retry_text) {
    text = retry_text;
    return Status::ok();
  };
  ASSERT_TRUE(run_transaction(keys_, function, store, {}));
  const keyspace::ClientCommand commit(library::decode_retry_text(text)->command);
  EXPECT_TRUE(commit.view()->transaction.then.at(1).is_contested);
  contested.remember("a", env::monotonic_now());
  EXPECT_TRUE(value_of(keys_.retry(text)).succeeded);
  EXPECT_EQ(item_of(keys_.get("a")).value, "2");
}

TEST(PublicStructs, StructuredBindingsOfEarlierReleases_StillWork) {
  KeyValue item{"k", "v", 1};
  auto& [key, value, revision] = item;
  const auto [found, read, read_revision] = KeyResult{true, "w", 2};
  value = key + read;
  revision = read_revision;
  EXPECT_TRUE(found);
  EXPECT_EQ(item, (KeyValue{"k", "kw", 2}));
}

TEST(RetryTextTest, Encoding_HasGoldenBytes) {
  const KeyTransaction commit{
      .then = {KeyOperation::put("k", "v")}, .idempotency_key = "t", .first_attempt = 7};
  EXPECT_EQ(library::encode_retry_text(commit, 9),
            "MwzaeAEJAAAAAAAAAAcAAAAAAAAAAQYBAQAAAQAAAHQBAQBrAAAAAAEAAAB2");
}

}  // namespace
}  // namespace multiraft
