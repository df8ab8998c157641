#include <string>
#include <vector>

#include "etcd/api/cluster.pb.h"
#include "etcd/api/lock.pb.h"
#include "etcd/store/testing/sim_store.h"
#include "kv/revision_floor.h"

namespace multiraft::etcd {
namespace {

using testing::Client;

class Writes : public testing::SimStoreTest {};

TEST_F(Writes, ThroughAFollower_AreThereWhenTheyAreAnswered) {
  for (int64_t version = 1; version <= 5; ++version) {
    EXPECT_EQ(put(1, "k"), version + 1);
    EXPECT_EQ(version_of(1, "k"), version);
  }
}

/// Member 1 can apply nothing, because its disk hangs.
class WeakMember : public testing::SimStoreTest {
 protected:
  void set_hung(bool hangs) { hosts_.machine(1).set_paused("log-0", hangs); }
  void TearDown() override {
    set_hung(false);
    pass_s(1);  // The host keeps a read, and its memory, until the replica has caught up.
    SimStoreTest::TearDown();
  }
  static etcdserverpb::RangeRequest range_of(const std::string& key) {
    etcdserverpb::RangeRequest request;
    request.set_key(key);
    return request;
  }
};

TEST_F(WeakMember, CompletesRunningWrites_WithTheResponsesOfTheLeader) {
  const int64_t before = put(1, "k");
  set_hung(true);
  const Client early = start_put(1, "k");
  pass_s(0.5);
  ASSERT_FALSE(early.call->has_ended());
  etcdserverpb::TxnRequest txn;
  txn.add_success()->mutable_request_delete_range()->set_key("k");
  const Client late = start(1, "/etcdserverpb.KV/Txn", txn);
  at(1).set_weak(true);

  EXPECT_EQ(early.take<etcdserverpb::PutResponse>().header().revision(), before + 1);
  const auto response = next<etcdserverpb::TxnResponse>(late);
  EXPECT_EQ(response.header().revision(), before + 2);
  EXPECT_EQ(response.header().member_id(), 2U);
  ASSERT_EQ(response.responses_size(), 1);
  EXPECT_EQ(response.responses(0).response_delete_range().deleted(), 1);
  EXPECT_EQ(at(1).status().meta.revision, before);
}

TEST_F(WeakMember, ThatHasRespondedForTheLeader_ServesNoOlderState) {
  set_hung(true);
  const Client write = start_put(1, "k");
  at(1).set_weak(true);
  ASSERT_EQ(outcome(write), "");
  EXPECT_FALSE(at(1).is_ready());
  set_hung(false);
  ASSERT_TRUE(until_current());
  EXPECT_EQ(version_of(1, "k"), 1);
}

TEST_F(WeakMember, EndsOtherRunningCalls_WithErrorsThatSayWhetherTheyRan) {
  put(1, "k");
  set_hung(true);
  etcdserverpb::PutRequest reading;
  reading.set_key("k");
  reading.set_prev_kv(true);
  const Client write = start(1, "/etcdserverpb.KV/Put", reading);
  pass_s(0.2);
  const Client read = start(1, "/etcdserverpb.KV/Range", range_of("k"));
  pass_s(0.2);
  at(1).set_weak(true);

  EXPECT_EQ(write.call->outcome, etcd_api::kTimedOut.text);
  EXPECT_EQ(read.call->outcome, kCatchingUp.text);
  EXPECT_EQ(version_of(0, "k"), 2);
}

TEST_F(Writes, BeyondTheLimitsThatOtherReplicasKnow_AreAppliedByAll) {
  registry::StoreRecord raised = record_;
  raised.settings.chosen_limits =
      registry::RequestLimits{.max_txn_ops = 300, .max_request_bytes = 3 << 20};
  at(1).set_record(raised);
  etcdserverpb::TxnRequest txn;
  for (int i = 0; i < 300; ++i) {
    txn.add_success()->mutable_request_put()->set_key(std::to_string(i));
  }
  const std::string value(2 << 20, 'v');
  EXPECT_EQ(outcome(start(0, "/etcdserverpb.KV/Txn", txn)), etcd_api::kTooManyOperations.text);
  EXPECT_EQ(outcome(start_put(0, "large", value)), etcd_api::kRequestTooLarge.text);
  EXPECT_EQ(outcome(start(1, "/etcdserverpb.KV/Txn", txn)), "");
  EXPECT_EQ(outcome(start_put(1, "large", value)), "");
  for (size_t i = 0; i < members_.size(); ++i) {
    put(i, "barrier");
    EXPECT_EQ(version_of(i, "299"), 1);
    EXPECT_EQ(version_of(i, "large"), 1);
  }
}

class Spans : public testing::SimStoreTest {
 protected:
  /// The transaction with which etcd's Go client takes the mutex `name`.
  Client start_mutex(const std::string& name, int64_t client) {
    const std::string key = name + "/" + std::to_string(client);
    etcdserverpb::TxnRequest txn;
    etcdserverpb::Compare& is_new = *txn.add_compare();
    is_new.set_key(key);
    is_new.set_target(etcdserverpb::Compare::CREATE);
    txn.add_success()->mutable_request_put()->set_key(key);
    txn.add_failure()->mutable_request_range()->set_key(key);
    etcdserverpb::RangeRequest& owner = *txn.add_success()->mutable_request_range();
    owner.set_key(name + "/");
    owner.set_range_end(name + "0");
    owner.set_sort_target(etcdserverpb::RangeRequest::CREATE);
    owner.set_limit(1);
    *txn.add_failure()->mutable_request_range() = owner;
    return start(0, "/etcdserverpb.KV/Txn", txn);
  }
  /// Takes many mutexes at once, and returns how many of them were proposed without waiting.
  uint64_t burst(const std::string& prefix, bool is_contended = false) {
    const Counter& proposals = members_[0].context->counters.proposals;
    const uint64_t before = proposals.value();
    std::vector<Client> clients;
    for (int i = 0; i < 60; ++i) {
      clients.push_back(start_mutex(is_contended ? prefix : prefix + std::to_string(i), i));
    }
    const uint64_t admitted = proposals.value() - before;
    for (const Client& client : clients) EXPECT_EQ(outcome(client), "");
    return admitted;
  }
};

TEST_F(Spans, OfFewKeys_EnlargeTheNextBurst_AndThoseOfManyKeysShrinkIt) {
  for (int first = 0; first < 1'000; first += 100) {
    etcdserverpb::TxnRequest fill;
    for (int i = first; i < first + 100; ++i) {
      fill.add_success()->mutable_request_put()->set_key("many/waiter" + std::to_string(i));
    }
    ASSERT_EQ(outcome(start(0, "/etcdserverpb.KV/Txn", fill)), "");
  }
  EXPECT_LE(burst("a"), 8U);
  EXPECT_GE(burst("b"), 50U);
  burst("many", /*is_contended=*/true);
  EXPECT_LE(burst("c"), 2U);
}

TEST_F(Spans, ThousandMutexes_OverDistantLinks_AreAllTaken) {
  hosts_.network().set_delay({10 * env::kMillisecond, 10 * env::kMillisecond});
  std::vector<Client> clients;
  for (int i = 0; i < 1'000; ++i) clients.push_back(start_mutex(std::to_string(i), i));
  clients.push_back(start_put(0, "behind the burst"));
  for (const Client& client : clients) ASSERT_EQ(outcome(client), "");
}

class Listings : public testing::SimStoreTest {};

TEST_F(Listings, OfLeases_AreInTheOrderOfExpiry) {
  std::vector<int64_t> expected(6);
  for (const size_t place : {3U, 0U, 5U, 1U, 4U, 2U}) {
    expected[place] = grant(0, static_cast<int64_t>(100 + 10 * place));
  }
  const auto response = next<etcdserverpb::LeaseLeasesResponse>(
      start(1, "/etcdserverpb.Lease/LeaseLeases", etcdserverpb::LeaseLeasesRequest()));
  std::vector<int64_t> listed;
  for (const auto& lease : response.leases()) listed.push_back(lease.id());
  EXPECT_EQ(listed, expected);
}

TEST_F(Listings, OfTheStatus_HaveTheQuota) {
  const auto status = next<etcdserverpb::StatusResponse>(
      start(1, "/etcdserverpb.Maintenance/Status", etcdserverpb::StatusRequest()));
  EXPECT_EQ(static_cast<uint64_t>(status.dbsizequota()), record_.settings.quota_bytes);
}

TEST_F(Writes, AreNeverMissingFromASnapshot_BecauseAMemberWithoutALeaderRefuses) {
  isolate(2, true);
  put(0, "k");
  ASSERT_TRUE(hosts_.until([&] { return !at(2).leader(); }));
  const Client client =
      start(2, "/etcdserverpb.Maintenance/Snapshot", etcdserverpb::SnapshotRequest());
  const std::string error = outcome(client);
  EXPECT_TRUE(error == etcd_api::kNoLeader.text || error == etcd_api::kTimedOut.text) << error;
  EXPECT_TRUE(client.call->received.empty());
}

TEST_F(Writes, LostWithTheirLeader_AreRepeatedForTheNext) {
  isolate(0, true);
  EXPECT_EQ(outcome(start_put(1, "k")), "");
  isolate(0, false);
  pass_s(10);
  for (size_t i = 0; i < 3; ++i) EXPECT_EQ(version_of(i, "k"), 1);
}

TEST_F(Writes, WhereverTheLeaderIsCutOff_AreAppliedOnce) {
  for (int round = 0; round < 30; ++round) {
    const size_t leader = at(0).leader().node().value - 1;
    const size_t asker = (leader + 1) % 3;
    const std::string key = std::to_string(round);
    const Client client = start_put(asker, key);
    int steps = 0;
    hosts_.until([&] { return ++steps > 2 * round; });
    isolate(leader, true);
    EXPECT_EQ(outcome(client), "") << round;
    pass_s(3);
    isolate(leader, false);
    pass_s(5);
    EXPECT_EQ(version_of(asker, key), 1) << round;
  }
}

TEST_F(Writes, ThatWaitForALeader_AreAppliedOnce) {
  isolate(0, true);
  isolate(1, true);
  pass_s(5);
  const Client client = start_put(1, "k");
  hosts_.cut(1, 2, false);
  EXPECT_EQ(outcome(client), "");
  pass_s(5);
  EXPECT_EQ(version_of(1, "k"), 1);
}

TEST_F(Writes, WithoutAMajority_SayWhetherTheyMayBeApplied) {
  isolate(0, true);
  Client strict(at(0), "/etcdserverpb.KV/Put", true);
  etcdserverpb::PutRequest request;
  request.set_key("k");
  strict.send(request);
  const Client stream(at(0), "/etcdserverpb.Watch/Watch", true);
  EXPECT_EQ(outcome(start_put(0, "k")), etcd_api::kTimedOut.text);
  EXPECT_EQ(outcome(strict), etcd_api::kTimedOut.text);
  EXPECT_EQ(outcome(stream), etcd_api::kNoLeader.text);
  EXPECT_EQ(outcome(start_put(0, "k")), etcd_api::kNoLeader.text);
}

TEST_F(Writes, BeyondTheStoresMemory_AreRefused) {
  std::vector<Client> clients;
  while (clients.empty() || !clients.back().call->has_ended()) {
    clients.push_back(start_put(1, "k", std::string(1 << 20, 'v')));
  }
  EXPECT_EQ(clients.size(), options_.bytes_max / 4 >> 20);
  EXPECT_EQ(outcome(clients.back()), etcd_api::kTooManyRequests.text);
}

TEST_F(Writes, ReadByTheirRevision_AreAwaitedByAMemberThatLags) {
  isolate(2, true);
  etcdserverpb::TxnRequest txn;
  etcdserverpb::RangeRequest& range = *txn.add_success()->mutable_request_range();
  range.set_key("k");
  range.set_serializable(true);
  range.set_revision(put(0, "k"));
  const Client alone = start(2, "/etcdserverpb.KV/Range", range);
  const Client within = start(2, "/etcdserverpb.KV/Txn", txn);
  isolate(2, false);
  EXPECT_EQ(next<etcdserverpb::RangeResponse>(alone).count(), 1);
  EXPECT_EQ(outcome(within), "");
  range.set_revision(range.revision() + 1);
  EXPECT_EQ(outcome(start(2, "/etcdserverpb.KV/Range", range)), etcd_api::kFutureRevision.text);
}

class Leases : public testing::SimStoreTest {
 protected:
  int64_t renew(size_t i, int64_t lease) {
    etcdserverpb::LeaseKeepAliveRequest request;
    request.set_id(lease);
    const Client client = start(i, "/etcdserverpb.Lease/LeaseKeepAlive", request);
    return next<etcdserverpb::LeaseKeepAliveResponse>(client).ttl();
  }
  Client start_lock(size_t i, int64_t lease) {
    v3lockpb::LockRequest request;
    request.set_name("door");
    request.set_lease(lease);
    return start(i, "/v3lockpb.Lock/Lock", request);
  }
};

TEST_F(Leases, InAStoreWithoutMemory_AreRenewedThroughANewStream) {
  const int64_t lease = grant(1, 30);
  size_t taken = 0;
  for (size_t bytes = options_.bytes_max; bytes > 0; bytes /= 2) {
    while (at(1).memory()->take(bytes)) taken += bytes;
  }
  EXPECT_EQ(outcome(start_put(1, "k")), etcd_api::kTooManyRequests.text);
  EXPECT_EQ(renew(1, lease), 30);

  // A client that reconnects sends the renewals of all its leases at once.
  etcdserverpb::LeaseKeepAliveRequest request;
  request.set_id(lease);
  const Client hasty(at(1), "/etcdserverpb.Lease/LeaseKeepAlive");
  for (int sent = 0; sent < 500; ++sent) hasty.send(request);
  EXPECT_TRUE(hasty.call->is_reading);
  EXPECT_TRUE(hosts_.until([&] { return hasty.call->received.size() == 500; }));

  // The second half of the reserve is shared fairly.
  for (int round = 0; round < 3; ++round) {
    for (size_t i = 0; i < Renewals::kReservedRenewals / 2; ++i) {
      start(1, "/etcdserverpb.Lease/LeaseKeepAlive", request).cancel();
    }
    const Client client = start(1, "/etcdserverpb.Lease/LeaseKeepAlive", request);
    EXPECT_FALSE(client.call->is_reading) << "the next renewal waits in the transport";
    EXPECT_EQ(next<etcdserverpb::LeaseKeepAliveResponse>(client).ttl(), 30);
    EXPECT_TRUE(client.call->is_reading);
  }
  at(1).memory()->give_back(taken);
}

TEST_F(Leases, RenewalsOfCancelledStreams_AreLimitedWhileNothingCommits) {
  etcdserverpb::LeaseKeepAliveRequest request;
  request.set_id(grant(1, 60));
  const size_t used_before = at(1).memory()->used();
  isolate(1, true);
  std::optional<std::string> refusal;
  for (size_t i = 0; i < options_.bytes_max / 64 && !refusal; ++i) {
    Client client = start(1, "/etcdserverpb.Lease/LeaseKeepAlive", request);
    refusal = client.call->outcome;
    client.cancel();
    ASSERT_EQ(client.call.use_count(), 1) << "a waiting renewal must not keep its stream";
  }
  EXPECT_EQ(refusal, etcd_api::kTooManyRequests.text);

  pass_s(15);
  isolate(1, false);
  pass_s(5);
  EXPECT_EQ(renew(1, request.id()), 60);
  pass_s(1);
  EXPECT_EQ(at(1).memory()->used(), used_before);
}

TEST_F(Leases, EndAfterTheirLastRenewal_InAGroupThatHibernates) {
  const int64_t lease = grant(1, 30);
  put(1, "k", "", lease);
  put(1, "long", "", grant(1, 9'000'000'000));
  pass_s(20);
  EXPECT_EQ(renew(2, lease), 30);
  pass_s(29.5);
  EXPECT_EQ(hosts_.stats(0).groups_hibernating, 1U);
  EXPECT_EQ(version_of(0, "k"), 1);
  pass_s(1);
  EXPECT_EQ(version_of(2, "k"), 0);
  EXPECT_EQ(version_of(2, "long"), 1);
  EXPECT_EQ(renew(2, lease), 0);
}

TEST_F(Leases, AfterAnOutage_GetTimeToBeRenewed) {  // etcd-io/etcd#2660
  put(1, "k", "", grant(1, 10));
  isolate(0, true);
  isolate(1, true);
  pass_s(30);
  isolate(0, false);
  isolate(1, false);
  ASSERT_TRUE(hosts_.until([&] { return static_cast<bool>(at(1).leader()); }));
  pass_s(9);
  EXPECT_EQ(version_of(1, "k"), 1);
  pass_s(3);
  EXPECT_EQ(version_of(1, "k"), 0);
}

TEST_F(Leases, ALock_GoesToTheNextWaiterThatHasNotGivenUp) {
  EXPECT_EQ(outcome(start_lock(0, grant(0, 10))), "");
  Client impatient = start_lock(1, grant(1, 100));
  const Client expiring = start_lock(1, grant(1, 3));
  pass_s(1);
  const Client patient = start_lock(2, grant(2, 100));
  pass_s(1);
  impatient.cancel();
  pass_s(7);
  EXPECT_EQ(outcome(expiring), "mutex: session is expired");
  EXPECT_FALSE(patient.call->has_ended());
  EXPECT_EQ(outcome(patient), "");
}

TEST_F(Leases, AWaiterThatGivesUpLate_DoesNotRemoveItsOwnNewerClaim) {
  const int64_t lease = grant(1, 100);
  EXPECT_EQ(outcome(start_lock(0, grant(0, 5))), "");
  Client abandoned = start_lock(1, lease);
  pass_s(1);
  const Client again = start_lock(2, lease);
  pass_s(1);
  abandoned.cancel();
  EXPECT_EQ(outcome(again), "");
}

class Settings : public testing::SimStoreTest {
 protected:
  void publish() {
    ++record_.version;
    for (size_t i = 0; i < 3; ++i) at(i).set_record(record_);
  }
};

TEST_F(Settings, ANewEpoch_IsNotServedBeforeTheJump) {
  put(0, "k");
  const auto now_ms =
      static_cast<uint64_t>(hosts_.machine(0).clock().wall_ns() / env::kMillisecond);
  ++record_.epoch;
  publish();
  EXPECT_FALSE(at(1).status().is_current());
  ASSERT_TRUE(until_current());
  EXPECT_GT(put(1, "k"), static_cast<int64_t>(kv::store_revision_by_clock(now_ms).value));
}

TEST_F(Settings, ANewEpoch_OnALeaderWhoseClockIsBehind_JumpsByTheClustersTime) {
  put(0, "k");
  constexpr int64_t kYear2100Ms = 4'102'444'800'000;
  for (auto& member : members_) member.cluster_time_ns = kYear2100Ms * env::kMillisecond;
  ++record_.epoch;
  publish();
  ASSERT_TRUE(until_current());
  EXPECT_GT(put(1, "k"), static_cast<int64_t>(kv::store_revision_by_clock(kYear2100Ms).value));
}

TEST_F(Settings, History_IsCompactedAndSweptByAge_ButNotEarlier) {
  record_.settings.compact_after_s = 100;
  publish();
  const int64_t old = put(0, "k");
  pass_s(50);
  const int64_t recent = put(0, "k");
  pass_s(49);
  EXPECT_EQ(at(1).status().meta.compacted, 0);
  pass_s(12);
  EXPECT_EQ(at(1).status().meta.compacted, old);
  pass_s(50);
  EXPECT_EQ(at(1).status().meta.compacted, recent);
  EXPECT_FALSE(at(1).status().meta.needs_sweep());
}

}  // namespace
}  // namespace multiraft::etcd
