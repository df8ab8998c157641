#include <gtest/gtest.h>

#include <string>

#include "registry/codec.h"
#include "registry/testing/commands.h"

namespace multiraft::registry {
namespace {

class RegistryKeys : public ::testing::Test {
 protected:
  void SetUp() override {
    apply_(testing::bootstrap());
    for (const uint64_t node : {2U, 3U, 4U}) apply_(testing::join(node));
    apply_.settle_all();
  }

  static std::string key(uint64_t number) { return std::string(48, '0') + auth::id_text(number); }
  void report(uint64_t node, const std::string& fingerprint) {
    ASSERT_TRUE(apply_(SetNodeKey{NodeId(node), testing::uuid_of(node), fingerprint}).is_ok());
  }
  void remove_node(uint64_t node) {
    ASSERT_TRUE(apply_(RemoveNode{NodeId(node), {}}).is_ok());
    apply_.confirm_all();
    ASSERT_EQ(apply_.view().node(NodeId(node)), nullptr);
  }
  const KeyTable& table() const { return *apply_.view().keys(); }

  testing::Applied apply_;
};

TEST_F(RegistryKeys, Removal_WaitsForMembersThatMightShareTheKey) {
  report(1, "");
  report(3, key(3));
  report(4, key(4));
  remove_node(3);
  remove_node(4);
  EXPECT_TRUE(table().revoked.empty());
  report(2, key(3));
  EXPECT_EQ(table().revoked, (std::vector<Revocation>{{key(4), "node 4 was removed"}}));
  EXPECT_TRUE(table().pending.empty());
}

TEST_F(RegistryKeys, SelfIssuedCertificateOrKeyOfASurvivor_IsNotRevoked) {
  for (const uint64_t node : {1U, 3U}) report(node, key(1));
  report(2, key(2));
  report(4, "");
  remove_node(4);
  ASSERT_TRUE(apply_(GiveUpNodes{{NodeId(3)}, {}}).is_ok());
  EXPECT_TRUE(table().revoked.empty());
}

TEST_F(RegistryKeys, Recovery_RevokesTheKeysThatOnlyLostNodesHad) {
  report(1, key(1));
  report(2, key(2));
  for (const uint64_t node : {3U, 4U}) report(node, key(3));
  ASSERT_TRUE(apply_(GiveUpNodes{{NodeId(2), NodeId(3), NodeId(4)}, {}}).is_ok());
  EXPECT_EQ(table().revoked, (std::vector<Revocation>{{key(2), "node 2 was removed"},
                                                      {key(3), "node 4 was removed"}}));
}

TEST_F(RegistryKeys, KeyOfAMember_CanBeRevokedOnceItIsReplaced) {
  report(1, key(1));
  EXPECT_EQ(apply_(RevokeKey{{key(1)}}).code, RegistryCode::kConflict);
  report(1, key(2));
  EXPECT_TRUE(apply_(RevokeKey{{key(1)}}).changed);
  EXPECT_FALSE(apply_(RevokeKey{{key(1)}}).changed);
  for (uint64_t number = 3; number < 20; ++number) report(1, key(number));
  EXPECT_EQ(table().keys_of(NodeId(1))->fingerprints.size(), NodeKeys::kKeysMax);
}

TEST_F(RegistryKeys, SnapshotAndBackup_KeepTheTable) {
  report(1, key(1));
  report(4, key(4));
  remove_node(4);
  apply_(RevokeKey{{key(9), "laptop"}});
  for (const auto purpose :
       {RegistryWriter::Purpose::kSnapshot, RegistryWriter::Purpose::kBackup}) {
    RegistryWriter writer(apply_.registry.share(), purpose);
    std::string bytes;
    for (std::string piece; writer.next(1, piece), !piece.empty();) bytes += piece;
    const Result<RegistryView> read = RegistryReader::read(bytes);
    ASSERT_TRUE(read) << read.status().message();
    EXPECT_EQ(*read->keys(), table());
  }
}

TEST_F(RegistryKeys, CommandsAndTable_HaveTheDocumentedBytes) {
  const auto fields_of = [](const RegistryCommand& command) {
    const SharedBytes bytes = encode_command(command);
    EXPECT_EQ(*decode_command(bytes.view()), command);
    EXPECT_EQ(version_needed(command), 4U);
    return auth::to_hex(bytes.view().substr(2));
  };
  EXPECT_EQ(fields_of(RevokeKey{{"a", "b"}}), "01000000610100000062");
  EXPECT_EQ(fields_of(ReinstateKey{"a"}), "0100000061");
  EXPECT_EQ(fields_of(SetNodeKey{NodeId(1), {2, 3}, "a"}),
            "0100000000000000020000000000000003000000000000000100000061");
  EXPECT_EQ(auth::to_hex(encode_fields(KeyTable{{{"a", "b"}}, {{NodeId(1), {"c"}}}, {}})),
            "0100000001000000610100000062"
            "010000000100000000000000010000000100000063"
            "00000000");
}

}  // namespace
}  // namespace multiraft::registry
