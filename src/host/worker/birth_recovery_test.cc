// A node starts with a split that is durable in RocksDB, and whose birth is still recorded there.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/range_groups.h"
#include "host/testing/node_hosts.h"

namespace multiraft::host::testing {
namespace {

using ::testing::ElementsAre;

constexpr GroupId kParent = kFirstRangeGroup;
constexpr GroupId kChild{kFirstRangeGroup.value + 1};

/// Behaves as if a crash always came before the deletion of a birth is durable.
class EngineThatKeepsBirths final : public StateMachineEngine {
 public:
  explicit EngineThatKeepsBirths(StateMachineEngine& engine) : engine_(engine) {}

  Result<std::unique_ptr<StateMachine>> open(GroupId group) override { return engine_.open(group); }
  Status destroy(std::span<const GroupId> groups) override { return engine_.destroy(groups); }
  Result<std::vector<Birth>> births() override { return engine_.births(); }
  Status commit(uint32_t worker) override { return engine_.commit(worker); }
  void request_flush() override { engine_.request_flush(); }

 private:
  StateMachineEngine& engine_;
};

class BirthRecoveryTest : public NodeHostFixture {
 protected:
  std::unique_ptr<kv::KvEngine> make_engine(const std::string& state_dir) override {
    kv::RocksOptions rocks;
    rocks.directory = state_dir + "/kv";
    auto engine = kv::make_rocksdb_engine(rocks);
    EXPECT_TRUE(engine.is_ok()) << engine.status().to_string();
    return engine ? std::move(*engine) : nullptr;
  }
  std::unique_ptr<StateMachineEngine> wrap(size_t, kv::KvEngine& engine) override {
    return std::make_unique<EngineThatKeepsBirths>(engine);
  }

  /// Stops the node, writes a split into its engine, and starts it again. The child has key "z".
  void restart_after_a_split() {
    stop(*nodes_[0]);
    {
      const std::unique_ptr<kv::KvEngine> engine = make_engine(directory_ + "/1");
      const auto parent = engine->open(kParent);
      ASSERT_TRUE(parent.is_ok());
      const SharedBytes claim = kv::encode_claim("", "");
      const SharedBytes key = kv::encode_put("z", "1");
      const SharedBytes split = kv::encode_split({1, "m", {kChild, {replica(0)}, {}}});
      const Command commands[] = {{LogIndex(1), Term(1), claim.view()},
                                  {LogIndex(2), Term(1), key.view()}};
      ApplyResult results[2];
      ASSERT_TRUE((*parent)->apply(commands, LogIndex(2), Term(1), results).is_ok());
      ASSERT_TRUE(engine->commit(0).is_ok());
      const Command last{LogIndex(3), Term(1), split.view()};
      ASSERT_TRUE((*parent)->apply_split(last, replica(0), results[0]).is_ok());
      ASSERT_TRUE(engine->commit(0).is_ok());
      ASSERT_TRUE(engine->flush().is_ok());
    }
    start(0);
  }
};

TEST_F(BirthRecoveryTest, ReplicaWithoutALog_GetsOne) {
  start(0);
  ASSERT_NO_FATAL_FAILURE(restart_after_a_split());
  ASSERT_THAT(status(0, kChild).raft.conf_state.voters, ElementsAre(replica(0)));
  EXPECT_EQ(get(leader(kChild), "z", ReadMode::kLinearizable, kChild), "1");
}

TEST_F(BirthRecoveryTest, ReplicaThatWaitedForASnapshot_IsFilled) {
  start(0);
  create(0, {}, kChild);
  ASSERT_NO_FATAL_FAILURE(restart_after_a_split());
  ASSERT_THAT(status(0, kChild).raft.conf_state.voters, ElementsAre(replica(0)));
  EXPECT_EQ(get(leader(kChild), "z", ReadMode::kLinearizable, kChild), "1");
}

TEST_F(BirthRecoveryTest, ReplicaThatWasDestroyed_StaysAway) {
  was_destroyed_ = [](ReplicaId id) { return id == replica(0); };
  start(0);
  ASSERT_NO_FATAL_FAILURE(restart_after_a_split());
  EXPECT_NE(status(0, kChild).group, kChild);
}

TEST_F(BirthRecoveryTest, ReplicaThatHasTakenPart_KeepsItsLog) {
  start(0);
  ASSERT_NO_FATAL_FAILURE(restart_after_a_split());
  const WriteResult written = put(leader(kChild), "z", "2", kChild);
  ASSERT_TRUE(written.status.is_ok()) << written.status.to_string();
  stop(*nodes_[0]);
  ASSERT_NO_FATAL_FAILURE(start(0));
  ASSERT_GE(status(0, kChild).last_index, written.index);
  EXPECT_EQ(get(leader(kChild), "z", ReadMode::kLinearizable, kChild), "2");
}

}  // namespace
}  // namespace multiraft::host::testing
