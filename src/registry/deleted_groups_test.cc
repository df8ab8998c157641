#include "registry/deleted_groups.h"

#include <gtest/gtest.h>

#include <string>

#include "base/limits.h"
#include "base/revision_clock.h"
#include "registry/codec.h"
#include "registry/testing/commands.h"

namespace multiraft::registry {
namespace {

constexpr uint64_t kNowMs = 1'800'000'000'000;
constexpr uint64_t kByClock = clock_revision(kNowMs, kGroupRevisionsPerMs);

class GroupFloors : public ::testing::Test {
 protected:
  void SetUp() override { apply_(testing::bootstrap()); }
  void TearDown() override {
    std::string bytes;
    RegistryWriter(apply_.registry.share()).next(SIZE_MAX, bytes);
    const Result<RegistryView> read = RegistryReader::read(bytes);
    ASSERT_TRUE(read.is_ok()) << read.status().to_string();
    EXPECT_EQ(read->deleted_groups(), apply_.view().deleted_groups());
    for (const GroupRecord* group : apply_.view().groups()) {
      EXPECT_EQ(*read->group(group->id), *group);
    }
  }
  /// Returns the floor. With a port, the group is a store.
  uint64_t create(uint64_t id, uint64_t now_ms, uint32_t port = 0, uint64_t first_revision = 1) {
    NewGroup group{GroupId(id), {{NodeId(1), Place::kVoter}}};
    if (port != 0) group.store = StoreRecord{{.port = port, .first_revision = first_revision}};
    const CreateGroups command{{group}, now_ms};
    EXPECT_EQ(std::get<CreateGroups>(*decode_command(encode_command(command).view())), command);
    EXPECT_EQ(apply_(command).groups.at(0).code, RegistryCode::kOk);
    return apply_.group(id).floor;
  }
  void remove(uint64_t id, uint64_t now_ms) {
    ASSERT_TRUE(apply_(DeleteGroup{GroupId(id), now_ms}).changed);
    apply_(ReplicasDestroyed{apply_.view().remaining()});
  }

  testing::Applied apply_;
};

TEST_F(GroupFloors, OnlyAnEarlierNumber_GetsOne_AndARetryKeepsIt) {
  EXPECT_EQ(create(7, kNowMs - 9), 0U);
  remove(7, kNowMs - 5);
  EXPECT_EQ(create(6, kNowMs), 0U);
  EXPECT_EQ(create(7, kNowMs), kByClock);
  EXPECT_EQ(create(7, kNowMs + 5), kByClock);
}

TEST_F(GroupFloors, ClockThatGoesBack_LowersNone) {
  create(7, kNowMs);
  uint64_t last = 0;
  for (const uint64_t now_ms : {kNowMs, kNowMs - 1, kNowMs - 1'000'000'000, uint64_t{0}}) {
    remove(7, now_ms);
    const uint64_t floor = create(7, now_ms);
    EXPECT_GT(floor, last + 1'000'000'000);
    last = floor;
  }
}

TEST_F(GroupFloors, RecoveredGroup_IsFollowedAboveWhatItsTakeoverSkipped) {
  create(7, kNowMs);
  ASSERT_TRUE(apply_(RecoverGroups{{{GroupId(7), apply_.replica(7, 1)}}}).changed);
  remove(7, kNowMs);
  EXPECT_GT(create(7, kNowMs), kByClock + (uint64_t{1} << 32));
}

TEST_F(GroupFloors, Store_GetsOneAtAFormerPort_AboveAChosenFirstRevision) {
  constexpr uint64_t kChosen = uint64_t{1} << 50;
  EXPECT_EQ(create(7, kNowMs - 9, 2379), 0U);
  remove(7, kNowMs - 5);
  EXPECT_EQ(create(8, kNowMs, 2379), clock_revision(kNowMs, kStoreRevisionsPerMs));
  EXPECT_EQ(create(9, kNowMs, 2380, kChosen), 0U);
  remove(9, kNowMs);
  EXPECT_GT(create(9, kNowMs, 2381), kChosen + 1'000'000'000);
}

TEST_F(GroupFloors, NumberThatIsReusedOftenWhileAheadOfTheClock_LetsTheClockCatchUp) {
  create(7, kNowMs);
  ASSERT_TRUE(apply_(RecoverGroups{{{GroupId(7), apply_.replica(7, 1)}}}).changed);
  uint64_t now_ms = kNowMs;
  uint64_t last = 0;
  for (int cycle = 0; cycle < 200; ++cycle) {
    remove(7, now_ms += 60'000);
    const uint64_t floor = create(7, now_ms);
    EXPECT_GT(floor, last + 60'000'000) << "a million writes per second must fit";
    last = floor;
  }
  EXPECT_EQ(last, clock_revision(now_ms, kGroupRevisionsPerMs) + 1);
}

TEST_F(GroupFloors, StoreWithAChosenHighRevision_ConcernsOnlyItsNumberAndPort) {
  create(8, kNowMs - 9, 2381);
  remove(8, kNowMs - 5);
  create(7, kNowMs - 5, 2379, StoreSettings::kFirstRevisionMax);
  remove(7, kNowMs);
  EXPECT_EQ(create(8, kNowMs, 2381), clock_revision(kNowMs, kStoreRevisionsPerMs));
  for (const auto& [id, port] : {std::pair(7U, 2380U), std::pair(9U, 2379U)}) {
    NewGroup group{GroupId(id), {{NodeId(1), Place::kVoter}}};
    group.store = StoreRecord{{.port = port}};
    EXPECT_EQ(apply_(CreateGroups{{group}, kNowMs}).groups.at(0).code, RegistryCode::kConflict);
  }
  NewGroup restored{GroupId(7), {{NodeId(1), Place::kVoter}}};
  restored.store = StoreRecord{{.port = 2379}};
  restored.store->restoring = true;
  EXPECT_EQ(apply_(CreateGroups{{restored}, kNowMs}).groups.at(0).code, RegistryCode::kOk);
}

TEST_F(GroupFloors, StoreJustAheadOfTheClock_IsFollowedAboveARestore_AlsoAtItsFormerPort) {
  constexpr uint64_t kChosen = clock_revision(kNowMs + 3'600'000, kStoreRevisionsPerMs);
  constexpr uint64_t kAfterARestore = kChosen + (uint64_t{1} << 41);
  create(7, kNowMs, 2379, kChosen);
  ChangeStore move{GroupId(7), {}};
  move.change.port = 2380;
  ASSERT_TRUE(apply_(move).changed);
  EXPECT_GT(create(8, kNowMs, 2379), kAfterARestore);
  remove(7, kNowMs + 7'200'000);
  EXPECT_GT(create(7, kNowMs + 7'200'000, 2381), kAfterARestore);
}

TEST_F(GroupFloors, AfterAStartFromCopies_EveryNumberGetsOne) {
  apply_(BeginEpoch{"1", 5});
  EXPECT_EQ(create(7, kNowMs), kByClock);
}

TEST_F(GroupFloors, AfterAnUpgrade_EveryNumberGetsOne_ButNoneBefore) {
  apply_ = {};
  apply_(testing::bootstrap(1, 1, {1, 6}));
  create(7, 0);
  remove(7, kNowMs);
  EXPECT_EQ(create(7, 0), 0U);
  EXPECT_FALSE(has_group_marks(apply_.view()));
  apply_(UpdateNode{NodeId(1), testing::uuid_of(1), testing::raft_of(1), testing::api_of(1)});
  ASSERT_TRUE(apply_(RaiseClusterVersion{7}).changed);
  EXPECT_EQ(create(8, kNowMs), kByClock);
}

TEST_F(GroupFloors, NumbersBeyondTheLimit_AreForgottenButKeepTheirFloor) {
  for (uint64_t id = 2; id < limits::kGroupsMax + 4; ++id) {
    create(id, kNowMs - 9);
    remove(id, kNowMs - 5);
  }
  EXPECT_EQ(apply_.view().deleted_groups().numbers.size(), limits::kGroupsMax);
  EXPECT_EQ(create(2, kNowMs), kByClock);
  EXPECT_EQ(create(limits::kGroupsMax + 4, kNowMs), 0U);
}

}  // namespace
}  // namespace multiraft::registry
