#include "registry/targets.h"

#include <gtest/gtest.h>

#include <string>

#include "base/range_groups.h"
#include "registry/codec.h"
#include "registry/testing/commands.h"

namespace multiraft::registry {
namespace {

using namespace testing;  // NOLINT(google-build-using-namespace)

class Targets : public ::testing::Test {
 protected:
  static constexpr GroupId kGroup{7};

  /// Group 1 is on all nodes, and group 7 is on the first three.
  void start(uint64_t nodes, VersionRange versions = kSupportedVersions) {
    apply_(bootstrap(1, 1, versions));
    for (uint64_t node = 2; node <= nodes; ++node) apply_(join(node));
    run(create(7, {1, 2, 3}));
  }
  void run(const RegistryCommand& command) {
    const RegistryOutcome outcome = apply_(command);
    EXPECT_TRUE(outcome.is_ok()) << outcome.text;
    const auto keeps_records = apply_.registry.share();
    apply_.settle_all();
    apply_.confirm_all();
  }
  uint32_t target(uint64_t group = 7) { return target_voters(apply_.view(), apply_.group(group)); }
  std::string encoded(RegistryWriter::Purpose purpose = RegistryWriter::Purpose::kSnapshot) {
    std::string all;
    std::string piece;
    RegistryWriter writer(apply_.registry.share(), purpose);
    for (writer.next(1, piece); !piece.empty(); writer.next(1, piece)) all += piece;
    return all;
  }

  Applied apply_;
};

TEST_F(Targets, Bytes_AreGolden) {
  using namespace std::string_literals;
  CreateGroups command{{{GroupId(9), {{NodeId(1), Place::kVoter}}}}};
  const std::string plain(encode_command(command).view());
  command.groups[0].target_voters = 5;
  EXPECT_EQ(encode_command(command).view(), plain + "\0\5\0\0\0"s);  // No store, and the target.

  start(3);
  run(command);
  const std::string section = "\1\0\0\0\11\0\0\0\0\0\0\0\5\0\0\0"s;  // Count, group and voters.
  EXPECT_NE(encoded().find(section), std::string::npos);
}

TEST_F(Targets, NodesThatLeaveOneByOne_DoNotLowerIt) {
  start(3);
  run(RemoveNode{NodeId(3), {}});
  run(MarkNodeLeaving{NodeId(2)});
  EXPECT_EQ(listed_voters(apply_.group(7)), 1u);
  EXPECT_EQ(target(), 3u);
}

TEST_F(Targets, Recovery_DoesNotLowerIt_AndSnapshotsAndBackupsHaveIt) {
  start(3);
  run(GiveUpNodes{{NodeId(2), NodeId(3)}, {NodeId(1)}});
  run(RecoverGroups{{{kGroup, apply_.replica(7, 1)}}});
  EXPECT_EQ(target(), 3u);
  using Purpose = RegistryWriter::Purpose;
  for (const Purpose purpose : {Purpose::kSnapshot, Purpose::kBackup}) {
    const Result<RegistryView> read = RegistryReader::read(encoded(purpose));
    ASSERT_TRUE(read) << read.status().message();
    EXPECT_EQ(*read->group(kGroup), apply_.group(7));
  }
}

TEST_F(Targets, SurvivorThatBecomesACluster_KeepsIt) {
  start(3);
  const RestoreRegistry command{
      NodeId(1), uuid_of(1),    restored_replica(apply_.view(), NodeId(1)),
      encoded(), ClusterId(78), {{kGroup, apply_.replica(7, 1)}}};
  apply_ = Applied();
  run(command);
  EXPECT_EQ(listed_voters(apply_.group(7)), 1u);
  EXPECT_EQ(target(), 3u);
}

TEST_F(Targets, CancelledAddition_KeepsIt_AndAFinishedOneEndsTheShortfall) {
  start(3);
  run(RemoveNode{NodeId(3), {}});
  run(join(4));
  const ChangeMembers addition{kGroup, false, true, {{NodeId(4)}}};
  run(CancelOperation{apply_(addition).operation});
  EXPECT_EQ(target(), 3u);
  run(addition);
  EXPECT_EQ(apply_.group(7).voters_to_regain, 0u);
}

TEST_F(Targets, OperatorWhoChoosesFewerVoters_LowersIt) {
  start(3);
  run(RemoveNode{NodeId(3), {}});
  EXPECT_TRUE(apply_(ChangeMembers{kGroup, true, true, {{NodeId(1)}, {NodeId(2)}}}).changed);
  EXPECT_EQ(target(), 2u);
  EXPECT_FALSE(apply_(ChangeMembers{GroupId(1), true, true, {{NodeId(9)}}}).is_ok());
  EXPECT_EQ(target(1), 3u);
  run(remove(1, 2));
  EXPECT_EQ(target(1), 1u);
}

TEST_F(Targets, Learner_DoesNotMakeUpForTheVoterOfARemovedNode) {
  start(4);
  run(AddMember{kGroup, NodeId(4), false});
  run(RemoveNode{NodeId(3), {NodeId(4)}});
  EXPECT_EQ(listed_voters(apply_.group(7)), 2u);
  EXPECT_EQ(target(), 3u);
}

TEST_F(Targets, MoreThanThreeVoters_AreExpectedOnlyWhileThereAreNodes) {
  start(5);
  run(RemoveNode{NodeId(5), {}});
  EXPECT_EQ(target(1), 4u);
  run(join(6, 7));
  EXPECT_EQ(target(1), 5u);
}

TEST_F(Targets, NewGroup_CanHaveAHigherOne) {
  start(3);
  const RegistryCommand command = CreateGroups{{{GroupId(8), {{NodeId(1)}}, {}, 3}}};
  EXPECT_EQ(version_needed(command), 4U);
  EXPECT_TRUE(*decode_command(encode_command(command).view()) == command);
  run(command);
  EXPECT_EQ(target(8), 3u);
  for (const uint32_t wrong : {1u, 65u}) {
    const CreateGroups refused{{{GroupId(9), {{NodeId(1)}, {NodeId(2)}}, {}, wrong}}};
    EXPECT_EQ(apply_(refused).groups.at(0).code, RegistryCode::kInvalid);
  }
}

TEST_F(Targets, ClusterOfVersion3_RecordsNone) {
  start(3, {1, 3});
  run(RemoveNode{NodeId(3), {}});
  EXPECT_EQ(apply_.group(7).voters_to_regain, 0u);
}

TEST_F(Targets, SmallCluster_LacksVotersOnlyUnderTheRuleOfAnOperator) {
  apply_(bootstrap());
  run(EnableRanges{{NodeId(1)}});
  EXPECT_EQ(target(0), 1u);
  EXPECT_EQ(target(kFirstRangeGroup.value), 1u);
  run(PutRule{apply_.view().rule_set().governing("", "")});
  EXPECT_EQ(target(kFirstRangeGroup.value), 3u);
}

}  // namespace
}  // namespace multiraft::registry
