// When the new replica of a split may start, and what must wait for it.

#include <gmock/gmock.h>

#include "base/range_groups.h"
#include "host/testing/one_group.h"
#include "kv/kv_engine.h"
#include "raft/entry_checksum.h"

namespace multiraft::host::testing {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

constexpr GroupId kChild = kFirstRangeGroup;
constexpr ReplicaId kNewborn = ReplicaId::make(NodeId(1), 9);

class ReplicaSplitTest : public ReplicaTest {
 protected:
  ReplicaSplitTest() {
    options_.engine = [this](GroupId) -> StateMachineEngine& { return *engine_; };
    options_.compaction.entries = 100;
    options_.compaction.tail_entries = 10;
    state_.offspring = {kChild, {kNewborn}, {}};
  }
  void propose_split(Term term, Callback<void(WriteResult)> done) {
    PendingWrite write;
    write.command = SharedBytes::copy_of("split");
    write.checksum = raft::payload_checksum(raft::group_checksum_seed(kGroup), write.command);
    write.deadline = services_->now() + 5 * env::kSecond;
    write.forwarded = true;
    write.done = std::move(done);
    group().propose_admin(term, std::move(write));
    run();
  }
  void split() {
    propose_split(group().core().term(), [](WriteResult result) {
      EXPECT_TRUE(result.status) << result.status.to_string();
    });
  }

  std::unique_ptr<kv::KvEngine> engine_ = kv::make_memory_engine();
};

TEST_F(ReplicaSplitTest, Offspring_StartsOnceTheSplitIsDurable) {
  create({1});
  write(1);
  split();
  EXPECT_THAT(state_.newborns, ElementsAre(kNewborn));
  pass(options_.heartbeat_ns);
  EXPECT_THAT(services_->births, IsEmpty());
  EXPECT_TRUE(group().dividing());
  state_.durable = state_.index;
  pass(options_.heartbeat_ns);
  ASSERT_EQ(services_->births.size(), 1u);
  EXPECT_EQ(services_->births[0].replica, kNewborn);
  EXPECT_EQ(services_->births[0].group, state_.offspring);
  EXPECT_TRUE(group().dividing());
  group().birth_done(kChild);
  EXPECT_FALSE(group().dividing());
  pass(options_.heartbeat_ns);
  EXPECT_EQ(services_->births.size(), 1u);
}

// RocksDB ignores the request while an earlier flush is running.
TEST_F(ReplicaSplitTest, Flush_IsRequestedAgainAfterAMoment) {
  struct CountingEngine final : StateMachineEngine {
    Result<std::unique_ptr<StateMachine>> open(GroupId) override {
      return Status(StatusCode::kUnsupported, "not used");
    }
    Status destroy(std::span<const GroupId>) override { return Status::ok(); }
    Status commit(uint32_t) override { return Status::ok(); }
    void request_flush() override { ++requests; }
    int requests = 0;
  };
  const auto engine = std::make_shared<CountingEngine>();
  options_.engine = [engine](GroupId) -> StateMachineEngine& { return *engine; };
  create({1});
  write(1);
  split();
  const int before = engine->requests;
  env_.advance(5 * env::kMillisecond);
  run();
  EXPECT_GT(engine->requests, before);
}

TEST_F(ReplicaSplitTest, ReplicaThatIsThere_IsNotMadeAgain) {
  create({1});
  ASSERT_TRUE(services_->nursery().occupy(kChild, kNewborn, false));
  split();
  EXPECT_THAT(state_.newborns, ElementsAre(ReplicaId()));
  EXPECT_FALSE(group().dividing());
}

TEST_F(ReplicaSplitTest, SplitOfAnotherTerm_IsRefused) {
  create({1});
  write(1);
  StatusCode code = StatusCode::kOk;
  propose_split(Term(group().core().term().value - 1),
                [&](WriteResult result) { code = result.status.code(); });
  EXPECT_EQ(code, StatusCode::kNotLeader);
  EXPECT_THAT(state_.newborns, IsEmpty());
}

TEST_F(ReplicaSplitTest, SnapshotDuringASplit_IsRefused) {
  create({1});
  split();
  const raft::Snapshot snapshot{state_.index + 100, group().core().term(), {}};
  EXPECT_EQ(group().judge_snapshot(group().core().term(), snapshot).code(),
            StatusCode::kUnavailable);
  group().birth_done(kChild);
  EXPECT_TRUE(group().judge_snapshot(group().core().term(), snapshot).is_ok());
}

// After a restart from an older state the split happens again, and needs the same data.
TEST_F(ReplicaSplitTest, StateInMemory_IsNotSavedBeforeItsOffspringIs) {
  state_.in_memory = true;
  create({1});
  split();
  EXPECT_EQ(services_->births.size(), 1u);
  write(300);
  EXPECT_THAT(services_->saves, IsEmpty());
  group().birth_done(kChild);
  write(1);
  EXPECT_EQ(services_->saves.size(), 1u);
}

}  // namespace
}  // namespace multiraft::host::testing
