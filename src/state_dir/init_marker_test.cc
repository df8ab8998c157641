#include "state_dir/init_marker.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "env/sim/sim_environment.h"

namespace multiraft::state_dir {
namespace {

class InitMarkerTest : public ::testing::Test {
 protected:
  /// The steps of a node's start that concern the marker.
  Status start(FirstStart first) {
    MR_RETURN_IF_ERROR(check_init_marker(env_.file_system(), "state", first, "initialize it"));
    const auto identity =
        NodeIdentity::open(env_, "state", NodeId(1), first == FirstStart::kCreatesCluster);
    if (!identity) return identity.status();
    return remove_used_init_marker(env_.file_system(), "state", (*identity)->facts());
  }
  Status init() { return write_init_marker(env_.file_system(), "state"); }

  env::SimEnvironment env_;
};

TEST_F(InitMarkerTest, EmptyDirectory_IsRefused_AndNothingIsWritten) {
  for (const FirstStart first : {FirstStart::kCreatesCluster, FirstStart::kReplacesDisk}) {
    EXPECT_THAT(start(first).message(), ::testing::HasSubstr("first initialize it"));
  }
  EXPECT_FALSE(*env_.file_system().exists("state"));
}

TEST_F(InitMarkerTest, Marker_SurvivesAPowerLoss_AndCreatesOneCluster) {
  ASSERT_TRUE(init());
  env_.set_disk(env_.disk().crash_image(env::CrashMode::kKeepNone, 1));
  EXPECT_TRUE(start(FirstStart::kCreatesCluster));
  EXPECT_TRUE(start(FirstStart::kCreatesCluster));
  EXPECT_EQ(init().code(), StatusCode::kConflict);
  ASSERT_TRUE(env_.file_system().remove("state/node"));
  EXPECT_EQ(start(FirstStart::kCreatesCluster).code(), StatusCode::kConflict);
}

TEST_F(InitMarkerTest, IdentityThatARefusedJoinHasLeft_DoesNotCountAsState) {
  ASSERT_TRUE(start(FirstStart::kHarmless));
  EXPECT_EQ(start(FirstStart::kCreatesCluster).code(), StatusCode::kConflict);
  EXPECT_EQ(start(FirstStart::kReplacesDisk).code(), StatusCode::kConflict);
  ASSERT_TRUE(init());
  EXPECT_TRUE(start(FirstStart::kReplacesDisk));
  EXPECT_TRUE(start(FirstStart::kReplacesDisk));  // It was restarted while it waited to join.
}

TEST_F(InitMarkerTest, DamagedIdentity_IsReportedAsSuch_AndIsNotInitialized) {
  ASSERT_TRUE(env_.file_system().create_directories("state"));
  ASSERT_TRUE(env_.file_system().write_file_atomically("state/node", "damaged"));
  EXPECT_EQ(start(FirstStart::kCreatesCluster).code(), StatusCode::kCorruption);
  EXPECT_EQ(init().code(), StatusCode::kConflict);
}

}  // namespace
}  // namespace multiraft::state_dir
