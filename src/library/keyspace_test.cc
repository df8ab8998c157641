// The calls of Keyspace, except those for feeds, on embedded nodes.

#include "multiraft/keyspace.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>
#include <atomic>
#include <chrono>
#include <filesystem>
#include <functional>
#include <future>
#include <map>
#include <thread>

#include "base/limits.h"
#include "library/testing/keyspace_fixture.h"
#include "library/testing/results.h"
#include "multiraft/optimistic_transaction.h"

namespace multiraft {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

std::vector<std::string> keys_in(const Keyspace& keys, const KeySpan& span,
                                 const KeyScanOptions& options) {
  std::vector<std::string> found;
  for (std::optional<KeySpan> rest = span; rest;) {
    const KeyPage page = value_of(keys.scan(*rest, options));
    for (const KeyValue& item : page.items) found.push_back(item.key);
    rest = page.rest;
  }
  return found;
}

/// The next `count` changes as "key=value" or "key erased", sorted.
std::vector<std::string> changes_of(KeyWatch& watch, size_t count) {
  std::vector<std::string> seen;
  EXPECT_TRUE(comes_true([&] {
    for (const KeyChange& change : value_of(watch.next(100))) {
      seen.push_back(change.key + (change.value ? "=" + *change.value : " erased"));
    }
    return seen.size() >= count;
  }));
  std::sort(seen.begin(), seen.end());
  return seen;
}

TEST_F(KeyspaceTest, NodeWithoutTheRanges_ServesSingleKeysAndTransactions) {
  Keyspace keys = start_with_outsider();
  const uint64_t revision = value_of(keys.put("a", "1", {.if_revision = 0}));
  EXPECT_EQ(value_of(keys.get("a")), (KeyValue{"a", "1", revision}));
  EXPECT_EQ(keys.put("a", "2", {.if_revision = 0}).status().code(), StatusCode::kConflict);
  const uint64_t once = value_of(keys.put("b", "1", {.idempotency_key = "first"}));
  EXPECT_EQ(value_of(keys.put("b", "1", {.idempotency_key = "first"})), once);
  EXPECT_EQ(keys.put("b", "2", {.idempotency_key = "first"}).status().code(),
            StatusCode::kInvalidArgument);

  KeyTransaction swap;
  swap.conditions = {{KeyCondition::Kind::kRevision, "a", revision}};
  swap.then = {KeyOperation::put("a", "3"), KeyOperation::erase("b")};
  swap.otherwise = {KeyOperation::get("a")};
  EXPECT_TRUE(value_of(keys.transact(swap)).succeeded);
  const KeyTransactionResult again = value_of(keys.transact(swap));
  EXPECT_FALSE(again.succeeded);
  EXPECT_EQ(again.results.at(0).value, "3");
  EXPECT_FALSE(value_of(keys.erase("b")));
  swap.conditions = {{.kind = KeyCondition::Kind::kValue, .key = "a", .value = "3"}};
  swap.then = {KeyOperation::put("z", "elsewhere"), KeyOperation::put("h", "between")};
  EXPECT_TRUE(value_of(keys.transact(swap)).succeeded);
  EXPECT_EQ(value_of(keys.get("h")).value_or(KeyValue()).value, "between");
  EXPECT_EQ(value_of(keys.get("z")).value_or(KeyValue()).value, "elsewhere");

  const KeyWriteOptions retried{.idempotency_key = "add"};
  EXPECT_EQ(value_of(keys.add("a", -5, retried)), -2);
  EXPECT_EQ(value_of(keys.add("a", -5, retried)), -2);
  EXPECT_EQ(keys.add("a", 1, {.if_revision = 0}).status().code(), StatusCode::kConflict);
  EXPECT_EQ(keys.add("z", 1).status().code(), StatusCode::kInvalidArgument);
  EXPECT_EQ(value_of(value_of(keys.batch({KeyOperation::add("a", 3)})).at(0)).value, "1");

  const std::string longest(limits::kKeyBytesMax, 'z');
  const std::string largest(limits::kValueBytesMax, 'v');
  const auto stored = keys.put(longest, largest);
  ASSERT_TRUE(stored) << stored.status().to_string();
  EXPECT_TRUE(value_of(keys.get(longest)).value_or(KeyValue()).value == largest);
}

TEST_F(KeyspaceTest, NodeWithoutTheRanges_ServesBatchesScansAndWatches) {
  Keyspace keys = start_with_outsider();
  std::unique_ptr<KeyWatch> watch = value_of(keys.watch({}));
  const auto results = value_of(
      keys.batch({KeyOperation::put("x", "1"), KeyOperation::put("a", "2"), KeyOperation::get("x"),
                  KeyOperation::put("b", "3"), KeyOperation::get("h")}));
  ASSERT_EQ(results.size(), 5U);
  EXPECT_EQ(value_of(results[2]).value, "1");
  EXPECT_FALSE(value_of(results[4]).found);
  EXPECT_THAT(keys_in(keys, {}, {.limit = 1}), ElementsAre("a", "b", "x"));
  EXPECT_THAT(keys_in(keys, {"b", ""}, {.reverse = true}), ElementsAre("x", "b"));
  EXPECT_EQ(value_of(keys.count({})), 3U);
  EXPECT_THAT(changes_of(*watch, 3), ElementsAre("a=2", "b=3", "x=1"));

  // What happens between two watches is delivered by the second, on another node.
  const KeyWatchPosition position = watch->position();
  watch.reset();
  ASSERT_TRUE(keys.erase_all({"b", ""}));
  watch = value_of(Keyspace(*nodes_[1]).watch({}, position));
  EXPECT_THAT(changes_of(*watch, 2), ElementsAre("b erased", "x erased"));
  EXPECT_THAT(value_of(watch->next(0)), ::testing::IsEmpty());
}

TEST_F(KeyspaceTest, Snapshot_KeepsItsState_AndStartsAWatch) {
  Keyspace keys = start_with_outsider();
  for (const char* key : {"a", "b", "h", "x", "z"}) value_of(keys.put(key, "old"));
  const std::unique_ptr<KeySnapshot> snapshot = value_of(keys.snapshot({"b", "y"}));
  const std::unique_ptr<KeyWatch> watch = value_of(keys.watch({"b", "y"}, snapshot->position()));
  value_of(keys.put("b", "new"));
  value_of(keys.put("c", "new"));
  value_of(keys.erase("x"));

  EXPECT_EQ(value_of(snapshot->get("b")).value_or(KeyValue()).value, "old");
  EXPECT_EQ(value_of(snapshot->get("c")), std::nullopt);
  EXPECT_EQ(value_of(snapshot->count()), 3U);
  EXPECT_EQ(value_of(snapshot->count({"c", ""})), 2U);
  std::vector<std::string> found;
  for (std::optional<KeySpan> rest = KeySpan(); rest;) {
    const KeyPage page = value_of(snapshot->scan(*rest, {.limit = 1, .reverse = true}));
    for (const KeyValue& item : page.items) found.push_back(item.key + "=" + item.value);
    rest = page.rest;
  }
  EXPECT_THAT(found, ElementsAre("x=old", "h=old", "b=old"));
  EXPECT_EQ(snapshot->get("a").status().code(), StatusCode::kInvalidArgument);
  EXPECT_EQ(snapshot->count({"c", "z"}).status().code(), StatusCode::kInvalidArgument);
  EXPECT_GT(snapshot->time_ms(), 0U);
  EXPECT_THAT(changes_of(*watch, 3), ElementsAre("b=new", "c=new", "x erased"));
}

TEST_F(KeyspaceTest, DetachedSnapshot_IsOpenedByItsId_UntilItIsReleased) {
  Keyspace keys = start_with_outsider();
  value_of(keys.put("x", "old"));
  std::unique_ptr<KeySnapshot> taken = value_of(keys.snapshot({"b", "y"}));
  const std::string id = taken->id();
  const KeyWatchPosition position = taken->position();
  const uint64_t time_ms = taken->time_ms();
  taken->detach();
  taken.reset();
  value_of(keys.put("x", "new"));
  for (int page = 0; page < 2; ++page) {
    const std::unique_ptr<KeySnapshot> opened = value_of(keys.open_snapshot(id));
    EXPECT_EQ(value_of(opened->get("x")).value_or(KeyValue()).value, "old");
    EXPECT_EQ(opened->span().end, "y");
    EXPECT_TRUE(opened->position() == position);
    EXPECT_EQ(opened->time_ms(), time_ms);
    EXPECT_TRUE(keys.renew_snapshot(id, 60).is_ok());
  }
  EXPECT_TRUE(keys.release_snapshot(id).is_ok());
  EXPECT_EQ(keys.open_snapshot(id).status().code(), StatusCode::kNotFound);
  EXPECT_EQ(keys.renew_snapshot(id, 60).code(), StatusCode::kNotFound);
  EXPECT_EQ(keys.open_snapshot("x").status().code(), StatusCode::kInvalidArgument);
}

TEST_F(KeyspaceTest, Snapshot_OutlivesItsTimeToLive_ButNotItsNode) {
  Keyspace keys = start_in_memory(1);
  value_of(keys.put("clock", "v", {.ttl_seconds = 8}));
  const std::unique_ptr<KeySnapshot> snapshot = value_of(keys.snapshot({}, {.ttl_seconds = 5}));
  ASSERT_TRUE(comes_true([&] { return !value_of(keys.get("clock")); }));
  EXPECT_EQ(value_of(snapshot->count()), 1U);
  nodes_[0].reset();
  EXPECT_EQ(snapshot->count().status().code(), StatusCode::kCancelled);
}

TEST_F(KeyspaceTest, SnapshotsThatAreDestroyed_MakeRoomForOthers) {
  Keyspace keys = start_in_memory(1);
  std::vector<std::unique_ptr<KeySnapshot>> held;
  Status refusal;
  while (refusal && held.size() < 100) {
    auto snapshot = keys.snapshot();
    refusal = snapshot.status();
    if (snapshot) held.push_back(std::move(*snapshot));
  }
  ASSERT_EQ(refusal.code(), StatusCode::kOverloaded) << refusal.to_string();
  held.pop_back();
  EXPECT_TRUE(keys.snapshot());
}

TEST_F(KeyspaceTest, AppendsAndLocalTransactions_WorkOnANodeWithoutReplicas) {
  Keyspace keys = start_with_outsider();
  value_of(keys.put("a", "0"));
  const auto count = [](OptimisticTransaction& txn) -> Status {
    const auto item = txn.get("a");
    if (!item) return item.status();
    const std::string next = std::to_string(*item ? std::stoi((*item)->value) + 1 : 0);
    txn.put("a", next);
    txn.append("q/", next);
    return Status::ok();
  };
  std::vector<std::future<void>> writers;
  for (int i = 0; i < 3; ++i) {
    writers.push_back(std::async(std::launch::async, [&] {
      for (int j = 0; j < 3; ++j) EXPECT_TRUE(run_transaction(keys, count, {.local = true}));
    }));
  }
  writers.clear();
  std::string order;
  const KeyPage log = value_of(keys.scan(KeySpan::with_prefix("q/")));
  for (const KeyValue& entry : log.items) order += entry.value;
  EXPECT_EQ(order, "123456789");
}

TEST_F(KeyspaceTest, WatchOfEvents_SaysWhereItIs) {
  using Kind = KeyEvent::Kind;
  Keyspace keys = start_in_memory(1);
  value_of(keys.put("a", "1"));
  const auto watch = value_of(keys.watch_events({}, {.initial = true}));
  std::vector<Kind> kinds;
  for (const KeyEvent& event : events_until(*watch, Kind::kProgress)) kinds.push_back(event.kind);
  EXPECT_THAT(kinds, ElementsAre(Kind::kPut, Kind::kSynced, Kind::kConnected, Kind::kProgress));
  value_of(keys.put("a", "2"));
  const std::vector<KeyEvent> second = events_until(*watch, Kind::kProgress, has_changes(1));
  ASSERT_THAT(changes_in(second), ElementsAre("a=2"));
  value_of(keys.erase("a"));
  const auto resumed = value_of(keys.watch_events({}, {second.back().position}));
  EXPECT_THAT(changes_in(events_until(*resumed, Kind::kProgress, has_changes(1))),
              ElementsAre("a erased"));
}

TEST_F(KeyspaceTest, Position_OfAFormerCluster_IsRefused) {
  Keyspace keys = start_in_memory(1);
  ASSERT_TRUE(keys.create_feed("f", {}));
  value_of(keys.put("a", "old"));
  const std::vector<KeyWatchPosition> former = {
      value_of(keys.watch({}))->position(), value_of(keys.snapshot())->position(),
      events_until(*value_of(keys.watch_events({})), KeyEvent::Kind::kProgress).back().position};
  nodes_[0].reset();

  // The new cluster passes the revisions of these positions, and keeps its changes.
  keys = start_in_memory(1);
  ASSERT_TRUE(keys.create_feed("f", {}));
  for (int i = 0; i < 50; ++i) value_of(keys.put("a", "new"));
  const std::unique_ptr<KeyFeed> consumer = value_of(keys.feed("f"));
  for (const KeyWatchPosition& position : former) {
    for (const Status& status :
         {keys.watch({}, position).status(), keys.watch_events({}, {position}).status(),
          keys.feed("f", {position}).status(), consumer->ack(position)}) {
      EXPECT_EQ(status.code(), StatusCode::kNotFound);
      EXPECT_THAT(status.message(), HasSubstr("from another cluster"));
    }
  }
}

TEST_F(KeyspaceTest, Position_WithoutItsTimeline_IsAccepted) {
  Keyspace keys = start_in_memory(1);
  const std::unique_ptr<KeyWatch> first = value_of(keys.watch({}));
  KeyWatchPosition position = first->position();
  ASSERT_EQ(position.erase("~multiraft-timeline"), 1U);
  value_of(keys.put("a", "1"));
  const std::unique_ptr<KeyWatch> resumed = value_of(keys.watch({}, position));
  EXPECT_THAT(changes_of(*resumed, 1), ElementsAre("a=1"));
  EXPECT_TRUE(resumed->position().contains("~multiraft-timeline"));
}

TEST_F(KeyspaceTest, Position_WithABorderNamedLikeTheTimeline_KeepsBoth) {
  Keyspace keys = start_in_memory(1);
  const KeySpan span = KeySpan::with_prefix("~multiraft-timeline");
  const std::unique_ptr<KeyWatch> first = value_of(keys.watch(span));
  EXPECT_EQ(first->position().size(), 2U);
  value_of(keys.put(span.start, "1"));
  EXPECT_THAT(changes_of(*value_of(keys.watch(span, first->position())), 1),
              ElementsAre(span.start + "=1"));
}

TEST_F(KeyspaceTest, KeysOnDisk_AreSplitBySize_AndSurviveARestart) {
  Options small = options(1);
  small.keyspace = KeyspaceOptions{.range_bytes_max = 64 << 10};
  Keyspace keys = start(std::move(small));
  for (int i = 0; i < 40; ++i) value_of(keys.put(std::to_string(i), std::string(4'096, 'v')));
  EXPECT_TRUE(comes_true([&] { return value_of(keys.ranges()).size() > 1; }));
  nodes_[0].reset();
  EXPECT_EQ(value_of(start(options(1)).count({})), 40U);
}

TEST_F(KeyspaceTest, LostKeys_AreClosedUntilTheLossIsAccepted) {
  Keyspace first = start_in_memory(1);
  start_in_memory(2);
  start_in_memory(3);
  const GroupId range = value_of(first.ranges()).front().group;
  ASSERT_TRUE(comes_true([&] {
    const auto status = nodes_[0]->group_status(range);
    return status && std::ranges::count(status->members, true, &GroupMember::voter) == 3;
  }));
  value_of(start(options(4)).put("a", "lost"));
  ASSERT_THAT(nodes_[3]->groups(), ElementsAre(GroupId(1)));
  for (const size_t index : {3U, 2U, 1U, 0U}) nodes_[index].reset();

  Options alone = options(4);
  alone.force_new_cluster = true;
  Keyspace keys = start(std::move(alone));
  const Status closed = keys.get("a").status();
  EXPECT_EQ(closed.code(), StatusCode::kUnavailable);
  EXPECT_THAT(closed.message(), HasSubstr("lost their last copy"));
  ASSERT_TRUE(nodes_[3]->unsafe_accept_lost_keys().is_ok());
  EXPECT_EQ(value_of(keys.count({})), 0U);
  value_of(keys.put("a", "new"));
  EXPECT_TRUE(nodes_[3]->unsafe_accept_lost_keys().is_ok());
}

TEST_F(KeyspaceTest, KeyWithATimeToLive_Expires) {
  Keyspace keys = start_in_memory(1);
  const std::unique_ptr<KeyWatch> watch = value_of(keys.watch(KeySpan::with_prefix("lease/")));
  ASSERT_TRUE(keys.put("other", "v"));
  ASSERT_TRUE(keys.put("lease/1", "v", {.ttl_seconds = 1}));
  EXPECT_THAT(changes_of(*watch, 2), ElementsAre("lease/1 erased", "lease/1=v"));
}

TEST_F(KeyspaceTest, NodeThatStops_ReleasesAWatcher_AndRefusesLaterCalls) {
  Keyspace keys = start_in_memory(1);
  const std::unique_ptr<KeyWatch> watch = value_of(keys.watch({}));
  auto waiting = std::async(std::launch::async, [&] { return watch->next(INT64_MAX).status(); });
  ASSERT_TRUE(keys.get("a"));
  nodes_[0].reset();
  EXPECT_FALSE(waiting.get());
  EXPECT_EQ(keys.put("a", "1").status().code(), StatusCode::kCancelled);
}

TEST_F(KeyspaceTest, CommitWithoutAMajority_IsResolvedLaterOnAnotherNode) {
  Keyspace keys = start(options(1));
  start(options(2));
  start(options(3));
  const GroupId range = value_of(keys.ranges()).front().group;
  ASSERT_TRUE(comes_true([&] {
    const auto status = nodes_[0]->group_status(range);
    return status && std::ranges::count(status->members, true, &GroupMember::voter) == 3 &&
           keys.add("n", 0);
  }));
  nodes_[1].reset();
  nodes_[2].reset();
  const auto add = [](OptimisticTransaction& txn) {
    txn.add("n", 1);
    return Status::ok();
  };
  std::string retry_text;
  const Status status = run_transaction(keys, add, {.retry_text = &retry_text});
  ASSERT_FALSE(status);
  // On a busy machine the leader may have stepped down already, and then refuses the commit.
  const bool is_unknown = status.code() == StatusCode::kUnknownOutcome;
  EXPECT_EQ(retry_text.empty(), !is_unknown);
  RecordProperty("unknown", is_unknown);
  keys = start(options(2));
  for (int i = 0; is_unknown && i < 2; ++i) {
    EXPECT_TRUE(comes_true([&] { return keys.retry(retry_text).is_ok(); }));
  }
  EXPECT_TRUE(comes_true([&] {
    const Result<int64_t> sum = keys.add("n", 0);
    return sum && *sum == (is_unknown ? 1 : 0);
  }));
}

TEST_F(KeyspaceTest, BadArguments_AreRefused) {
  Keyspace keys = start_in_memory(1);
  for (const Status& status : {
           keys.put("", "v").status(),
           keys.get(std::string(limits::kKeyBytesMax + 1, 'k')).status(),
           keys.put("k", "v", {.ttl_seconds = UINT32_MAX}).status(),
           keys.put("k", "v", {.idempotency_key = std::string(1'000, 't')}).status(),
           keys.erase("k", {.ttl_seconds = 1}).status(),
           keys.transact({}).status(),
           keys.batch({KeyOperation::get("")}).status(),
           keys.scan({"b", "a"}).status(),
           keys.scan({}, {.limit = 0}).status(),
           keys.watch({"a", "b"}, {{"c", 1}}).status(),
           keys.watch_events({"a", "b"}, {{{"c", 1}}}).status(),
           keys.watch_events({}, {{{"", 1}}, true}).status(),
           keys.snapshot({"b", "a"}).status(),
           keys.snapshot({}, {.ttl_seconds = 0}).status(),
           keys.create_feed("no spaces", {}),
           keys.feed("name", {.checkpoint_ms = 99}).status(),
           keys.split(""),
       }) {
    EXPECT_EQ(status.code(), StatusCode::kInvalidArgument) << status.to_string();
  }
  EXPECT_EQ(keys.put("k", std::string(limits::kValueBytesMax + 1, 'v')).status().code(),
            StatusCode::kTooLarge);
  Options wrong = options(2);
  wrong.keyspace = KeyspaceOptions{.labels = "no value"};
  EXPECT_THAT(NodeHost::start(std::move(wrong)).status().message(), HasSubstr("labels"));
  wrong = options(2);
  wrong.state_machines = value_of(key_value_engine({}));
  EXPECT_THAT(NodeHost::start(std::move(wrong)).status().message(),
              HasSubstr("cannot be combined"));
}

TEST_F(KeyspaceTest, DirectoryOfTheOtherKind_IsRefused) {
  const auto without_keyspace = [this](uint64_t id) {
    Options plain = options(id);
    plain.keyspace.reset();
    plain.state_machines = value_of(key_value_engine({}));
    return plain;
  };
  EXPECT_EQ(start(without_keyspace(1)).get("a").status().code(), StatusCode::kUnsupported);
  nodes_[0].reset();
  EXPECT_EQ(NodeHost::start(options(1)).status().code(), StatusCode::kConflict);
  start(options(2));
  nodes_[1].reset();
  EXPECT_EQ(NodeHost::start(without_keyspace(2)).status().code(), StatusCode::kConflict);
}

}  // namespace
}  // namespace multiraft
