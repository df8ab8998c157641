#include <gtest/gtest.h>

#include <string>

#include "registry/codec.h"
#include "registry/testing/commands.h"

namespace multiraft::registry {
namespace {

using testing::Applied;
using testing::bootstrap;

const auth::Grant kReadsSeven{auth::Role::kReader, auth::Scope::kGroup, GroupId(7), "a"};

std::string bytes_for(Applied& apply, RegistryWriter::Purpose purpose) {
  RegistryWriter writer(apply.registry.share(), purpose);
  std::string all;
  for (std::string piece; writer.next(50, piece), !piece.empty();) all += piece;
  return all;
}

TEST(RegistryUsers, BeforeClusterVersion3_AreRefused) {
  Applied apply;
  apply(bootstrap(1, 1, {1, 2}));
  EXPECT_EQ(apply(PutUser{"ann", {}}).code, RegistryCode::kConflict);
}

TEST(RegistryUsers, Commands_HaveTheDocumentedBytes) {
  const auto fields_of = [](const RegistryCommand& command) {
    const SharedBytes bytes = encode_command(command);
    EXPECT_EQ(*decode_command(bytes.view()), command);
    return auth::to_hex(bytes.view().substr(2));
  };
  EXPECT_EQ(fields_of(PutUser{"u", {kReadsSeven}}),
            "0100000075"
            "01000000"
            "000107000000000000000100000061");
  EXPECT_EQ(fields_of(DeleteUser{"u"}), "0100000075");
  EXPECT_EQ(fields_of(AddToken{"u", {"h", 1, 2}}),
            "0100000075"
            "010000006801000000000000000200000000000000");
  EXPECT_EQ(fields_of(RevokeToken{"u", 3}), "01000000750300000000000000");
}

TEST(RegistryUsers, Tokens_SurviveNewGrants_ButNotTheirUser) {
  Applied apply;
  apply(bootstrap(1, 1, {1, 3}));
  const AddToken add{"ann", {auth::hash_of("t")}};
  EXPECT_EQ(apply(add).code, RegistryCode::kNotFound);
  apply(PutUser{"ann", {}});
  EXPECT_TRUE(apply(add).changed);
  EXPECT_EQ(apply(add).code, RegistryCode::kOk);
  apply(PutUser{"ann", {kReadsSeven}});
  EXPECT_EQ(*apply.view().users()->owner_of(add.token.hash, 0),
            (auth::User{"ann", {kReadsSeven}, {add.token}}));
  apply(DeleteUser{"ann"});
  apply(PutUser{"ann", {kReadsSeven}});
  EXPECT_EQ(apply.view().users()->owner_of(add.token.hash, 0), nullptr);
}

TEST(RegistryUsers, ExpiredTokens_MakeSpaceForNewOnes) {
  Applied apply;
  apply(bootstrap(1, 1, {1, 3}));
  for (size_t i = 0; i < auth::kTokensMax; ++i) {
    const std::string name = "u" + std::to_string(i / auth::kTokensPerUserMax);
    apply(PutUser{name, {}});
    ASSERT_TRUE(apply(AddToken{name, {auth::hash_of(std::to_string(i)), 1, 50}}).changed);
  }
  apply(PutUser{"ann", {}});
  EXPECT_EQ(apply(AddToken{"ann", {auth::hash_of("t"), 49}}).code, RegistryCode::kConflict);
  EXPECT_EQ(apply(AddToken{"ann", {auth::hash_of("t"), 50}}).code, RegistryCode::kOk);
  EXPECT_EQ(apply.view().users()->token_count(), 1u);
}

TEST(RegistryUsers, Backup_NeedsTheNewerFormatOnlyWithUsers) {
  Applied apply;
  apply(bootstrap(1, 1, {1, 3}));
  EXPECT_EQ(bytes_for(apply, RegistryWriter::Purpose::kBackup)[0], 4);
  for (const std::string name : {"ann", "bob", "cy"}) {
    apply(PutUser{name, {kReadsSeven}});
    apply(AddToken{name, {auth::hash_of(name), 1, 2}});
  }
  const std::string bytes = bytes_for(apply, RegistryWriter::Purpose::kBackup);
  EXPECT_EQ(bytes, bytes_for(apply, RegistryWriter::Purpose::kSnapshot));
  const auto read = RegistryReader::read(bytes);
  ASSERT_TRUE(read) << read.status().to_string();
  EXPECT_EQ(read->users()->users().size(), 3u);
  EXPECT_EQ(*read->users()->owner_of(auth::hash_of("bob"), 1), *apply.view().users()->find("bob"));
  for (size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_FALSE(RegistryReader::read(std::string_view(bytes).substr(0, size)));
  }
}

}  // namespace
}  // namespace multiraft::registry
