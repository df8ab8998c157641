#include "client/credential_files.h"

#include <gtest/gtest.h>

#include "env/sim/sim_environment.h"
#include "security/authority.h"

namespace multiraft::client {
namespace {

class CredentialFilesTest : public ::testing::Test {
 protected:
  void SetUp() override {
    for (const std::string directory : {"/old", "/new"}) {
      ASSERT_TRUE(security::create_directory(env_, directory));
      ASSERT_TRUE(security::issue_client_certificate(env_, directory, {"ada", directory, 1}));
    }
    write("/old/token", "first\n");
    Options options;
    options.ca_file = "/old/ca.crt";
    options.cert_file = "/old/ada.crt";
    options.key_file = "/old/ada.key";
    options.token_file = "/old/token";
    auto files = CredentialFiles::open(env_, options);
    ASSERT_TRUE(files) << files.status().message();
    files_ = std::move(*files);
    first_ = files_->current();
  }

  void write(const std::string& path, const std::string& content) {
    ASSERT_TRUE(env_.file_system().write_file_atomically(path, content));
  }
  void replace(const std::string& name) {
    write("/old/" + name, *env_.file_system().read_file("/new/" + name));
  }

  env::SimEnvironment env_;
  std::shared_ptr<CredentialFiles> files_;
  CredentialFiles::Loaded first_;
};

TEST_F(CredentialFilesTest, NewToken_IsSeenAfterASecond_AndKeepsTheConnections) {
  write("/old/token", "second\r\n");
  EXPECT_EQ(files_->current().token, "first");
  env_.advance(env::kSecond);
  EXPECT_EQ(files_->current().token, "second");
  EXPECT_EQ(files_->current().tls, first_.tls);
}

TEST_F(CredentialFilesTest, CertificateIsUsed_OnceItsKeyHasArrivedToo) {
  replace("ada.crt");
  EXPECT_TRUE(files_->reload() == first_);
  replace("ada.key");
  EXPECT_NE(files_->reload().tls, first_.tls);
}

TEST_F(CredentialFilesTest, EmptyOrMissingFile_KeepsItsContents_AndDoesNotHoldBackOthers) {
  write("/old/token", "");
  ASSERT_TRUE(env_.file_system().remove("/old/ca.crt"));
  EXPECT_TRUE(files_->reload() == first_);
  replace("ca.crt");
  EXPECT_NE(files_->reload().tls, first_.tls);
  write("/old/token", "second");
  EXPECT_EQ(files_->reload().token, "second");
}

}  // namespace
}  // namespace multiraft::client
