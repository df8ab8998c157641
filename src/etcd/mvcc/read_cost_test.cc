// Reads of many keys: their results, the rows that they look at, and their memory.

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "admission/meter.h"
#include "base/prng.h"
#include "etcd/mvcc/large_response.h"
#include "etcd/mvcc/rows.h"
#include "etcd/mvcc/testing/test_replica.h"

namespace multiraft::mvcc::testing {
namespace {

class ManyKeys : public ::testing::Test {
 protected:
  using Request = etcdserverpb::RangeRequest;

  ManyKeys() { store_.one(encode_configure({}, kSettings, 1)); }

  static std::string key(uint64_t number) { return std::to_string(10'000 + number); }
  static Request all_keys(const std::string& terms = "") {
    return parse<Request>("key: '1' range_end: '2' " + terms);
  }
  void put_keys(uint64_t first, uint64_t count, uint64_t rounds = 1) {
    std::vector<SharedBytes> puts;
    for (uint64_t i = 0; i < count * rounds; ++i) puts.push_back(put(key(first + i % count), "v"));
    store_.submit(puts);
  }
  void compact(int64_t revision) {
    store_.one(command<etcdserverpb::CompactionRequest>(Kind::kCompact,
                                                        "revision: " + std::to_string(revision)));
    store_.sweep();
  }
  uint64_t rows_read_by(const Request& request) {
    const admission::Meter meter;
    EXPECT_FALSE(read_range(*store_.rows(), request, &counts_)->error);
    return meter.cost() / admission::kRowCost;
  }

  TestReplica store_{kv::testing::EngineKind::kMemory};
  CountMemo counts_;
};

TEST_F(ManyKeys, Count_AfterAnyChangesAndAtAnyRevision_EqualsAScan) {
  Prng random(1);
  const auto some_key = [&] { return key(random.between(0, 1'200)); };
  put_keys(0, 1'000);
  store_.one(command<etcdserverpb::PutRequest>(Kind::kPut, "key: '\\0'"));
  for (int step = 0; step < 400; ++step) {
    const auto earlier_rows = store_.rows();
    const uint64_t first = random.between(0, 1'200);
    put_keys(random.between(0, 1'200), random.between(1, 12));
    store_.one(command<etcdserverpb::DeleteRangeRequest>(
        Kind::kDeleteRange, "key: '" + key(first) + "' range_end: '" + key(first + 3) + "'"));
    if (random.chance(0.05)) compact(store_.meta().revision - 2);
    Request request;
    request.set_key(random.chance(0.2) ? std::string(1, '\0') : some_key());
    request.set_range_end(random.chance(0.5) ? std::string(1, '\0') : some_key());
    random.chance(0.5) ? request.set_count_only(true) : request.set_limit(3);
    if (random.chance(0.3)) request.set_revision(store_.meta().revision - step % 40);
    const auto current_rows = store_.rows();
    for (kv::StoreRows* rows : {current_rows.get(), earlier_rows.get()}) {
      ASSERT_EQ(shown(*read_range(*rows, request, &counts_)),
                shown(*read_range(*rows, request, nullptr)))
          << "step " << step;
    }
  }
}

TEST_F(ManyKeys, PageFromAnyKey_DuringWrites_ReadsFewRows) {
  put_keys(0, 3'000);
  Request request = all_keys("limit: 10");
  EXPECT_GT(rows_read_by(request), 3'000U);
  for (uint64_t first = 0; first < 3'000; first += 29) {
    put_keys(first, 3);
    store_.one(put(key(first) + "new", "v"));
    request.set_key(key(first));
    EXPECT_LT(rows_read_by(request), 200U) << first;
  }
}

TEST_F(ManyKeys, Count_WithTheLongestKeys_KeepsFewBoundaries) {
  for (uint64_t i = 0; i < 700; ++i) store_.one(put(key(i) + std::string(3'990, 'k'), "v"));
  Request request = all_keys("count_only: true");
  for (int64_t first = 0; first < 700; first += 50) {
    request.set_key(key(static_cast<uint64_t>(first)));
    const Result<Answer> answer = read_range(*store_.rows(), request, &counts_);
    EXPECT_EQ(answer->as<etcdserverpb::RangeResponse>().count(), 700 - first);
  }
  EXPECT_LE(counts_.blocks().at(0)->boundaries->keys.size(), 8U);
}

TEST_F(ManyKeys, OldList_OfKeysWrittenJustBefore_CostsFewTimesACurrentOne) {
  put_keys(0, 50);
  for (uint64_t i = 0; i < 50; ++i) put_keys(i, 1, 200);
  EXPECT_LT(rows_read_by(all_keys("revision: 51")), 10 * rows_read_by(all_keys()));
}

TEST_F(ManyKeys, OldList_OfKeysWrittenJustAfter_CostsFewTimesACurrentOne) {
  put_keys(0, 50);
  put_keys(50, 1, 2'000);
  put_keys(0, 50, 200);
  EXPECT_LT(rows_read_by(all_keys("revision: 2051")), 10 * rows_read_by(all_keys()));
}

TEST_F(ManyKeys, SortByValue_WithLongEqualPrefixes_NeedsLessMemoryThanTheValues) {
  for (uint64_t i = 0; i < 40; ++i) store_.one(put(key(i), std::string(200'000, 'v') + key(i % 7)));
  const Request request = all_keys("sort_target: VALUE sort_order: DESCEND keys_only: true");
  EXPECT_EQ(shown(*read_range(*store_.rows(), request, nullptr, AnswerMemory::of(3 << 20))),
            shown(*read_range(*store_.rows(), request, nullptr)));
}

TEST_F(ManyKeys, LargeResponse_WhoseRowsContradictItsSize_Fails) {
  put_keys(0, 3);
  for (const int error : {-1, 1}) {
    const std::string name = row_key(Table::kKeys, key(1));
    Head head = decode_head(store_.all_rows().at(name)).value_or(Head());
    head.history_bytes += static_cast<uint32_t>(error);
    const kv::RowChanges damage{{name, encode_head(head)}};
    const auto intact = store_.rows();
    kv::ChangedRows rows(*intact, damage);
    Deferral deferral{0};
    const Result<Answer> answer = read_range(rows, all_keys(), nullptr, {}, &deferral);
    EXPECT_EQ(LargeResponse(*answer->response, deferral).encode(rows, {}).status().code(),
              StatusCode::kCorruption);
  }
}

}  // namespace
}  // namespace multiraft::mvcc::testing
