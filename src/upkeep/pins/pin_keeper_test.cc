#include "upkeep/pins/pin_keeper.h"

#include <gtest/gtest.h>

#include <array>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/range_groups.h"
#include "base/small_limits.h"
#include "host/testing/sim_hosts.h"
#include "kv/outcome.h"
#include "kv/pins/pin_command.h"
#include "kv/reader_of.h"
#include "kv/revision_floor.h"
#include "kv/txn/step.h"
#include "registry/testing/commands.h"
#include "upkeep/revision_raiser.h"

namespace multiraft::upkeep {
namespace {

using host::testing::SimHosts;
using PinAction = kv::PinCommand::Action;

/// One range with all keys on three nodes, of which the first leads.
class PinKeeperTest : public ::testing::Test {
 protected:
  static constexpr uint64_t kRangeBytesMax = 100'000;

  PinKeeperTest() {
    registry_(registry::testing::bootstrap());
    registry_(registry::testing::join(2));
    registry_(registry::testing::join(3));
    registry_(registry::EnableRanges{{NodeId(1), NodeId(2), NodeId(3)}});
    range_ = registry_.view().ranges().find_from("")->group;
    host::HostOptions options;
    // Only the first node leads while a test deletes.
    options.write_gate = &keepers_[0].write_gate(nullptr);
    hosts_.emplace(1, options, range_);
    apply(kv::encode_claim("", ""));
    for (size_t i = 0; i < SimHosts::kNodes; ++i) {
      keepers_[i].start(
          {NodeId(i + 1), kRangeBytesMax, [this] { return registry_.registry.share(); }, &reports_,
           &hosts_->machine(i).clock(), &hosts_->machine(i).event_log()},
          hosts_->host(i));
    }
  }
  ~PinKeeperTest() override {
    for (PinKeeper& keeper : keepers_) keeper.stop();
  }

  /// Does what the exchange of reports does on a node.
  void pass_seconds(int seconds) {
    for (; seconds > 0; --seconds) {
      for (size_t i = 0; i < SimHosts::kNodes; ++i) {
        hosts_->host(i).take_progress(hosts_->host(i).executor(0),
                                      std::bind_front(&PinKeeper::on_progress, &keepers_[i]));
        nodes::SelfReport report;
        report.history = keepers_[i].report();
        if (i == 2 && third_node_bytes_max_) report.history.node_bytes_max = *third_node_bytes_max_;
        reports_.put(NodeId(i + 1), {report});
      }
      hosts_->pass(env::kSecond);
    }
  }

  kv::Revision apply(SharedBytes command) {
    const SimHosts::Write write = hosts_->start_write(0, std::move(command));
    EXPECT_TRUE(hosts_->until([&] { return write->has_value(); }));
    const host::WriteResult result = write->value_or(host::WriteResult());
    EXPECT_TRUE(result.status) << result.status.to_string();
    EXPECT_EQ(result.result.code, 0U);
    return kv::Revision(state().base + result.index.value);
  }
  /// Saves a row of about 1,000 bytes each time, except for the first write of the key.
  kv::Revision overwrite(const std::string& key, int times) {
    kv::Revision last;
    while (times-- > 0) last = apply(kv::encode_put(key, std::string(1'000, 'v')));
    return last;
  }
  kv::WallTime now() {
    return kv::WallTime(
        static_cast<uint64_t>(hosts_->machine(0).clock().wall_ns() / env::kMillisecond));
  }

  kv::Pin record_feed(const std::string& name, const std::string& start, const std::string& end) {
    EXPECT_TRUE(registry_(registry::PutFeed{name, start, end, "", now().value}).is_ok());
    const uint64_t number = registry::find_feed(*registry_.view().feeds(), name)->number;
    return {.id = number, .start = start, .end = end};
  }
  void pin_feed(const kv::Pin& feed) {
    apply(kv::encode_pin_command({PinAction::kAdd, feed}));
    registry_(registry::FeedPinned{feed.id});
  }
  /// For the keys that begin with the letter.
  kv::Pin create_feed(char letter) {
    kv::Pin feed = record_feed({letter}, {letter}, {static_cast<char>(letter + 1)});
    pin_feed(feed);
    return feed;
  }
  void acknowledge(kv::Pin feed, kv::Revision revision) {
    feed.revision = revision;
    apply(kv::encode_pin_command({PinAction::kAdvance, feed}));
  }
  kv::Pin create_snapshot(uint64_t ttl_seconds) {
    kv::Pin pin{kv::Pin::Kind::kOpenSnapshot, 5, 0, {}, now() + 1'000 * ttl_seconds};
    pin.revision = apply(kv::encode_pin_command({PinAction::kAdd, pin}));
    pin.kind = kv::Pin::Kind::kSnapshot;
    apply(kv::encode_pin_command({PinAction::kAdvance, pin}));
    return pin;
  }

  std::shared_ptr<const kv::KvReader> reader() {
    std::shared_ptr<const kv::KvReader> found;
    hosts_->host(0).inspect(range_, [&found](const host::ReadPermit& permit) {
      found = kv::reader_of(*permit.state_machine);
    });
    EXPECT_TRUE(hosts_->until([&] { return found != nullptr; }));
    return found;
  }
  kv::RangeDescriptor state() { return reader()->descriptor(); }
  bool has(const kv::Pin& pin) {
    return !state().pins.covering(pin.kind, pin.id, pin.start, pin.end).empty();
  }
  size_t garbage_rows() { return reader()->inspect_history("")->garbage.size(); }
  nodes::HistoryReport::Feed reported(const kv::Pin& feed, size_t node = 0) {
    for (const nodes::HistoryReport::Feed& part : keepers_[node].report().feeds) {
      if (part.number == feed.id) return part;
    }
    return {};
  }

  registry::testing::Applied registry_;
  GroupId range_;
  nodes::ReportTable reports_;
  std::optional<uint64_t> third_node_bytes_max_;
  std::array<PinKeeper, SimHosts::kNodes> keepers_;
  std::optional<SimHosts> hosts_;
};

TEST_F(PinKeeperTest, PinFromAnOlderClusterVersion_GetsTheSavingLimit) {
  const kv::Pin feed = create_feed('a');
  ASSERT_EQ(state().saving_limit_bytes, 0U);
  pass_seconds(3);
  EXPECT_EQ(state().saving_limit_bytes, kv::kSavingLimitBytes);
  EXPECT_TRUE(has(feed));
}

TEST_F(PinKeeperTest, DropByAnEntry_IsCountedByTheLeaderAlone) {
  const kv::Pin feed = create_feed('a');
  pass_seconds(2);
  for (PinKeeper& keeper : keepers_) keeper.on_dropped(range_, feed);
  pass_seconds(2);
  EXPECT_EQ(keepers_[0].metrics().dropped_for_space, 1U);
  EXPECT_EQ(keepers_[1].metrics().dropped_for_space, 0U);
}

TEST_F(PinKeeperTest, Snapshot_StaysWhileItIsRenewed_ThenGoesWithItsRows) {
  overwrite("k", 1);
  kv::Pin snapshot = create_snapshot(10);
  overwrite("k", 3);
  pass_seconds(8);
  EXPECT_EQ(keepers_[0].metrics().snapshots, 1U);
  EXPECT_GT(keepers_[2].metrics().saved_bytes, 1'000U) << "a follower has the row too";
  snapshot.expires_at = now() + 10'000;
  apply(kv::encode_pin_command({PinAction::kRenew, snapshot}));
  pass_seconds(9);
  EXPECT_TRUE(has(snapshot));
  pass_seconds(7);
  EXPECT_FALSE(has(snapshot));
  EXPECT_FALSE(reader()->saved_through());
  EXPECT_EQ(*reader()->history_bytes(), 0U);
  EXPECT_EQ(keepers_[0].metrics().dropped_expired, 1U);
  EXPECT_EQ(keepers_[0].metrics().snapshots, 0U);
  EXPECT_EQ(keepers_[2].metrics().saved_bytes, 0U);
}

// TiCDC kept its safepoint after the last changefeed was removed (tiflow#810).
TEST_F(PinKeeperTest, DeletedFeed_LosesItsPin_AlsoInAnIdleRange_AndIfThePinComesLate) {
  const kv::Pin feed = create_feed('a');
  const kv::Pin idle = create_feed('b');
  overwrite("a", 5);
  pass_seconds(10);
  registry_(registry::DeleteFeed{"a"});
  pass_seconds(4);
  EXPECT_FALSE(has(feed));
  EXPECT_TRUE(has(idle));
  EXPECT_EQ(*reader()->history_bytes(), 0U);
  registry_(registry::DeleteFeed{"b"});
  pass_seconds(4);
  EXPECT_TRUE(state().pins.empty());
  EXPECT_FALSE(reader()->saved_through());
  apply(kv::encode_pin_command({PinAction::kAdd, feed}));
  pass_seconds(4);
  EXPECT_FALSE(has(feed));
}

TEST_F(PinKeeperTest, FeedThatTheRegistryHereDoesNotKnowYet_KeepsItsPin) {
  const kv::Pin ahead{.id = registry_.index + 2};
  apply(kv::encode_pin_command({PinAction::kAdd, ahead}));
  pass_seconds(5);
  EXPECT_TRUE(has(ahead));
  registry_(registry::PausePlacement{true});
  registry_(registry::PausePlacement{false});
  pass_seconds(3);
  EXPECT_FALSE(has(ahead)) << "the registry has passed its number";
}

TEST_F(PinKeeperTest, Acknowledgement_TrimsTheEarlierRows_InSeveralCommands) {
  const SmallLimits small([](std::string_view name, size_t usual, size_t) {
    return name == "rows per trim" ? 3 : usual;
  });
  const kv::Pin feed = create_feed('a');
  const kv::Revision middle = overwrite("a", 60);
  overwrite("a", 10);
  acknowledge(feed, middle);
  pass_seconds(4);
  EXPECT_EQ(garbage_rows(), 0U);
  EXPECT_EQ(reported(feed).bytes / 1'000, 10U);
  EXPECT_EQ(reported(feed).bytes, reader()->inspect_history("")->kept_bytes);
}

TEST_F(PinKeeperTest, Lag_IsTheAgeOfTheOldestUnacknowledgedChange_AlsoOnANewLeader) {
  const kv::Pin feed = create_feed('a');
  pass_seconds(100);
  EXPECT_EQ(reported(feed).lag_seconds, 0U) << "an idle feed does not lag";
  const kv::Revision first = overwrite("a", 1);
  pass_seconds(30);
  const kv::Revision second = overwrite("a", 1);
  pass_seconds(20);
  EXPECT_NEAR(static_cast<double>(reported(feed).lag_seconds), 49, 2);
  acknowledge(feed, first);
  hosts_->host(0).transfer_leadership(range_, ReplicaId::make(NodeId(2), 1));
  pass_seconds(5);
  EXPECT_NEAR(static_cast<double>(reported(feed, 1).lag_seconds), 24, 2);
  EXPECT_TRUE(keepers_[0].report().feeds.empty());
  acknowledge(feed, second);
  pass_seconds(3);
  EXPECT_TRUE(keepers_[1].report().feeds.empty());
}

TEST_F(PinKeeperTest, RangeOverItsLimit_DropsOnlyThePinThatFillsIt) {
  const kv::Pin idle = create_feed('i');
  const kv::Pin small = create_feed('s');
  overwrite("s", 2);
  const kv::Pin dead = create_feed('d');
  overwrite("d", 60);
  const kv::Pin young = create_feed('y');
  overwrite("y", 30);
  pass_seconds(4);
  EXPECT_TRUE(reported(dead).is_lagging);
  EXPECT_FALSE(reported(young).is_lagging);
  EXPECT_TRUE(has(dead));
  overwrite("y", 15);
  pass_seconds(5);
  EXPECT_FALSE(has(dead));
  EXPECT_TRUE(has(idle) && has(small) && has(young));
  EXPECT_EQ(garbage_rows(), 0U);
  EXPECT_EQ(reported(dead).lost_after, 1U);
  EXPECT_FALSE(reported(young).lost_after);
  EXPECT_EQ(keepers_[0].metrics().dropped_for_space, 1U);
  pin_feed(dead);
  pass_seconds(3);
  EXPECT_EQ(reported(dead), nodes::HistoryReport::Feed());
}

TEST_F(PinKeeperTest, FollowerWithoutRoom_MakesTheLeaderDropThePin) {
  const kv::Pin idle = create_feed('i');
  const kv::Pin feed = create_feed('a');
  overwrite("a", 20);
  third_node_bytes_max_ = 30'000;
  pass_seconds(5);
  EXPECT_TRUE(has(feed));
  EXPECT_TRUE(reported(feed).is_lagging);
  third_node_bytes_max_ = 10'000;
  pass_seconds(5);
  EXPECT_FALSE(has(feed));
  EXPECT_TRUE(has(idle));
}

/// A follower has room for 5,000 saved bytes, and eight keys of 1,000 bytes begin with "a".
class DeletionOnAFullDisk : public PinKeeperTest {
 protected:
  DeletionOnAFullDisk() {
    for (const std::string& key : keys_) {
      apply(kv::encode_put(key, std::string(1'000, 'v'), {.ttl_seconds = 1}));
    }
    third_node_bytes_max_ = 5'000;
    pass_seconds(3);
  }

  SharedBytes transaction() const {
    kv::Transaction deletions;
    for (const std::string& key : keys_) {
      deletions.then.push_back({kv::Operation::Kind::kDelete, key});
    }
    return kv::encode_transaction(deletions);
  }
  void expect_dropped_before_any_copy(const kv::Pin& pin, SharedBytes deletion) {
    apply(std::move(deletion));
    EXPECT_FALSE(has(pin));
    EXPECT_FALSE(reader()->saved_through());
    EXPECT_FALSE(*reader()->get(keys_.back()));
    EXPECT_EQ(keepers_[0].metrics().dropped_for_space, 1U);
  }

  const std::vector<std::string> keys_{"a0", "a1", "a2", "a3", "a4", "a5", "a6", "a7"};
};

TEST_F(DeletionOnAFullDisk, Prefix_DropsOnlyTheFeedThatCoversIt) {
  const kv::Pin other = create_feed('b');
  expect_dropped_before_any_copy(create_feed('a'), kv::encode_delete_range("a", "c"));
  EXPECT_TRUE(has(other));
}

TEST_F(DeletionOnAFullDisk, Transaction_DropsTheSnapshot) {
  expect_dropped_before_any_copy(create_snapshot(3'600), transaction());
}

TEST_F(DeletionOnAFullDisk, Expiry_DropsTheFeed) {
  std::vector<kv::ExpiringKey> expired;
  expired.reserve(keys_.size());
  for (const std::string& key : keys_) expired.push_back({(*reader()->get(key))->expires_at, key});
  expect_dropped_before_any_copy(create_feed('a'), kv::encode_expire(expired));
}

TEST_F(DeletionOnAFullDisk, SingleKeys_KeepTheFeedUntilTheirSumDoesNotFit) {
  const kv::Pin feed = create_feed('a');
  for (size_t i = 0; i < 4; ++i) apply(kv::encode_delete(keys_[i]));
  EXPECT_TRUE(has(feed));
  apply(kv::encode_delete(keys_[4]));
  EXPECT_FALSE(has(feed));
  EXPECT_LE(*reader()->history_bytes(), 5'000U);
}

TEST_F(DeletionOnAFullDisk, TransactionAcrossRangesThatIsRetried_CountsItsValueOnce) {
  const kv::Pin feed = create_feed('a');
  const kv::Transaction part{{}, {{kv::Operation::Kind::kDelete, keys_[0]}}, {}};
  for (uint64_t attempt = 1; attempt <= 8; ++attempt) {
    kv::Step begin{.kind = kv::Step::Kind::kBegin, .id = {keys_[0], {}}, .part = part};
    begin.coordinator.attempt = attempt;
    const kv::TxnId id{keys_[0], apply(kv::encode_step(begin))};
    apply(kv::encode_step({.kind = kv::Step::Kind::kAbort, .id = id}));
  }
  EXPECT_TRUE(has(feed));
}

TEST_F(DeletionOnAFullDisk, ConsumerThatKeepsUp_KeepsItsFeed) {
  const kv::Pin feed = create_feed('a');
  for (const std::string& key : keys_) acknowledge(feed, apply(kv::encode_delete(key)));
  pass_seconds(5);
  EXPECT_TRUE(has(feed));
}

TEST_F(DeletionOnAFullDisk, SnapshotThatNeedsNoneOfTheValues_Stays) {
  apply(kv::encode_delete_range("a", "b"));
  const kv::Pin snapshot = create_snapshot(3'600);
  for (const std::string& key : keys_) overwrite(key, 1);
  apply(transaction());
  EXPECT_TRUE(has(snapshot));
}

TEST_F(DeletionOnAFullDisk, DeletionsWhoseConditionsFail_DropNothing) {
  const kv::Pin feed = create_feed('a');
  kv::Transaction failing{{{kv::Compare::Kind::kAbsent, keys_[0]}}, {}, {}};
  for (const std::string& key : keys_) {
    failing.then.push_back({kv::Operation::Kind::kDelete, key});
    hosts_->start_write(
        0, kv::encode_delete(key, {{kv::Condition::Kind::kRevision, kv::Revision(1)}}));
  }
  apply(kv::encode_transaction(failing));
  pass_seconds(2);
  EXPECT_TRUE(has(feed));
  EXPECT_TRUE(*reader()->get(keys_.back()));
}

TEST_F(DeletionOnAFullDisk, RoomThatHasReturned_EndsTheDrops) {
  const kv::Pin feed = create_feed('a');
  third_node_bytes_max_.reset();
  pass_seconds(3);
  apply(kv::encode_delete_range("a", "b"));
  EXPECT_TRUE(has(feed));
}

TEST_F(PinKeeperTest, FeedWithoutPins_IsLostOnlyIfItsCreationDoesNotEnd) {
  const kv::Pin feed = record_feed("a", "a", "b");
  pass_seconds(50);
  EXPECT_FALSE(reported(feed).lost_after);
  pass_seconds(15);
  EXPECT_EQ(reported(feed).lost_after, 0U);
}

TEST_F(PinKeeperTest, RangeWithoutMajority_KeepsItsLastReport) {
  const kv::Pin feed = create_feed('a');
  overwrite("a", 5);
  pass_seconds(4);
  const uint64_t bytes = reported(feed).bytes;
  hosts_->cut(0, 1, true);
  hosts_->cut(0, 2, true);
  hosts_->start_write(0, kv::encode_put("wakes", ""));
  pass_seconds(20);
  EXPECT_FALSE(hosts_->leads(0));
  EXPECT_GT(bytes, 0U);
  EXPECT_EQ(reported(feed).bytes, bytes);
}

TEST_F(PinKeeperTest, IdleRangeWithPinsAndRows_IsNeitherReadNorWritten) {
  create_feed('a');
  overwrite("a", 5);
  create_snapshot(3'600);
  pass_seconds(20);
  const LogIndex last = hosts_->status(0).last_index;
  const uint64_t reads = hosts_->stats(0).reads;
  pass_seconds(120);
  EXPECT_EQ(hosts_->status(0).last_index, last);
  EXPECT_EQ(hosts_->stats(0).reads, reads);
}

TEST_F(PinKeeperTest, RestoredCopy_LosesAllPins_BeforeItsRevisionsAreRaised) {
  const kv::Pin feed = create_feed('a');
  create_snapshot(3'600);
  bool is_raised = false;
  const RevisionRaiser raiser(hosts_->host(0), hosts_->machine(0).clock(),
                              {1'800'000'000'000, [](GroupId) { return false; }, [](auto...) {},
                               [&is_raised] { is_raised = true; }});
  ASSERT_TRUE(hosts_->until([&] { return is_raised; }));
  EXPECT_TRUE(state().pins.empty());
  EXPECT_GT(overwrite("a", 1), kv::revision_by_clock(1'800'000'000'000));
  pass_seconds(4);
  EXPECT_EQ(reported(feed).lost_after, 1U);
}

}  // namespace
}  // namespace multiraft::upkeep
