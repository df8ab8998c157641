// A store on both engines: what the model does not have.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "base/range_groups.h"
#include "etcd/api/auth.pb.h"
#include "etcd/mvcc/rows.h"
#include "etcd/mvcc/testing/test_replica.h"
#include "kv/stored_value.h"

namespace multiraft::mvcc::testing {
namespace {

namespace pb = etcdserverpb;
using ::testing::HasSubstr;

std::string hex_of(std::string_view bytes) {
  std::string text;
  for (const char c : bytes) {
    text += "0123456789abcdef"[static_cast<uint8_t>(c) / 16];
    text += "0123456789abcdef"[static_cast<uint8_t>(c) % 16];
  }
  return text;
}

class StoreTest : public ::testing::TestWithParam<kv::testing::EngineKind> {
 protected:
  void SetUp() override { store_.one(encode_configure({}, kSettings, 1)); }

  template <class Request>
  etcd_api::Error error_of(Kind kind, const std::string& text) {
    return store_.one(command<Request>(kind, text)).answer.error;
  }
  void fill(int keys, const std::string& value = "v", int64_t lease = 0) {
    std::vector<SharedBytes> puts;
    for (int i = 0; i < keys; ++i) puts.push_back(put(std::to_string(10'000 + i), value, lease));
    store_.submit(puts);
  }
  void compact() {
    const std::string revision = "revision: " + std::to_string(store_.meta().revision);
    ASSERT_FALSE(error_of<pb::CompactionRequest>(Kind::kCompact, revision));
  }
  Lease grant(int64_t id) {
    const std::string request = "TTL: 60 ID: " + std::to_string(id);
    return store_.one(command<pb::LeaseGrantRequest>(Kind::kLeaseGrant, request)).leases.at(0);
  }

  TestReplica store_{GetParam()};
};

TEST_P(StoreTest, CommandsAndRows_HaveTheirGoldenBytes) {
  EXPECT_EQ(hex_of(command<pb::PutRequest>(Kind::kPut, "key: 'k'", {1, 2, 3})),
            "01210000"
            "01"
            "0300000000000000"
            "01"
            "0100000000000000"
            "0200000000000000"
            "0a016b");
  EXPECT_THAT(hex_of(encode_configure({}, {1, 2, 3, 4}, 5, 6)),
              ::testing::EndsWith("040000000000000005000000000000000600000000000000"));
  grant(5);
  store_.one(put("k", "v", 5));
  std::string rows;
  for (const auto& row : store_.all_rows())
    rows += hex_of(row.first) + "=" + hex_of(row.second) + " ";
  EXPECT_EQ(rows,
            "6100000000000000056b=01 "
            "68000000000000000200000000=00000000000000000000000000000000"
            "02000000000000000100000000000000050000000000000001006b76 "
            "6b6b=02000000000000000000000039000000"
            "020000000000000001000000000000000500000000000000 "
            "6c0000000000000005=3c00000000000000010000000000000001000000000000000100000000000000 "
            "6d=0102000000000000000000000000000000000000000000000000000000000000000000000000000000"
            "970000000000000001000000000000000100000000000000"
            "0100000000000000010000000000000001000000000000000000004000000000 ");
  EXPECT_EQ(kv::version_needed(encode_sweep({})), 3U);
  EXPECT_TRUE(kv::grows(put("k", "v")));
  EXPECT_FALSE(kv::grows(
      command<pb::TxnRequest>(Kind::kTxn, "success { request_delete_range { key: 'k' } }")));
}

TEST_P(StoreTest, NativeCommandsAndReads_NeverReachItsRows) {
  store_.one(put("k", "v"));
  for (int round = 0; round < 2; ++round) {
    const auto before = store_.all_rows();
    const std::string stored = std::string(kv::ValueHead(kv::Revision(1)).view()) + "x";
    for (const SharedBytes& native :
         {kv::encode_put("m", "x"), kv::encode_delete("m"), kv::encode_delete_range("", ""),
          kv::encode_transaction({{}, {{kv::Operation::Kind::kDelete, "m"}}, {}}),
          kv::testing::as_entry(kv::encode_expire({{kv::WallTime(1), "m"}})),
          kv::encode_load({kv::Revision(1), {{"new", stored}}})}) {
      store_.submit({native});
      EXPECT_EQ(store_.last_code, kv::ResultCode::kNotInRange);
    }
    store_.submit({kv::encode_claim("a", "b")});
    EXPECT_EQ(store_.last_code, kv::ResultCode::kStaleRange);
    EXPECT_EQ(store_.all_rows(), before);
    EXPECT_EQ(store_.machine->get("m").status().code(), StatusCode::kConflict);
    EXPECT_EQ(store_.machine->scan({}).status().code(), StatusCode::kConflict);
    store_.restart();
  }
}

TEST_P(StoreTest, Range_DoesNotBecomeAStore) {
  const auto range = kv::testing::open_group(*store_.engine, kFirstRangeGroup.value);
  EXPECT_THAT(kv::testing::run(*store_.engine, *range, {encode_configure({}, kSettings, 1)}),
              ::testing::ElementsAre(kv::ResultCode::kBadCommand));
}

TEST_P(StoreTest, Engine_WithoutAStoreMachine_StopsBeforeItsCommands) {
  const auto engine = kv::make_memory_engine();
  EXPECT_EQ(kv::testing::open_group(*engine)->check(put("k", "v")).code(),
            StatusCode::kUnsupported);
  EXPECT_TRUE(store_.machine->check(put("k", "v")).is_ok());
}

TEST_P(StoreTest, Command_InALaterTermThanItNames_DoesNothing) {
  store_.term = Term(3);
  const auto in_term = [](uint64_t term) {
    return command<pb::PutRequest>(Kind::kPut, "key: 'k'", {1, 1, term});
  };
  for (const bool at_once : {false, true}) {
    const int64_t before = store_.meta().revision;
    EXPECT_EQ(store_.submit({in_term(2), in_term(3), in_term(2)}, at_once).size(), 1U);
    EXPECT_EQ(store_.last_code, kv::ResultCode::kEnded);
    EXPECT_THAT(store_.range("key: 'k'"), HasSubstr("mod_revision: " + std::to_string(before + 1)));
  }
}

TEST_P(StoreTest, Configure_AfterATakeover_JumpsOnce) {
  store_.one(put("k", "v"));
  const Settings later{.id = 1, .epoch = 5, .version = 5, .quota_bytes = 9};
  for (const Settings& settings : {later, later, kSettings}) {
    const Meta meta = store_.one(encode_configure({}, settings, 1)).meta;
    EXPECT_EQ(meta.revision, 2 + kRevisionJump);
    EXPECT_EQ(meta.settings, later);
  }
  EXPECT_EQ(store_.range("key: 'k' revision: 2"), etcd_api::kCompacted.text);
  store_.sweep();
  EXPECT_THAT(store_.range("key: 'k'"), HasSubstr("value: \"v\""));
}

TEST_P(StoreTest, Jump_GoesToTheClock_UnlessThatIsBehind) {
  Settings settings = kSettings;
  const auto jump = [&](int64_t by_clock) {
    ++settings.epoch;
    return store_.one(encode_configure({}, settings, 1, by_clock)).meta.revision;
  };
  constexpr int64_t kNow = 800 * kRevisionJump + 7;
  EXPECT_EQ(jump(kNow), kNow);
  EXPECT_EQ(jump(kNow + 4'096), kNow + 4'096);
  EXPECT_EQ(jump(kNow), kNow + 4'096 + kRevisionJump + 7);
}

TEST_P(StoreTest, LargeAnswers_ShareTheMemoryOfTheNode_ButWritesDoNotDependOnIt) {
  const auto memory = AnswerMemory::of(size_t{8} << 20);
  store_.set_answer_memory(memory);
  fill(9, std::string(size_t{1} << 20, 'v'));
  const auto list = [&](int limit) {
    const std::string request = "key: '1' range_end: '2' limit: " + std::to_string(limit);
    return std::move(
        *read_range(*store_.rows(), parse<pb::RangeRequest>(request), nullptr, memory));
  };
  const auto history = [&](int64_t from, const std::string& end) {
    const auto wants = [&](std::string_view key, bool) { return key < end; };
    return read_history(*store_.rows(), {from, true, 500, SIZE_MAX}, wants, memory);
  };
  EXPECT_EQ(list(9).error, etcd_api::kAnswerTooLarge);
  {
    const Answer held = list(7);
    EXPECT_FALSE(held.error);
    EXPECT_EQ(list(7).error, etcd_api::kNoAnswerMemory);
    EXPECT_FALSE(list(1).error);
    const Applied applied = store_.one(command<pb::DeleteRangeRequest>(
        Kind::kDeleteRange, "key: '1' range_end: '10007' prev_kv: true"));
    EXPECT_EQ(applied.answer.error, etcd_api::kAppliedWithoutAnswer);
    EXPECT_EQ(applied.meta.revision, 11);
    EXPECT_EQ(history(11, "10004").status().code(), StatusCode::kOverloaded);
  }
  EXPECT_EQ(memory.budget->used(), 0U);
  EXPECT_EQ(history(11, "10004")->events.size(), 4U);
  EXPECT_TRUE(history(11, "2")->is_too_large);
  const History before = *history(10, "2");
  EXPECT_FALSE(before.is_too_large);
  EXPECT_EQ(before.events.size(), 1U);
  EXPECT_EQ(before.next, 11);
}

TEST_P(StoreTest, Configure_OnLoadedRows_MakesThemAStoreAndJumps) {
  store_.one(put("k", "v"));
  std::map<std::string, std::string> rows = store_.all_rows();
  kv::Load load{kv::Revision(100)};
  for (auto& row : rows) {
    row.second.insert(0, kv::ValueHead(kv::Revision(50)).view());
    load.rows.push_back({row.first, row.second});
  }
  TestReplica restored(GetParam());
  EXPECT_EQ(restored.one(put("early", "v")).answer.error, etcd_api::kNoLeader);
  Settings settings = kSettings;
  settings.id = 2;
  restored.submit({kv::encode_load(load), encode_configure({}, settings, 1), put("l", "w")}, true);
  EXPECT_EQ(restored.meta().revision, 3 + kRevisionJump);
  EXPECT_THAT(restored.range("key: 'a' range_end: 'z'"), HasSubstr("count: 2"));
  ASSERT_TRUE(kv::testing::restore(*store_.machine, kv::testing::take_snapshot(*restored.machine)));
  EXPECT_EQ(store_.replacements, 1);
  EXPECT_EQ(store_.all_rows(), restored.all_rows());
}

TEST_P(StoreTest, DamagedRow_RefusesRequests_AndStopsNoNode) {
  TestReplica other(GetParam());
  other.submit({kv::encode_put("kbad", "x"), encode_configure({}, kSettings, 1)});
  EXPECT_EQ(other.one(put("bad", "v")).answer.error, etcd_api::kDamaged);
  // The replicas that do not answer cannot know, so the put has to be applied.
  const SharedBytes txn = command<pb::TxnRequest>(
      Kind::kTxn, "success { request_range { key: 'bad' } } success { request_put { key: 'k' } }");
  EXPECT_EQ(other.one(txn).answer.error, etcd_api::kAppliedWithoutAnswer);
  EXPECT_EQ(other.meta().revision, 2);
}

TEST_P(StoreTest, LeaseCounters_OfADamagedBackup_GiveTheResultsOfEarlierReleases) {
  TestReplica other(GetParam());
  const Head head{.position = {1, 0}, .create_revision = 1, .version = 1, .lease = 1};
  other.submit({kv::encode_put(lease_key(1), encode_lease({{1, 60, 1}})),
                kv::encode_put(lease_key(2), encode_lease({{2, 60, 2}, UINT64_MAX, UINT64_MAX})),
                kv::encode_put("kone", encode_head(head)),
                kv::encode_put("ktwo", encode_head(head)), encode_configure({}, kSettings, 1)});
  other.submit({put("one", "v"), put("two", "v")});
  EXPECT_EQ(other.one(put("three", "v", 1)).answer.error, etcd_api::kLeaseFull);
  EXPECT_FALSE(other.one(put("four", "v", 2)).answer.error);
  EXPECT_FALSE(
      other.one(command<pb::LeaseRevokeRequest>(Kind::kLeaseRevoke, "ID: 1")).answer.error);
  EXPECT_EQ(other.meta().leases, UINT64_MAX);
  EXPECT_FALSE(
      other.one(command<pb::LeaseGrantRequest>(Kind::kLeaseGrant, "ID: 3 TTL: 60")).answer.error);
}

TEST_P(StoreTest, Quota_RefusesPutsAndGrants_UntilSpaceIsFreed) {
  store_.one(encode_configure({}, {.id = 1, .epoch = 1, .version = 2, .quota_bytes = 5'000}, 1));
  EXPECT_FALSE(store_.one(put("k", std::string(5'000, 'x'))).answer.error);
  EXPECT_EQ(store_.one(put("l", "v")).answer.error, etcd_api::kNoSpace);
  EXPECT_EQ(error_of<pb::LeaseGrantRequest>(Kind::kLeaseGrant, "ID: 1"), etcd_api::kNoSpace);
  EXPECT_FALSE(error_of<pb::DeleteRangeRequest>(Kind::kDeleteRange, "key: 'k'"));
  compact();
  EXPECT_TRUE(store_.meta().no_space());
  store_.sweep();
  EXPECT_FALSE(store_.one(put("l", "v")).answer.error);
}

TEST_P(StoreTest, Quota_IsFreedByOneCompaction_AlsoOfDeletionsAtItsRevision) {
  store_.one(encode_configure({}, {.id = 1, .epoch = 1, .version = 2, .quota_bytes = 5'000}, 1));
  fill(100, "");
  EXPECT_FALSE(error_of<pb::DeleteRangeRequest>(Kind::kDeleteRange, "key: '1' range_end: '2'"));
  compact();
  store_.sweep();
  EXPECT_EQ(store_.meta().bytes_used, 0U);
  EXPECT_FALSE(store_.one(put("10000", "v")).answer.error);
  compact();
  store_.sweep();
  EXPECT_EQ(store_.meta().bytes_used, 13 + 42 + 6 + 6 + 40U);
}

TEST_P(StoreTest, Expiry_OfALeaseThatWasRenewedOrGrantedAgain_DoesNothing) {
  const auto ends = [&](const Lease& lease) {
    return !store_.one(encode_expire({}, {&lease, 1})).leases.empty();
  };
  const Lease first = grant(1);
  const int64_t ids[] = {1, 2};
  const std::vector<Lease> renewed = store_.one(encode_renew({}, ids)).leases;
  EXPECT_THAT(renewed, ::testing::ElementsAre(Lease{1, 60, 2}, Lease{2, 0, 0}));
  EXPECT_FALSE(ends(first));
  EXPECT_TRUE(ends(renewed[0]));
  grant(1);
  EXPECT_FALSE(ends(first));
}

TEST_P(StoreTest, Deletion_AtTheCompactedRevision_StaysUntilTheNextCompaction) {
  store_.submit({put("k", "v"), command<pb::DeleteRangeRequest>(Kind::kDeleteRange, "key: 'k'")});
  compact();
  store_.sweep();
  const History history =
      *read_history(*store_.rows(), {3, true}, [](std::string_view, bool) { return true; });
  ASSERT_EQ(history.events.size(), 1U);
  EXPECT_EQ(history.events[0].ShortDebugString(),
            R"(type: DELETE kv { key: "k" mod_revision: 3 })");
  const uint64_t before = store_.meta().bytes_used;
  const uint64_t of_last_key = store_.one(put("l", "v")).meta.bytes_used - before;
  compact();
  store_.sweep();
  EXPECT_EQ(store_.meta().bytes_used, of_last_key);
}

TEST_P(StoreTest, ManyKeys_AreDeletedOnThePool_AndSweptInPieces) {
  grant(1);
  fill(2'500, "v", 1);
  store_.pool_tasks = 0;
  const std::vector<Applied> reported = store_.submit(
      {command<pb::LeaseRevokeRequest>(Kind::kLeaseRevoke, "ID: 1"), put("10000", "again")});
  EXPECT_EQ(store_.pool_tasks, 1);
  EXPECT_EQ(reported.at(0).events.size(), 2'500U);
  EXPECT_EQ(reported.at(1).events.at(0).kv().version(), 1);
  // The second compaction comes while the sweep is among the deletions at the first one.
  EXPECT_FALSE(error_of<pb::CompactionRequest>(Kind::kCompact, "revision: 2502"));
  for (int i = 0; i < 3; ++i) EXPECT_TRUE(store_.one(encode_sweep({})).meta.needs_sweep());
  compact();
  store_.sweep();
  const auto rows = store_.all_rows();
  EXPECT_EQ(rows.size(), 3U);
  EXPECT_EQ(store_.meta().bytes_used, 13 + 42 + 10 + 6 + 40U);
}

TEST_P(StoreTest, ColdRows_AreReadByThePool_NotByApply) {
  if (GetParam() == kv::testing::EngineKind::kMemory) return;
  fill(300, std::string(1'000, 'x'));
  store_.restart();
  const auto reported = store_.submit({put("10200", "a"), put("10100", "b"), put("10200", "c")});
  EXPECT_EQ(store_.pool_tasks, 1);
  EXPECT_EQ(reported.at(1).events.at(0).prev_kv().value().size(), 1'000U);
  EXPECT_EQ(reported.at(2).events.at(0).prev_kv().value(), "a");
}

TEST_P(StoreTest, LaterPages_TakeTheirCountFromTheMemo) {
  fill(3'000);
  auto request = parse<pb::RangeRequest>("key: '1' range_end: '2' limit: 500 revision: 3001");
  CountMemo counts;
  const auto page = [&](kv::ReadTier tier) {
    return read_range(*store_.rows(tier), request, &counts);
  };
  EXPECT_EQ(page(kv::ReadTier::kCached).status().code(), StatusCode::kUnavailable);
  for (int64_t left = 3'000; left > 0; left -= 500) {
    // In memory only the number of rows can keep a read from a worker.
    const bool is_short = left < 3'000 && GetParam() == kv::testing::EngineKind::kMemory;
    const Result<Answer> answer = page(is_short ? kv::ReadTier::kCached : kv::ReadTier::kAny);
    ASSERT_TRUE(answer.is_ok());
    const auto& response = answer->as<pb::RangeResponse>();
    EXPECT_EQ(response.count(), left);
    EXPECT_EQ(response.more(), left > 500);
    request.set_key(response.kvs(499).key() + '\0');
    store_.one(put("19999", "later"));
  }
  request = parse<pb::RangeRequest>("key: '1' range_end: '2' count_only: true");
  EXPECT_EQ(page(kv::ReadTier::kAny)->as<pb::RangeResponse>().count(), 3'001);
}

TEST_P(StoreTest, LargestRequest_IsStored_AndLongerBoundsAreRead) {
  const std::string key(etcd_api::kKeyBytesMax, 'k');
  grant(1);
  const std::string value(etcd_api::kRequestBytesMax - key.size() - 10, 'v');
  EXPECT_FALSE(store_.one(put(key, value, 1)).answer.error);
  EXPECT_EQ(store_.one(put(key, value + 'v', 1)).answer.error, etcd_api::kRequestTooLarge);
  ASSERT_TRUE(kv::testing::restore(*store_.machine, kv::testing::take_snapshot(*store_.machine)));
  const std::string longer(20'000, 'k');
  EXPECT_EQ(store_.range("key: '" + longer + "'"), "header { revision: 2 }");
  EXPECT_THAT(store_.range("count_only: true key: 'k' range_end: '" + longer + "'"),
              HasSubstr("count: 1"));
}

TEST_P(StoreTest, UsersAndRoles_AreKept) {
  const std::string grant = "user: 'u' role: 'r'";
  EXPECT_FALSE(error_of<pb::AuthUserRequest>(Kind::kUserAdd, "name: 'u'"));
  EXPECT_EQ(error_of<pb::AuthUserRequest>(Kind::kUserAdd, "name: 'u'"), etcd_api::kUserExists);
  EXPECT_EQ(error_of<pb::AuthUserGrantRoleRequest>(Kind::kUserGrantRole, grant),
            etcd_api::kRoleNotFound);
  EXPECT_FALSE(error_of<pb::AuthRoleAddRequest>(Kind::kRoleAdd, "name: 'r'"));
  EXPECT_FALSE(error_of<pb::AuthUserGrantRoleRequest>(Kind::kUserGrantRole, grant));
  for (const std::string permission : {"key: 'b'", "key: 'a'", "key: 'b' permType: WRITE"}) {
    EXPECT_FALSE(error_of<pb::AuthRoleGrantPermissionRequest>(
        Kind::kRoleGrantPermission, "name: 'r' perm { " + permission + " }"));
  }
  EXPECT_EQ(shown(*read_role(*store_.rows(), "r")),
            R"(header { revision: 1 } perm { key: "a" } perm { permType: WRITE key: "b" })");
  EXPECT_EQ(error_of<pb::AuthRoleRevokePermissionRequest>(Kind::kRoleRevokePermission,
                                                          "role: 'r' key: 'c'"),
            etcd_api::kPermissionNotGranted);
  EXPECT_THAT(shown(*read_user(*store_.rows(), "u")), HasSubstr("roles: \"r\""));
  EXPECT_FALSE(error_of<pb::AuthRoleRequest>(Kind::kRoleDelete, "role: 'r'"));
  EXPECT_EQ(shown(*read_user(*store_.rows(), "u")), "header { revision: 1 }");
  EXPECT_FALSE(error_of<pb::AuthUserRequest>(Kind::kUserDelete, "name: 'u'"));
  EXPECT_EQ(shown(*read_user(*store_.rows(), "u")), etcd_api::kUserNotFound.text);
  EXPECT_EQ(store_.meta().bytes_used, 0U);
}

INSTANTIATE_TEST_SUITE_P(, StoreTest,
                         ::testing::Values(kv::testing::EngineKind::kRocks,
                                           kv::testing::EngineKind::kMemory),
                         [](const auto& each) { return each.index == 0 ? "Rocks" : "Memory"; });

TEST(Commands, OnlyRenewals_AreRecognisedAsSuch) {
  const int64_t ids[] = {7};
  const SharedBytes renewal = encode_renew(kAsker, ids);
  EXPECT_TRUE(is_renewal(renewal.view()));
  EXPECT_FALSE(is_renewal(renewal.view().substr(0, 15)));
  EXPECT_FALSE(is_renewal(encode_expire(kAsker, {}).view()));
  EXPECT_FALSE(is_renewal(put("key", std::string(renewal.view())).view()));
}

TEST(StoreRows, NeverReachTheChangeObserver) {
  struct Feed final : kv::ChangeObserver {
    bool wants(GroupId) override { return true; }
    void committed(GroupId, kv::Revision, kv::Revision, std::span<const kv::Change> all) override {
      changes += all.size();
    }
    void replaced(GroupId, kv::Revision) override {}
    void divided(GroupId, kv::Revision, GroupId, const kv::RangeDescriptor&) override {}
    void absorbed(GroupId, kv::Revision, GroupId, const kv::RangeDescriptor&,
                  kv::Revision) override {}
    void closed(GroupId) override {}
    size_t changes = 0;
  } feed;
  for (const auto kind : {kv::testing::EngineKind::kRocks, kv::testing::EngineKind::kMemory}) {
    TestReplica store(kind, &feed);
    store.submit({encode_configure({}, kSettings, 1), put("k", "v")});
    EXPECT_EQ(store.meta().revision, 2);
  }
  EXPECT_EQ(feed.changes, 0U);
}

}  // namespace
}  // namespace multiraft::mvcc::testing
