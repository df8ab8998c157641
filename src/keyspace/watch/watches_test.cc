#include "keyspace/watch/watches.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/prng.h"
#include "keyspace/retry.h"
#include "keyspace/testing/watched_cluster.h"
#include "keyspace/watch/local_parts.h"
#include "keyspace/watch/poll_messages.h"
#include "keyspace/watch/poll_server.h"

namespace multiraft::keyspace {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;
using testing::SizeIs;

constexpr int64_t kMomentNs = 200 * env::kMillisecond;

/// A client. It reads only when it is woken, so a missing call of `wake` shows.
struct Watcher {
  void read() {
    for (bool more = true; more && stream && !error && batches_left > 0;) {
      ChangeBatch batch;
      error = stream->next(64 * limits::kKiB, batch);
      for (const kv::Change& change : batch.changes) {
        values[std::string(change.key)].emplace_back(change.value);
      }
      if (!batch.changes.empty()) --batches_left;
      if (batch.progress) position = stream->position();
      more = batch.progress || !batch.changes.empty();
    }
  }
  std::string failure() const {
    if (!error) return "none";
    return std::string(error->reason.empty() ? status_code_name(error->code) : error->reason);
  }

  std::unique_ptr<ChangeStream> stream;
  size_t batches_left = SIZE_MAX;
  std::map<std::string, std::vector<std::string>> values;  ///< By key.
  WatchPosition position;
  std::optional<service::Error> error;
};

class WatchesTest : public testing::Test {
 protected:
  Watcher& watch(uint64_t node, WatchPosition from = {}, size_t ranges_max = SIZE_MAX,
                 size_t batches = SIZE_MAX) {
    Watcher& watcher = *watchers_.emplace_back(std::make_unique<Watcher>());
    watcher.batches_left = batches;
    admission::Accounts& accounts = *cluster_[node].accounts;
    cluster_[node].watches.open(
        Caller::unrestricted(user_.empty() ? accounts.for_client() : accounts.for_user(user_)),
        {"", "", std::move(from), ranges_max, {}}, [&watcher] { watcher.read(); },
        [&watcher](service::Reply<std::unique_ptr<ChangeStream>> reply) {
          if (reply.is_ok()) {
            watcher.stream = std::get<0>(std::move(reply.result));
          } else {
            watcher.error = reply.error();
          }
        });
    wait();
    return watcher;
  }
  void wait(int64_t ns = kMomentNs) { cluster_.env.advance(ns); }
  void split_into(int ranges) {
    for (int i = 1; i < ranges; ++i) cluster_.split(key(i));
  }
  static std::string key(int number) { return "k" + std::to_string(10'000 + number); }
  /// The node that serves the only session.
  uint64_t serving_node() {
    for (uint64_t id = 1; id <= 3; ++id) {
      if (cluster_[id].budget->used() > 0) return id;
    }
    return 0;
  }

  WatchedCluster cluster_;
  std::string user_;  ///< Who opens the next watches. Empty: a client without credentials.
  std::vector<std::unique_ptr<Watcher>> watchers_;
};

TEST_F(WatchesTest, ThousandRangesElsewhere_ShareOneSession_AndAChangeCostsOnePoll) {
  split_into(1'000);
  Watcher& watcher = watch(4);
  ASSERT_THAT(watcher.position, SizeIs(1'000));
  EXPECT_LE(cluster_[4].polls, 5U);
  for (uint64_t id = 1; id <= 3; ++id) {
    EXPECT_EQ(cluster_[id].budget->used() > 0, id == serving_node());
  }
  const size_t before = cluster_[4].polls;
  cluster_.put(key(700), "v");
  wait();
  EXPECT_THAT(watcher.values[key(700)], ElementsAre("v"));
  EXPECT_EQ(cluster_[4].polls, before + 1);
  EXPECT_LT(cluster_[4].longest_answer, 64 * limits::kKiB);
}

TEST_F(WatchesTest, Position_IsContinuedOnAnyNode) {
  split_into(40);
  Watcher& first = watch(4);
  cluster_.put(key(1), "seen");
  wait(env::kMillisecond);
  cluster_.put(key(2), "seen, too");  // Its report has to wait.
  wait();
  const WatchPosition position = first.position;
  cluster_.put(key(1), "missed");
  for (uint64_t id = 1; id <= 4; ++id) {
    EXPECT_THAT(watch(id, position).values,
                ElementsAre(testing::Pair(key(1), ElementsAre("missed"))));
  }
}

TEST_F(WatchesTest, NeighboursInOneRangeAgain_AreJoined) {
  for (const uint64_t node : {1U, 4U}) {
    Watcher& watcher = watch(node);
    for (int turn = 0; turn < 200; ++turn) {
      cluster_.split(key(turn));
      cluster_.put(key(turn), "v");
      wait();
      ASSERT_THAT(watcher.position, SizeIs(2));
      cluster_.merge(key(turn));
      wait();
    }
    EXPECT_THAT(watcher.stream->position(), SizeIs(1));
    EXPECT_THAT(watcher.values, SizeIs(200));
    watcher.stream.reset();
  }
}

TEST_F(WatchesTest, NeighboursAtDifferentRevisions_AreNotJoinedBeforeTheyAreLevel) {
  // The left part catches up at once, and the right one needs several batches.
  const std::string large(100 * limits::kKiB, 'v');
  for (int i = 0; i < 3; ++i) cluster_.put("z", large);
  Watcher& watcher = watch(1, {{"", kv::Revision(13)}, {"m", kv::Revision(10)}}, SIZE_MAX, 1);
  cluster_.put("z", "last");
  watcher.batches_left = SIZE_MAX;
  watcher.read();
  wait();
  EXPECT_TRUE(watcher.values["z"] == (std::vector<std::string>{large, large, large, "last"}));
  cluster_.put("a", "level");
  wait();
  EXPECT_THAT(watcher.stream->position(), SizeIs(1));
}

TEST_F(WatchesTest, LargestChanges_ArriveWhole_InBoundedMessages) {
  cluster_.split("m");
  Watcher& watcher = watch(4);
  const std::string largest(limits::kValueBytesMax, 'v');
  cluster_.put("z", largest);
  std::vector<std::pair<std::string, std::string>> removals;
  removals.reserve(kv::kRangeChangesMax - 1);
  for (size_t i = 1; i < kv::kRangeChangesMax; ++i) {
    removals.emplace_back(std::string(200, 'a') + std::to_string(i), "");
  }
  cluster_.write(removals);
  wait();
  EXPECT_EQ(watcher.failure(), "none");
  EXPECT_TRUE(watcher.values["z"] == std::vector{largest});
  EXPECT_EQ(watcher.values.size(), removals.size() + 1);
  EXPECT_EQ(watcher.position.at(""), cluster_.range_of("").revision);
  EXPECT_LE(cluster_[4].longest_answer, kUpdatesBytesMax + limits::kValueBytesMax + limits::kKiB);
}

TEST_F(WatchesTest, NodeLostWithinAnEntry_EndsTheStream_BeforeThatEntry) {
  Watcher& watcher = watch(4);
  watcher.batches_left = 1;
  const std::string large(limits::kMiB, 'v');
  cluster_.write({{"a", large}, {"b", large}, {"c", large}});
  wait();
  ASSERT_THAT(watcher.values, SizeIs(1));
  cluster_.silent = cluster_.frozen = {serving_node()};
  watcher.batches_left = SIZE_MAX;
  wait();
  EXPECT_EQ(watcher.failure(), status_code_name(StatusCode::kUnavailable));
  EXPECT_THAT(watcher.values["a"], SizeIs(1));
  EXPECT_THAT(watch(4, watcher.position).values, SizeIs(3));
}

TEST_F(WatchesTest, SlowReader_CostsNoMemory_AndLosesNothing) {
  Watcher& watcher = watch(4);
  watcher.batches_left = 1;
  for (int i = 0; i < 40; ++i) {
    cluster_.put("k", std::string(512 * limits::kKiB, 'v'));
    wait();
  }
  EXPECT_LT(cluster_[4].budget->used(), limits::kMiB);
  wait(PollServer::kIdleNs);
  EXPECT_EQ(serving_node(), 0U) << "its session has expired";
  watcher.batches_left = SIZE_MAX;
  watcher.read();
  wait();
  EXPECT_EQ(watcher.values["k"].size(), 40U);
  EXPECT_EQ(watcher.failure(), "none");
}

TEST_F(WatchesTest, ClientLeavesWhileTheSendQueueIsFull_SessionEndsSoonAfterwards) {
  Watcher& watcher = watch(4);
  cluster_[4].is_send_queue_full = true;
  watcher.stream.reset();
  wait(env::kSecond);
  ASSERT_NE(serving_node(), 0U);
  cluster_[4].is_send_queue_full = false;
  wait(2 * env::kSecond);
  EXPECT_EQ(serving_node(), 0U);
}

TEST_F(WatchesTest, LargeChangeForManyWatches_IsCopiedAFewAtATime) {
  cluster_.ns_per_byte = 1;
  for (int i = 0; i < 60; ++i) watch(4).batches_left = 0;
  cluster_.put("k", std::string(2 * limits::kMiB, 'v'));
  cluster_.put("l", "after");
  wait(PollServer::kReceiptNs / 2);
  EXPECT_EQ(cluster_.in_transit, 0U) << "the others wait for signs that the first have arrived";
  EXPECT_EQ(cluster_[4].large_answers, 3 * AnswerPacer::kBytesPerNodeMax / (2 * limits::kMiB));
  wait(2 * env::kSecond);
  EXPECT_LE(cluster_.in_transit_max, 3 * (AnswerPacer::kBytesPerNodeMax + 2 * limits::kMiB));
  EXPECT_LT(cluster_[4].budget->used(), 3 * limits::kMiB) << "the watches share one copy";
  for (const auto& watcher : watchers_) {
    watcher->batches_left = SIZE_MAX;
    watcher->read();
    wait();
    EXPECT_THAT(watcher->values["k"], ElementsAre(SizeIs(2 * limits::kMiB)));
    EXPECT_THAT(watcher->values["l"], ElementsAre("after"));
    EXPECT_EQ(watcher->failure(), "none");
    watcher->values.clear();
  }
}

TEST_F(WatchesTest, FullBudget_StillTakesOneChangeForAllItsWatches) {
  for (int i = 0; i < 5; ++i) watch(4).batches_left = 0;
  const auto rest = MemoryCharge::take(cluster_[4].budget, 63 * limits::kMiB);
  cluster_.put("k", std::string(2 * limits::kMiB, 'v'));
  wait();
  for (const auto& watcher : watchers_) {
    watcher->batches_left = 1;
    watcher->read();
    EXPECT_THAT(watcher->values["k"], SizeIs(1));
  }
}

TEST_F(WatchesTest, ResponsesThatOneUserDoesNotRead_LeaveMemoryToOthers) {
  constexpr size_t kValueBytes = 256 * limits::kKiB;
  MemoryBudget& budget = *cluster_[4].budget;
  const auto rest = MemoryCharge::take(cluster_[4].budget, budget.total() / 8 * 7);
  user_ = "greedy";
  // Each watch begins at another change, so that they share no response.
  for (int i = 0; i < 40; ++i) {
    watch(4).batches_left = 0;
    cluster_.put(key(i), std::string(kValueBytes, 'v'));
    wait();
  }
  EXPECT_GT(budget.used(), budget.total() / 16 * 15 - 2 * kValueBytes);
  EXPECT_TRUE(cluster_[4].accounts->for_user("quiet").charge(2 * kValueBytes).is_ok());
}

TEST_F(WatchesTest, ChangeThatWaitsLongerThanAPoll_ArrivesOnce) {
  for (int i = 0; i < 15; ++i) watch(4);
  cluster_.ns_per_byte = 900;  // Each copy takes almost four seconds.
  cluster_.put("k", std::string(4 * limits::kMiB, 'v'));
  wait(2 * PollServer::kWaitNs);
  for (const auto& watcher : watchers_) {
    EXPECT_THAT(watcher->values["k"], SizeIs(1));
    EXPECT_EQ(watcher->failure(), "none");
  }
}

TEST_F(WatchesTest, QuietRangeWhoseMembersAllChange_KeepsItsWatch) {
  for (const uint64_t old : {2U, 3U}) cluster_.move("k", old, 1);
  Watcher& watcher = watch(4);
  for (const uint64_t from : {1U, 2U, 3U}) {
    cluster_.skip_revision("k");
    wait();
    cluster_.move("k", from, from + 1);
    wait();
  }
  cluster_.put("k", "v");
  wait();
  EXPECT_EQ(watcher.failure(), "none");
  EXPECT_THAT(watcher.values["k"], ElementsAre("v"));
}

TEST_F(WatchesTest, SilentNode_IsLeftAsSoonAsLivenessKnowsIt) {
  split_into(5);
  Watcher& watcher = watch(4);
  cluster_.frozen = {serving_node()};
  cluster_.put(key(3), "v");
  wait(env::kSecond);
  ASSERT_THAT(watcher.values, IsEmpty());
  cluster_.silent = cluster_.frozen;
  wait(2 * kSilenceLookNs);
  EXPECT_THAT(watcher.values[key(3)], ElementsAre("v"));
}

TEST_F(WatchesTest, HistoryThatOneMemberHas_IsFound_AndOtherwiseCompacted) {
  const WatchPosition before{{"", kv::Revision(10)}};
  cluster_.put("k", "old");
  cluster_.move("k", 1, 4);
  cluster_.move("k", 2, 1);
  for (uint64_t id = 1; id <= 4; ++id)
    EXPECT_THAT(watch(id, before).values["k"], ElementsAre("old"));
  cluster_.move("k", 3, 2);
  EXPECT_EQ(watch(1, before).failure(), kCompacted);
  EXPECT_EQ(watch(3, before).failure(), kCompacted);
}

TEST_F(WatchesTest, HistoryOfMembersThatTheRegistryDoesNotListYet_IsNotCompacted) {
  const WatchPosition before{{"", kv::Revision(10)}};
  cluster_.put("k", "old");
  cluster_.move("k", 1, 4);
  cluster_[4].knows_members = false;
  Watcher& early = watch(4, before);
  wait(2 * Retry::kPatienceNs);
  EXPECT_EQ(early.failure(), status_code_name(StatusCode::kUnavailable));

  Watcher& watcher = watch(4, before);
  cluster_[4].knows_members = true;
  wait(env::kSecond);
  EXPECT_EQ(watcher.failure(), "none");
  EXPECT_THAT(watcher.values["k"], ElementsAre("old"));
}

TEST_F(WatchesTest, LostAnswersAndMoves_NeitherLoseNorRepeatAChange) {
  Prng random(30);
  split_into(8);
  Watcher& watcher = watch(4);
  cluster_.loses_answer = [losses = Prng(31)]() mutable { return losses.between(0, 4) == 0; };
  std::map<std::string, std::vector<std::string>> written;
  for (int i = 1; i <= 2'000; ++i) {
    const std::string name = key(static_cast<int>(random.between(0, 7)));
    cluster_.put(name, written[name].emplace_back(std::to_string(i)));
    if (random.between(0, 2) == 0) wait(env::kMillisecond);
    if (i % 100 != 0) continue;
    const std::set<uint64_t> members = cluster_.range_of(name).members;
    uint64_t outside = 1;
    while (members.contains(outside)) ++outside;
    cluster_.move(name, *members.begin(), outside);
    wait(env::kSecond);
  }
  EXPECT_EQ(watcher.failure(), "none");
  EXPECT_EQ(watcher.values, written);
}

TEST_F(WatchesTest, Limits_AreReported_AndAllMemoryComesBack) {
  split_into(10);
  EXPECT_EQ(watch(4, {}, 9).failure(), kTooManyRanges);
  {
    const auto others =
        MemoryCharge::take(cluster_[4].budget, 64 * limits::kMiB - 5 * limits::kKiB);
    EXPECT_EQ(watch(4).failure(), status_code_name(StatusCode::kOverloaded));
  }
  watch(4).stream.reset();
  wait();
  for (uint64_t id = 1; id <= 4; ++id) EXPECT_EQ(cluster_[id].budget->used(), 0U) << id;
}

TEST_F(WatchesTest, RangeWithoutALiveMember_IsUnavailable) {
  cluster_.silent = cluster_.frozen = {1, 2, 3};
  Watcher& watcher = watch(4);
  wait(10 * env::kSecond);
  EXPECT_EQ(watcher.failure(), status_code_name(StatusCode::kUnavailable));
}

TEST_F(WatchesTest, PollThatReusesTheIdOfAPart_IsNotServedBeforeTheNewPartIsOpen) {
  const auto responses = std::make_shared<size_t>(0);
  const auto send = [&](const Poll& poll) {
    cluster_[1].watches.serve(NodeId(4), encode_poll(poll),
                              [responses](const Result<CallPayload>&) { ++*responses; });
    wait();
  };
  const PartRequest part{7, kFirstRangeGroup, "", "", std::nullopt};
  send({1, 1, 0, {}, {part}});  // It asks for no changes, so the part stays queued.
  EXPECT_EQ(*responses, 1U);
  cluster_[1].opens_watches = false;
  send({1, 2, 1'000, {part.id}, {part}});
  EXPECT_EQ(*responses, 1U);
}

TEST_F(WatchesTest, NodeThatStops_EndsItsOwnWatches_AndOthersLeaveIt) {
  Watcher& remote = watch(4);
  const uint64_t stopped = serving_node();
  Watcher& local = watch(stopped);
  cluster_[stopped].watches.stop();
  cluster_.put("k", "v");
  wait();
  EXPECT_EQ(local.failure(), status_code_name(StatusCode::kUnavailable));
  EXPECT_THAT(remote.values["k"], ElementsAre("v"));
}

}  // namespace
}  // namespace multiraft::keyspace
