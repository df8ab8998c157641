#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <absl/strings/escaping.h>

#include "registry/codec.h"
#include "registry/node_choice.h"
#include "registry/targets.h"
#include "registry/testing/commands.h"

namespace multiraft::registry {
namespace {

using namespace testing;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

std::vector<NodeId> ids(std::initializer_list<uint64_t> numbers) {
  std::vector<NodeId> nodes;
  for (const uint64_t number : numbers) nodes.emplace_back(number);
  return nodes;
}

SetNodeLabels labels(uint64_t node, std::string text) {
  return {NodeId(node), uuid_of(node), std::move(text)};
}

class RegistryZones : public ::testing::Test {
 protected:
  /// Node n is in the zone of the n-th letter.
  void start(std::string_view zones, uint32_t version = 5) {
    apply_(bootstrap(1, 1, {1, version}));
    for (uint64_t node = 1; node <= zones.size(); ++node) {
      apply_(join(node));
      apply_(labels(node, std::string("zone=") + zones[node - 1]));
    }
    apply_.settle_all();
  }
  std::string encoded(RegistryWriter::Purpose purpose = RegistryWriter::Purpose::kSnapshot) {
    std::string bytes;
    RegistryWriter(apply_.registry.share(), purpose).next(1 << 20, bytes);
    return bytes;
  }
  std::string labels_of(uint64_t node) {
    return apply_.view().node(NodeId(node))->labels.to_string();
  }

  Applied apply_;
};

TEST_F(RegistryZones, Labels_FollowTheLatestStartOfTheRegisteredDisk) {
  start("a");
  EXPECT_TRUE(apply_(labels(1, "zone=b,disk=ssd")).changed);
  EXPECT_FALSE(apply_(labels(1, "disk=ssd,zone=b")).changed);
  EXPECT_EQ(apply_(SetNodeLabels{NodeId(1), uuid_of(1, 2), ""}).code, RegistryCode::kNotFound);
  EXPECT_EQ(apply_(labels(1, "zone")).code, RegistryCode::kInvalid);
  EXPECT_EQ(apply_(labels(1, "a=" + std::string(5000, 'x'))).code, RegistryCode::kInvalid);
  apply_(UpdateNode{NodeId(1), uuid_of(1), "a:1", "b:2"});
  EXPECT_EQ(labels_of(1), "disk=ssd,zone=b");
  apply_(labels(1, ""));
  EXPECT_EQ(labels_of(1), "");
}

TEST_F(RegistryZones, Bytes_AreTheDocumentedOnes) {
  EXPECT_EQ(absl::BytesToHexString(std::string(encode_command(labels(1, "z=a")).view().substr(2))),
            "0100000000000000"
            "01000000000000000100000000000000"
            "030000007a3d61");
  start("a");
  const std::string hex = absl::BytesToHexString(encoded());
  EXPECT_EQ(hex.substr(0, 8), "07000000");
  // The node's flags and its labels.
  EXPECT_THAT(hex, HasSubstr("04"
                             "060000007a6f6e653d61"));
  // The founder of group 1, its agreement and its flags.
  EXPECT_THAT(hex, HasSubstr("010000000200000001000000"
                             "00"
                             "40"));
}

TEST_F(RegistryZones, Labels_SurviveSnapshotsBackupsAndANewRegistry) {
  start("abc");
  for (const auto purpose :
       {RegistryWriter::Purpose::kSnapshot, RegistryWriter::Purpose::kBackup}) {
    const Result<RegistryView> read = RegistryReader::read(encoded(purpose));
    ASSERT_TRUE(read) << read.status().to_string();
    EXPECT_EQ(read->nodes(), apply_.view().nodes());
    EXPECT_TRUE(read->group(kDefaultGroup)->is_automatic);
  }
  Applied again;
  const ReplicaId replica = restored_replica(apply_.view(), NodeId(2));
  ASSERT_TRUE(again(RestoreRegistry{NodeId(2), uuid_of(2), replica, encoded()}).is_ok());
  EXPECT_EQ(again.view().nodes(), apply_.view().nodes());
}

TEST_F(RegistryZones, MalformedLabelsInASnapshot_AreCorrupt) {
  start("a");
  std::string bytes = encoded();
  bytes[bytes.find("zone=a") + 4] = ',';
  EXPECT_EQ(RegistryReader::read(bytes).status().code(), StatusCode::kCorruption);
}

TEST_F(RegistryZones, RemovedNode_IsReplacedInItsOwnZone) {
  start("abcabc");
  for (const uint64_t group : {7U, 8U, 9U}) apply_(create(group, {1, 2, 3}));
  ASSERT_TRUE(apply_(RemoveNode{NodeId(3), ids({1, 2, 3, 4, 5, 6})}).is_ok());
  for (const uint64_t group : {7U, 8U, 9U}) EXPECT_THAT(apply_.voters(group), ElementsAre(1, 2, 6));
}

TEST_F(RegistryZones, OlderClusterVersion_RecordsNothingAndChoosesByLoad) {
  start("abcabc", 4);
  EXPECT_EQ(labels_of(1), "");
  EXPECT_FALSE(apply_.group(1).is_automatic);
  EXPECT_EQ(encoded()[0], 6);
  for (const uint64_t group : {7U, 8U}) apply_(create(group, {1, 2, 3}));
  apply_(RemoveNode{NodeId(3), ids({6, 5, 4, 3, 2, 1})});
  EXPECT_THAT(apply_.voters(7), ElementsAre(1, 2, 4));
  EXPECT_THAT(apply_.voters(8), ElementsAre(1, 2, 5));
}

TEST_F(RegistryZones, LostNodes_AreReplacedInDifferentZones) {
  start("abcaabc");
  apply_(create(7, {1, 2, 3}));
  apply_(GiveUpNodes{ids({2, 3}), ids({1, 4, 5, 6, 7})});
  EXPECT_THAT(apply_.voters(7), ElementsAre(1, 6, 7));
}

TEST_F(RegistryZones, RangeThatFillsAGap_IsInThreeZones) {
  start("aaabc");
  FillGap gap;
  gap.nodes = ids({1, 2, 3, 4, 5});
  ASSERT_TRUE(apply_(gap).is_ok());
  EXPECT_THAT(apply_.voters(apply_.view().ranges().find_from("")->group.value),
              ElementsAre(1, 4, 5));
}

TEST_F(RegistryZones, Founders_AreSpreadAndPreferNodesThatCanServeAStore) {
  start("aabbcc");
  apply_(SetEtcdHost{NodeId(2), uuid_of(2), "host"});
  apply_(DrainNode{NodeId(5)});
  NodeChooser chooser(apply_.view(), ids({1, 2, 3, 4, 5, 6}));
  EXPECT_EQ(chooser.take_founders(3, /*is_store=*/true), ids({2, 3, 6}));
  EXPECT_EQ(chooser.take_founders(3, /*is_store=*/false), ids({1, 4, 6}));
}

TEST_F(RegistryZones, GroupOne_IsAutomaticUntilAnOperatorNamesItsMembers) {
  start("abca");
  apply_(PlaceReplicas{kDefaultGroup, places_of(apply_.group(1)), {{NodeId(4), Place::kLearner}}});
  apply_.settle_all();
  EXPECT_TRUE(apply_.group(1).is_automatic);
  EXPECT_EQ(apply_.group(1).voters_to_regain, 0);
  apply_(ChangeMembers{kDefaultGroup, true, true, places_of(apply_.group(1))});
  EXPECT_FALSE(apply_.group(1).is_automatic);
}

TEST_F(RegistryZones, GroupOne_LacksNoVoterForTheLearnersThatTheZonesRequire) {
  start("abcab");
  apply_(RemoveNode{NodeId(5), {}});
  apply_.confirm_all();
  apply_(PlaceReplicas{kDefaultGroup, places_of(apply_.group(1)), {{NodeId(4), Place::kLearner}}});
  EXPECT_EQ(target_voters(apply_.view(), apply_.group(1)), 3);
}

TEST_F(RegistryZones, GroupOne_ThatAnOperatorTakesOver_StillLacksNoVoter) {
  const std::vector<RegistryCommand> commands = {
      AddMember{kDefaultGroup, NodeId(3), true},
      ChangeMembers{kDefaultGroup, false, true, {{NodeId(3), Place::kVoter}}},
      ChangeMembers{kDefaultGroup, false, true, {{NodeId(4), Place::kNone}}},
      ChangeMembers{kDefaultGroup, false, true, {{NodeId(4), Place::kLearner}}}};
  for (const RegistryCommand& command : commands) {
    apply_ = {};
    start("abcab");
    apply_(RemoveNode{NodeId(5), {}});
    apply_.confirm_all();
    apply_(
        PlaceReplicas{kDefaultGroup, places_of(apply_.group(1)), {{NodeId(4), Place::kLearner}}});
    apply_.settle_all();
    ASSERT_TRUE(apply_(command).is_ok());
    EXPECT_FALSE(apply_.group(1).is_automatic);
    EXPECT_EQ(target_voters(apply_.view(), apply_.group(1)), 3);
  }
}

TEST_F(RegistryZones, Upgrade_AdoptsGroupOneOnlyIfEveryNodeVotes) {
  for (const bool is_changed : {false, true}) {
    apply_ = {};
    start("abc", 4);
    if (is_changed) apply_(SetRole{kDefaultGroup, apply_.replica(1, 3), false});
    ASSERT_TRUE(apply_(RaiseClusterVersion{5}).is_ok());
    EXPECT_EQ(apply_.group(1).is_automatic, !is_changed);
  }
}

}  // namespace
}  // namespace multiraft::registry
