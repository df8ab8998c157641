// Random requests go to a plain model and to two replicas: one on RocksDB that answers, and one in
// memory that does not, or the other way round.

#include <gtest/gtest.h>

#include <iterator>
#include <string>
#include <vector>

#include "base/prng.h"
#include "base/small_limits.h"
#include "etcd/api/cluster.pb.h"
#include "etcd/mvcc/large_response.h"
#include "etcd/mvcc/rows.h"
#include "etcd/mvcc/testing/plain_store.h"
#include "etcd/mvcc/testing/test_replica.h"

namespace multiraft::mvcc::testing {
namespace {

using kv::testing::EngineKind;

class StoreModel : public ::testing::TestWithParam<uint64_t> {
 protected:
  int64_t below(int64_t bound) {
    return static_cast<int64_t>(random_.next() % static_cast<uint64_t>(bound));
  }
  bool chance(int percent) { return below(100) < percent; }
  std::string key() {
    static const std::string kKeys[] = {{"\0", 1}, "a", {"a\0", 2}, "a/1",  "a/2",
                                        "a0",      "b", "c",        "\xff", "\xff\xff"};
    return kKeys[below(std::ssize(kKeys))];
  }
  std::string value() { return std::string(static_cast<size_t>(below(3) * 150), 'x'); }
  int64_t lease() { return below(4) == 0 ? -1 : below(3) + 1; }
  int64_t revision() {
    const int64_t first = std::max({int64_t{1}, model_.compacted - 1, model_.revision() - 30});
    return first + below(model_.revision() + 2 - first);
  }
  template <class Request>
  void set_span(Request& request, int percent) {
    request.set_key(key());
    if (chance(percent)) request.set_range_end(key());
  }

  void fill(etcdserverpb::RangeRequest& request) {
    set_span(request, 80);
    request.set_keys_only(chance(15));
    request.set_count_only(chance(10));
    if (chance(40)) request.set_limit(below(5) - 1);
    if (chance(40)) request.set_revision(revision());
    if (chance(30)) {
      request.set_sort_target(static_cast<etcdserverpb::RangeRequest::SortTarget>(below(5)));
      request.set_sort_order(static_cast<etcdserverpb::RangeRequest::SortOrder>(below(3)));
    }
    if (chance(8)) request.set_min_mod_revision(revision());
    if (chance(8)) request.set_max_mod_revision(revision());
    if (chance(8)) request.set_min_create_revision(revision());
    if (chance(8)) request.set_max_create_revision(revision());
  }
  void fill(etcdserverpb::PutRequest& request) {
    request.set_key(key());
    request.set_prev_kv(chance(40));
    chance(8) ? request.set_ignore_value(true) : request.set_value(value());
    chance(8) ? request.set_ignore_lease(true) : request.set_lease(chance(30) ? lease() : 0);
  }
  void fill(etcdserverpb::DeleteRangeRequest& request) {
    set_span(request, 25);
    request.set_prev_kv(chance(50));
  }
  void fill(etcdserverpb::Compare& compare) {
    set_span(compare, 30);
    compare.set_result(static_cast<etcdserverpb::Compare::CompareResult>(below(4)));
    const int64_t target = below(5);
    compare.set_target(static_cast<etcdserverpb::Compare::CompareTarget>(target));
    if (target == 0) compare.set_version(below(3));
    if (target == 1) compare.set_create_revision(chance(50) ? 0 : revision());
    if (target == 2) compare.set_mod_revision(chance(50) ? 0 : revision());
    if (target == 3) compare.set_value(value());
    if (target == 4) compare.set_lease(chance(50) ? 0 : lease());
  }
  void fill(etcdserverpb::TxnRequest& txn, int depth = 0) {
    for (int64_t left = below(3); left > 0; --left) fill(*txn.add_compare());
    for (int64_t left = below(7); left > 0; --left) {
      etcdserverpb::RequestOp& operation = chance(50) ? *txn.add_success() : *txn.add_failure();
      const int64_t kind = below(depth < 2 ? 10 : 9);
      if (kind < 3) fill(*operation.mutable_request_range());
      if (kind >= 3 && kind < 7) fill(*operation.mutable_request_put());
      if (kind >= 7 && kind < 9) fill(*operation.mutable_request_delete_range());
      if (kind == 9) fill(*operation.mutable_request_txn(), depth + 1);
    }
  }
  template <class Request>
  Request some() {
    Request request;
    do {
      request.Clear();
      fill(request);
    } while (etcd_api::validate(request));
    return request;
  }

  template <class Request>
  void ask(Kind kind, Request request) {
    payloads_.push_back(encode_request(kind, kAsker, request));
    expected_.push_back(model_.run(request));
  }
  void add_command() {
    const int64_t kind = below(100);
    if (kind < 35) return ask(Kind::kPut, some<etcdserverpb::PutRequest>());
    if (kind < 45) return ask(Kind::kDeleteRange, some<etcdserverpb::DeleteRangeRequest>());
    if (kind < 80) return ask(Kind::kTxn, some<etcdserverpb::TxnRequest>());
    if (kind < 86) {
      etcdserverpb::LeaseGrantRequest grant;
      grant.set_id(lease());
      grant.set_ttl(below(5));
      return ask(Kind::kLeaseGrant, grant);
    }
    etcdserverpb::LeaseRevokeRequest revoke;
    revoke.set_id(lease());
    if (kind < 88) return ask(Kind::kLeaseRevoke, revoke);
    if (kind < 94) {
      etcdserverpb::CompactionRequest compact;
      compact.set_revision(chance(30) ? model_.revision() : revision());
      return ask(Kind::kCompact, compact);
    }
    expected_.emplace_back();
    if (kind >= 96 || !model_.leases.contains(revoke.id())) {
      return payloads_.push_back(encode_sweep({}));
    }
    const Lease ending{revoke.id(), 0, model_.leases[revoke.id()]};
    payloads_.push_back(encode_expire({}, {&ending, 1}));
    model_.run(revoke);
  }

  void write_some() {
    size_t event = model_.events.size();
    for (int64_t left = 1 + below(6); left > 0; --left) add_command();
    const std::vector<Applied> reported = asking_.submit(payloads_, chance(30));
    ASSERT_EQ(reported.size(), expected_.size());
    for (size_t i = 0; i < reported.size(); ++i) {
      ASSERT_EQ(shown(reported[i].answer), expected_[i]);
      for (const mvccpb::Event& each : reported[i].events) {
        ASSERT_EQ(each.ShortDebugString(), model_.events.at(event++).ShortDebugString());
      }
    }
    ASSERT_EQ(event, model_.events.size());
    silent_.submit(payloads_, chance(30));
    ASSERT_EQ(*asking_.machine->hash(), *silent_.machine->hash());
    payloads_.clear();
    expected_.clear();
  }

  /// The pieces of a response must add up to the bytes that protobuf writes for all of it.
  void check_pieces(kv::StoreRows& rows, absl::FunctionRef<Result<Answer>(Deferral*)> read) {
    Deferral deferral{static_cast<size_t>(below(3) * 400)};
    const Result<Answer> answer = read(&deferral);
    if (answer->error) return;
    const LargeResponse response(*answer->response, deferral, static_cast<size_t>(1 + below(400)));
    std::string bytes;
    for (LargeResponse::Cursor at; at.offset < response.size();) {
      const Result<LargeResponse::Piece> piece = response.encode(rows, at);
      ASSERT_TRUE(piece.is_ok());
      ASSERT_LE(piece->bytes.size(), response.piece_bytes_max());
      bytes += piece->bytes;
      at = piece->next;
    }
    ASSERT_EQ(bytes.size(), response.size());
    ASSERT_EQ(bytes, read(nullptr)->response->SerializeAsString());
  }

  void check_reads(const TestReplica& replica) {
    const auto rows = replica.rows();
    for (int i = 0; i < 4; ++i) {
      const auto range = some<etcdserverpb::RangeRequest>();
      ASSERT_EQ(shown(*read_range(*rows, range, nullptr)), model_.run(range))
          << range.ShortDebugString();
      check_pieces(*rows, [&](Deferral* to) { return read_range(*rows, range, nullptr, {}, to); });
    }
    if (const auto txn = some<etcdserverpb::TxnRequest>(); !etcd_api::writes(txn)) {
      ASSERT_EQ(shown(*read_txn(*rows, txn)), model_.run(txn));
      check_pieces(*rows, [&](Deferral* to) { return read_txn(*rows, txn, {}, to); });
    }
    etcdserverpb::LeaseTimeToLiveRequest keys;
    keys.set_id(lease());
    keys.set_keys(true);
    check_pieces(*rows, [&](Deferral* to) { return read_lease(*rows, keys, {}, to); });
    ASSERT_EQ(read_leases(*rows)->size(), model_.leases.size());
  }

  void check_history(const TestReplica& replica) {
    HistoryRequest request{revision(), true, static_cast<size_t>(below(4))};
    std::string expected;
    for (mvccpb::Event event : model_.events) {
      if (event.kv().mod_revision() == model_.compacted) event.clear_prev_kv();
      if (event.kv().mod_revision() >= request.from) expected += event.ShortDebugString();
    }
    std::string found;
    while (request.from <= model_.revision()) {
      const History page =
          *read_history(*replica.rows(), request, [](std::string_view, bool) { return true; });
      ASSERT_EQ(page.compacted, request.from < model_.compacted);
      if (page.compacted) return;
      for (const mvccpb::Event& event : page.events) found += event.ShortDebugString();
      request.from = page.next;
    }
    ASSERT_EQ(found, expected);
  }

  void check_size(const TestReplica& replica) {
    const Meta meta = replica.meta();
    uint64_t bytes = 0;
    for (const auto& row : replica.all_rows()) {
      if (row.first != "m") bytes += row.first.size() + row.second.size();
      const auto at = row.first[0] == 'h' ? position_of(row.first) : std::nullopt;
      if (!at || *at < meta.buried || *at >= meta.released) continue;
      const Version version = decode_version(*at, row.second).value_or(Version());
      if (version.head.exists()) continue;
      bytes -= version.head.history_bytes + 1 + version.key.size() + encode_head({}).size();
    }
    ASSERT_EQ(meta.bytes_used, bytes);
  }

  /// Reads at old revisions scan the history early, and with odd seeds their window overflows.
  const SmallLimits limits_{[](std::string_view name, size_t usual, size_t least) {
    return name == "version walk" || (name == "version window" && GetParam() % 2 == 1) ? least
                                                                                       : usual;
  }};
  Prng random_{GetParam()};
  PlainStore model_;
  TestReplica asking_{GetParam() % 3 != 0 ? EngineKind::kRocks : EngineKind::kMemory};
  TestReplica silent_{GetParam() % 3 != 0 ? EngineKind::kMemory : EngineKind::kRocks};
  std::vector<SharedBytes> payloads_;
  std::vector<std::string> expected_;
};

TEST_P(StoreModel, RandomRequests_GetTheAnswersOfThePlainModel) {
  silent_.wanted = {};
  for (TestReplica* replica : {&asking_, &silent_}) {
    // With the last seeds RocksDB spills after every row, or after a few.
    if (GetParam() >= 7) replica->set_buffer_bytes((GetParam() - 7) * 300);
    replica->one(encode_configure({}, kSettings, 1));
  }
  for (int step = 0; step < 250 && !HasFailure(); ++step) {
    write_some();
    TestReplica& replica = chance(50) ? asking_ : silent_;
    check_reads(replica);
    if (chance(20)) check_history(replica);
    if (chance(20)) check_size(replica);
    if (chance(4)) replica.restart();
    if (!chance(2)) continue;
    const auto snapshot = kv::testing::take_snapshot(*silent_.machine);
    ASSERT_TRUE(kv::testing::restore(*asking_.machine, snapshot).is_ok());
  }

  // After a last compaction only the rows of the existing keys are left, and HashKV is the same.
  ask(Kind::kPut, parse<etcdserverpb::PutRequest>("key: 'last'"));
  etcdserverpb::CompactionRequest compact;
  compact.set_revision(model_.revision());
  ask(Kind::kCompact, compact);
  asking_.submit(payloads_);
  const std::string hash = shown(*read_hash(*asking_.rows(), 0));
  asking_.sweep();
  EXPECT_EQ(shown(*read_hash(*asking_.rows(), 0)), hash);
  size_t rows = 1 + model_.leases.size();
  for (const auto& entry : model_.keys_at(model_.revision())) rows += entry.second.lease() ? 3 : 2;
  EXPECT_EQ(asking_.all_rows().size(), rows);
}

INSTANTIATE_TEST_SUITE_P(Seeds, StoreModel, ::testing::Range<uint64_t>(1, 10));

}  // namespace
}  // namespace multiraft::mvcc::testing
