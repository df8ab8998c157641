#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <rapidcheck.h>
#include <rapidcheck/gtest.h>

#include <map>

#include "base/prng.h"
#include "base/range_groups.h"
#include "registry/codec.h"
#include "registry/registry.h"
#include "registry/testing/commands.h"

namespace multiraft::registry {
namespace {

using namespace testing;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

constexpr uint64_t kFirst = kFirstRangeGroup.value;

EnableRanges enable(std::vector<uint64_t> nodes) {
  EnableRanges command;
  for (uint64_t node : nodes) command.nodes.push_back(NodeId(node));
  return command;
}

Applied cluster_of(uint64_t nodes, uint32_t version = 2) {
  Applied apply;
  Bootstrap first = bootstrap();
  first.versions = {1, version};
  apply(first);
  for (uint64_t node = 2; node <= nodes; ++node) apply(join(node));
  apply.settle_all();
  return apply;
}

TEST(Registry_EnableRanges, MakesOneRangeOfAllKeys) {
  Applied apply = cluster_of(3);
  EXPECT_EQ(apply.view().ranges().find("k"), nullptr);
  ASSERT_EQ(apply(enable({3, 1, 2})).code, RegistryCode::kOk);
  const RangeEntry* range = apply.view().ranges().find("k");
  ASSERT_NE(range, nullptr);
  EXPECT_EQ(*range, (RangeEntry{"", "", kFirstRangeGroup, 1}));
  EXPECT_THAT(apply.voters(kFirst), ElementsAre(1, 2, 3));
  EXPECT_EQ(apply.group(kFirst).founders.size(), 3u);
  EXPECT_EQ(apply.view().group_count_of(NodeId(1)), 1u);
  EXPECT_EQ(apply.view().range_count_of(NodeId(1)), 1u);
}

TEST(Registry_EnableRanges, Again_ChangesNothing) {
  Applied apply = cluster_of(2);
  apply(enable({1}));
  const uint64_t before = hash_of(apply.registry.share());
  const RegistryOutcome again = apply(enable({1, 2}));
  EXPECT_EQ(again.code, RegistryCode::kOk);
  EXPECT_FALSE(again.changed);
  EXPECT_EQ(hash_of(apply.registry.share()), before);
}

TEST(Registry_EnableRanges, OldClusterOrWrongNodes_AreRefused) {
  Applied old = cluster_of(1, 1);
  EXPECT_EQ(old(enable({1})).code, RegistryCode::kConflict);
  Applied apply = cluster_of(4);
  EXPECT_EQ(apply(enable({})).code, RegistryCode::kInvalid);
  EXPECT_EQ(apply(enable({1, 1})).code, RegistryCode::kInvalid);
  EXPECT_EQ(apply(enable({1, 2, 3, 4})).code, RegistryCode::kInvalid);
  EXPECT_EQ(apply(enable({1, 9})).code, RegistryCode::kStaleDecision);
  EXPECT_EQ(apply.view().ranges().size(), 0u);
}

TEST(Registry_Ranges, TheirNumbers_AreNotForExplicitGroups) {
  Applied apply = cluster_of(1);
  const RegistryOutcome created = apply(create(kFirst, {1}));
  EXPECT_EQ(created.code, RegistryCode::kConflict);
  EXPECT_THAT(created.text, HasSubstr("2^62"));
  apply(enable({1}));
  EXPECT_EQ(apply(create(kFirst, {1})).code, RegistryCode::kConflict);
  EXPECT_EQ(apply(join(2, kFirst)).code, RegistryCode::kInvalid);
}

TEST(Registry_Ranges, NodeThatLosesItsLastRange_Stays) {
  Applied apply = cluster_of(2);
  apply(enable({1, 2}));
  const ReplicaId replica = apply.replica(kFirst, 2);
  apply(remove(kFirst, 2));
  apply(ReplicaRemoved{kFirstRangeGroup, replica});
  EXPECT_EQ(apply.view().node(NodeId(2))->state, NodeState::kMember);
}

TEST(Registry_Ranges, NodeWithoutExplicitGroups_LeavesThemAndThenTheCluster) {
  Applied apply = cluster_of(3);
  apply(enable({1, 2, 3}));
  const ReplicaId in_range = apply.replica(kFirst, 3);
  const ReplicaId in_group = apply.replica(1, 3);
  apply(remove(1, 3));
  EXPECT_EQ(apply.replica(kFirst, 3), in_range);
  apply(ReplicaRemoved{GroupId(1), in_group});
  EXPECT_EQ(apply.view().node(NodeId(3))->state, NodeState::kLeaving);
  EXPECT_TRUE(apply.group(kFirst).member(in_range)->leaving);
  EXPECT_NE(apply.replica(0, 3), ReplicaId{});
  apply(ReplicaRemoved{kFirstRangeGroup, in_range});
  EXPECT_EQ(apply.replica(0, 3), ReplicaId{});
  apply.confirm_all();
  EXPECT_EQ(apply.view().node(NodeId(3)), nullptr);
}

TEST(Registry_Ranges, LastVoterOfARange_StaysUntilThereIsAnother) {
  for (const bool whole_node : {false, true}) {
    Applied apply = cluster_of(2);
    apply(enable({2}));
    const RegistryCommand command =
        whole_node ? RegistryCommand(MarkNodeLeaving{NodeId(2)}) : RegistryCommand(remove(1, 2));
    ASSERT_EQ(apply(command).code, RegistryCode::kOk);
    apply.confirm_all();
    ASSERT_NE(apply.view().node(NodeId(2)), nullptr);
    EXPECT_EQ(apply.view().node(NodeId(2))->state, NodeState::kLeaving);
    EXPECT_THAT(apply.voters(kFirst), ElementsAre(2));
    EXPECT_EQ(apply(remove(kFirst, 2)).code, RegistryCode::kConflict);

    apply(AddMember{kFirstRangeGroup, NodeId(1), true});
    apply.settle_all();
    EXPECT_EQ(apply(remove(kFirst, 2)).code, RegistryCode::kOk);
    apply.confirm_all();
    EXPECT_EQ(apply.view().node(NodeId(2)), nullptr);
    EXPECT_THAT(apply.voters(kFirst), ElementsAre(1));
  }
}

std::string snapshot_of(Applied& apply) {
  RegistryWriter writer(apply.registry.share());
  std::string bytes;
  writer.next(1 << 20, bytes);
  return bytes;
}

TEST(Registry_Ranges, Snapshot_HasThem) {
  Applied apply = cluster_of(2);
  apply(enable({1, 2}));
  const std::string bytes = snapshot_of(apply);
  auto view = RegistryReader::read(bytes);
  ASSERT_TRUE(view) << view.status().to_string();
  EXPECT_EQ(view->ranges().find("k")->group, kFirstRangeGroup);
  EXPECT_EQ(view->range_count_of(NodeId(2)), 1u);
  apply.registry = Registry(std::move(*view));
  EXPECT_EQ(snapshot_of(apply), bytes);
}

TEST(Registry_Ranges, Snapshot_HasTheDocumentedBytes) {
  Applied apply = cluster_of(1);
  apply(enable({1}));
  const std::string bytes = snapshot_of(apply);
  // Version 1 with a single range for all keys, then two empty lists, no pause and no rules.
  const std::string range = std::string("\1\1", 2) + std::string(7 + 4 + 4 + 8 + 8, '\0');
  EXPECT_EQ(bytes.substr(bytes.size() - range.size() - 13), range + std::string(13, '\0'));
}

TEST(Registry_Ranges, Snapshot_IsReadByOldProgramsWhileTheClusterHasThem) {
  Applied old = cluster_of(1, 1);
  EXPECT_EQ(snapshot_of(old).front(), 3);
  old(UpdateNode{NodeId(1), uuid_of(1), raft_of(1), api_of(1), {1, 2}});
  old(RaiseClusterVersion{2});
  EXPECT_EQ(snapshot_of(old).front(), 4);
}

// -- Splits.

/// The first range on nodes 1 to 3, and the reports of its leaders.
class Division : public ::testing::Test {
 protected:
  Division() { apply_(enable({1, 2, 3})); }

  const GroupRecord& range(GroupId id) { return *apply_.view().group(id); }
  RegistryOutcome reserve(GroupId id, uint64_t version, uint64_t term) {
    ReserveSplit command{id, version, Term(term), {}, {}};
    for (const MemberRecord& m : range(id).members) command.voters.push_back(m.replica);
    return apply_(command);
  }
  GroupId reserved(GroupId id) { return range(id).range->offspring; }
  std::vector<std::string> borders() {
    std::vector<std::string> list;
    apply_.view().ranges().for_each([&](const RangeEntry& entry) {
      list.push_back(entry.start + "-" + entry.end + ":" + std::to_string(entry.version));
    });
    return list;
  }

  Applied apply_ = cluster_of(3);
};

TEST_F(Division, NumberThatTheLostRegistryGave_IsNotGivenAgain) {
  const std::string survived = snapshot_of(apply_);
  reserve(kFirstRangeGroup, 1, 1);
  const GroupId lost = reserved(kFirstRangeGroup);
  Applied restored;
  const ReplicaId survivor = restored_replica(*RegistryReader::read(survived), NodeId(1));
  ASSERT_EQ(restored(RestoreRegistry{NodeId(1), uuid_of(1), survivor, survived}).code,
            RegistryCode::kOk);
  const MemberRecord member = restored.view().group(kFirstRangeGroup)->members.front();
  restored(ReserveSplit{kFirstRangeGroup, 1, Term(2), {member.replica}, {}});
  const GroupId next = restored.view().group(kFirstRangeGroup)->range->offspring;
  EXPECT_GT(next.value, lost.value + 1'000);
}

TEST_F(Division, Offspring_HasAReplicaBesideEachOfTheRange) {
  ASSERT_EQ(reserve(kFirstRangeGroup, 1, 5).code, RegistryCode::kOk);
  const GroupId upper = reserved(kFirstRangeGroup);
  EXPECT_GT(upper, kFirstRangeGroup);
  EXPECT_THAT(apply_.voters(upper.value), ElementsAre(1, 2, 3));
  // The new range does not exist yet.
  EXPECT_TRUE(range(upper).is_reserved());
  EXPECT_TRUE(range(upper).founders.empty());
  EXPECT_EQ(apply_.view().range_count_of(NodeId(1)), 1u);
  EXPECT_THAT(borders(), ElementsAre("-:1"));

  const SplitDone split{kFirstRangeGroup, upper, "m", 2};
  ASSERT_EQ(apply_(split).code, RegistryCode::kOk);
  EXPECT_THAT(borders(), ElementsAre("-m:2", "m-:2"));
  EXPECT_EQ(apply_.view().ranges().find("m")->group, upper);
  EXPECT_EQ(apply_.view().range_count_of(NodeId(1)), 2u);
  EXPECT_FALSE(apply_(split).changed);
}

TEST_F(Division, LaterLeader_TakesTheReservationOver) {
  reserve(kFirstRangeGroup, 1, 5);
  const GroupId first = reserved(kFirstRangeGroup);
  ASSERT_EQ(reserve(kFirstRangeGroup, 1, 7).code, RegistryCode::kOk);
  const GroupId second = reserved(kFirstRangeGroup);
  EXPECT_NE(first, second);
  EXPECT_EQ(apply_.view().group(first), nullptr);
  EXPECT_EQ(reserve(kFirstRangeGroup, 1, 6).code, RegistryCode::kStaleDecision);
  EXPECT_EQ(apply_(DropReservation{kFirstRangeGroup, Term(6)}).code, RegistryCode::kStaleDecision);
  EXPECT_EQ(apply_(SplitDone{kFirstRangeGroup, first, "m", 2}).code, RegistryCode::kStaleDecision);
  EXPECT_EQ(apply_(DropReservation{kFirstRangeGroup, Term(7)}).code, RegistryCode::kOk);
  EXPECT_EQ(apply_.view().group(second), nullptr);
  EXPECT_EQ(apply_.view().group_count(), 3u);
}

TEST_F(Division, WhileALostReplicaAndItsSuccessorAreMembers_NothingIsReserved) {
  const ReplicaId lost = apply_.view().group(kFirstRangeGroup)->members.front().replica;
  const ReplicaId successor = ReplicaId::make(lost.node(), lost.serial() + 100);
  EXPECT_EQ(apply_(ReserveSplit{kFirstRangeGroup, 1, Term(1), {lost}, {successor}}).code,
            RegistryCode::kStaleDecision);
  EXPECT_EQ(apply_(ReserveSplit{kFirstRangeGroup, 1, Term(1), {lost}, {}}).code, RegistryCode::kOk);
}

TEST_F(Division, WrongBordersOrRanges_AreRefused) {
  EXPECT_EQ(reserve(kFirstRangeGroup, 2, 1).code, RegistryCode::kStaleDecision);
  EXPECT_EQ(reserve(GroupId(1), 1, 1).code, RegistryCode::kNotFound);
  reserve(kFirstRangeGroup, 1, 1);
  const GroupId upper = reserved(kFirstRangeGroup);
  EXPECT_EQ(reserve(upper, 0, 1).code, RegistryCode::kNotFound);
  EXPECT_EQ(apply_(SplitDone{kFirstRangeGroup, upper, "", 2}).code, RegistryCode::kInvalid);
  EXPECT_EQ(apply_(SplitDone{kFirstRangeGroup, upper, "m", 3}).code, RegistryCode::kStaleDecision);
  EXPECT_THAT(borders(), ElementsAre("-:1"));
}

TEST_F(Division, DiskLostInBetween_GetsANewReplica) {
  reserve(kFirstRangeGroup, 1, 1);
  const GroupId upper = reserved(kFirstRangeGroup);
  const ReplicaId lost = range(upper).member_on(NodeId(2))->replica;
  ASSERT_EQ(apply_(join(2, 1, 2, uuid_of(2))).code, RegistryCode::kOk);
  ASSERT_EQ(apply_(SplitDone{kFirstRangeGroup, upper, "m", 2}).code, RegistryCode::kOk);
  EXPECT_TRUE(range(upper).member(lost)->leaving);
  EXPECT_GT(range(upper).member_on(NodeId(2))->replica, lost);
}

/// Ranges are split while their leaders change. Some leaders are lost before they report it.
RC_GTEST_PROP(Registry_Division, Index_NeverHasGapsOrOverlaps_AndBecomesRight, (uint64_t seed)) {
  struct Truth {
    std::string end;
    uint64_t version = 1;
    GroupId offspring;  ///< The group that the last split created.
    uint64_t term = 1;
  };
  Prng random(seed);
  Applied apply = cluster_of(3);
  apply(enable({1, 2, 3}));
  std::map<GroupId, Truth> truth{{kFirstRangeGroup, {}}};
  const auto report = [&](GroupId id) {
    const Truth& now = truth.at(id);
    const GroupRecord* record = apply.view().group(id);
    if (!record->is_reserved() && record->range->version < now.version) {
      RC_ASSERT(apply(SplitDone{id, now.offspring, now.end, now.version}).code ==
                RegistryCode::kOk);
    }
  };
  for (int i = 0; i < 60; ++i) {
    auto range = truth.begin();
    std::advance(range, static_cast<std::ptrdiff_t>(random.below(truth.size())));
    const GroupId id = range->first;
    if (random.chance(0.3)) {
      // A new leader first reads the state of its range.
      ++range->second.term;
      report(id);
    }
    const GroupRecord* record = apply.view().group(id);
    if (!record || record->is_reserved() || record->range->version < range->second.version)
      continue;
    ReserveSplit command{id, range->second.version, Term(range->second.term), {}, {}};
    for (const MemberRecord& m : record->members) command.voters.push_back(m.replica);
    RC_ASSERT(apply(command).code == RegistryCode::kOk);
    const GroupId offspring = apply.view().group(id)->range->offspring;
    const std::string key =
        apply.view().group(id)->range->start + static_cast<char>(random.between('a', 'z'));
    const bool inside = range->second.end.empty() || key < range->second.end;
    if (inside && random.chance(0.7)) {
      truth[offspring] = {range->second.end, range->second.version + 1, {}, 1};
      Truth& lower = truth.at(id);
      lower = {key, lower.version + 1, offspring, lower.term};
      if (random.chance(0.6)) report(id);
    }
    std::string border;
    size_t count = 0;
    apply.view().ranges().for_each([&](const RangeEntry& entry) {
      RC_ASSERT(entry.start == border);
      RC_ASSERT(count == 0 || !border.empty());
      border = entry.end;
      ++count;
    });
    RC_ASSERT(border.empty());
  }
  for (const auto& [id, now] : truth) {
    if (apply.view().group(id)) report(id);
  }
  for (const auto& [id, now] : truth) {
    const GroupRecord* record = apply.view().group(id);
    RC_ASSERT(record != nullptr);
    RC_ASSERT(record->range->end == now.end && record->range->version == now.version);
  }
}

}  // namespace
}  // namespace multiraft::registry
