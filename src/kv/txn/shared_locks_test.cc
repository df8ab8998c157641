// Read and add locks, rejections and the parts of reads, in both engines.

#include <gtest/gtest.h>

#include <functional>
#include <string>
#include <vector>

#include "base/prng.h"
#include "kv/counter.h"
#include "kv/testing/keyspace_ranges.h"
#include "kv/txn/span_cover.h"
#include "kv/txn/step.h"

namespace multiraft::kv {
namespace {

Transaction gets_of(std::string_view key) { return {{}, {{Operation::Kind::kGet, key}}, {}}; }
Transaction put_of(std::string_view key) { return {{}, {{Operation::Kind::kPut, key, "v"}}, {}}; }
Transaction count_of(std::string_view start, std::string_view end, uint64_t keys = 0) {
  return {{count_compare(start, end, keys)}, {}, {}};
}
Transaction add_of(std::string_view key, int64_t by, bool hides_sum = true, uint32_t ttl = 0) {
  return {{}, {{Operation::Kind::kAdd, key, {}, ttl, by, false, hides_sum}}, {}};
}

class SharedLocksTest : public ::testing::TestWithParam<testing::EngineKind> {
 protected:
  struct Locked {
    TxnId id;
    Outcome outcome;
  };

  Locked lock(const Transaction& part, bool shares = true) {
    const TxnId id{"home", Revision(++last_id_)};
    return {id, lock_as(id, part, shares)};
  }
  Outcome lock_as(const TxnId& id, const Transaction& part, bool shares = true) {
    const Step step{.kind = Step::Kind::kLock, .id = id, .part = part, .shares = shares};
    return ranges_.run(step.key(), encode_step(step));
  }
  ResultCode try_lock(const Transaction& part, bool shares = true) {
    const Locked locked = lock(part, shares);
    finish(locked, /*commits=*/false);
    return locked.outcome.code;
  }
  /// Covers the keys from "c" to "z".
  void finish(const Locked& locked, bool commits = true) {
    for (std::string start = "c"; !start.empty(); start = ranges_.descriptor(start).end) {
      const std::string end = ranges_.descriptor(start).end;
      const TxnPart part{start, end.empty() ? "z" : end,
                         commits ? locked.outcome.revision : Revision()};
      ranges_.run(
          start,
          encode_step({.kind = Step::Kind::kFinish, .id = locked.id, .decision = {true, {part}}}));
    }
  }
  Outcome run(const Transaction& transaction) {
    return ranges_.run(remembering_key(transaction), encode_transaction(transaction));
  }
  KvValue stored(std::string_view key) {
    return ranges_[key].get(key)->value_or(KvValue{SharedBytes::copy_of("none"), {}});
  }
  PartRows read(const std::vector<Selector>& selectors, size_t bytes_max = kPartBytesMax) {
    return *ranges_[selectors[0].start].reader()->read_part(selectors, bytes_max);
  }

  testing::KeyspaceRanges ranges_{GetParam()};
  uint64_t last_id_ = 0;
};

INSTANTIATE_TEST_SUITE_P(, SharedLocksTest,
                         ::testing::Values(testing::EngineKind::kRocks,
                                           testing::EngineKind::kMemory));

TEST_P(SharedLocksTest, Locks_AreSharedOnlyWithinTheirMode) {
  struct Use {
    Transaction transaction;
    LockMode mode;
  };
  Transaction compared_add = add_of("k", 1);
  compared_add.compares.push_back({Compare::Kind::kExists, "k"});
  const std::vector<Use> uses = {{gets_of("k"), LockMode::kRead},
                                 {count_of("j", "l", 1), LockMode::kRead},
                                 {add_of("k", 1), LockMode::kAdd},
                                 {compared_add, LockMode::kWrite},
                                 {add_of("k", 1, false), LockMode::kWrite}};
  ranges_.run("k", encode_put("k", "0"));
  for (size_t i = 0; i < uses.size(); ++i) {
    const Locked held = lock(uses[i].transaction);
    for (size_t j = 0; j < uses.size(); ++j) {
      const ResultCode expected =
          are_compatible(uses[i].mode, uses[j].mode) ? ResultCode::kApplied : ResultCode::kLocked;
      EXPECT_EQ(try_lock(uses[j].transaction), expected) << i << " " << j;
      EXPECT_EQ(run(uses[j].transaction).code, expected) << i << " " << j;
    }
    EXPECT_EQ(ranges_.run("k", encode_put("k", "0")).code, ResultCode::kLocked);
    EXPECT_EQ(try_lock(gets_of("k"), /*shares=*/false), ResultCode::kLocked);
    finish(held, /*commits=*/false);
  }
  EXPECT_FALSE(ranges_.has_transactions());
}

TEST_P(SharedLocksTest, LocksOfOlderSteps_StayExclusive) {
  for (const Transaction& old : {gets_of("k"), count_of("j", "l")}) {
    const Locked held = lock(old, /*shares=*/false);
    EXPECT_EQ(try_lock(gets_of("k")), ResultCode::kLocked);
    EXPECT_EQ(run(gets_of("k")).code, ResultCode::kLocked);
    finish(held);
  }
}

TEST_P(SharedLocksTest, SharedLocks_SurviveEveryChange_AndAddsFinishInAnyOrder) {
  const std::vector<std::function<void()>> changes = {
      [&] { ranges_.restart(); }, [&] { ranges_.move("n"); }, [&] { ranges_.split("m"); },
      [&] { ranges_.restart(), ranges_.merge("m"); }};
  std::vector<Locked> held;
  for (const int64_t by : {1, 20, -300, 4'000}) held.push_back(lock(add_of("x", by)));
  const std::vector<Locked> spans = {lock(count_of("d", "p")), lock(count_of("d", "n")),
                                     lock(count_of("f", "r"))};
  for (const auto& change : changes) {
    change();
    EXPECT_EQ(lock_as(held[1].id, add_of("x", 20)), held[1].outcome);
    for (const char* key : {"d", "m", "q", "x"})
      EXPECT_EQ(run(put_of(key)).code, ResultCode::kLocked);
  }
  Revision last;
  for (const size_t i : {size_t{3}, size_t{0}, size_t{2}}) {
    finish(held[i]);
    finish(held[i]);
    EXPECT_GT(stored("x").revision, last);
    last = stored("x").revision;
  }
  finish(held[1], /*commits=*/false);
  EXPECT_EQ(stored("x").value.view(), "3701");
  finish(spans[2]);
  EXPECT_EQ(run(put_of("q")).code, ResultCode::kApplied);
  finish(spans[0]);
  EXPECT_EQ(run(put_of("o")).code, ResultCode::kApplied);
  EXPECT_EQ(run(put_of("m")).code, ResultCode::kLocked);
  finish(spans[1]);
  EXPECT_FALSE(ranges_.has_transactions());
}

TEST_P(SharedLocksTest, LateCopyOfAnAdd_IsNotAppliedTwice) {
  const Locked add = lock(add_of("k", 1));
  finish(add);
  EXPECT_EQ(lock_as(add.id, add_of("k", 1)).code, ResultCode::kApplied);
  finish(add);
  EXPECT_EQ(stored("k").value.view(), "1");
  EXPECT_FALSE(ranges_.has_transactions());
}

TEST_P(SharedLocksTest, AddThatMightFail_IsExclusive) {
  ranges_.run("k", encode_put("k", std::to_string(INT64_MAX - 10)));
  const Locked first = lock(add_of("k", 6));
  const Locked negative = lock(add_of("k", -100));
  EXPECT_TRUE(is_hidden_sum(first.outcome.results.at(0)));
  // The negative add may be aborted, so it makes no room.
  EXPECT_EQ(try_lock(add_of("k", 5)), ResultCode::kLocked);
  EXPECT_EQ(run(add_of("k", 5)).code, ResultCode::kLocked);
  EXPECT_TRUE(is_hidden_sum(run(add_of("k", 4)).results.at(0)));
  finish(negative, /*commits=*/false);
  finish(first);
  EXPECT_EQ(stored("k").value.view(), std::to_string(INT64_MAX));

  ranges_.run("t", encode_put("t", "text"));
  for (const char* key : {"k", "t"}) {
    const Locked failing = lock(add_of(key, 1));
    EXPECT_TRUE(is_failure(failing.outcome.results.at(0)));
    EXPECT_EQ(lock_as(failing.id, add_of(key, 1)), failing.outcome);
    EXPECT_EQ(try_lock(add_of(key, -1)), ResultCode::kLocked);
  }
}

TEST_P(SharedLocksTest, FirstAddThatFinishes_GivesTheCounterItsTimeToLive) {
  const Locked lasting = lock(add_of("k", 1, true, 60));
  finish(lock(add_of("k", 1, true, 2)));
  const SharedBytes expire = encode_expire({{WallTime(3'000), "k"}});
  ranges_.run("k", expire, WallTime(9'000));
  finish(lasting);
  EXPECT_EQ(stored("k").value.view(), "2");
  ranges_.run("k", expire, WallTime(9'000));
  EXPECT_EQ(stored("k").value.view(), "none");
}

TEST_P(SharedLocksTest, AddWithinItsOwnCount_KeepsOtherCountsOut) {
  Transaction part = add_of("k", 1);
  part.compares = count_of("j", "m").compares;
  lock(part);
  EXPECT_EQ(try_lock(count_of("j", "l")), ResultCode::kLocked);
  EXPECT_EQ(try_lock(count_of("l", "m")), ResultCode::kApplied);
}

TEST_P(SharedLocksTest, Rejection_AndItsTransaction_GetTheResponseOfWhicheverCameFirst) {
  for (const bool is_rejected_first : {false, true}) {
    Transaction transaction = put_of(is_rejected_first ? "k" : "l");
    transaction.token = transaction.then[0].key;
    const Stamp stamp{WallTime(1'000)};
    const SharedBytes command = with_stamp(encode_transaction(transaction), stamp);
    const SharedBytes reject = encode_step({.kind = Step::Kind::kReject,
                                            .id = {std::string(transaction.token), {}},
                                            .token = transaction.token,
                                            .fingerprint = fingerprint_of(command),
                                            .stamp = stamp});
    Outcome first = ranges_.run("k", is_rejected_first ? reject : command);
    EXPECT_EQ(first.succeeded, !is_rejected_first);
    first.replayed = true;
    EXPECT_EQ(ranges_.run("k", is_rejected_first ? command : reject), first);
  }
  EXPECT_EQ(stored("k").value.view(), "none");
}

TEST_P(SharedLocksTest, Part_HasItsRows_UnlessALockMayChangeThem) {
  for (const char* key : {"d", "e", "f"}) ranges_.run(key, encode_put(key, "value"));
  const std::vector<Selector> selectors = {{"d", {}, 1, 5}, {"c"}, {"d", "g", 2, 4}};
  lock(gets_of("d"));
  const PartRows part = read(selectors);
  ASSERT_EQ(part.state, PartRows::State::kRead);
  EXPECT_EQ(part.rows[0].at(0).value.view(), "value");
  EXPECT_TRUE(part.rows[1].empty());
  ASSERT_EQ(part.rows[2].size(), 2U);
  EXPECT_EQ(part.rows[2][1].key, "e");
  EXPECT_EQ(part.rows[2][1].value_bytes, 5U);
  EXPECT_TRUE(part.rows[2][1].value.empty());
  EXPECT_EQ(read(selectors, part.bytes() - 1).state, PartRows::State::kRefused);
  lock(add_of("e1", 1));
  EXPECT_EQ(read(selectors).state, PartRows::State::kLocked);
  ranges_.split("f");
  EXPECT_EQ(ranges_["d"].reader()->read_part(selectors, kPartBytesMax).status().code(),
            StatusCode::kConflict);
}

TEST(SpanCoverTest, RandomSpans_CoverWhatAListDoes) {
  Prng random(1);
  SpanCover cover;
  std::vector<std::pair<std::string, std::string>> spans;
  const auto key = [&] { return std::string(1, static_cast<char>('a' + random.below(12))); };
  for (int step = 0; step < 2'000; ++step) {
    if (spans.size() < random.below(6)) {
      spans.emplace_back(key(), key());
      cover.add(spans.back().first, spans.back().second);
    } else if (!spans.empty()) {
      cover.remove(spans.front().first, spans.front().second);
      spans.erase(spans.begin());
    }
    const std::string start = key();
    const std::string end = key();
    std::optional<std::string> first;
    for (const auto& [from, to] : spans) {
      const std::string& inside = std::max(from, start);
      if (inside < std::min(to, end) && (!first || inside < *first)) first = inside;
    }
    ASSERT_EQ(cover.first_in(start, end), first) << step;
  }
  for (const auto& [from, to] : spans) cover.remove(from, to);
  EXPECT_TRUE(cover.empty());
}

TEST_P(SharedLocksTest, LockedAdds_StopOnlyTheReadsOfTheirOwnKey) {
  for (const char* key : {"j", "k", "l"}) ranges_.run(key, encode_put(key, "1"));
  const Locked added = lock(add_of("k", 1));
  lock(put_of("l"));
  const std::shared_ptr<const KvReader> reader = ranges_["k"].reader();
  const auto scan = [&](std::string_view start, std::string_view end, bool reverse) {
    return reader->scan(
        {.start = start, .end = end, .reverse = reverse, .ends_at_lock = true, .heeds_adds = true});
  };
  for (const char* key : {"j", "l"}) {
    EXPECT_EQ(reader->get_between_adds(key)->value().value.view(), "1");
    EXPECT_EQ(scan(key, "z", false)->items.size(), 1U);
    EXPECT_EQ(scan("d", key_after(key), true)->items.size(), 1U);
  }
  EXPECT_EQ(reader->get_between_adds("k").status().code(), StatusCode::kConflict);
  EXPECT_EQ(scan("k", "z", false).status().code(), StatusCode::kConflict);
  EXPECT_EQ(scan("d", key_after("k"), true).status().code(), StatusCode::kConflict);
  EXPECT_TRUE(reader->scan({.start = "k", .ends_at_lock = true}).is_ok());
  finish(added);
  EXPECT_EQ(reader->get_between_adds("k")->value().value.view(), "2");
}

}  // namespace
}  // namespace multiraft::kv
