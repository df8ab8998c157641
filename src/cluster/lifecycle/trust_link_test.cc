// What secure nodes learn about each other's copies of the registry.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "cluster/common/messages.h"
#include "cluster/testing/fake_cluster.h"

namespace multiraft::cluster {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

const std::string kKey(64, 'a');
const registry::PutUser kPutUser{"ann", {}};

class TrustLinkTest : public ::testing::Test {
 protected:
  struct Security {
    bool is_behind = false;
    bool was_behind = false;
    bool has_hung_disk = false;
    std::vector<std::string> keys_of_join;
    bool had_replica_at_join = false;
  };

  void SetUp() override {
    for (uint64_t id = 1; id <= 3; ++id) start(id);
    ASSERT_TRUE(cluster_.run_until([&] { return cluster_.voters(0).size() == 3; }));
    cluster_.run_for(10 * env::kSecond);
  }

  void start(uint64_t id) {
    Security& security = nodes_[id];
    SecurityHooks hooks;
    hooks.on_records = [&security](const registry::RegistryView&, Task enforced) {
      if (!security.has_hung_disk) enforced();
    };
    hooks.on_revoked_keys = [this, id, &security](std::vector<std::string> keys, Task enforced) {
      security.keys_of_join = std::move(keys);
      security.had_replica_at_join = cluster_.hosts(id, 0);
      enforced();
    };
    hooks.on_behind = [&security](bool is_behind) {
      security.is_behind = is_behind;
      security.was_behind |= is_behind;
    };
    hooks.certificate_key = [] { return std::string(); };
    cluster_.node(id).security = std::move(hooks);
    cluster_.node(id).versions = kSupportedVersions;
    ASSERT_TRUE(cluster_.start(id, testing::StartOptions{id == 1 ? 0U : 1U}));
    ASSERT_TRUE(cluster_.run_until([&] { return cluster_.ready(id); }));
  }

  void remove(uint64_t id) {
    ASSERT_TRUE(cluster_.propose(1, registry::RemoveNode{NodeId(id), {}}).is_ok());
    ASSERT_TRUE(cluster_.run_until([&] { return !cluster_.view(1).node(NodeId(id)); }));
  }

  std::vector<NodeId> unconfirmed() { return ask_all_nodes().nodes; }
  Unconfirmed ask_all_nodes() {
    std::optional<Unconfirmed> nodes;
    cluster_.node(1).controller->find_unconfirmed_nodes(
        2 * env::kSecond, cluster_.caller(),
        [&](const Result<Unconfirmed>& found) { nodes = *found; });
    EXPECT_TRUE(cluster_.run_until([&] { return nodes.has_value(); }, 3 * env::kSecond));
    return nodes.value_or(Unconfirmed());
  }

  std::map<uint64_t, Security> nodes_;
  testing::FakeCluster cluster_;
};

TEST_F(TrustLinkTest, NodeThatMissesAChangeOfAccess_IsBehindWithinTwoSeconds) {
  cluster_.node(3).receives = false;
  ASSERT_TRUE(cluster_.propose(1, kPutUser).is_ok());
  EXPECT_THAT(unconfirmed(), ElementsAre(NodeId(3)));
  EXPECT_TRUE(nodes_[3].is_behind);
  EXPECT_EQ(ask_all_nodes().seconds_max, 0U);
  cluster_.node(3).receives = true;
  EXPECT_TRUE(cluster_.run_until([&] { return !nodes_[3].is_behind; }));
  EXPECT_THAT(unconfirmed(), IsEmpty());
  EXPECT_FALSE(nodes_[1].was_behind || nodes_[2].was_behind);
}

TEST_F(TrustLinkTest, NodeThatMissesAnotherChange_IsBehindOnlyAfterSomeSeconds) {
  cluster_.node(3).receives = false;
  ASSERT_TRUE(cluster_.propose(1, registry::PausePlacement{}).is_ok());
  cluster_.run_for(4 * env::kSecond);
  EXPECT_FALSE(nodes_[3].was_behind);
  EXPECT_TRUE(cluster_.run_until([&] { return nodes_[3].is_behind; }, 5 * env::kSecond));
}

TEST_F(TrustLinkTest, NodeThatCannotSaveARevocation_IsBehind) {
  nodes_[2].has_hung_disk = true;
  ASSERT_TRUE(cluster_.propose(1, registry::RevokeKey{{kKey}}).is_ok());
  EXPECT_THAT(unconfirmed(), ElementsAre(NodeId(2)));
  EXPECT_TRUE(nodes_[2].is_behind);
}

TEST_F(TrustLinkTest, RegistryWithoutALeader_MakesNoNodeBehind) {
  cluster_.node(3).receives = false;
  ASSERT_TRUE(cluster_.propose(1, registry::PausePlacement{}).is_ok());
  cluster_.group(0).elects = false;
  cluster_.kill(1);
  cluster_.run_for(60 * env::kSecond);
  EXPECT_FALSE(nodes_[2].was_behind || nodes_[3].was_behind);
}

TEST_F(TrustLinkTest, PartitionedNode_RefusesUsersByTheTimeThatACommandReports) {
  cluster_.node(3).connected = false;
  ASSERT_TRUE(cluster_.propose(1, kPutUser).is_ok());
  const Unconfirmed found = ask_all_nodes();
  EXPECT_THAT(found.nodes, ElementsAre(NodeId(3)));
  ASSERT_EQ(found.seconds_max, 32U);
  cluster_.run_for(15 * env::kSecond);
  EXPECT_FALSE(nodes_[3].was_behind);
  cluster_.run_for(17 * env::kSecond);
  EXPECT_TRUE(nodes_[3].is_behind);
  cluster_.node(3).connected = true;
  EXPECT_TRUE(cluster_.run_until([&] { return !nodes_[3].is_behind; }, 3 * env::kSecond));
  EXPECT_FALSE(nodes_[1].was_behind || nodes_[2].was_behind);
}

TEST_F(TrustLinkTest, MajorityThatMeetsAgainWithoutALeader_AdmitsUsersAgain) {
  cluster_.group(0).elects = false;
  cluster_.kill(1);
  cluster_.node(3).connected = false;
  ASSERT_TRUE(cluster_.run_until([&] { return nodes_[2].is_behind && nodes_[3].is_behind; },
                                 32 * env::kSecond));
  cluster_.node(3).connected = true;
  EXPECT_TRUE(cluster_.run_until([&] { return !nodes_[2].is_behind && !nodes_[3].is_behind; },
                                 3 * env::kSecond));
}

TEST_F(TrustLinkTest, MajorityOfTheNodes_HasNoTimeLimit) {
  for (uint64_t id = 4; id <= 5; ++id) start(id);
  for (uint64_t id = 3; id <= 5; ++id) cluster_.node(id).connected = false;
  EXPECT_EQ(ask_all_nodes().seconds_max, std::nullopt);
}

TEST_F(TrustLinkTest, NodeRemovedWithoutItsKnowledge_IsUnconfirmedUntilItRefusesUsers) {
  cluster_.node(3).connected = false;
  remove(3);
  const Unconfirmed found = ask_all_nodes();
  EXPECT_THAT(found.nodes, ElementsAre(NodeId(3)));
  ASSERT_GT(found.seconds_max, 0U);
  cluster_.run_for(*found.seconds_max * env::kSecond);
  EXPECT_TRUE(nodes_[3].is_behind);
  cluster_.run_for(2 * env::kSecond);
  EXPECT_THAT(unconfirmed(), IsEmpty());
}

TEST_F(TrustLinkTest, NodeThatKnowsOfItsRemoval_NeedNotConfirm) {
  remove(3);
  EXPECT_THAT(unconfirmed(), IsEmpty());
}

TEST_F(TrustLinkTest, LeavingNodeThatIsPartitioned_RefusesUsersWithinFiveSeconds) {
  // Otherwise the removal would finish before the partition.
  cluster_.takes_command = [](NodeId, const registry::RegistryCommand& command) {
    return std::holds_alternative<registry::RemoveNode>(command);
  };
  ASSERT_TRUE(cluster_.propose(1, registry::RemoveNode{NodeId(3), {}}).is_ok());
  const auto is_leaving = [&] {
    return cluster_.view(3).node(NodeId(3))->state == registry::NodeState::kLeaving;
  };
  ASSERT_TRUE(cluster_.run_until(is_leaving));
  cluster_.node(3).connected = false;
  EXPECT_TRUE(cluster_.run_until([&] { return nodes_[3].is_behind; }, 5 * env::kSecond));
}

TEST_F(TrustLinkTest, MajorityOfTheNodes_HasNoTimeLimitAfterOneOfThemIsRemoved) {
  cluster_.has_pulses = true;
  for (uint64_t id = 4; id <= 7; ++id) start(id);
  // All nodes vote in group 1, so it could not remove a member during the partition.
  ASSERT_TRUE(cluster_.propose(1, registry::DeleteGroup{GroupId(1)}).is_ok());
  cluster_.run_for(10 * env::kSecond);
  for (uint64_t id = 4; id <= 7; ++id) cluster_.node(id).connected = false;
  remove(7);
  cluster_.run_for(60 * env::kSecond);
  EXPECT_EQ(ask_all_nodes().seconds_max, std::nullopt);
}

TEST(Silences, HaveTheDocumentedBytes) {
  const Silences silences = {{NodeId(3), 40}};
  EXPECT_TRUE(encode(silences).body.empty());
  EXPECT_EQ(encode(silences).tags.view(),
            std::string_view("\2\0\x10\0\1\0\0\0\3\0\0\0\0\0\0\0\x28\0\0\0", 20));
  EXPECT_EQ(*decode_silences(encode(silences)), silences);
  EXPECT_THAT(*decode_silences({}), IsEmpty());
}

TEST_F(TrustLinkTest, NoticeOfAStateThatNeverComes_IsForgotten) {
  const AdminRequest notice = RegistryNotice{{0, 1'000'000}};
  EXPECT_EQ(encode(notice).view(), std::string_view("\1\x13\0\0\0\0\x40\x42\x0f\0\0\0\0\0", 14));
  EXPECT_EQ(encode(AdminRequest(EnforcementCheck{})).view(), "\1\x14");
  cluster_.node(2).controller->on_request(
      NodeId(1), wire::Request{0, wire::RequestKind::kAdmin, {}, encode(notice)},
      [](StatusCode code, CallPayload) { EXPECT_EQ(code, StatusCode::kOk); });
  cluster_.run_for(10 * env::kSecond);
  EXPECT_FALSE(nodes_[2].was_behind);
}

TEST_F(TrustLinkTest, ChangeThroughANodeThatIsBehind_IsDeniedByTheRegistry) {
  ASSERT_TRUE(cluster_.propose(1, registry::PutUser{"ann", {{auth::Role::kAdmin}}}).is_ok());
  ChangeOptions options;
  options.requester = registry::Requester{"ann"};
  EXPECT_TRUE(cluster_.change(3, registry::PutUser{"bob", {}}, options).status);
  ASSERT_THAT(unconfirmed(), IsEmpty());
  cluster_.node(3).receives = false;
  ASSERT_TRUE(cluster_.propose(1, registry::DeleteUser{"ann"}).is_ok());
  ASSERT_TRUE(cluster_.view(3).users()->find("ann"));
  EXPECT_TRUE(
      registry::is_denial(cluster_.change(3, registry::PutUser{"eve", {}}, options).status));
  EXPECT_FALSE(cluster_.view(1).users()->find("eve"));
}

TEST_F(TrustLinkTest, Join_CarriesTheRevokedKeys_BeforeTheNodeHasAReplica) {
  ASSERT_TRUE(cluster_.propose(1, registry::RevokeKey{{kKey}}).is_ok());
  start(4);
  EXPECT_THAT(nodes_[4].keys_of_join, ElementsAre(kKey));
  EXPECT_FALSE(nodes_[4].had_replica_at_join);
}

TEST(JoinAnswer, RevokedKeys_FollowTheBytesThatOlderNodesKnow) {
  JoinAnswer response{JoinAnswer::Kind::kAccepted, ""};
  const std::string former(encode(response).view());
  response.revoked_keys = {"k"};
  EXPECT_EQ(encode(response).view(), former + std::string("\1\0\0\0\1\0\0\0k", 9));
  EXPECT_EQ(*decode_join_answer(encode(response)), response);
  EXPECT_FALSE(decode_join_answer(former + std::string(4, '\0')));
}

}  // namespace
}  // namespace multiraft::cluster
