// Conditions, transactions, times to live and idempotency keys, in both engines.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kv/applier.h"
#include "kv/stored_value.h"
#include "kv/testing/change_mirror.h"
#include "kv/testing/snapshots.h"

namespace multiraft::kv {
namespace {

using ::testing::ElementsAre;
using testing::EngineKind;
using testing::hash_of;
using ::testing::IsEmpty;
using testing::open_group;
using ::testing::UnorderedElementsAre;

constexpr uint64_t kSecond = 1'000;

class CommandsTest : public ::testing::TestWithParam<EngineKind>, public CheckpointSink {
 protected:
  void SetUp() override { machine_ = open_group(*engine_); }

  std::vector<Outcome> run(const std::vector<SharedBytes>& commands,
                           WallTime now = WallTime(kSecond)) {
    std::vector<Outcome> outcomes = testing::outcomes_of(*machine_, commands, now);
    EXPECT_TRUE(testing::commit(*engine_).is_ok());
    return outcomes;
  }
  Outcome run_one(const SharedBytes& command, WallTime now = WallTime(kSecond)) {
    return run({command}, now).front();
  }
  std::vector<ResultCode> codes(const std::vector<SharedBytes>& commands) {
    std::vector<ResultCode> codes;
    for (const Outcome& outcome : run(commands)) codes.push_back(outcome.code);
    return codes;
  }
  std::string get(std::string_view key) {
    auto value = machine_->get(key);
    EXPECT_TRUE(value.is_ok());
    return *value ? std::string((*value)->value.view()) : "(none)";
  }
  std::vector<std::string> expired(uint64_t now_ms) {
    auto keys = machine_->reader()->expired(WallTime(now_ms), 100);
    EXPECT_TRUE(keys.is_ok());
    std::vector<std::string> out;
    for (const ExpiredKey& key : *keys) out.push_back(to_string(key.at) + " " + key.key);
    return out;
  }
  void on_checkpoint(GroupId, LogIndex index, std::unique_ptr<StateHash> state) override {
    checkpoints_.emplace_back(index, std::move(state));
  }

  void on_report(GroupId, const StateReport& report) override { reports_.push_back(report); }

  std::vector<StateReport> reports_;
  testing::TempDir dir_;
  testing::FaultyDisk disk_;
  testing::ChangeMirror mirror_;
  std::vector<std::pair<LogIndex, std::unique_ptr<StateHash>>> checkpoints_;
  std::unique_ptr<KvEngine> engine_ =
      testing::make_engine(GetParam(), dir_.path(), disk_, {&mirror_, this});
  std::unique_ptr<KvStateMachine> machine_;
};
INSTANTIATE_TEST_SUITE_P(, CommandsTest, ::testing::Values(EngineKind::kRocks, EngineKind::kMemory),
                         [](const auto& kind) {
                           return kind.param == EngineKind::kRocks ? "Rocks" : "Memory";
                         });

WriteOptions if_revision(uint64_t revision) {
  return {{Condition::Kind::kRevision, Revision(revision)}};
}
const WriteOptions kIfExists{{Condition::Kind::kExists}};
const WriteOptions kIfAbsent{{Condition::Kind::kAbsent}};

TEST_P(CommandsTest, Put_ConditionFails_ChangesNothingAndNamesTheRevision) {
  EXPECT_EQ(run_one(encode_put("k", "1", kIfExists)).code, ResultCode::kConditionFailed);
  EXPECT_EQ(run_one(encode_put("k", "1", if_revision(7))).revision, Revision());
  const Outcome first = run_one(encode_put("k", "1", kIfAbsent));
  EXPECT_EQ(first.code, ResultCode::kApplied);
  EXPECT_EQ(first.revision, Revision(3));
  for (const WriteOptions& options : {kIfAbsent, if_revision(2), if_revision(4)}) {
    const Outcome outcome = run_one(encode_put("k", "2", options));
    EXPECT_EQ(outcome.code, ResultCode::kConditionFailed);
    EXPECT_EQ(outcome.revision, Revision(3));
  }
  EXPECT_EQ(get("k"), "1");
  EXPECT_EQ(run_one(encode_put("k", "2", if_revision(3))).revision, Revision(7));
  EXPECT_EQ(run_one(encode_put("k", "3", kIfExists)).revision, Revision(8));
  EXPECT_EQ(get("k"), "3");
}

// All commands of a batch are applied before any of them is committed.
TEST_P(CommandsTest, Conditions_OnKeysOfTheSameBatch_SeeWhatIsBeforeThem) {
  EXPECT_THAT(codes({encode_put("k", "1", kIfAbsent), encode_put("k", "2", kIfAbsent),
                     encode_put("k", "3", if_revision(1)), encode_put("k", "4", if_revision(1)),
                     encode_delete("k", if_revision(3)), encode_put("k", "5", kIfExists),
                     encode_put("k", "6", kIfAbsent), encode_delete_range("a", "z"),
                     encode_delete("k"), encode_put("k", "7", kIfAbsent)}),
              ElementsAre(ResultCode::kApplied, ResultCode::kConditionFailed, ResultCode::kApplied,
                          ResultCode::kConditionFailed, ResultCode::kApplied,
                          ResultCode::kConditionFailed, ResultCode::kApplied, ResultCode::kApplied,
                          ResultCode::kNotFound, ResultCode::kApplied));
  EXPECT_EQ(get("k"), "7");
}

TEST_P(CommandsTest, DeleteRange_TakesTheRangeAndNothingElse) {
  run({encode_put("a", "1"), encode_put("b", "2"), encode_put("b\xff", "3"), encode_put("c", "4")});
  run({encode_put("b1", "new"), encode_delete("b"), encode_delete_range("b", "c")});
  EXPECT_EQ(testing::contents_of(*machine_), (testing::Contents{{"a", {"1", 1}}, {"c", {"4", 4}}}));
  EXPECT_THAT(mirror_.groups[1].events,
              ElementsAre("put a @1", "put b @2", "put b\xff @3", "put c @4", "put b1 @5",
                          "del b @6", "del b1 @7", "del b\xff @7"));
  run({encode_delete_range("c", "c"), encode_delete_range("c", "b")});
  EXPECT_EQ(get("c"), "4");
  run({encode_delete_range("", "")});
  EXPECT_THAT(testing::contents_of(*machine_), IsEmpty());
}

TEST_P(CommandsTest, DeleteRange_OfManyKeys_RemovesAndReportsEachOnce) {
  std::vector<SharedBytes> puts;
  for (int i = 0; i < 3'000; ++i) puts.push_back(encode_put("k" + std::to_string(i), "v"));
  run(puts);
  run({encode_put("k1", "again"), encode_delete("k2"), encode_delete_range("k", "l"),
       encode_put("k3", "after")});
  EXPECT_EQ(testing::contents_of(*machine_), (testing::Contents{{"k3", {"after", 3'004}}}));
  EXPECT_EQ(mirror_.groups[1].contents, (std::map<std::string, std::string>{{"k3", "after"}}));
  EXPECT_EQ(mirror_.groups[1].gaps, 0u);
  // Without a watcher the keys are not visited one by one, but the result is the same.
  run(puts);
  mirror_.wanted = false;
  run({encode_delete_range("k", "l"), encode_delete("k7"), encode_put("k8", "after")});
  EXPECT_EQ(testing::contents_of(*machine_).size(), 1u);
}

Transaction transfer(std::string_view from, uint64_t from_revision) {
  Transaction transaction;
  transaction.compares = {{Compare::Kind::kRevision, from, Revision(from_revision)},
                          {Compare::Kind::kValue, "other", {}, "x"},
                          {Compare::Kind::kAbsent, "lock"}};
  transaction.then = {{Operation::Kind::kPut, "lock", "me"},
                      {Operation::Kind::kGet, "lock"},
                      {Operation::Kind::kDelete, from},
                      {Operation::Kind::kDelete, from},
                      {Operation::Kind::kGet, from}};
  transaction.otherwise = {{Operation::Kind::kGet, from}, {Operation::Kind::kGet, "none"}};
  return transaction;
}

TEST_P(CommandsTest, Transaction_ComparesHold_DoesAllOfThenInOrder) {
  run({encode_put("from", "1"), encode_put("other", "x")});
  const Outcome outcome = run_one(encode_transaction(transfer("from", 1)));
  EXPECT_TRUE(outcome.succeeded);
  EXPECT_EQ(outcome.revision, Revision(3));
  ASSERT_EQ(outcome.results.size(), 5u);
  EXPECT_EQ(outcome.results[0].revision, Revision(3));
  EXPECT_TRUE(outcome.results[1].found);
  EXPECT_EQ(outcome.results[1].value.view(), "me");
  EXPECT_EQ(outcome.results[1].revision, Revision(3));
  EXPECT_TRUE(outcome.results[2].found);
  EXPECT_FALSE(outcome.results[3].found);
  EXPECT_FALSE(outcome.results[4].found);
  EXPECT_EQ(testing::contents_of(*machine_),
            (testing::Contents{{"lock", {"me", 3}}, {"other", {"x", 2}}}));
}

TEST_P(CommandsTest, Transaction_ACompareFails_DoesTheOtherBranch) {
  run({encode_put("from", "1"), encode_put("other", "x")});
  const Outcome outcome = run_one(encode_transaction(transfer("from", 2)));
  EXPECT_FALSE(outcome.succeeded);
  ASSERT_EQ(outcome.results.size(), 2u);
  EXPECT_EQ(outcome.results[0].value.view(), "1");
  EXPECT_FALSE(outcome.results[1].found);
  EXPECT_EQ(testing::contents_of(*machine_).size(), 2u);
  // A transaction that only reads needs no log entry and gives the same result.
  Transaction reads = transfer("from", 2);
  reads.then.clear();
  const Result<Outcome> read = machine_->reader()->read(reads);
  ASSERT_TRUE(read.is_ok());
  EXPECT_EQ(*read, outcome);
}

TEST_P(CommandsTest, Transaction_ReadsMoreThanAnAnswerHolds_ChangesNothing) {
  const std::string value(3 * limits::kMiB, 'v');
  run({encode_put("a", value), encode_put("b", value), encode_put("c", value)});
  Transaction transaction;
  transaction.then = {{Operation::Kind::kPut, "d", "1"},
                      {Operation::Kind::kGet, "a"},
                      {Operation::Kind::kGet, "b"}};
  EXPECT_EQ(run_one(encode_transaction(transaction)).code, ResultCode::kApplied);
  transaction.then.push_back({Operation::Kind::kGet, "c"});
  transaction.then[0].value = "2";
  EXPECT_EQ(run_one(encode_transaction(transaction)).code, ResultCode::kTooLarge);
  EXPECT_EQ(get("d"), "1");
  transaction.then.erase(transaction.then.begin());
  EXPECT_EQ(machine_->reader()->read(transaction)->code, ResultCode::kTooLarge);
}

WriteOptions ttl(uint32_t seconds) { return {{}, seconds, {}}; }

TEST_P(CommandsTest, Transaction_ThatLooksAtTooMuch_ChangesNothing) {
  const std::string large(limits::kValueBytesMax, 'x');
  Transaction transaction;
  transaction.then.push_back({Operation::Kind::kPut, "written", "1"});
  std::vector<std::string> keys;
  for (int i = 0; i < 9; ++i) keys.push_back("large/" + std::to_string(i));
  for (const std::string& key : keys) {
    run_one(encode_put(key, large));
    transaction.compares.push_back({Compare::Kind::kExists, key});
  }
  EXPECT_EQ(run_one(encode_transaction(transaction)).code, ResultCode::kTooLarge);
  EXPECT_EQ(get("written"), "(none)");
  transaction.compares.resize(7);
  EXPECT_EQ(run_one(encode_transaction(transaction)).code, ResultCode::kApplied);
  EXPECT_EQ(get("written"), "1");
}

TEST(ReadOnlyTransaction, ReadsEachKeyOnce_AndNotTooMuch) {
  const std::string stored =
      std::string(ValueHead(Revision(1)).view()).append(limits::kValueBytesMax, 'x');
  int reads = 0;
  const auto find = [&](std::string_view) -> Result<std::string_view> {
    ++reads;
    return std::string_view(stored);
  };
  Transaction transaction;
  transaction.compares.assign(1'000, {Compare::Kind::kExists, "a"});
  EXPECT_TRUE(run_reads(transaction, Revision(1), {find, nullptr})->succeeded);
  EXPECT_EQ(reads, 1);
  for (const char* key : {"b", "c", "d", "e", "f", "g", "h", "i"}) {
    transaction.compares.push_back({Compare::Kind::kExists, key});
  }
  EXPECT_EQ(run_reads(transaction, Revision(1), {find, nullptr})->code, ResultCode::kTooLarge);
}

/// A single row that counts how often it is read.
class CountedRow final : public RowStore {
 public:
  Status walk(std::string_view, std::string_view, VisitRow) override { return Status::ok(); }
  Result<std::string_view> find(Space, std::string_view) override {
    ++reads;
    return std::string_view(stored);
  }
  void put(Space, std::string_view, const ValueHead& head, std::string_view value) override {
    stored = std::string(head.view()).append(value);
  }
  void erase(Space, std::string_view, Revision) override { stored.clear(); }
  Status erase_range(std::string_view, std::string_view, Revision) override { return Status::ok(); }
  void forget_changes(Revision) override {}
  Result<RangeDescriptor> take_rows(const MergeStep& step) override {
    return neighbour_missing(step);
  }
  void note(const StateReport&) override {}
  Result<IdempotencyIndex*> idempotency_index() override {
    return Status(StatusCode::kUnsupported, "a single row has no idempotency keys");
  }

  std::string stored;
  size_t reads = 0;
};

TEST(Applier, Transaction_ThatMentionsAKeyOften_ReadsItsRowOnce) {
  CountedRow row;
  row.put(Space::kData, "k", ValueHead(Revision(1)), "old");
  Transaction transaction;
  for (int i = 0; i < 300; ++i) transaction.compares.push_back({Compare::Kind::kExists, "k"});
  for (int i = 0; i < 300; ++i) transaction.then.push_back({Operation::Kind::kGet, "k"});
  transaction.then.push_back({Operation::Kind::kPut, "k", "new"});
  transaction.then.push_back({Operation::Kind::kGet, "k"});
  const SharedBytes bytes = encode_transaction(transaction);
  const Command command{LogIndex(2), Term(1), bytes.view()};
  ApplyResult result;
  Applier applier;
  RangeDescriptor descriptor;
  ASSERT_TRUE(applier.apply({&command, 1}, descriptor, row, {&result, 1}));
  EXPECT_EQ(row.reads, 2u) << "before it is written, and after";
  const Result<Outcome> outcome = decode_outcome(result, LogIndex(2));
  ASSERT_TRUE(outcome);
  EXPECT_EQ(outcome->results.front().value.view(), "old");
  EXPECT_EQ(outcome->results.back().value.view(), "new");
}

TEST_P(CommandsTest, Ttl_IsCountedFromTheLeadersTime) {
  run_one(encode_put("k", "1", ttl(60)), WallTime(5 * kSecond));
  EXPECT_EQ((*machine_->get("k"))->expires_at, WallTime(65 * kSecond));
  EXPECT_THAT(expired(64'999), IsEmpty());
  EXPECT_THAT(expired(65'000), ElementsAre("65000 k"));
  // Reads use no clock: the key exists until a log entry removes it.
  EXPECT_EQ(get("k"), "1");
  const std::vector<ExpiringKey> keys{{WallTime(65 * kSecond), "k"}};
  run_one(encode_expire(keys), WallTime(64'999));
  EXPECT_EQ(get("k"), "1") << "removed before its time";
  run_one(encode_expire(keys), WallTime(65'000));
  EXPECT_EQ(get("k"), "(none)");
  EXPECT_THAT(expired(100'000), IsEmpty());
  EXPECT_EQ(mirror_.groups[1].events.back(), "del k @3");
}

TEST_P(CommandsTest, Ttl_KeyWrittenAgain_LivesOn) {
  run({encode_put("plain", "1", ttl(1)), encode_put("longer", "1", ttl(1)),
       encode_put("deleted", "1", ttl(1)), encode_put("same", "1", ttl(1))});
  run({encode_put("plain", "2"), encode_put("longer", "2", ttl(9)), encode_delete("deleted"),
       encode_put("same", "2", ttl(1))});
  EXPECT_EQ((*machine_->get("plain"))->expires_at, WallTime());
  EXPECT_THAT(expired(2'000), ElementsAre("2000 same"));
  run_one(encode_expire({{WallTime(2'000), "plain"},
                         {WallTime(2'000), "longer"},
                         {WallTime(2'000), "same"},
                         {WallTime(2'000), "never"}}),
          WallTime(2'000));
  EXPECT_EQ(get("plain"), "2");
  EXPECT_EQ(get("longer"), "2");
  EXPECT_EQ(get("same"), "(none)");
  EXPECT_THAT(expired(100'000), ElementsAre("10000 longer"));
}

TEST_P(CommandsTest, Ttl_GroupsWhereKeysExpired_AreKnownWithoutAskingEach) {
  EXPECT_THAT(engine_->groups_with_expired(WallTime(~uint64_t{0})), IsEmpty());
  run({encode_put("a", "", ttl(5)), encode_put("b", "", ttl(3))});
  EXPECT_THAT(engine_->groups_with_expired(WallTime(3'999)), IsEmpty());
  EXPECT_THAT(engine_->groups_with_expired(WallTime(4'000)), ElementsAre(GroupId(1)));
  run_one(encode_delete("b"));
  EXPECT_THAT(expired(4'000), IsEmpty());
  EXPECT_THAT(engine_->groups_with_expired(WallTime(5'999)), IsEmpty());
  EXPECT_THAT(engine_->groups_with_expired(WallTime(6'000)), ElementsAre(GroupId(1)));
  run_one(encode_delete("a"));
  EXPECT_THAT(expired(6'000), IsEmpty());
  EXPECT_THAT(engine_->groups_with_expired(WallTime(~uint64_t{0})), IsEmpty());
}

WriteOptions once(std::string_view token) { return {{}, 0, token}; }

TEST_P(CommandsTest, IdempotencyKey_SentAgain_HasTheFirstAnswerAndNoEffect) {
  const SharedBytes put = encode_put("k", "1", once("put"));
  EXPECT_EQ(run_one(put).revision, Revision(1));
  run_one(encode_put("k", "2"));
  const Outcome again = run_one(put, WallTime(9 * kSecond));
  EXPECT_TRUE(again.replayed);
  EXPECT_EQ(again.code, ResultCode::kApplied);
  EXPECT_EQ(again.revision, Revision(1));
  EXPECT_EQ(get("k"), "2");

  // The failed condition was the answer, so the repeated request fails too.
  const SharedBytes create = encode_put("k", "3", {{Condition::Kind::kAbsent}, 0, "create"});
  EXPECT_EQ(run_one(create).code, ResultCode::kConditionFailed);
  run_one(encode_delete("k"));
  const Outcome failed = run_one(create);
  EXPECT_EQ(failed.code, ResultCode::kConditionFailed);
  EXPECT_EQ(failed.revision, Revision(2));
  EXPECT_TRUE(failed.replayed);

  Transaction transaction;
  transaction.then = {{Operation::Kind::kPut, "t", "1"}, {Operation::Kind::kGet, "t"}};
  transaction.token = "txn";
  Outcome first = run_one(encode_transaction(transaction));
  run_one(encode_put("t", "2"));
  const Outcome second = run_one(encode_transaction(transaction));
  first.replayed = true;
  EXPECT_EQ(second, first);
}

TEST_P(CommandsTest, IdempotencyKey_OfAnotherRequest_IsRefused) {
  run_one(encode_put("k", "1", once("token")));
  const std::vector<SharedBytes> others{
      encode_put("k", "2", once("token")), encode_put("j", "1", once("token")),
      encode_delete("k", once("token")), encode_delete_range("k", "", "token")};
  for (const SharedBytes& other : others) {
    EXPECT_EQ(run_one(other).code, ResultCode::kOtherRequest);
  }
  EXPECT_EQ(testing::contents_of(*machine_), (testing::Contents{{"k", {"1", 1}}}));
}

TEST_P(CommandsTest, IdempotencyKeys_AreKeptAnHourOfTheLogsTime) {
  const SharedBytes put = encode_put("k", "1", once("token"));
  run_one(put, WallTime(kSecond));
  EXPECT_TRUE(run_one(put, WallTime(kSecond + 3'600'000 - 1)).replayed);
  EXPECT_FALSE(run_one(put, WallTime(kSecond + 3'600'000)).replayed);
}

TEST_P(CommandsTest, IdempotencyKeys_BeyondTheLast10000_AreForgotten) {
  const auto put = [](size_t i) { return encode_put("k", "1", once("t" + std::to_string(i))); };
  std::vector<SharedBytes> puts;
  for (size_t i = 0; i <= limits::kIdempotencyKeysMax; ++i) {
    puts.push_back(put(i));
    if (puts.size() == 500) run(std::exchange(puts, {}));
  }
  run(puts);
  EXPECT_TRUE(run_one(put(1)).replayed);
  EXPECT_FALSE(run_one(put(0)).replayed);
  EXPECT_FALSE(run_one(put(1)).replayed) << "displaced by the one before";
}

// A snapshot contains everything that later commands depend on: a replica that was created from one
// behaves exactly like the others.
TEST_P(CommandsTest, Restored_GoesOnLikeTheOriginal) {
  const SharedBytes put = encode_put("k", "1", once("token"));
  run({put, encode_put("e", "1", ttl(1)), encode_put("f", "1", ttl(5))});
  auto copy = open_group(*engine_, 2);
  run_one(encode_put("x", "1"));
  mirror_.wanted = false;
  ASSERT_TRUE(testing::restore(*copy, testing::take_snapshot(*machine_, 1)).is_ok());
  EXPECT_EQ(hash_of(*copy), hash_of(*machine_));
  std::swap(machine_, copy);
  EXPECT_THAT(engine_->groups_with_expired(WallTime(2'000)),
              UnorderedElementsAre(GroupId(1), GroupId(2)));
  EXPECT_TRUE(run_one(put).replayed);
  EXPECT_THAT(expired(2'000), ElementsAre("2000 e"));
  run_one(encode_expire({{WallTime(2'000), "e"}}), WallTime(2'000));
  std::swap(machine_, copy);
  EXPECT_NE(hash_of(*copy), hash_of(*machine_));
  run({put, encode_expire({{WallTime(2'000), "e"}})}, WallTime(2'000));
  EXPECT_EQ(hash_of(*copy), hash_of(*machine_));
}

TEST_P(CommandsTest, Descriptor_OfARange_IsCarriedAndItsRevisionsGoOn) {
  const RangeDescriptor range{RangeDescriptor::Kind::kRange, 1'000, 3, "a", "q"};
  SnapshotEncoder encoder({LogIndex(10), Term(1), range});
  std::string chunk;
  encoder.begin(chunk);
  encoder.record({Space::kData, "b", std::string(ValueHead(Revision(700)).view()) + "v"}, chunk);
  encoder.end(chunk);
  const testing::Snapshot snapshot{LogIndex(10), Term(1), {chunk}};
  ASSERT_TRUE(testing::restore(*machine_, snapshot).is_ok());
  EXPECT_EQ(testing::take_snapshot(*machine_, 1'000).chunks, snapshot.chunks);
  EXPECT_EQ(run_one(encode_put("c", "")).revision, Revision(1'011));
  EXPECT_EQ(run_one(encode_put("b", "", if_revision(700))).revision, Revision(1'012));
  EXPECT_EQ((*machine_->get("b"))->revision, Revision(1'012));
  EXPECT_EQ(machine_->scan({.start = "a", .end = "q"})->revision, Revision(1'012));
  EXPECT_EQ(mirror_.groups[1].through, Revision(1'012));
}

std::string stored_at(uint64_t revision, std::string_view value, uint64_t expires_at = 0) {
  return std::string(ValueHead(Revision(revision), WallTime(expires_at)).view()).append(value);
}

TEST_P(CommandsTest, Load_BringsKeysAsTheyWere_AndLaterRevisionsAreHigher) {
  const std::string a = stored_at(90, "1");
  const std::string b = stored_at(70, "2", 5 * kSecond);
  const SharedBytes load = encode_load({Revision(100), {{"a", a}, {"b", b}}});
  EXPECT_EQ(run_one(load).revision, Revision(101));
  EXPECT_EQ((*machine_->get("a"))->revision, Revision(90));
  EXPECT_EQ(get("b"), "2");
  EXPECT_THAT(expired(5 * kSecond), ElementsAre("5000 b"));
  EXPECT_EQ(run_one(encode_put("a", "3", if_revision(90))).revision, Revision(102));
  // As after a connection that broke: what was written meanwhile stays.
  EXPECT_EQ(run_one(load).revision, Revision(103));
  EXPECT_EQ(get("a"), "3");
  EXPECT_EQ(run_one(encode_put("c", "4", kIfAbsent)).revision, Revision(104));
}

TEST_P(CommandsTest, Load_WhileSomebodyWatches_IsAGapInTheHistory) {
  run_one(encode_put("a", "1"));
  const std::string old = stored_at(40, "2");
  run({encode_load({Revision(50), {{"b", old}}}), encode_put("c", "3")});
  EXPECT_EQ(mirror_.groups[1].contents.count("b"), 0u) << "its revision is that of the backup";
  run_one(encode_put("d", "4"));
  EXPECT_EQ(mirror_.groups[1].events.back(), "put d @53");
  EXPECT_EQ(mirror_.groups[1].gaps, 1u);
}

TEST_P(CommandsTest, Checkpoint_HashesTheStateAsOfItsEntry) {
  run_one(encode_put("a", "1"));
  run_one(encode_checkpoint());
  ASSERT_EQ(checkpoints_.size(), 1u);
  EXPECT_EQ(checkpoints_[0].first, LogIndex(2));
  const uint64_t hash = hash_of(*machine_);
  run_one(encode_put("a", "2"));
  Result<std::optional<uint64_t>> step = checkpoints_[0].second->step(1);
  while (step && !*step) step = checkpoints_[0].second->step(1);
  ASSERT_TRUE(step.is_ok());
  EXPECT_EQ(**step, hash);
  // Later commands of the same batch are not part of any state that a checkpoint could hash.
  run({encode_checkpoint(), encode_put("a", "3")});
  EXPECT_EQ(checkpoints_.size(), 1u);
  // That works only if the host applies such commands separately, as required.
  const SharedBytes checkpoint = encode_checkpoint();
  const SharedBytes put = encode_put("a", "4");
  const std::vector<Command> commands{{LogIndex(6), Term(1), checkpoint.view()},
                                      {LogIndex(7), Term(1), put.view()}};
  EXPECT_EQ(machine_->prefetch(commands).commands, 1u);
  checkpoints_.clear();
}

TEST_P(CommandsTest, Report_IsPassedOnAndChangesNothing) {
  const StateReport report{LogIndex(7), NodeId(2), 9};
  run_one(encode_report(report));
  EXPECT_THAT(reports_, ElementsAre(report));
  EXPECT_THAT(testing::contents_of(*machine_), IsEmpty());
}

TEST_P(CommandsTest, ChangeObserver_NobodyWatchesForAWhile_KnowsThatItMissedSomething) {
  run_one(encode_put("a", "1"));
  mirror_.wanted = false;
  run_one(encode_put("b", "1"));
  mirror_.wanted = true;
  run_one(encode_put("c", "1"));
  EXPECT_THAT(mirror_.groups[1].events, ElementsAre("put a @1", "put c @3"));
  EXPECT_EQ(mirror_.groups[1].gaps, 1u);
}

}  // namespace
}  // namespace multiraft::kv
