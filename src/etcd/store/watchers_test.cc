#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "etcd/store/testing/sim_store.h"

namespace multiraft::etcd {
namespace {

using etcdserverpb::WatchResponse;

class Watches : public testing::SimStoreTest {
 protected:
  using Revisions = std::vector<int64_t>;

  static etcdserverpb::WatchRequest creation(int64_t start, bool notifications = false) {
    etcdserverpb::WatchRequest request;
    request.mutable_create_request()->set_key("k");
    request.mutable_create_request()->set_start_revision(start);
    request.mutable_create_request()->set_progress_notify(notifications);
    return request;
  }
  testing::Client watch(size_t i, int64_t from = 0, bool notifications = false) {
    testing::Client client = start(i, "/etcdserverpb.Watch/Watch", creation(from, notifications));
    EXPECT_TRUE(next<WatchResponse>(client).created());
    return client;
  }
  static void ask_for_progress(const testing::Client& client) {
    etcdserverpb::WatchRequest request;
    request.mutable_progress_request();
    client.send(request);
  }
  Revisions put_many(int count) {
    Revisions revisions;
    for (int i = 0; i < count; ++i) revisions.push_back(put(0, "k"));
    return revisions;
  }
  /// Up to the first answer without events.
  Revisions events_until_progress(const testing::Client& client) {
    ask_for_progress(client);
    Revisions revisions;
    for (;;) {
      const auto response = next<WatchResponse>(client);
      for (const auto& event : response.events()) revisions.push_back(event.kv().mod_revision());
      if (response.events().empty()) return revisions;
    }
  }
  void compact(int64_t revision) {
    etcdserverpb::CompactionRequest request;
    request.set_revision(revision);
    request.set_physical(true);
    EXPECT_EQ(outcome(start(0, "/etcdserverpb.KV/Compact", request)), "");
  }
};

TEST_F(Watches, ThatWaitForTheLeader_TakeMemory_EvenIfTheirClientsHaveGone) {
  etcdserverpb::WatchRequest request = creation(0);
  request.mutable_create_request()->set_key(std::string(1 << 20, 'k'));
  const size_t used_before = at(1).memory()->used();
  isolate(1, true);
  bool is_refused = false;
  for (size_t i = 0; i < options_.bytes_max >> 20 && !is_refused; ++i) {
    const testing::Client client = start(1, "/etcdserverpb.Watch/Watch", request);
    is_refused = !client.call->received.empty() && client.take<WatchResponse>().canceled();
  }
  EXPECT_TRUE(is_refused);
  pass_s(15);
  EXPECT_EQ(at(1).memory()->used(), used_before);
}

TEST_F(Watches, AClientThatDoesNotRead_HasNothingQueued_AndMissesNothing) {
  const testing::Client client = watch(0);
  client.call->window = 2;
  const Revisions written = put_many(700);
  EXPECT_EQ(client.call->received.size(), 2U);
  EXPECT_EQ(events_until_progress(client), written);  // etcd-io/etcd#15220
}

TEST_F(Watches, FromNowOn_AtAFollower_BeginAfterTheLastAnsweredWrite) {
  put(0, "k");
  const testing::Client client = watch(2);
  const Revisions written = put_many(1);
  EXPECT_EQ(next<WatchResponse>(client).events(0).kv().mod_revision(), written[0]);
}

TEST_F(Watches, FromNowOn_WhileTheStateIsReplaced_BeginAtTheNewRevision) {
  const int64_t former = put(0, "k");
  const testing::Client client(at(0), "/etcdserverpb.Watch/Watch");
  ++record_.epoch;
  at(0).set_record(record_);
  client.send(creation(0));
  EXPECT_GT(next<WatchResponse>(client).header().revision(), former);
  EXPECT_EQ(events_until_progress(client), Revisions());
}

TEST_F(Watches, OnOneStream_TakeTurnsWhenTheWindowIsFull) {
  const testing::Client client = watch(0);
  etcdserverpb::WatchRequest quiet;
  quiet.mutable_create_request()->set_key("quiet");
  client.send(quiet);
  const int64_t quiet_id = next<WatchResponse>(client).watch_id();
  client.call->window = 1;
  // Each response holds one of these values, so the first watcher stays behind for ten responses.
  for (int i = 0; i < 10; ++i) put(0, "k", std::string(600'000, 'v'));
  put(0, "quiet");
  EXPECT_NE(next<WatchResponse>(client).watch_id(), quiet_id);
  EXPECT_EQ(next<WatchResponse>(client).watch_id(), quiet_id);
}

TEST_F(Watches, AClientThatIsOvertakenByACompaction_IsToldSo) {
  const testing::Client client = watch(0);
  client.call->window = 1;
  const Revisions written = put_many(5);
  compact(written[3]);
  EXPECT_EQ(next<WatchResponse>(client).events_size(), 1);
  const auto last = next<WatchResponse>(client);
  EXPECT_TRUE(last.canceled());
  EXPECT_EQ(last.compact_revision(), written[3]);
  EXPECT_EQ(events_until_progress(watch(0, written[3])), Revisions({written[3], written[4]}));
}

TEST_F(Watches, EventsThatCameWithinASnapshot_AreDelivered) {
  const testing::Client client = watch(2);
  isolate(2, true);
  // More than the leader sends ahead, which arrives after all.
  const Revisions written = put_many(2 * limits::kInflightMessagesMax);
  put(0, "leased", "", grant(0, 100));
  pass_s(5);
  bool is_cut = false;
  hosts_.host(0).compact(testing::SimHosts::kGroup, 10 * env::kSecond, hosts_.host(0).executor(0),
                         [&](const Result<LogIndex>& index) { is_cut = index.is_ok(); });
  ASSERT_TRUE(hosts_.until([&] { return is_cut; }));
  isolate(2, false);
  pass_s(10);
  ASSERT_EQ(members_[2].snapshots, 1);
  EXPECT_EQ(at(2).status().leases.size(), 1U);
  EXPECT_EQ(events_until_progress(client), written);
}

TEST_F(Watches, OfTheFuture_HearNothingOfThePast) {  // etcd-io/etcd#20221
  const int64_t from = put(0, "k") + 3;
  const testing::Client client = watch(0, from, true);
  put(0, "k");
  ask_for_progress(client);
  pass_s(30);
  EXPECT_TRUE(client.call->received.empty());
  put_many(2);
  EXPECT_EQ(events_until_progress(client), Revisions({from}));
}

TEST_F(Watches, Notifications_ComeAfterAnIntervalWithoutEvents) {
  const testing::Client client = watch(1, 0, true);
  put(0, "k");
  const int64_t revision = put(0, "other");
  pass_s(15);
  EXPECT_EQ(client.take<WatchResponse>().events_size(), 1);
  EXPECT_TRUE(client.call->received.empty());
  pass_s(10);
  EXPECT_EQ(client.take<WatchResponse>().header().revision(), revision);
}

TEST_F(Watches, ManyFromDifferentRevisions_EachGetTheirOwn) {
  const Revisions written = put_many(600);
  const testing::Client client(at(0), "/etcdserverpb.Watch/Watch");
  constexpr size_t kCount = 200;
  for (size_t i = 0; i < kCount; ++i) client.send(creation(written[i * 7 % 600]));
  client.call->window = 3;
  ask_for_progress(client);
  std::map<int64_t, Revisions> seen;
  for (auto answer = next<WatchResponse>(client); answer.watch_id() != -1 && !HasFailure();
       answer = next<WatchResponse>(client)) {
    for (const auto& event : answer.events()) {
      seen[answer.watch_id()].push_back(event.kv().mod_revision());
    }
  }
  ASSERT_EQ(seen.size(), kCount);
  for (const auto& [id, revisions] : seen) {
    EXPECT_EQ(revisions, Revisions(written.begin() + id * 7 % 600, written.end())) << id;
  }
}

TEST_F(Watches, BeyondTheLimit_AreRefused_AndTheStreamGoesOn) {
  options_.watchers_per_store_max = 1;
  const testing::Client client = watch(0);
  client.send(creation(0));
  const auto refusal = client.take<WatchResponse>();
  EXPECT_TRUE(refusal.canceled());
  EXPECT_NE(refusal.cancel_reason().find("too many watchers"), std::string::npos);
  const Revisions written = put_many(1);
  EXPECT_EQ(events_until_progress(client), written);
}

TEST_F(Watches, OnAReplicaThatGoes_End) {
  const testing::Client client = watch(1);
  at(1).close();
  EXPECT_EQ(outcome(client), etcd_api::kStopped.text);
}

TEST(SpanIndex, RandomSpans_AreFoundLikeInAList) {
  Prng random(1);
  const auto key = [&] { return std::to_string(random.below(60)); };
  SpanIndex<uint64_t> index(2);
  std::map<uint64_t, std::pair<std::string, std::string>> spans;
  for (uint64_t serial = 0; serial < 3'000; ++serial) {
    const auto& added = spans[serial] = {key(), random.chance(0.05) ? "" : key()};
    index.insert({added.first, added.second}, serial, serial);
    const auto victim = spans.lower_bound(random.below(serial + 1));
    if (spans.size() > 40) {
      index.erase({victim->second.first, victim->second.second}, victim->first);
      spans.erase(victim);
    }
    const std::string probe = key();
    std::vector<uint64_t> found;
    std::vector<uint64_t> expected;
    index.for_each_at(probe, [&](uint64_t item) { found.push_back(item); });
    for (const auto& [item, span] : spans) {
      if (Span{span.first, span.second}.contains(probe)) expected.push_back(item);
    }
    std::sort(found.begin(), found.end());
    ASSERT_EQ(found, expected) << serial;
  }
}

}  // namespace
}  // namespace multiraft::etcd
