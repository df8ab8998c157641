// What the flags of cluster version 6 in a stamp change: a busy group remembers its requests for
// two minutes, and a deletion in pieces continues where it was.

#include <gtest/gtest.h>
#include <rocksdb/perf_context.h>

#include <string>
#include <vector>

#include "base/cluster_version.h"
#include "base/small_limits.h"
#include "kv/command.h"
#include "kv/pins/pin_command.h"
#include "kv/request_retention.h"
#include "kv/testing/keyspace_ranges.h"

namespace multiraft::kv {
namespace {

const auto kBothEngines =
    ::testing::Values(testing::EngineKind::kMemory, testing::EngineKind::kRocks);

TEST(RetentionFlags, AreGolden_AndNeedClusterVersion6) {
  const SharedBytes deletion = encode_delete_range("a", "b", "t");
  const auto flags_of = [](const SharedBytes& command) {
    EXPECT_EQ(version_needed(command), 6U);
    return command.view().back();
  };
  EXPECT_EQ(flags_of(with_stamp(deletion, {.first_attempt = {}, .keeps_long = true})), 8);
  EXPECT_EQ(flags_of(with_stamp(deletion, {.first_attempt = {}, .resumes = true})), 16);
  EXPECT_EQ(flags_of(encode_sweep("", true)), 13);

  std::vector<int> valid;
  for (int flags = 0; flags < 256; ++flags) {
    std::string command(with_stamp(deletion, {}).view());
    command.back() = static_cast<char>(flags);
    if (stamp_of(command)) valid.push_back(flags);
  }
  EXPECT_EQ(valid, (std::vector{0, 1, 2, 3, 5, 8, 9, 13, 16, 24}));
}

class LongRetention : public ::testing::TestWithParam<testing::EngineKind> {
 protected:
  SharedBytes new_put(const std::string& key) {
    const std::string token = std::to_string(++tokens_);
    return with_stamp(encode_put(key, "v", {.token = token}),
                      {.first_attempt = now_, .keeps_long = keeps_long_});
  }
  /// In each second, writes `rate` times to each of the keys.
  void write_for(int seconds, int rate, const std::vector<std::string>& keys) {
    for (int second = 0; second < seconds; ++second) {
      now_ = now_ + 1'000;
      for (const std::string& key : keys) {
        std::vector<SharedBytes> puts;
        for (int i = 0; i < rate; ++i) puts.push_back(new_put(key));
        const Outcome last = testing::outcomes_of(ranges_[key], puts, now_).back();
        ASSERT_EQ(last.code, ResultCode::kApplied);
        ASSERT_TRUE(testing::commit(*ranges_.engine).is_ok());
      }
    }
  }
  Outcome run(const std::string& key, const SharedBytes& command) {
    return ranges_.run(key, command, now_);
  }
  uint64_t surplus_bytes() { return ranges_.engine->idempotency_memory().surplus_bytes; }

  testing::KeyspaceRanges ranges_{GetParam()};
  WallTime now_{1'000'000};
  bool keeps_long_ = true;
  int tokens_ = 0;
};
INSTANTIATE_TEST_SUITE_P(Engines, LongRetention, kBothEngines);

TEST_P(LongRetention, ThousandWritesPerSecond_AreRememberedForTwoMinutes) {
  write_for(15, 1'000, {"y"});
  const SharedBytes paid = new_put("z");
  const Outcome first = run("z", paid);
  write_for(60, 1'000, {"y"});
  ranges_.restart();
  ranges_.split("m");
  write_for(30, 1'000, {"a", "y"});
  ranges_.move("z");
  ranges_.merge("m");
  EXPECT_EQ(run("a", encode_sweep("", true)).code, ResultCode::kEnded);
  write_for(30, 1'000, {"y"});
  EXPECT_TRUE(run("z", paid).replayed);
  EXPECT_EQ(run("z", paid).revision, first.revision);
  write_for(8, 1'000, {"y"});
  EXPECT_EQ(run("z", paid).code, ResultCode::kForgotten);
}

/// Its groups keep 4 keys for an hour, and 200 for two minutes.
class SmallRetention : public LongRetention {
  const SmallLimits limits_{[](std::string_view name, size_t usual, size_t) -> size_t {
    if (name == "idempotency keys" || name == "merged idempotency keys") return 4;
    if (name == "keys per piece of a deletion") return 10;
    return name == "long idempotency keys" ? 200 : usual;
  }};
};
INSTANTIATE_TEST_SUITE_P(Engines, SmallRetention, kBothEngines);

TEST_P(SmallRetention, FasterWrites_AreLimitedByTheirNumber_ButKeptFor12Seconds) {
  const SharedBytes paid = new_put("z");
  run("z", paid);
  write_for(39, 5, {"y"});
  EXPECT_TRUE(run("z", paid).replayed);
  write_for(1, 5, {"y"});
  EXPECT_EQ(run("z", paid).code, ResultCode::kForgotten);

  const SharedBytes shipped = new_put("z");
  run("z", shipped);
  write_for(11, 100, {"y"});
  EXPECT_TRUE(run("z", shipped).replayed);
}

TEST_P(SmallRetention, CommandsWithoutTheFlag_FollowTheFormerRule_AndFreeTheSpace) {
  const SharedBytes paid = new_put("z");
  run("z", paid);
  write_for(100, 1, {"y"});
  const uint64_t kept_bytes = surplus_bytes();
  EXPECT_GT(kept_bytes, 97U * 32);
  keeps_long_ = false;
  write_for(20, 1, {"y"});
  EXPECT_EQ(run("z", paid).code, ResultCode::kForgotten);
  EXPECT_LT(surplus_bytes(), kept_bytes / 8);
}

TEST_P(SmallRetention, Sweep_ForgetsABurstAfterTwoMinutes_ButKeepsTheUsualNumber) {
  write_for(1, 100, {"y"});
  const SharedBytes paid = new_put("z");
  run("z", paid);
  const auto is_surplus = [this] { return ranges_["y"].reader()->oldest_request()->is_surplus; };
  now_ = now_ + (long_retention_ms() - 1);
  run("y", encode_sweep("", true));
  EXPECT_TRUE(is_surplus());
  now_ = now_ + 1;
  run("y", encode_sweep(""));
  EXPECT_TRUE(is_surplus()) << "a sweep of 0.4.0 keeps its effect";
  run("y", encode_sweep("", true));
  EXPECT_FALSE(is_surplus());
  EXPECT_EQ(surplus_bytes(), 0U);
  EXPECT_TRUE(run("z", paid).replayed);
}

/// The keys k1000 to k1399 are pinned, and are deleted in pieces of ten.
class ResumedDeletion : public SmallRetention {
 protected:
  ResumedDeletion() {
    for (int i = 1'000; i < 1'400; ++i) run("k", encode_put("k" + std::to_string(i), "v"));
    run("k", encode_pin_command({PinCommand::Action::kAdd, {.id = 1, .start = "k"}}));
  }
  SharedBytes part_from(const std::string& start, uint64_t fingerprint = 77) const {
    const std::string range_end = ranges_.descriptor(start).end;
    return with_stamp(encode_delete_range(start, range_end.empty() ? "l" : range_end, "t"),
                      {.first_attempt = first_attempt_,
                       .fingerprint = fingerprint,
                       .keeps_long = true,
                       .resumes = resumes_});
  }
  /// Sends up to so many entries as the router does, from the first key on. Returns where it is.
  std::string attempt(int entries) {
    std::string at = "k";
    for (int i = 0; i < entries && at != "l"; ++i) {
      const Outcome outcome = run(at, part_from(at));
      if (outcome.code != ResultCode::kApplied) return "refused";
      const std::string range_end = ranges_.descriptor(at).end;
      at = !outcome.results.empty() ? std::string(outcome.results[0].value.view())
           : range_end.empty()      ? "l"
                                    : range_end;
    }
    return at;
  }

  const WallTime first_attempt_ = now_;
  bool resumes_ = true;
};
INSTANTIATE_TEST_SUITE_P(Engines, ResumedDeletion, kBothEngines);

TEST_P(ResumedDeletion, Retry_TakesOneEntryPerRange_AndSparesKeysThatWereWrittenSince) {
  ASSERT_EQ(attempt(10), "k1100");
  run("k", encode_put("k1005", "new"));
  EXPECT_EQ(attempt(1), "k1100");
  ranges_.restart();
  EXPECT_EQ(attempt(2), "k1110");
  ranges_.split("k1055");
  EXPECT_EQ(attempt(3), "k1120");
  ranges_.move("k1200");
  now_ = now_ + 1;
  EXPECT_EQ(attempt(3), "k1130");
  ranges_.merge("k1055");
  EXPECT_EQ(attempt(2), "k1140");
  EXPECT_EQ(attempt(27), "l");
  EXPECT_EQ(attempt(1), "l");
  const Result<ScanPage> left = ranges_["k"].scan({.start = "k", .end = "l"});
  ASSERT_EQ(left->items.size(), 1U);
  EXPECT_EQ(left->items[0].key, "k1005");
  EXPECT_EQ(run("k", part_from("k", 78)).code, ResultCode::kOtherRequest);
}

TEST_P(ResumedDeletion, BegunBeforeTheUpgrade_IsResumedAfterIt) {
  resumes_ = false;
  ASSERT_EQ(attempt(10), "k1100");
  EXPECT_EQ(attempt(1), "k1010");
  resumes_ = true;
  EXPECT_EQ(attempt(1), "k1100");
}

TEST_P(ResumedDeletion, OutlastsTheHorizon_WhileItsNewestPieceIsRemembered) {
  ASSERT_EQ(attempt(1), "k1010");
  for (int piece = 2; piece < 6; ++piece) {
    write_for(100, 1, {"y"});
    EXPECT_EQ(attempt(2), "k10" + std::to_string(piece) + "0");
  }
  write_for(140, 1, {"y"});
  EXPECT_EQ(attempt(1), "refused");
}

TEST_P(ResumedDeletion, PieceThatTheOtherHalfOfAMergeHasForgotten_IsNotExecutedAgain) {
  ranges_.split("k1020");
  ASSERT_EQ(attempt(3), "k1030");
  run("k1025", encode_put("k1025", "new"));
  write_for(140, 1, {"y"});
  ranges_.merge("k1020");
  EXPECT_EQ(attempt(2), "refused");
  EXPECT_TRUE(ranges_["k1025"].get("k1025")->has_value());
}

TEST_P(ResumedDeletion, Retry_StepsOverNoTombstone) {
  ASSERT_EQ(attempt(30), "k1300");
  const SharedBytes entry = testing::as_entry(part_from("k"), now_);
  const Command command{ranges_["k"].applied_index() + 1, Term(1), entry.view()};
  rocksdb::get_perf_context()->Reset();
  StateMachine::Prefetch prefetch = ranges_["k"].prefetch({&command, 1});
  if (prefetch.reads) prefetch.reads();
  EXPECT_EQ(attempt(1), "k1300");
  EXPECT_EQ(rocksdb::get_perf_context()->internal_delete_skipped_count, 0U);
}

}  // namespace
}  // namespace multiraft::kv
