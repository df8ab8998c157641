#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "registry/testing/commands.h"

namespace multiraft::registry {
namespace {

using ::testing::HasSubstr;

const std::string kKey(64, 'a');
const std::string kHash = auth::hash_of("t");
const Requester kAnnByToken{"ann", auth::id_of(kHash)};
const Requester kAnnByCertificate{"ann", {}, kKey};

CheckedCommand checked(const Requester& requester, const RegistryCommand& command) {
  return {requester, std::string(encode_command(command).view())};
}

class RegistryRequesters : public ::testing::Test {
 protected:
  void SetUp() override {
    apply_(testing::bootstrap());
    apply_(PutUser{"ann", {{auth::Role::kAdmin}}});
    apply_(AddToken{"ann", {kHash}});
  }

  /// Tries to add a user, and returns why that was denied.
  std::string denial_of(const Requester& requester) {
    const RegistryOutcome outcome = apply_(checked(requester, PutUser{"eve", {}}));
    EXPECT_EQ(is_denial(decode_outcome(encode_outcome(outcome))->status()), !outcome.is_ok());
    EXPECT_EQ(apply_(DeleteUser{"eve"}).is_ok(), outcome.is_ok());
    return outcome.text;
  }

  testing::Applied apply_;
};

TEST_F(RegistryRequesters, RevokedToken_IsDenied) {
  EXPECT_EQ(denial_of(kAnnByToken), "");
  apply_(RevokeToken{"ann", auth::id_of(kHash)});
  EXPECT_THAT(denial_of(kAnnByToken), HasSubstr("token is revoked"));
  EXPECT_EQ(denial_of(kAnnByCertificate), "");
}

TEST_F(RegistryRequesters, RevokedCertificate_IsDeniedForUsersTheAdminAndNodes) {
  const Requester admin_or_node{"", {}, kKey};
  EXPECT_EQ(denial_of(admin_or_node), "");
  apply_(RevokeKey{{kKey}});
  EXPECT_THAT(denial_of(kAnnByCertificate), HasSubstr("certificate is revoked"));
  EXPECT_THAT(denial_of(admin_or_node), HasSubstr("certificate is revoked"));
  EXPECT_EQ(denial_of(kAnnByToken), "");
}

TEST_F(RegistryRequesters, RemovedUser_IsDenied_AndItsTokenAlsoAfterTheNameIsReused) {
  apply_(DeleteUser{"ann"});
  EXPECT_THAT(denial_of(kAnnByCertificate), HasSubstr("user was removed"));
  apply_(PutUser{"ann", {{auth::Role::kAdmin}}});
  EXPECT_THAT(denial_of(kAnnByToken), HasSubstr("token is revoked"));
}

TEST_F(RegistryRequesters, LoweredRole_IsDenied) {
  apply_(PutUser{"ann", {{auth::Role::kOperator}}});
  EXPECT_THAT(denial_of(kAnnByToken), HasSubstr("role admin"));
  EXPECT_EQ(denial_of({"ann", {}, "", auth::Role::kOperator}), "");
}

TEST_F(RegistryRequesters, AllowedCommand_HasTheEffectThatItHasAlone) {
  testing::Applied plain = apply_;
  (void)plain.registry.share();  // The two must not change the state that they have in common.
  (void)apply_.registry.share();
  const DeleteGroup deletion{GroupId(1), 5};
  const RegistryOutcome outcome = apply_(checked(kAnnByToken, deletion));
  EXPECT_TRUE(outcome.changed);
  EXPECT_EQ(outcome.operation, plain(deletion).operation);
  EXPECT_EQ(apply_.view().version(), plain.view().version());
  EXPECT_EQ(apply_.view().group(GroupId(1)), nullptr);
}

TEST(CheckedCommand, BeforeClusterVersion5_IsRefused) {
  testing::Applied apply;
  apply(testing::bootstrap(1, 1, {1, 4}));
  EXPECT_EQ(apply(checked({}, PausePlacement{})).code, RegistryCode::kConflict);
}

TEST(CheckedCommand, Bytes_AreTheDocumentedOnes) {
  const RegistryCommand command = checked({"u", 7, "f", auth::Role::kOperator}, PausePlacement{});
  const SharedBytes bytes = encode_command(command);
  EXPECT_EQ(auth::to_hex(bytes.view()),
            "0134"
            "0100000075"
            "010700000000000000"
            "0100000066"
            "03"
            "03000000011e01");
  EXPECT_EQ(*decode_command(bytes.view()), command);
}

TEST(CheckedCommand, CommandInside_IsDecodedToo) {
  const auto code_of = [](const CheckedCommand& command) {
    return decode_command(encode_command(command).view()).status().code();
  };
  EXPECT_EQ(code_of({{}, "\1\x63"}), StatusCode::kUnsupported);
  EXPECT_EQ(code_of({{}, "\1\x1e"}), StatusCode::kCorruption);
  EXPECT_EQ(code_of({{}, ""}), StatusCode::kCorruption);
  EXPECT_EQ(code_of(checked({}, checked({}, PausePlacement{}))), StatusCode::kCorruption);
}

}  // namespace
}  // namespace multiraft::registry
