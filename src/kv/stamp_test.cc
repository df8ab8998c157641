// A stamped command is applied at most once, whatever its group has forgotten.

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "base/small_limits.h"
#include "kv/command.h"
#include "kv/idempotency_horizon.h"
#include "kv/refill.h"
#include "kv/snapshot_format.h"
#include "kv/stored_value.h"
#include "kv/testing/keyspace_ranges.h"

namespace multiraft::kv {
namespace {

constexpr uint64_t kRecentMs = uint64_t{1'000} * limits::kIdempotencyRecentSeconds;

SharedBytes put_with_key(std::string_view key, std::string_view value, std::string_view token) {
  return encode_put(key, value, {.token = token});
}

TEST(Stamp, Bytes_AreGolden_AndTheFingerprintIgnoresThem) {
  const SharedBytes plain = put_with_key("k", "v", "t");
  const Stamp stamp{WallTime(5), 6, false, true};
  const SharedBytes stamped = with_stamp(plain, stamp);
  const std::string trailer("\5\0\0\0\0\0\0\0\6\0\0\0\0\0\0\0\2", 17);
  EXPECT_EQ(stamped.view(), "\2" + std::string(plain.view().substr(1)) + trailer);
  EXPECT_EQ(stamp_of(stamped), stamp);
  EXPECT_EQ(with_stamp(with_stamp(plain, {}), stamp).view(), stamped.view());
  EXPECT_EQ(fingerprint_of(stamped), crc64(plain));
  EXPECT_EQ(version_needed(stamped), 4U);
  EXPECT_TRUE(grows(stamped));
}

TEST(Stamp, FitsBesideTheLargestTransaction) {
  const std::string value(limits::kValueBytesMax, 'v');
  const std::string token(limits::kIdempotencyKeyBytesMax, 't');
  Transaction transaction{{}, {{Operation::Kind::kPut, "k", value}}, {}, token};
  transaction.then.resize(limits::kTransactionItemsMax, {Operation::Kind::kPut, "k", {}, 1});
  std::string rest(limits::kTransactionBytesMax, 'w');
  transaction.then[1].value = rest;
  while (!check_limits(transaction)) transaction.then[1].value.remove_suffix(64);
  EXPECT_LE(with_stamp(encode_transaction(transaction), {}).size() + sizeof(WallTime),
            limits::kProposalBytesMax);
}

TEST(Horizon, ClockThatWasSetBack_DoesNotBlockTheGroup_AndForgetsNothing) {
  const WallTime future(1'000'000);
  const WallTime present(5'000);
  Horizon horizon;
  horizon.forget(future, future);
  horizon.notice_clock(present);
  EXPECT_TRUE(horizon.admits(present + 1, present + 1));
  EXPECT_FALSE(horizon.admits(future, present));
  EXPECT_FALSE(horizon.admits(future, future));
  EXPECT_EQ(Horizon::decode(horizon.encode()), horizon);
}

/// Its groups keep four keys, and responses of 1,000 bytes.
class StampedKeys : public ::testing::TestWithParam<testing::EngineKind> {
 protected:
  Outcome run(std::string_view key, const SharedBytes& command) {
    Outcome outcome = testing::outcomes_of(ranges_[key], {command}, now_).front();
    EXPECT_TRUE(testing::commit(*ranges_.engine).is_ok());
    return outcome;
  }
  SharedBytes stamped(const SharedBytes& command) const { return with_stamp(command, {now_}); }
  /// Writes with new idempotency keys, each `step_ms` after the last.
  void fill(const std::string& key, uint64_t step_ms, bool saves_memory = false) {
    for (int i = 0; i < 8; ++i) {
      now_ = now_ + step_ms;
      const SharedBytes put = put_with_key(key, "v", std::to_string(tokens_++));
      ASSERT_EQ(run(key, with_stamp(put, {now_, 0, false, saves_memory})).code,
                ResultCode::kApplied);
    }
  }
  std::string value_of(std::string_view key) {
    return std::string((*ranges_[key].get(key))->value.view());
  }

  const SmallLimits limits_{[](std::string_view name, size_t usual, size_t) -> size_t {
    if (name == "idempotency keys" || name == "merged idempotency keys") return 4;
    if (name == "swept idempotency keys") return 2;
    if (name == "large answer") return 100;
    return name == "idempotency answers" ? 1'000 : usual;
  }};
  testing::KeyspaceRanges ranges_{GetParam()};
  WallTime now_{1'000'000};
  int tokens_ = 0;
};

INSTANTIATE_TEST_SUITE_P(Engines, StampedKeys,
                         ::testing::Values(testing::EngineKind::kMemory,
                                           testing::EngineKind::kRocks));

TEST_P(StampedKeys, RecentKey_IsKeptBeyondTheLimit_UnlessMemoryIsShort) {
  const SharedBytes paid = stamped(put_with_key("k", "paid", "pay"));
  const Outcome first = run("k", paid);
  fill("a", 1);
  EXPECT_TRUE(run("k", paid).replayed);
  EXPECT_EQ(run("k", paid).revision, first.revision);
  fill("a", 1, /*saves_memory=*/true);
  EXPECT_EQ(run("k", paid).code, ResultCode::kForgotten);
}

TEST_P(StampedKeys, ForgottenRequest_IsRefused_AfterRestartsMovesSplitsAndMerges) {
  const SharedBytes paid = stamped(put_with_key("z", "paid", "pay"));
  run("z", paid);
  run("z", encode_put("z", "shipped"));
  fill("y", kRecentMs);
  const auto expect_refusal = [&](const char* when) {
    EXPECT_EQ(run("z", paid).code, ResultCode::kForgotten) << when;
    EXPECT_EQ(value_of("z"), "shipped") << when;
  };
  expect_refusal("at once");
  ranges_.restart();
  expect_refusal("after a restart");
  ranges_.split("m");
  expect_refusal("after a split");
  ranges_.move("z");
  expect_refusal("after a snapshot");
  ranges_.merge("m");
  expect_refusal("after a merge");
}

TEST_P(StampedKeys, Merge_KeepsTheLaterHorizon) {
  ranges_.split("m");
  run("a", stamped(put_with_key("a", "v", "left")));
  const SharedBytes paid = stamped(put_with_key("z", "paid", "pay"));
  run("z", paid);
  fill("y", kRecentMs);
  ranges_.merge("m");
  EXPECT_EQ(run("z", paid).code, ResultCode::kForgotten);
}

TEST_P(StampedKeys, Sweep_ForgetsWhatMergesHaveAddedBeyondTheLimit_ButNothingRecent) {
  const SharedBytes sweep = encode_sweep("");
  EXPECT_EQ(sweep.view().back(), '\5');
  EXPECT_EQ(version_needed(sweep), 5U);
  const std::string lowest(1, '\0');
  run(lowest, encode_put(lowest, "kept"));
  ranges_.split("m");
  std::vector<SharedBytes> puts;
  for (const char* key : {"a", "w", "b", "x", "c", "y", "d", "z"}) {
    now_ = now_ + 1'000;
    run(key, puts.emplace_back(stamped(put_with_key(key, "v", key))));
  }
  ranges_.merge("m");
  EXPECT_EQ(run("a", sweep).code, ResultCode::kEnded);
  EXPECT_TRUE(run("a", puts[0]).replayed);

  now_ = now_ + kRecentMs;
  EXPECT_EQ(run("a", sweep).code, ResultCode::kApplied);
  EXPECT_EQ(run("a", sweep).code, ResultCode::kEnded);
  ranges_.move("a");
  EXPECT_EQ(run("a", puts[3]).code, ResultCode::kForgotten);
  EXPECT_TRUE(run("a", puts[4]).replayed);
  EXPECT_EQ(value_of(lowest), "kept");
}

TEST_P(StampedKeys, ClockOfTheClient_CannotCauseASecondExecution) {
  const SharedBytes paid =
      with_stamp(put_with_key("k", "paid", "pay"), {now_ + Horizon::kAheadMsMax});
  ASSERT_EQ(run("k", paid).code, ResultCode::kApplied);
  for (int i = 0; i < 8; ++i) {
    run("a", with_stamp(put_with_key("a", "v", std::to_string(i)),
                        {now_ + Horizon::kAheadMsMax, 0, false, true}));
  }
  EXPECT_EQ(run("k", paid).code, ResultCode::kForgotten);

  const SharedBytes early = put_with_key("k", "early", "early");
  const Outcome refusal = run("k", with_stamp(early, {now_ + 3'600'000}));
  EXPECT_EQ(refusal.code, ResultCode::kForgotten);
  EXPECT_EQ(run("k", with_stamp(early, {WallTime(refusal.revision.value)})).code,
            ResultCode::kApplied);
}

TEST_P(StampedKeys, LargeResponses_GoBeforeTheirKeys) {
  run("k", encode_put("k", std::string(400, 'v')));
  std::vector<SharedBytes> reads;
  for (const char* token : {"1", "2", "3", "4"}) {
    reads.push_back(stamped(encode_transaction(
        {{}, {{Operation::Kind::kGet, "k"}, {Operation::Kind::kPut, "last", token}}, {}, token})));
    run("k", reads.back());
    now_ = now_ + 1'000;
  }
  ranges_.move("k");
  const Outcome oldest = run("k", reads.front());
  EXPECT_EQ(oldest.code, ResultCode::kResponseDropped);
  EXPECT_TRUE(oldest.succeeded);
  EXPECT_EQ(value_of("last"), "4");
  EXPECT_EQ(run("k", reads.back()).results.at(0).value.size(), 400U);
}

TEST_P(StampedKeys, BurstOfLargeResponses_StoresOnlyTheFirstOnes) {
  run("k", encode_put("k", std::string(400, 'v')));
  std::vector<SharedBytes> reads;
  for (const char* token : {"1", "2", "3", "4"}) {
    reads.push_back(stamped(encode_transaction({{}, {{Operation::Kind::kGet, "k"}}, {}, token})));
    EXPECT_EQ(run("k", reads.back()).results.size(), 1U);
  }
  EXPECT_EQ(run("k", reads.front()).results.size(), 1U);
  EXPECT_EQ(run("k", reads.back()).code, ResultCode::kResponseDropped);
}

TEST_P(StampedKeys, Lookup_ReturnsTheStoredResponse_AndExecutesNothing) {
  const SharedBytes put = put_with_key("k", "v", "once");
  const SharedBytes lookup = encode_lookup("k", "once", {now_, fingerprint_of(put)});
  run("k", encode_put("k", "before"));
  EXPECT_EQ(run("k", lookup).code, ResultCode::kEnded);
  EXPECT_EQ(value_of("k"), "before");
  const Outcome first = run("k", put);  // Without a stamp, as 0.2.0 has stored it.
  EXPECT_TRUE(run("k", lookup).replayed);
  EXPECT_EQ(run("k", lookup).revision, first.revision);
  EXPECT_EQ(run("k", encode_lookup("k", "once", {now_, 1})).code, ResultCode::kOtherRequest);
}

TEST_P(StampedKeys, RequestFromBeforeARestore_IsRefused) {
  const SharedBytes paid = stamped(put_with_key("k", "paid", "pay"));
  now_ = now_ + 1'000;
  ASSERT_EQ(run("k", with_stamp(encode_load({Revision(1'000)}), {})).code, ResultCode::kApplied);
  now_ = now_ + 1;
  EXPECT_EQ(run("k", paid).code, ResultCode::kForgotten);
  EXPECT_EQ(run("k", stamped(put_with_key("k", "new", "new"))).code, ResultCode::kApplied);
}

SharedBytes stamped_piece(uint64_t floor, std::string_view key) {
  const std::string stored = std::string(ValueHead(Revision(900)).view()) + "saved";
  return with_stamp(encode_load({Revision(floor), {{key, stored}}}), {});
}

TEST_P(StampedKeys, Load_KeepsAKeyWithALowerRevision) {
  const Revision written = run("k", encode_put("k", "new")).revision;
  ASSERT_EQ(run("k", stamped_piece(1'000, "k")).code, ResultCode::kApplied);
  const WriteOptions unchanged{.condition = {Condition::Kind::kRevision, written}};
  EXPECT_EQ(run("k", encode_delete("k", unchanged)).code, ResultCode::kApplied);
}

TEST_P(StampedKeys, RisingLoad_GivesADeletedKeyAHigherEtag_Once) {
  run("k", encode_load({Revision(5'000)}));
  const Revision written = run("k", encode_put("k", "later")).revision;
  run("k", encode_delete("k"));
  const SharedBytes piece = with_stamp(stamped_piece(1'000, "k"), {WallTime(), kRisingLoadBit});
  EXPECT_TRUE(piece.view().ends_with(std::string("\2\0\0\0\0\0\0\0\0", 9)));
  EXPECT_EQ(version_needed(piece), 7U);
  const Revision loaded = run("k", piece).revision;
  EXPECT_GT(loaded, written);
  ASSERT_EQ(run("k", piece).code, ResultCode::kApplied);
  const auto delete_at = [this](Revision etag) {
    return run("k", encode_delete("k", {.condition = {Condition::Kind::kRevision, etag}})).code;
  };
  EXPECT_EQ(delete_at(Revision(900)), ResultCode::kConditionFailed);
  EXPECT_EQ(delete_at(loaded), ResultCode::kApplied);
}

TEST_P(StampedKeys, LoadAfterTheSeal_IsRefusedInBothHalvesOfASplit) {
  ASSERT_EQ(run("k", stamped_piece(1'000, "k")).code, ResultCode::kApplied);
  now_ = now_ + 1'000;
  const SharedBytes waiting = stamped(put_with_key("b", "v", "t"));
  now_ = now_ + 1'000;
  ASSERT_EQ(run("k", with_stamp(encode_load({Revision(1'001)}), {})).code, ResultCode::kApplied);
  EXPECT_EQ(run("b", waiting).code, ResultCode::kApplied) << "a seal forgets no request";
  ranges_.split("m");
  for (const char* key : {"a", "z"}) {
    EXPECT_EQ(run(key, stamped_piece(1'000, key)).code, ResultCode::kEnded);
    EXPECT_EQ(run(key, encode_delete(key)).code, ResultCode::kNotFound);
    EXPECT_EQ(run(key, stamped_piece(1'002, key)).code, ResultCode::kApplied);
  }
}

SharedBytes closing_piece(uint64_t floor, std::string_view start, std::string_view end) {
  return with_stamp(encode_load({Revision(floor), {}, {{start, end}}}), {});
}

SharedBytes sealing_piece(uint64_t floor) { return with_stamp(encode_load({Revision(floor)}), {}); }

TEST(RestoreMark, Bytes_AreGolden) {
  using namespace std::string_literals;
  EXPECT_EQ(encode_load({Revision(7), {}, {{"k", "m"}}, 5}).view(),
            "\1\14\0\0\7\0\0\0\0\0\0\0\0\0\5\0\0\0\0\0\0\0\1\0\1\0k\1\0m"s);
  const RangeDescriptor closed{.restore = {Revision(7), "k", "m", 5}};
  std::string encoded;
  encode_descriptor(closed, encoded);
  EXPECT_EQ(encoded, "\200\7\0\0\0\0\0\0\0\5\0\0\0\0\0\0\0\1\0k\1\0m"s + std::string(21, '\0'));
  ByteReader in(encoded);
  RangeDescriptor decoded;
  EXPECT_TRUE(decode_descriptor(in, decoded));
  EXPECT_EQ(decoded, closed);
  EXPECT_FALSE(grows(sealing_piece(8)));
}

TEST_P(StampedKeys, ClosedKeys_FollowSplitsAndMerges_UntilTheirSeal) {
  const auto closed_keys = [this] {
    std::string closed;
    for (const char* key : {"a", "k", "n", "z"}) {
      if (run(key, encode_delete(key)).code == ResultCode::kRestoring) closed += key;
    }
    return closed;
  };
  run("k", closing_piece(1'000, "k", "z"));
  EXPECT_EQ(run("k", sealing_piece(999)).code, ResultCode::kEnded);
  ranges_.split("m");
  EXPECT_EQ(closed_keys(), "kn");
  run("k", sealing_piece(2'001));
  EXPECT_EQ(closed_keys(), "n");
  ranges_.merge("m");
  EXPECT_EQ(closed_keys(), "n");
  run("n", sealing_piece(1'001));
  EXPECT_EQ(run("k", closing_piece(1'000, "k", "z")).code, ResultCode::kEnded);
  EXPECT_EQ(closed_keys(), "");
}

TEST_P(StampedKeys, KeysThatWereForgottenBeforeTheFirstStamp_AreCovered) {
  const SharedBytes paid = put_with_key("k", "paid", "pay");
  const WallTime first_attempt = now_;
  run("k", paid);
  now_ = now_ + 1;
  for (const char* key : {"a", "b", "c", "y", "z"}) run(key, put_with_key(key, "v", key));
  ranges_.split("m");  // Now the table is no longer full.
  EXPECT_EQ(run("k", with_stamp(paid, {first_attempt})).code, ResultCode::kForgotten);
}

}  // namespace
}  // namespace multiraft::kv
