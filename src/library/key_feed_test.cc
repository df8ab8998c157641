// The feeds of embedded nodes.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <future>
#include <map>
#include <thread>

#include "base/limits.h"
#include "library/testing/keyspace_fixture.h"
#include "library/testing/results.h"
#include "multiraft/keyspace.h"
#include "multiraft/optimistic_transaction.h"

namespace multiraft {
namespace {

using ::testing::ElementsAre;

TEST_F(KeyspaceTest, Feed_HasTheExactTotalAtEachCheckpoint_WhileTransfersRun) {
  Keyspace keys = start_with_outsider();
  for (const char* key : {"a", "h", "x"}) value_of(keys.put(key, "100"));
  ASSERT_TRUE(keys.create_feed("bank", {}));
  std::atomic<bool> is_done = false;
  std::thread transfers([&] {
    while (!is_done) {
      (void)keys.transact({.then = {KeyOperation::add("a", -3), KeyOperation::add("h", 1),
                                    KeyOperation::add("x", 2)}});
    }
  });
  std::map<std::string, int> stored;
  KeyWatchPosition position;
  // Each consumer ends like one that is killed, and the next one runs on another node.
  for (const std::unique_ptr<NodeHost>& node : nodes_) {
    std::unique_ptr<KeyFeed> feed;
    EXPECT_TRUE(comes_true([&] {
      auto opened = Keyspace(*node).feed("bank", {position, 100});
      if (opened) feed = std::move(*opened);
      return opened.is_ok();
    }));
    if (!feed) break;
    for (const KeyEvent& event : events_until(*feed, KeyEvent::Kind::kCheckpoint, has_changes(3))) {
      if (event.kind == KeyEvent::Kind::kCheckpoint) {
        EXPECT_EQ(stored["a"] + stored["h"] + stored["x"], 300);
        position = event.position;
        continue;
      }
      if (event.key == "h" && !position.empty()) {
        EXPECT_EQ(std::stoi(event.value), stored["h"] + 1);
      }
      stored[event.key] = std::stoi(event.value);
    }
    EXPECT_TRUE(comes_true([&] { return feed->ack(position).is_ok(); }));
  }
  is_done = true;
  transfers.join();
}

TEST_F(KeyspaceTest, Feed_KeepsItsChangesAcrossARestart_UntilItIsDeleted) {
  Keyspace keys = start(options(1));
  value_of(keys.put("job/1", "listed"));
  const KeySpan jobs = KeySpan::with_prefix("job/");
  ASSERT_TRUE(keys.create_feed("jobs", jobs));
  EXPECT_TRUE(keys.create_feed("jobs", jobs));
  EXPECT_EQ(keys.create_feed("jobs", {}).code(), StatusCode::kConflict);
  std::unique_ptr<KeyFeed> feed = value_of(keys.feed("jobs"));
  const std::vector<KeyEvent> listing = events_until(*feed, KeyEvent::Kind::kCheckpoint);
  ASSERT_THAT(changes_in(listing), ElementsAre("job/1=listed"));
  const KeyWatchPosition position = listing.back().position;
  ASSERT_TRUE(feed->ack(position));
  EXPECT_EQ(feed->ack({{"other", 1}}).code(), StatusCode::kInvalidArgument);

  // The very first change after a position is the one that a catch-up has lost in cockroach#91116.
  value_of(keys.put("job/1", "first", {.ttl_seconds = 3'600}));
  value_of(keys.erase("job/1"));
  value_of(keys.put("other", "v"));
  nodes_[0].reset();
  EXPECT_EQ(feed->next(INT64_MAX).status().code(), StatusCode::kCancelled);
  keys = start(options(1));
  feed = value_of(keys.feed("jobs", {position, 100}));
  const std::vector<KeyEvent> later = events_until(*feed, KeyEvent::Kind::kCheckpoint);
  ASSERT_THAT(changes_in(later), ElementsAre("job/1=first", "job/1 erased"));
  EXPECT_GT(later.front().ttl_seconds.value_or(0), 3'000U);

  const std::vector<KeyFeedStatus> all = value_of(keys.feeds());
  ASSERT_EQ(all.size(), 1U);
  EXPECT_EQ(all[0].name, "jobs");
  EXPECT_EQ(all[0].span.end, jobs.end);
  EXPECT_FALSE(all[0].is_lost);
  ASSERT_TRUE(keys.delete_feed("jobs"));
  EXPECT_EQ(feed->ack(position).code(), StatusCode::kNotFound);
  EXPECT_EQ(keys.feed("jobs").status().code(), StatusCode::kNotFound);
  EXPECT_EQ(keys.delete_feed("jobs").code(), StatusCode::kNotFound);
}

TEST_F(KeyspaceTest, CompactFeed_HasTheNewestValues_AndErasedSpans) {
  using Kind = KeyEvent::Kind;
  Keyspace keys = start(options(1));
  std::vector<KeyOperation> puts;
  for (int i = 0; i < 500; ++i) puts.push_back(KeyOperation::put("log/" + std::to_string(i), "v"));
  value_of(keys.batch(puts));
  ASSERT_TRUE(keys.create_feed("copy", {}, {.compact = true}));
  std::unique_ptr<KeyFeed> feed = value_of(keys.feed("copy"));
  const std::vector<KeyEvent> copy = events_until(*feed, Kind::kCheckpoint);
  ASSERT_EQ(copy.size(), 501U);
  const KeyFeedOptions resumed{copy.back().position, 100, feed->consumer(), {}, false, true};
  ASSERT_TRUE(feed->ack(resumed.position));
  ASSERT_TRUE(keys.erase_all(KeySpan::with_prefix("log/")));
  for (const char* value : {"old", "new"}) value_of(keys.put("log/1", value));
  nodes_[0].reset();
  // The registry may have no leader yet.
  nodes_[0] = value_of(NodeHost::start(options(1)));
  keys = Keyspace(*nodes_[0]);

  feed = value_of(keys.feed("copy", resumed));
  const std::vector<KeyEvent> later = events_until(*feed, Kind::kIdle);
  const auto& [kind, key, value, revision, ttl_seconds, position, time_ms] = later.front();
  EXPECT_EQ(kind, Kind::kEraseSpan);
  EXPECT_EQ(key + " " + later.front().end, "log/ log0");
  EXPECT_THAT(changes_in(later), ElementsAre("log/1=new"));
  const KeyFeedStatus status = value_of(keys.feeds()).at(0);
  const auto [name, span, is_lost, history_bytes, lag_seconds] = status;
  EXPECT_EQ(name, "copy");
  EXPECT_TRUE(status.is_compact && status.has_consumer);
}

TEST_F(KeyspaceTest, Feed_HasOneExclusiveConsumer_UntilAnotherTakesOver) {
  using Kind = KeyEvent::Kind;
  Keyspace keys = start_in_memory(1);
  ASSERT_TRUE(keys.create_feed("f", {}));
  const auto open = [&](KeyFeedAccess access) { return keys.feed("f", {.access = access}); };
  const std::unique_ptr<KeyFeed> first = value_of(open(KeyFeedAccess::kExclusive));
  const KeyWatchPosition position = events_until(*first, Kind::kCheckpoint).back().position;
  ASSERT_TRUE(first->ack(position));
  EXPECT_EQ(open(KeyFeedAccess::kExclusive).status().code(), StatusCode::kConflict);
  const std::unique_ptr<KeyFeed> looking = value_of(open(KeyFeedAccess::kLook));
  EXPECT_EQ(looking->ack(events_until(*looking, Kind::kCheckpoint).back().position).code(),
            StatusCode::kInvalidArgument);
  EXPECT_EQ(value_of(open(KeyFeedAccess::kDefault))->ack(position).code(), StatusCode::kConflict);
  EXPECT_TRUE(first->ack(position));

  const std::unique_ptr<KeyFeed> second = value_of(open(KeyFeedAccess::kTakeOver));
  EXPECT_NE(second->consumer(), first->consumer());
  EXPECT_EQ(first->ack(position).code(), StatusCode::kConflict);
  EXPECT_TRUE(
      comes_true([&] { return first->next(100).status().code() == StatusCode::kConflict; }));
  const KeyFeedOptions former{position, 100, first->consumer(), KeyFeedAccess::kExclusive};
  EXPECT_EQ(keys.feed("f", former).status().code(), StatusCode::kConflict);
}

TEST_F(KeyspaceTest, PartsOfAFeed_HaveTheirOwnKeysConsumersAndPositions) {
  using Kind = KeyEvent::Kind;
  Keyspace keys = start_in_memory(1);
  const KeySpan span = KeySpan::with_prefix("s/");
  for (const char* key : {"s/1", "s/7"}) value_of(keys.put(key, "old"));
  ASSERT_TRUE(keys.create_feed("f", span, {.parts = {"s/5"}}));
  EXPECT_EQ(keys.create_feed("f", span, {.parts = {"s/6"}}).code(), StatusCode::kConflict);
  EXPECT_EQ(keys.create_feed("g", span, {.parts = {"t"}}).code(), StatusCode::kInvalidArgument);

  std::unique_ptr<KeyFeed> low = value_of(keys.feed("f", {.part = 0}));
  const std::vector<KeyEvent> copy = events_until(*low, Kind::kProgress, has_changes(1));
  EXPECT_THAT(changes_in(copy), ElementsAre("s/1=old"));
  const KeyWatchPosition position = copy.back().position;
  ASSERT_TRUE(low->ack(position));
  const KeyFeedStatus status = value_of(keys.feeds()).at(0);
  ASSERT_EQ(status.parts.size(), 2U);
  EXPECT_EQ(status.parts[1].span.start + " " + status.parts[1].span.end, "s/5 s0");
  EXPECT_TRUE(status.parts[0].has_consumer);
  EXPECT_FALSE(status.parts[1].has_consumer);

  EXPECT_EQ(keys.feed("f", {.part = 0}).status().code(), StatusCode::kConflict);
  for (const KeyFeedOptions& wrong : std::vector<KeyFeedOptions>{
           {}, {.part = 2}, {.position = position, .part = 1}, {.idle = true, .part = 1}}) {
    EXPECT_EQ(keys.feed("f", wrong).status().code(), StatusCode::kInvalidArgument);
  }
  const auto high = value_of(keys.feed("f", {.part = 1, .part_checkpoints = true}));
  EXPECT_THAT(changes_in(events_until(*high, Kind::kCheckpoint)), ElementsAre("s/7=old"));
  const auto whole = value_of(keys.feed("f", {.access = KeyFeedAccess::kLook}));
  EXPECT_EQ(changes_in(events_until(*whole, Kind::kCheckpoint)).size(), 2U);

  for (const char* key : {"s/2", "s/8"}) value_of(keys.put(key, "new"));
  const auto heir = value_of(
      keys.feed("f", {.position = position, .access = KeyFeedAccess::kTakeOver, .part = 0}));
  EXPECT_EQ(low->ack(position).code(), StatusCode::kConflict);
  const std::vector<KeyEvent> later = events_until(*heir, Kind::kProgress, has_changes(1));
  EXPECT_THAT(changes_in(later), ElementsAre("s/2=new"));
  EXPECT_FALSE(std::ranges::contains(later, Kind::kCheckpoint, &KeyEvent::kind));
  const std::vector<KeyEvent> other = events_until(*high, Kind::kProgress, has_changes(1));
  EXPECT_THAT(changes_in(other), ElementsAre("s/8=new"));
  EXPECT_TRUE(high->ack(other.back().position));
}

TEST_F(KeyspaceTest, TwoConsumers_AfterOneHasAcknowledged_TheOtherSkipsNoChange) {
  using Kind = KeyEvent::Kind;
  Keyspace keys = start(options(1));
  ASSERT_TRUE(keys.create_feed("f", {}));
  const auto fast = value_of(keys.feed("f", {.checkpoint_ms = 100}));
  auto slow = value_of(keys.feed("f"));
  const KeyWatchPosition stored = events_until(*slow, Kind::kCheckpoint).back().position;
  ASSERT_TRUE(slow->ack(stored));
  value_of(keys.put("a", "1"));
  ASSERT_TRUE(fast->ack(events_until(*fast, Kind::kCheckpoint, has_changes(1)).back().position));
  value_of(keys.put("a", "2"));
  nodes_[0].reset();

  // The node has the first change only if it has replayed its log.
  keys = start(options(1));
  auto resumed = keys.feed("f", {stored, 100});
  ASSERT_TRUE(comes_true([&] {
    if (resumed.status().code() != StatusCode::kUnavailable) return true;
    resumed = keys.feed("f", {stored, 100});
    return false;
  }));
  if (resumed) {
    EXPECT_THAT(changes_in(events_until(**resumed, Kind::kCheckpoint)), ElementsAre("a=1", "a=2"));
  } else {
    EXPECT_EQ(resumed.status().code(), StatusCode::kNotFound) << resumed.status().to_string();
  }
}

TEST_F(KeyspaceTest, FirstCopy_ContinuesAtItsProgress) {
  constexpr size_t kLargeKeys = 40;
  Keyspace keys = start_in_memory(1);
  for (size_t i = 0; i < kLargeKeys; ++i) {
    value_of(keys.put(std::to_string(i), std::string(100 * limits::kKiB, 'v')));
  }
  ASSERT_TRUE(keys.create_feed("f", {}));
  KeyFeedOptions stored{.access = KeyFeedAccess::kExclusive, .progress = true};
  std::unique_ptr<KeyFeed> feed = value_of(keys.feed("f", stored));
  const std::vector<KeyEvent> part = events_until(*feed, KeyEvent::Kind::kProgress, has_changes(1));
  ASSERT_LT(changes_in(part).size(), kLargeKeys);
  stored.position = part.back().position;
  stored.consumer = feed->consumer();
  ASSERT_TRUE(feed->ack(stored.position));
  feed = value_of(keys.feed("f", stored));
  const std::vector<KeyEvent> rest = events_until(*feed, KeyEvent::Kind::kCheckpoint);
  EXPECT_EQ(changes_in(part).size() + changes_in(rest).size(), kLargeKeys);
}

}  // namespace
}  // namespace multiraft
