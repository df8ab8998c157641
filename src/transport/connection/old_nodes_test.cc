// Nodes that are too old to take part.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "base/cluster_version.h"
#include "base/field_codec.h"
#include "base/version_range.h"
#include "env/posix/posix_env.h"
#include "nodes/node_table.h"
#include "transport/testing/test_node.h"

namespace multiraft::transport {
namespace {

using ::testing::HasSubstr;

constexpr uint32_t kOldVersion = kOldestPeerVersion - 1;

class OldNodesTest : public ::testing::Test {
 protected:
  static TestNode::Setup at_version(uint32_t version) {
    return {.adjust = [version](TransportOptions& o) { o.identity.cluster_version = version; }};
  }
  static nodes::PeerVersions& versions_of(TestNode& node) {
    return node.transport->nodes().versions();
  }
  wire::HelloReply greet(TestNode& node, const wire::Hello& hello) {
    return RawConnection(*env_, node.address()).greet(hello);
  }
  /// Releases up to 0.3.0 announce the version 0.
  StatusCode greet_as(TestNode& node, uint32_t announced,
                      wire::ConnectionKind kind = wire::ConnectionKind::kMessages) {
    wire::Hello hello = hello_from(3, node, kind);
    hello.cluster_version_max = announced;
    const wire::HelloReply reply = greet(node, hello);
    refusal_ = reply.text;
    return reply.code;
  }
  static bool logs(TestNode& node, const std::string& text) {
    return node.watched_events().wait_for([&](const std::vector<std::string>& lines) {
      return std::ranges::any_of(
          lines, [&](const std::string& line) { return line.find(text) != std::string::npos; });
    });
  }

  std::string refusal_;
  std::unique_ptr<env::Environment> env_ = env::make_posix_environment();
};

TEST_F(OldNodesTest, OldMemberConnects_BothSidesLearnTheUpgradePath) {
  for (const auto kind : {wire::ConnectionKind::kMessages, wire::ConnectionKind::kSnapshot}) {
    TestNode node(*env_, 1, at_version(kOldVersion));
    EXPECT_EQ(greet_as(node, kOldVersion, kind), StatusCode::kUnsupported);
    EXPECT_EQ(refusal_, "node 3 is too old to take part. " + upgrade_path());
    EXPECT_TRUE(logs(node, refusal_));
    EXPECT_TRUE(versions_of(node).is_too_old(NodeId(3)));
  }
}

TEST_F(OldNodesTest, OldMemberAccepts_IsSentNothing) {
  TestNode node(*env_, 1, at_version(kOldVersion));
  wire::HelloReply welcome = welcome_of(2);
  welcome.cluster_version_max = kOldVersion;
  FakeNode old(*env_, wire::encode(welcome));
  node.transport->set_address(NodeId(2), old.address());
  node.send(NodeId(2), 1);
  EXPECT_TRUE(logs(node, "node 2 is too old to take part. " + upgrade_path()));
  EXPECT_TRUE(versions_of(node).is_too_old(NodeId(2)));
  EXPECT_EQ(node.transport->stats().messages_sent, 0U);
}

TEST_F(OldNodesTest, NewMembers_WorkTogetherAtAnOldClusterVersion) {
  TestNode first(*env_, 1, at_version(kFirstClusterVersion));
  TestNode upgraded(*env_, 2, at_version(kFirstClusterVersion));
  upgraded.meet(first);
  upgraded.send(first.id(), 1);
  EXPECT_TRUE(first.seen().wait_for([](const Seen& s) { return !s.messages.empty(); }));
  EXPECT_FALSE(versions_of(first).is_too_old(NodeId(2)));
}

TEST_F(OldNodesTest, LastRelease_IsAdmittedOnlyOnceTheClusterHasItsVersion) {
  TestNode node(*env_, 1, at_version(kOldVersion));
  versions_of(node).on_cluster_version(kOldVersion);
  EXPECT_EQ(greet_as(node, kOldestPeerVersion), StatusCode::kUnsupported);
  EXPECT_THAT(refusal_, HasSubstr("remove their hold"));
  versions_of(node).on_cluster_version(kOldestPeerVersion);
  EXPECT_FALSE(versions_of(node).is_too_old(NodeId(3)));
  EXPECT_EQ(greet_as(node, kOldestPeerVersion), StatusCode::kOk);
}

TEST_F(OldNodesTest, NewMemberThatReplaysAnOldRegistry_AdmitsTheLastRelease) {
  for (const uint32_t version : {0U, kOldestPeerVersion}) {
    TestNode node(*env_, 1, at_version(version));
    versions_of(node).on_cluster_version(kOldVersion);
    EXPECT_EQ(greet_as(node, kOldestPeerVersion), StatusCode::kOk);
  }
}

TEST_F(OldNodesTest, MemberThatAnnouncesAnOldVersionOrNone_IsRefusedInAnyCluster) {
  TestNode node(*env_, 1, at_version(kNewestClusterVersion));
  EXPECT_EQ(greet_as(node, kOldVersion), StatusCode::kUnsupported);
  EXPECT_EQ(greet_as(node, 0), StatusCode::kUnsupported);
}

TEST_F(OldNodesTest, OldNode_MayStillCall_SoThatItLearnsOfItsRemoval) {
  TestNode node(*env_, 1, at_version(kOldVersion));
  EXPECT_EQ(greet_as(node, 0, wire::ConnectionKind::kCall), StatusCode::kOk);
}

TEST_F(OldNodesTest, Preview_IsRefusedInItsOwnFormat) {
  constexpr ClusterId kCluster(0x1122334455667788);
  for (const ClusterId theirs : {kCluster, ClusterId()}) {
    TestNode node(*env_, 1, {.cluster = kCluster});
    (void)hello_from(3, node);
    RawConnection preview(*env_, node.address());
    preview.write(wire::make_frame(
        wire::FrameKind::kHello,
        encode_fields(uint32_t{1}, uint16_t{0}, uint16_t{2}, theirs, NodeId(3), uint64_t{9},
                      NodeId(1), StateDirId{5, 6}, uint64_t{2}, std::vector<uint64_t>{0, 0})));
    const std::string payload = preview.read_frame(wire::FrameKind::kHelloReply);
    wire::HelloReply reply;
    ASSERT_TRUE(wire::decode(payload, reply));
    // The preview insists on these zeros, and on the end of the payload after the boot record.
    EXPECT_EQ(payload.substr(0, 4), std::string("\1\0\0\0", 4));
    EXPECT_EQ(payload.size(), 32 + reply.text.size() + 44);
    EXPECT_THAT(reply.text, HasSubstr("node 3 runs the 0.1.0 preview"));
    EXPECT_TRUE(logs(node, "Stop all nodes and start them with the new release"));
    EXPECT_EQ(versions_of(node).is_too_old(NodeId(3)), theirs == kCluster);
  }
}

}  // namespace
}  // namespace multiraft::transport
