// Commands that need data from the disk: the data is read first, outside of the worker, and the
// order of the commands stays the same.

#include <gtest/gtest.h>

#include "host/testing/one_group.h"
#include "host/worker/engine_lane.h"

namespace multiraft::host::testing {
namespace {

class GroupPrefetchTest : public ReplicaTest {
 protected:
  /// Completes the read from the disk.
  void finish_read() {
    ASSERT_FALSE(services_->blocking.empty());
    auto [work, done] = std::move(services_->blocking.front());
    services_->blocking.erase(services_->blocking.begin());
    work();
    done(group());
    run();
  }
};

class UnusedEngine final : public StateMachineEngine {
 public:
  Result<std::unique_ptr<StateMachine>> open(GroupId) override {
    return Status(StatusCode::kInternal, "unused");
  }
  Status destroy(std::span<const GroupId>) override { return Status::ok(); }
  Status commit(uint32_t) override { return Status::ok(); }
  void request_flush() override {}
};

TEST_F(GroupPrefetchTest, LongRead_IsAStallOnlyWithoutProgress) {
  create({1});
  UnusedEngine engine;
  EngineLane lane(engine, {.stall_ns = 10, .retry_min_ns = 1, .retry_max_ns = 1});
  env::MonotonicTime now{1};
  const auto wait = [&](int64_t ns) {
    now = now + ns;
    lane.watch(now);
  };
  Task read = [&] {
    for (int step = 0; step < 5; ++step) {
      Progress::note();
      wait(9);
      EXPECT_FALSE(lane.stalled());
    }
    wait(11);
    EXPECT_TRUE(lane.stalled());
  };
  std::atomic<uint64_t> steps = 0;
  lane.read_began(group(), steps, now)->run(read);
  lane.read_ended(group());
  wait(1);
  EXPECT_FALSE(lane.stalled());
}

TEST(WatchedRead, Queued_AdvancesOnlyWhileAnotherReadDoes) {
  std::atomic<uint64_t> steps = 0;
  WatchedRead running(steps);
  WatchedRead queued(steps);
  Task read = [&] {
    Progress::note();
    EXPECT_TRUE(running.has_advanced());
    EXPECT_TRUE(queued.has_advanced());
    EXPECT_FALSE(running.has_advanced());
    EXPECT_FALSE(queued.has_advanced());
  };
  running.run(read);
  EXPECT_TRUE(queued.has_advanced());
  EXPECT_TRUE(running.has_advanced()) << "it has ended, and only waits for the worker";
}

TEST(WatchedRead, WaitingForAFlush_AdvancesOnlyWhileTheFlushDoes) {
  std::atomic<uint64_t> steps = 0;
  std::atomic<uint64_t> flush_steps = 0;
  WatchedRead watched(steps);
  Task read = [&] {
    {
      const Progress::WaitingFor flush(flush_steps);
      EXPECT_FALSE(watched.has_advanced());
      ++flush_steps;
      EXPECT_TRUE(watched.has_advanced());
      EXPECT_FALSE(watched.has_advanced());
    }
    EXPECT_TRUE(watched.has_advanced());
    ++flush_steps;
    EXPECT_FALSE(watched.has_advanced());
  };
  watched.run(read);
}

TEST_F(GroupPrefetchTest, ColdKeys_AreReadBeforeTheirCommandsAreApplied) {
  create({1});
  run();
  const LogIndex before = state_.index;
  state_.cold = true;
  write(1, 10);
  EXPECT_EQ(state_.index, before);
  EXPECT_EQ(services_->blocking.size(), 1u);
  write(3, 10);
  EXPECT_EQ(state_.index, before) << "later entries do not overtake";
  EXPECT_EQ(services_->blocking.size(), 1u) << "one read of a group at a time";
  finish_read();
  EXPECT_EQ(state_.prefetched, 1);
  EXPECT_EQ(state_.index, log().last_index());
  EXPECT_TRUE(services_->blocking.empty());
}

TEST_F(GroupPrefetchTest, Obstacle_TakesAFollowerOutOfReplication_UntilItIsRemoved) {
  create({1, 2, 3});
  const Term term(3);
  const auto append = [&] {
    step(raft::MessageType::kApp, 2, [&](raft::Message& message) {
      message.term = term;
      message.index = log().last_index();
      message.log_term = message.index == LogIndex(1) ? log().log_start().term : term;
      message.commit = message.index + 1;
      raft::Entry& entry = message.entries.emplace_back();
      entry.index = message.commit;
      entry.term = term;
      entry.data = SharedBytes::copy_of("command");
    });
    pass(2 * options_.heartbeat_ns);
  };
  const auto responds = [&] {
    services_->sent.clear();
    step(raft::MessageType::kHeartbeat, 2, [](raft::Message&) {});
    return !services_->sent.empty();
  };
  state_.obstacle = {StatusCode::kNoSpace, "the disk is full"};
  append();
  append();
  EXPECT_EQ(log().last_index(), LogIndex(2));
  EXPECT_FALSE(responds());
  EXPECT_FALSE(group().progress().has_state);
  EXPECT_FALSE(group().judge_snapshot(term, {LogIndex(9), term, {}}).is_ok());
  EXPECT_TRUE(group().transfer_leadership_away()) << "a shutdown must not wait for it";
  EXPECT_EQ(services_->warnings.size(), 1u);

  state_.obstacle = Status::ok();
  run();
  append();
  EXPECT_EQ(state_.index, LogIndex(3));
  EXPECT_TRUE(responds());
  EXPECT_TRUE(group().progress().has_state);
}

TEST_F(GroupPrefetchTest, EntriesThatCameDuringARead_AreAskedForThemselves) {
  create({1});
  run();
  state_.cold = true;
  write(1, 10);
  const LogIndex first = log().last_index();
  write(1, 10);
  // If the remaining commands need the disk too, only those that were read for are applied.
  auto done = std::move(services_->blocking.front().second);
  services_->blocking.clear();
  done(group());
  run();
  EXPECT_EQ(state_.index, first);
  ASSERT_EQ(services_->blocking.size(), 1u);
  finish_read();
  EXPECT_EQ(state_.index, log().last_index());
}

TEST_F(GroupPrefetchTest, Commands_BeyondWhatWasLookedUp_AreAskedForAfterIt) {
  create({1});
  run();
  state_.prefetch_max = 2;
  state_.batches.clear();
  write(5, 10);
  EXPECT_EQ(state_.index, log().last_index());
  EXPECT_EQ(state_.batches, (std::vector<size_t>{2, 2, 1}));
}

}  // namespace
}  // namespace multiraft::host::testing
