// What expiry costs on RocksDB, counted in steps of iterators, and what it leaves behind.

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <rocksdb/perf_context.h>

#include <atomic>
#include <map>
#include <string>
#include <thread>
#include <vector>

#include "base/coverage.h"
#include "kv/rocks/expiry_cursor.h"
#include "kv/rocks/rocks_engine.h"
#include "kv/testing/rocks_fixture.h"

namespace multiraft::kv {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

constexpr uint32_t kYear = 31'536'000;
constexpr WallTime kLate(1'000'000);

/// How often the iterators of this thread have moved.
uint64_t iterator_steps() {
  const rocksdb::PerfContext& counts = *rocksdb::get_perf_context();
  return counts.internal_delete_skipped_count + counts.iter_next_count + counts.iter_seek_count;
}

std::vector<std::string> expiry_rows_of(RecordCursor& cursor) {
  std::vector<std::string> rows;
  Record record;
  for (int count = 0;; ++count) {
    const Result<bool> more = cursor.next(record);
    EXPECT_TRUE(more.is_ok()) << more.status().to_string();
    if (!more || !*more) return rows;
    if (record.space == Space::kExpiry)
      rows.push_back(std::string(record.key).append(record.stored));
    if (count % 50 == 0) cursor.pause();
  }
}

class ExpiryIndexTest : public testing::RocksTest {
 protected:
  void TearDown() override { ranges_.clear(); }

  RocksEngine& rocks() { return static_cast<RocksEngine&>(*engine_); }
  KvStateMachine& range_of(const std::string& key) {
    return *std::prev(ranges_.upper_bound(key))->second;
  }
  void claim() {
    ranges_[""] = testing::open_group(*engine_, kFirstRangeGroup.value);
    testing::run(*engine_, *ranges_[""], {encode_claim("", "")});
  }
  void split_at(const std::string& key, bool kept = true) {
    const GroupId child(kFirstRangeGroup.value + ++splits_);
    const ReplicaId replica = ReplicaId::make(NodeId(1), 7);
    KvStateMachine& parent = range_of(key);
    const SplitRange split{parent.reader()->descriptor().version, key, {child, {replica}, {}}};
    ASSERT_EQ(testing::split(*engine_, parent, split, kept ? replica : ReplicaId()),
              ResultCode::kApplied);
    if (!kept) return;
    ranges_[key] = testing::open_group(*engine_, child.value);
    groups_[key] = child;
  }
  void restart() {
    ranges_.clear();
    engine_.reset();
    start();
    for (const auto& [key, group] : groups_) {
      ranges_[key] = testing::open_group(*engine_, group.value);
    }
  }
  void write(KvStateMachine& range, const std::vector<SharedBytes>& commands, uint64_t now_ms) {
    testing::outcomes_of(range, commands, WallTime(now_ms));
    ASSERT_TRUE(testing::commit(*engine_).is_ok());
  }
  /// Fills one range so that the keys of all times are scattered over the keyspace, and splits it.
  void prepare(int keys, int ranges, int times, uint32_t ttl_seconds = 1) {
    claim();
    for (int time = 0; time < times; ++time) {
      std::vector<SharedBytes> puts;
      for (int i = time; i < keys; i += times) {
        puts.push_back(encode_put(key(i), "v", {{}, ttl_seconds}));
      }
      write(*ranges_[""], puts, 1'000 + static_cast<uint64_t>(time));
    }
    for (int i = 1; i < ranges; ++i) split_at(key(keys / ranges * i));
  }
  /// A scrub gives way while flushes hold writes back, and the next call continues it.
  void scrub() {
    const std::atomic<bool> cancelled = false;
    while (rocks().expiry().scrub(cancelled)) ASSERT_TRUE(engine_->flush().is_ok());
  }
  /// One round of the sweeper in one range. Returns the number of keys.
  size_t expire_some(KvStateMachine& range, WallTime now, size_t keys_max) {
    const auto due = range.reader()->expired(now, keys_max);
    EXPECT_TRUE(due.is_ok());
    std::vector<ExpiringKey> keys;
    for (const ExpiredKey& expired : *due) keys.push_back({expired.at, expired.key});
    if (keys.empty()) return 0;
    EXPECT_EQ(testing::outcomes_of(range, {encode_expire(keys)}, now)[0].code,
              ResultCode::kApplied);
    EXPECT_TRUE(testing::commit(*engine_).is_ok());
    return keys.size();
  }
  size_t expire_all(WallTime now) {
    size_t total = 0;
    for (size_t before = 1; before != total;) {
      before = total;
      for (auto& [first, range] : ranges_) total += expire_some(*range, now, 50);
    }
    return total;
  }
  size_t index_rows() {
    size_t rows = 0;
    const std::unique_ptr<rocksdb::Iterator> it(rocks().db().NewIterator({}));
    for (it->SeekToFirst(); it->Valid(); it->Next()) {
      const bool indexes = it->key()[kTabletPrefixBytes - 1] == static_cast<char>(Space::kExpiry);
      if (indexes && tablet_of(to_view(it->key()))) ++rows;
    }
    return rows;
  }
  std::vector<std::string> snapshot_rows(GroupId group, size_t bytes_max) {
    const rocksdb::Snapshot* snapshot = rocks().db().GetSnapshot();
    const StatePosition state = *rocks().read_position(position_key(group), {});
    return expiry_rows_of(*with_expiry_rows(make_rocks_cursor(rocks(), group, state, snapshot),
                                            rocks().db(), state, snapshot, bytes_max));
  }

  std::map<std::string, std::unique_ptr<KvStateMachine>> ranges_;  ///< By their first key.
  std::map<std::string, GroupId> groups_{{"", kFirstRangeGroup}};
  uint64_t splits_ = 0;
};

struct Layout {
  int ranges;
  int times;
};
class ExpiryCostTest : public ExpiryIndexTest, public ::testing::WithParamInterface<Layout> {
 protected:
  static constexpr int kKeys = 4'000;
};
INSTANTIATE_TEST_SUITE_P(, ExpiryCostTest,
                         ::testing::Values(Layout{1, 1}, Layout{1, 400}, Layout{100, 1},
                                           Layout{100, 400}),
                         [](const auto& layout) {
                           return std::to_string(layout.param.ranges) + "Ranges" +
                                  std::to_string(layout.param.times) + "Times";
                         });

TEST_P(ExpiryCostTest, Leader_TakesAFewStepsPerKey) {
  prepare(kKeys, GetParam().ranges, GetParam().times);
  const uint64_t before = iterator_steps();
  EXPECT_EQ(expire_all(kLate), size_t{kKeys});
  EXPECT_THAT(iterator_steps() - before,
              ::testing::AllOf(::testing::Gt(kKeys), ::testing::Lt(8 * kKeys)));
  EXPECT_THAT(engine_->groups_with_expired(WallTime(kNever)), IsEmpty());
  EXPECT_EQ(index_rows(), 0u);
}

TEST_P(ExpiryCostTest, Follower_AfterARestart_TakesAFewStepsPerKey) {
  prepare(kKeys, GetParam().ranges, GetParam().times);
  restart();
  const uint64_t before = iterator_steps();
  // The leader's commands arrive; this replica only looks for the first key in between.
  for (int time = 0; time < GetParam().times; ++time) {
    for (int i = time; i < kKeys; i += GetParam().times) {
      const std::string expiring = key(i);
      KvStateMachine& range = range_of(expiring);
      if (i % 10 == 0) {
        ASSERT_EQ(range.reader()->expired(kLate, 1)->size(), 1u);
      }
      const WallTime at(2'000 + static_cast<uint64_t>(time));
      write(range, {encode_expire({{at, expiring}})}, kLate.value);
    }
  }
  EXPECT_EQ(expire_all(kLate), 0u);
  EXPECT_LT(iterator_steps() - before, 8u * kKeys);
  EXPECT_THAT(engine_->groups_with_expired(WallTime(kNever)), IsEmpty());
}

TEST_P(ExpiryCostTest, StartAndSnapshots_DoNotReadTheRowsOfOtherRanges) {
  prepare(kKeys, GetParam().ranges, GetParam().times, kYear);
  restart();
  const uint64_t before = iterator_steps();
  EXPECT_EQ(expire_all(kLate), 0u);
  EXPECT_LT(iterator_steps() - before, 10u);
  EXPECT_THAT(engine_->groups_with_expired(kLate), IsEmpty());
  size_t rows = 0;
  for (const auto& [first, group] : groups_)
    rows += snapshot_rows(group, kExpirySortBytesMax).size();
  EXPECT_EQ(rows, size_t{kKeys});
  EXPECT_LT(iterator_steps() - before, 2u * kKeys);
}

// Keys come with times before and behind the frontier, while ranges split and the node restarts.
TEST_F(ExpiryIndexTest, AnyHistory_EveryKeyIsFoundWhenItIsDue) {
  claim();
  std::map<std::string, uint64_t> model;  // Key -> its time.
  uint64_t now = 100'000;
  for (int step = 0; step < 3'000; ++step) {
    const std::string name = key(static_cast<int>(random_.next() % 200));
    const uint64_t choice = random_.next() % 100;
    if (choice < 60) {
      const uint64_t proposed_at = now - random_.next() % 4 * 10'000;  // The replica lags.
      const auto ttl_seconds = static_cast<uint32_t>(random_.next() % 60);
      write(range_of(name), {encode_put(name, "v", {{}, ttl_seconds})}, proposed_at);
      model[name] = ttl_seconds == 0 ? kNever : proposed_at + uint64_t{1'000} * ttl_seconds;
    } else if (choice == 60 && !ranges_.contains(name)) {
      split_at(name);
    } else if (choice == 61 && step % 4 == 0) {
      restart();
    } else if (choice < 90) {
      expire_some(range_of(name), WallTime(now), 2);
    } else {
      now += random_.next() % 8 * 1'000;
      // Like the sweeper, it looks only where the engine expects something.
      for (auto due = engine_->groups_with_expired(WallTime(now)); !due.empty();
           due = engine_->groups_with_expired(WallTime(now))) {
        for (const auto& [first, group] : groups_) {
          if (std::ranges::count(due, group) > 0) expire_some(*ranges_[first], WallTime(now), 3);
        }
      }
      for (const auto& [written, at] : model) {
        ASSERT_EQ(range_of(written).get(written)->has_value(), at > now) << written << " " << step;
      }
    }
  }
}

TEST_F(ExpiryIndexTest, RangeThatComesLate_FindsOnlyItsOwnKeys) {
  prepare(100, 2, 10);
  EXPECT_EQ(expire_some(*ranges_[""], kLate, 1), 1u);
  // As after a merge, all that is known is that it may have rows at any earlier time.
  rocks().expiry().disown(*rocks().read_position(position_key(kFirstRangeGroup), {}));
  EXPECT_EQ(expire_some(*ranges_[""], kLate, 100), 49u);
}

TEST_F(ExpiryIndexTest, OutdatedRows_ThatNoLeaderProposes_AreRemovedWhenTheyAreDue) {
  prepare(3'000, 1, 3);
  write(*ranges_[""], {encode_delete_range("", "")}, 1'000);
  EXPECT_EQ(index_rows(), 3'000u);
  EXPECT_THAT(*ranges_[""]->reader()->expired(kLate, 1), IsEmpty());
  EXPECT_EQ(index_rows(), 0u);
  EXPECT_THAT(engine_->groups_with_expired(WallTime(kNever)), IsEmpty());
}

TEST_F(ExpiryIndexTest, RowsOfARangeThatHasLeft_AreRemovedWhenTheyAreDue) {
  prepare(200, 1, 10);
  split_at(key(100), /*kept=*/false);
  EXPECT_EQ(expire_all(kLate), 100u);
  EXPECT_EQ(index_rows(), 0u);
}

TEST_F(ExpiryIndexTest, Scrub_RemovesWhatDeletionsAndPutsHaveOutdated_AndNothingElse) {
  prepare(6'000, 3, 10, kYear);
  uint64_t before = iterator_steps();
  scrub();
  EXPECT_LT(iterator_steps() - before, 1'000u) << "a sound index is only sampled";

  write(*ranges_[""], {encode_delete_range("", key(2'000))}, 1'000);
  scrub();
  std::vector<SharedBytes> puts;
  for (int i = 2'000; i < 4'000; ++i) puts.push_back(encode_put(key(i), "for ever"));
  write(range_of(key(2'000)), puts, 1'000);
  scrub();
  EXPECT_LT(index_rows(), 3'000u);

  before = iterator_steps();
  scrub();
  EXPECT_EQ(iterator_steps(), before) << "nothing has happened since";
  EXPECT_EQ(expire_all(WallTime(uint64_t{2'000} * kYear)), 2'000u);
}

// The same key gets the same time again and again, while another thread removes its outdated row.
TEST_F(ExpiryIndexTest, KeyWrittenAgainDuringAScrub_KeepsItsRow) {
  prepare(1, 1, 1, kYear);
  const StatePosition state = *rocks().read_position(position_key(kFirstRangeGroup), {});
  const std::string row = TabletPrefix(state.tablet, Space::kExpiry)
                              .with(expiry_row(WallTime(1'000 + uint64_t{1'000} * kYear), key(0)));
  std::atomic<bool> stop = false;
  std::thread scrubber([&] {
    while (!stop) {
      rocks().expiry().doubt(state);
      rocks().expiry().scrub(stop);
    }
  });
  std::string stored;
  int lost = 0;
  for (int i = 0; i < 2'000; ++i) {
    lost += rocks().db().Get({}, row, &stored).ok() ? 0 : 1;
    write(*ranges_[""], {encode_put(key(0), "plain")}, 1'000);
    write(*ranges_[""], {encode_put(key(0), "expires", {{}, kYear})}, 1'000);
  }
  stop = true;
  scrubber.join();
  EXPECT_EQ(lost, 0);
}

TEST_F(ExpiryIndexTest, SnapshotAndHash_IgnoreOutdatedRows) {
  prepare(2'000, 1, 2, kYear);
  write(*ranges_[""], {encode_delete_range(key(2), ""), encode_put(key(1), "plain")}, 1'000);
  ASSERT_EQ(index_rows(), 2'000u);
  EXPECT_THAT(snapshot_rows(kFirstRangeGroup, kExpirySortBytesMax),
              ElementsAre(::testing::HasSubstr(key(0))));
  const uint64_t hash = testing::hash_of(*ranges_[""]);
  scrub();
  EXPECT_EQ(index_rows(), 1u);
  EXPECT_EQ(testing::hash_of(*ranges_[""]), hash);
}

TEST_F(ExpiryIndexTest, SnapshotWithOutdatedRows_GivesTheSameStateInBothEngines) {
  SnapshotEncoder encoder({LogIndex(9), Term(1)});
  std::string chunk;
  encoder.begin(chunk);
  encoder.record({Space::kData, "kept", ValueHead(Revision(5), WallTime(70)).view()}, chunk);
  encoder.record({Space::kExpiry, expiry_row(WallTime(60), "gone"), ValueHead(Revision(4)).view()},
                 chunk);
  encoder.record({Space::kExpiry, expiry_row(WallTime(70), "kept"), ValueHead(Revision(5)).view()},
                 chunk);
  encoder.end(chunk);
  const auto memory = make_memory_engine();
  const auto in_memory = testing::open_group(*memory);
  machine_ = testing::open_group(*engine_);
  for (KvStateMachine* machine : {machine_.get(), in_memory.get()}) {
    ASSERT_TRUE(testing::restore(*machine, {LogIndex(9), Term(1), {chunk}}).is_ok());
  }
  EXPECT_EQ(testing::hash_of(*machine_), testing::hash_of(*in_memory));
  EXPECT_EQ(testing::take_snapshot(*machine_).chunks, testing::take_snapshot(*in_memory).chunks);
  for (KvStateMachine* machine : {machine_.get(), in_memory.get()}) {
    EXPECT_THAT(*machine->reader()->expired(kLate, 9),
                ElementsAre(::testing::Field(&ExpiredKey::key, "kept")));
  }
}

TEST_F(ExpiryIndexTest, Snapshot_WhoseRowsDoNotFitInMemory_HasTheSameRows) {
  prepare(8'000, 20, 7, kYear);
  ASSERT_TRUE(engine_->flush().is_ok());
  const GroupId group = groups_.at(key(4'000));
  const std::vector<std::string> rows = snapshot_rows(group, kExpirySortBytesMax);
  ASSERT_EQ(rows.size(), 400u);
  EXPECT_TRUE(std::ranges::is_sorted(rows));
  EXPECT_EQ(snapshot_rows(group, 20'000), rows);
  EXPECT_GT(CoverageMark::hits_of("kv: a snapshot reads its data again for more expiry rows"), 0u);
  EXPECT_EQ(snapshot_rows(group, 300), rows);
  EXPECT_GT(CoverageMark::hits_of("kv: a snapshot takes its expiry rows from the index"), 0u);
}

TEST(TabletTimes, BeyondTheBudget_SpansGrowAndLoseNoTime) {
  TimeSpanBudget budget{3};
  {
    TabletTimes times(budget);
    times.own("", "");
    ASSERT_EQ(times.begin_scan(0, 100), (TimeSpan{0, 100}));
    times.end_scan(kNever);
    for (const uint64_t at : {10u, 20u, 30u, 40u, 15u}) times.note(at, "k");
    EXPECT_EQ(budget.spans, 3u);
    times.begin_search("", "m");
    EXPECT_EQ(times.span_from(0), (TimeSpan{10, 11}));
    EXPECT_EQ(times.span_from(11), (TimeSpan{15, 21}));
    EXPECT_EQ(times.span_from(21), (TimeSpan{30, 41}));
    EXPECT_EQ(times.end_search({35}), 35u);
    times.begin_search("m", "");
    EXPECT_EQ(times.span_from(0), (TimeSpan{10, 41}));
  }
  EXPECT_EQ(budget.spans, 0u);
}

TEST(TabletTimes, RowOrSplitDuringASearch_IsNotForgotten) {
  TimeSpanBudget budget{100};
  TabletTimes times(budget);
  times.own("", "");
  times.begin_scan(0, 100);
  times.end_scan(500);
  times.begin_search("", "");
  times.note(20, "k");
  EXPECT_EQ(times.end_search({}), 20u);
  times.begin_search("", "");
  times.own("", "c");
  EXPECT_EQ(times.end_search({}), 0u);
  times.begin_search("c", "");
  EXPECT_EQ(times.span_from(0), (TimeSpan{20, 21}));
  EXPECT_EQ(times.end_search({}), 500u);
}

}  // namespace
}  // namespace multiraft::kv
