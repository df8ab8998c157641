#include "kv/write_fences.h"

#include <absl/strings/escaping.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "kv/fence_command.h"
#include "kv/pins/pin_command.h"
#include "kv/stored_value.h"
#include "kv/testing/keyspace_ranges.h"
#include "kv/txn/backup_reader.h"

namespace multiraft::kv {
namespace {

using Action = FenceCommand::Action;
using Phase = FenceMark::Phase;
using enum ResultCode;
using testing::EngineKind;

constexpr uint64_t kId = 70;

FenceCommand command_of(Action action, uint64_t token, Phase phase, uint64_t id = kId) {
  return {action, {id, token, phase, false, "c", "m"}};
}

TEST(WriteFenceFormats, Bytes_AreGolden) {
  FenceCommand command = command_of(Action::kWrite, 71, Phase::kAll);
  command.writes = {{"d", "v", WallTime(9)}, {"e"}};
  const SharedBytes bytes = encode_fence_command(command);
  const std::string mark =
      "4600000000000000"
      "4700000000000000"
      "0100"
      "0100000063"
      "010000006d";
  EXPECT_EQ(absl::BytesToHexString(std::string(bytes.view())), "013000000300" + mark +
                                                                   "02000000"
                                                                   "0100000064"
                                                                   "010100000076"
                                                                   "0900000000000000"
                                                                   "0100000065"
                                                                   "00"
                                                                   "0000000000000000");
  EXPECT_EQ(decode_fence_command(bytes), command);
  EXPECT_EQ(version_needed(bytes), 7U);
  for (size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_FALSE(decode_fence_command(bytes.view().substr(0, size))) << size;
  }

  RangeDescriptor range = RangeDescriptor::initial(kFirstRangeGroup);
  range.fences = WriteFences().with(command.mark).without(5);
  std::string stored;
  encode_descriptor(range, stored);
  EXPECT_TRUE(absl::BytesToHexString(stored).starts_with("8501000000" + mark +
                                                         "01000000"
                                                         "0500000000000000"
                                                         "0000000000000000"
                                                         "01"));
  ByteReader in(stored);
  RangeDescriptor decoded;
  ASSERT_TRUE(decode_descriptor(in, decoded));
  EXPECT_EQ(decoded, range);
  EXPECT_TRUE(descriptor_for_backup(range).fences.empty());
}

TEST(WriteFenceFormats, WritesOutOfOrderOrOutsideTheSpan_AreMalformed) {
  using Writes = std::vector<FenceWrite>;
  for (const Writes& writes : {Writes{{"e"}, {"d"}}, Writes{{"d"}, {"d"}}, Writes{{"m"}},
                               Writes{{"d", std::nullopt, WallTime(1)}}}) {
    FenceCommand command = command_of(Action::kWrite, 1, Phase::kAll);
    command.writes = writes;
    EXPECT_FALSE(decode_fence_command(encode_fence_command(command)));
  }
}

TEST(WriteFenceList, ManyLifts_TakeBoundedSpaceAndSpareAStandingFence) {
  WriteFences fences = WriteFences().with({1, 1, Phase::kWrites, false, "a", "b"});
  for (uint64_t id = 2; id < 1'000; ++id) fences = fences.without(id);
  for (uint64_t id = 2; id < 1'000; ++id) EXPECT_TRUE(fences.was_lifted(id)) << id;
  EXPECT_FALSE(fences.was_lifted(1));
  EXPECT_FALSE(fences.was_lifted(1'000));
  std::string bytes;
  ByteWriter out(bytes);
  fences.encode(out);
  EXPECT_LT(bytes.size(), 128U);
}

/// The fence has the keys ["c", "m").
class FencedRanges : public ::testing::TestWithParam<EngineKind> {
 protected:
  void SetUp() override {
    for (const char* key : {"a", "d", "k", "z"}) ASSERT_EQ(put(key), kApplied);
  }

  ResultCode run(std::string_view key, const SharedBytes& command) {
    return ranges_.run(key, command).code;
  }
  ResultCode put(std::string_view key) { return run(key, encode_put(key, "client")); }
  /// Sends the command to the range of `key` only.
  Outcome send(std::string_view key, const FenceCommand& command) {
    const RangeDescriptor range = ranges_.descriptor(key);
    const FenceMark part = command.mark.within(range.start, range.end);
    return ranges_.run(key,
                       encode_fence_command(fence_command_within(command, part.start, part.end)));
  }
  ResultCode step(Action action, uint64_t token, Phase phase, std::string_view key = "d") {
    return send(key, command_of(action, token, phase)).code;
  }
  ResultCode write(uint64_t token, std::vector<FenceWrite> writes, bool must_not_grow = false) {
    FenceCommand command = command_of(Action::kWrite, token, Phase::kAll);
    command.writes = std::move(writes);
    command.must_not_grow = must_not_grow;
    return send(command.writes.front().key, command).code;
  }
  std::string get(std::string_view key) {
    const auto found = ranges_[key].get(key);
    if (!found) return fence_of(found.status()) == kId ? "fenced" : found.status().message();
    return *found ? std::string((*found)->value.view()) : "missing";
  }
  static Transaction putting(std::string_view key) {
    return {{}, {{Operation::Kind::kPut, key, "transaction"}}, {}};
  }
  static Transaction getting(std::string_view key) {
    return {{}, {{Operation::Kind::kGet, key}}, {}};
  }
  Outcome begin(const Transaction& part) {
    return ranges_.run("a",
                       encode_step({.kind = Step::Kind::kBegin, .id = {"a", {}}, .part = part}));
  }

  testing::KeyspaceRanges ranges_{GetParam()};
};

TEST_P(FencedRanges, EveryKindOfWrite_IsRefusedOnlyInTheSpan) {
  ASSERT_EQ(step(Action::kPlace, 70, Phase::kWrites), kApplied);
  const std::string stored = std::string(ValueHead(Revision(1)).view()) + "loaded";
  const auto writes_of = [&](std::string_view key) {
    return std::vector{
        encode_put(key, "x"),
        encode_put(key, "x", {{}, 60, "token"}),
        encode_delete(key),
        encode_delete_range(key, key_after(key)),
        encode_transaction(putting(key)),
        encode_load({Revision(1), {{key, stored}}}),
        encode_step({.kind = Step::Kind::kBegin, .id = {"a", {}}, .part = putting(key)})};
  };
  for (const SharedBytes& command : writes_of("d")) {
    EXPECT_EQ(ranges_.run("d", command), refusal_by_fence(kId));
  }
  EXPECT_EQ(run("a", encode_delete_range("", "")), kWriteFenced);
  for (const SharedBytes& command : writes_of("m")) EXPECT_EQ(run("m", command), kApplied);
  EXPECT_EQ(run("a", encode_load({Revision(1'000)})), kApplied) << "it only raises revisions";
  EXPECT_EQ(run("d", encode_transaction(getting("d"))), kApplied);
  EXPECT_EQ(get("d"), "client");
  ASSERT_EQ(step(Action::kLift, 70, Phase::kAll), kApplied);
  EXPECT_EQ(put("d"), kApplied);
}

TEST_P(FencedRanges, PhaseAll_RefusesEveryKindOfReadButThatOfTheHolder) {
  ASSERT_EQ(step(Action::kPlace, 70, Phase::kAll), kApplied);
  const auto reader = ranges_["d"].reader();
  EXPECT_EQ(get("d"), "fenced");
  EXPECT_EQ(get("e"), "fenced") << "the holder may create it";
  EXPECT_EQ(get("z"), "client");
  EXPECT_EQ(fence_of(reader->scan({.heeds_fences = true}).status()), kId);
  EXPECT_EQ(fence_of(reader->scan({.heeds_fences = true, .fence_token = 69}).status()), kId);
  EXPECT_EQ(reader->scan({.heeds_fences = true, .fence_token = 70})->count, 4U);
  EXPECT_EQ(reader->scan({.start = "m", .heeds_fences = true})->count, 1U);
  EXPECT_EQ(fence_of(reader->read(getting("d")).status()), kId);
  EXPECT_EQ(fence_of(reader->read({{count_compare("a", "z", 3)}, {}, {}}).status()), kId);
  Selector selector;
  selector.start = "d";
  EXPECT_EQ(fence_of(reader->read_part({&selector, 1}, 1'000).status()), kId);
  EXPECT_EQ(run("d", encode_transaction(getting("d"))), kWriteFenced);
  EXPECT_EQ(run("a", encode_step({.kind = Step::Kind::kCut, .id = {"a", {}}})), kWriteFenced);
}

TEST_P(FencedRanges, Expiry_PausesOnlyInTheSpan) {
  for (const char* key : {"d", "z"}) ASSERT_EQ(run(key, encode_put(key, "v", {{}, 1})), kApplied);
  const SharedBytes expire = encode_expire({{WallTime(2'000), "d"}, {WallTime(2'000), "z"}});
  ASSERT_EQ(step(Action::kPlace, 70, Phase::kWrites), kApplied);
  ranges_.run("d", expire, WallTime(3'000));
  EXPECT_EQ(get("d") + " " + get("z"), "v missing");
  ASSERT_EQ(step(Action::kLift, 70, Phase::kAll), kApplied);
  ranges_.run("d", expire, WallTime(3'000));
  EXPECT_EQ(get("d"), "missing");
}

TEST_P(FencedRanges, RetryOfAnEarlierWrite_GetsItsFirstResponse) {
  const SharedBytes command = encode_put("d", "once", {.token = "request"});
  const Stamp stamp{WallTime(1'000)};
  const Revision first = ranges_.run("d", with_stamp(command, stamp)).revision;
  ASSERT_EQ(step(Action::kPlace, 70, Phase::kAll), kApplied);
  const Stamp of_lookup{WallTime(1'000), fingerprint_of(command)};
  for (const SharedBytes& retry :
       {with_stamp(command, stamp), encode_lookup("d", "request", of_lookup)}) {
    EXPECT_EQ(ranges_.run("d", retry), (Outcome{kApplied, true, first}));
  }
  EXPECT_EQ(run("d", encode_lookup("d", "another", of_lookup)), kEnded);
}

// TiKV's flashback dropped locks without asking whether their transactions had committed
// (tikv#14531, tikv#17415).
TEST_P(FencedRanges, TransactionWithLocks_FinishesBeforeTheFenceIsComplete) {
  const Revision begun = begin(putting("d")).revision;
  const FenceCommand place = command_of(Action::kPlace, 70, Phase::kAll);
  const auto is_complete = [&] {
    return is_in_effect(place, ranges_.descriptor("d"), *ranges_["d"].reader()->transactions());
  };
  EXPECT_EQ(send("d", place).code, kLocked);
  EXPECT_FALSE(is_complete());
  EXPECT_EQ(begin(getting("k")).code, kWriteFenced);
  EXPECT_EQ(write(70, {{"d", "holder"}}), kLocked);
  EXPECT_EQ(run("a", encode_step({.kind = Step::Kind::kCommit,
                                  .id = {"a", begun},
                                  .decision = {true, {{"d", "e", begun}}}})),
            kApplied);
  EXPECT_TRUE(is_complete());
  EXPECT_EQ(send("d", place).code, kApplied);
  ASSERT_EQ(step(Action::kLift, 70, Phase::kAll), kApplied);
  EXPECT_EQ(get("d"), "transaction");
}

TEST_P(FencedRanges, CutThatHasAView_DelaysTheFence) {
  const Revision cut =
      ranges_.run("a", encode_step({.kind = Step::Kind::kCut, .id = {"a", {}}})).revision;
  EXPECT_EQ(step(Action::kPlace, 70, Phase::kAll), kLocked);
  ASSERT_EQ(run("a", encode_step({.kind = Step::Kind::kUncut, .id = {"", cut}})), kApplied);
  EXPECT_EQ(step(Action::kPlace, 70, Phase::kAll), kApplied);
}

TEST_P(FencedRanges, HoldersWrites_GetNewRevisionsAndTheirExpiryTimes) {
  ASSERT_EQ(run("k", encode_put("k", "session", {{}, 1})), kApplied);
  const Revision before = (*ranges_["k"].get("k"))->revision;
  ASSERT_EQ(step(Action::kPlace, 70, Phase::kWrites), kApplied);
  EXPECT_EQ(write(70, {{"d"}}), kEnded) << "readers would see half of the writes";
  ASSERT_EQ(step(Action::kAdvance, 70, Phase::kAll), kApplied);
  EXPECT_EQ(write(70, {{"d"}, {"e", "new", WallTime(5'000)}, {"f"}, {"k", "permanent"}}), kApplied);
  ASSERT_EQ(step(Action::kLift, 70, Phase::kAll), kApplied);
  EXPECT_EQ(get("d") + " " + get("e") + " " + get("k"), "missing new permanent");
  EXPECT_GT((*ranges_["k"].get("k"))->revision, before);
  const auto due = ranges_["e"].reader()->expired(WallTime(9'000), 10);
  ASSERT_EQ(due->size(), 1U);
  EXPECT_EQ(due->front().key, "e");
  EXPECT_EQ(due->front().at, WallTime(5'000));
}

TEST_P(FencedRanges, LateCommands_ChangeNothing) {
  ASSERT_EQ(step(Action::kPlace, 70, Phase::kAll), kApplied);
  ASSERT_EQ(step(Action::kPlace, 70, Phase::kWrites), kApplied);
  EXPECT_EQ(get("d"), "fenced");
  ASSERT_EQ(step(Action::kPlace, 71, Phase::kAll), kApplied);
  EXPECT_EQ(step(Action::kPlace, 70, Phase::kAll), kEnded);
  EXPECT_EQ(write(70, {{"d", "former holder"}}), kEnded);
  EXPECT_EQ(send("d", command_of(Action::kPlace, 90, Phase::kAll, 90)), refusal_by_fence(kId));

  ASSERT_EQ(step(Action::kLift, 71, Phase::kAll), kApplied);
  EXPECT_EQ(step(Action::kPlace, 71, Phase::kAll), kEnded);
  EXPECT_EQ(write(71, {{"d", "late"}}), kEnded);
  EXPECT_EQ(get("d"), "client");

  ASSERT_EQ(send("d", command_of(Action::kPlace, 90, Phase::kWrites, 90)).code, kApplied);
  ASSERT_EQ(step(Action::kLift, 71, Phase::kAll), kApplied);
  EXPECT_EQ(ranges_.run("d", encode_delete("d")), refusal_by_fence(90));
}

TEST_P(FencedRanges, Fence_FollowsItsKeys) {
  ASSERT_EQ(step(Action::kPlace, 70, Phase::kAll), kApplied);
  const WriteFences whole = ranges_.descriptor("d").fences;
  const auto check = [&] {
    EXPECT_EQ(get("a") + get("d") + get("k") + get("z"), "clientfencedfencedclient");
    EXPECT_EQ(put("k"), kWriteFenced);
    EXPECT_EQ(write(70, {{"k", "holder"}}), kApplied);
  };
  for (const char* border : {"b", "g", "p"}) ranges_.split(border);
  check();
  EXPECT_TRUE(ranges_.descriptor("z").fences.empty());
  ranges_.move("k");
  ranges_.restart();
  check();
  for (const char* border : {"g", "p", "b"}) ranges_.merge(border);
  check();
  EXPECT_EQ(ranges_.descriptor("d").fences, whole);
}

TEST_P(FencedRanges, MergeOfRangesInDifferentStates_KeepsEachState) {
  ranges_.split("g");
  ASSERT_EQ(step(Action::kPlace, 70, Phase::kAll, "k"), kApplied);
  ranges_.merge("g");
  EXPECT_EQ(put("d"), kApplied);
  EXPECT_EQ(get("k"), "fenced");
  EXPECT_EQ(step(Action::kAdvance, 70, Phase::kAll), kEnded) << "a client has written meanwhile";
  ASSERT_EQ(step(Action::kPlace, 70, Phase::kAll), kApplied);

  ranges_.split("g");
  ASSERT_EQ(step(Action::kLift, 70, Phase::kAll, "k"), kApplied);
  ranges_.merge("g");
  EXPECT_EQ(step(Action::kPlace, 70, Phase::kAll), kEnded);
  EXPECT_EQ(get("d") + " " + get("k"), "fenced client");
}

TEST_P(FencedRanges, Recovery_KeepsTheKeysClosedButStopsTheHolder) {
  ASSERT_EQ(step(Action::kPlace, 70, Phase::kAll), kApplied);
  ASSERT_TRUE(ranges_["d"].apply({}, LogIndex(uint64_t{1} << 33), Term(9), {}).is_ok());
  ASSERT_TRUE(testing::commit(*ranges_.engine).is_ok());
  EXPECT_EQ(get("d"), "fenced");
  EXPECT_EQ(write(70, {{"d", "holder"}}), kEnded);
  EXPECT_EQ(step(Action::kPlace, 70, Phase::kAll), kEnded);
  EXPECT_EQ(step(Action::kPlace, 71, Phase::kAll), kApplied);
  EXPECT_EQ(write(71, {{"d", "next holder"}}), kApplied);
}

TEST_P(FencedRanges, WritesThatMustNotGrow_AreJudgedByTheirNetEffect) {
  FenceCommand command = command_of(Action::kPlace, 70, Phase::kAll);
  EXPECT_FALSE(grows(encode_fence_command(command)));
  ASSERT_EQ(send("d", command).code, kApplied);
  command.action = Action::kWrite;
  command.writes = {{"d", "v"}};
  EXPECT_TRUE(grows(encode_fence_command(command)));
  command.must_not_grow = true;
  EXPECT_FALSE(grows(encode_fence_command(command)));

  EXPECT_EQ(write(70, {{"d", "longer!"}}, true), kTooLarge);
  EXPECT_EQ(write(70, {{"d", "holder"}}, true), kApplied);
  EXPECT_EQ(write(70, {{"d", "much, much longer"}, {"k"}}, true), kTooLarge);
  EXPECT_EQ(write(70, {{"d", "a bit longer"}, {"k"}}, true), kApplied);
}

TEST_P(FencedRanges, WritesThatReplaceMuch_ComeInPiecesAndKeepTheFeeds) {
  const std::string large(8 * limits::kMiB, 'v');
  FenceCommand command = command_of(Action::kWrite, 70, Phase::kAll);
  for (const char* key : {"e1", "e2", "e3", "e4", "e5", "e6", "e7", "e8", "e9"}) {
    ASSERT_EQ(run(key, encode_put(key, large)), kApplied);
    command.writes.push_back({key});
  }
  ASSERT_EQ(run("a", with_saving_limit({PinCommand::Action::kAdd, {Pin::Kind::kFeed, 1}})),
            kApplied);
  ASSERT_EQ(step(Action::kPlace, 70, Phase::kAll), kApplied);
  for (const char* rest : {"e5", "e9"}) {
    const Outcome outcome = send("d", command);
    ASSERT_EQ(outcome.results.size(), 1U);
    EXPECT_EQ(outcome.results.front().value.view(), rest);
    command = fence_command_within(command, rest, "m");
  }
  EXPECT_TRUE(send("d", command).results.empty());
  EXPECT_EQ(ranges_["d"].scan({.count_only = true})->count, 4U);
  EXPECT_FALSE(ranges_.descriptor("d").pins.empty());
}

INSTANTIATE_TEST_SUITE_P(Engines, FencedRanges,
                         ::testing::Values(EngineKind::kMemory, EngineKind::kRocks));

}  // namespace
}  // namespace multiraft::kv
