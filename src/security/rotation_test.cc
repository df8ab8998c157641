// Rotations and node directories on a disk that loses power at every possible moment.

#include "security/rotation.h"

#include <gtest/gtest.h>

#include <functional>

#include "env/sim/sim_environment.h"
#include "security/authority.h"
#include "security/credentials.h"
#include "security/node_directory.h"

namespace multiraft::security {
namespace {

class RotationTest : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(create_directory(env_, "/admin"));
    ASSERT_TRUE(env_.disk().create_directories("/node"));
    ASSERT_TRUE(env_.disk().sync_directory("/"));
  }

  /// Interrupts `command` after each of its operations, and then calls `check`. At the end the
  /// command has run once without an interruption.
  void interrupt(const std::function<bool()>& command, const std::function<void()>& check) {
    const auto before = env_.disk().crash_image(env::CrashMode::kKeepAll, 0);
    for (uint64_t operations = 0; !HasFailure(); ++operations) {
      SCOPED_TRACE(operations);
      env_.set_disk(before->crash_image(env::CrashMode::kKeepAll, 0));
      env_.disk().crash_after(operations);
      const bool is_complete = command();
      ASSERT_NE(is_complete, env_.disk().crashed());
      env_.set_disk(env_.disk().crash_image(env::CrashMode::kRandomSubset, operations));
      if (is_complete) return;
      check();
    }
  }

  Files files_of(const std::string& directory) {
    return *Files::read(env_.disk(), directory, *env_.disk().list(directory));
  }
  Status load(const std::string& directory) {
    return make_credentials(files_of(directory), {}, std::make_shared<LiveTrust>(env_.clock()))
        .status();
  }
  bool rotate() { return take_rotation_step(env_, "/admin", RotationScope::kWithClients).is_ok(); }
  bool write_node() { return write_node_directory(env_, "/admin", {"/node", {"a"}, 30}).is_ok(); }

  env::SimEnvironment env_;
};

TEST_F(RotationTest, InterruptedStep_LeavesUsableFiles_AndAddsOneSecretOfEachKind) {
  for (const RotationStep step :
       {RotationStep::kTrustNew, RotationStep::kUseNew, RotationStep::kDropOld}) {
    const auto check = [&] {
      ASSERT_EQ(load("/admin").message(), "");
      if (*next_rotation_step(env_.disk(), "/admin") == step) {
        ASSERT_TRUE(rotate());
      }
      const Files files = files_of("/admin");
      const size_t count = step == RotationStep::kDropOld ? 1 : 2;
      EXPECT_EQ(files.parse(kAuthorityFile, parse_certificates)->size(), count);
      EXPECT_EQ(files.parse(kClientAuthorityFile, parse_certificates)->size(), count);
      EXPECT_EQ(files.parse(kGossipKeysFile, parse_tokens)->size(), count);
      EXPECT_EQ(files.parse(kAdminTokenFile, parse_tokens)->size(), count);
      while (*next_rotation_step(env_.disk(), "/admin") != RotationStep::kTrustNew) {
        ASSERT_TRUE(rotate());
      }
      EXPECT_EQ(env_.disk().list("/admin")->size(), 6U);
    };
    interrupt([this] { return rotate(); }, check);
  }
}

TEST_F(RotationTest, InterruptedNodeDirectory_IsCompleted_AndChangesItsKeyWithTheCa) {
  std::string key;
  for (int steps = 0; steps < 3; ++steps) {
    const auto check = [&] {
      ASSERT_TRUE(write_node());
      EXPECT_EQ(load("/node").message(), "");
      EXPECT_EQ(*env_.disk().read_file("/node/tls.key") == key, steps == 1);
      EXPECT_EQ(env_.disk().list("/node")->size(), 6U);
    };
    interrupt([this] { return write_node(); }, check);
    key = *env_.disk().read_file("/node/tls.key");
    ASSERT_TRUE(rotate());
  }
}

}  // namespace
}  // namespace multiraft::security
