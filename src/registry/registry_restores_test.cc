#include <gtest/gtest.h>

#include <string>

#include "registry/codec.h"
#include "registry/testing/commands.h"

namespace multiraft::registry {
namespace {

class RegistryRestores : public ::testing::Test {
 protected:
  using Action = UpdateRestore::Action;
  static constexpr RestoreSource kFull{ClusterId(5), 6};
  static constexpr RestoreSource kPart{ClusterId(5), 6, 7};

  RegistryRestores() { apply_(testing::bootstrap()); }
  RegistryCode step(const UpdateRestore& update) { return apply_(update).code; }
  RegistryCode advance(uint64_t run, RestorePosition position) {
    return step({.action = Action::kAdvance, .run = run, .position = position});
  }
  const RestoreRecord& last() { return apply_.view().restores().back(); }

  testing::Applied apply_;
};

TEST_F(RegistryRestores, Command_HasTheDocumentedBytes_AndNeedsVersion4) {
  const RegistryCommand command =
      UpdateRestore{Action::kResume, 4, 2, kPart, {{GroupId(8)}, {{"a", ""}}}, 9, {1, 3}, 10};
  const SharedBytes bytes = encode_command(command);
  EXPECT_EQ(auth::to_hex(bytes.view().substr(2)),
            "0104000000000000000200000000000000"
            "050000000000000006000000000000000700000000000000"
            "01000000080000000000000001000000010000006100000000"
            "0900000000000000010000000000000003000000000000000a00000000000000");
  EXPECT_EQ(*decode_command(bytes.view()), command);
  EXPECT_EQ(version_needed(command), 4u);
}

TEST_F(RegistryRestores, ClusterThatIsTooOldToServe_MovesTheRangesOfALeavingNode) {
  const VersionRange old{kFirstClusterVersion, kMinimumServingVersion - 1};
  testing::Applied apply;
  apply(testing::bootstrap(1, 1, old));
  apply(testing::join(2, 1, 1, {}, old));
  apply(UpdateRestore{Action::kBegin, 10, 0, kFull, {}, 3});
  apply(UpdateRestore{.action = Action::kAdvance, .run = 10, .position = {2, 5}});
  EXPECT_TRUE(apply.view().is_placement_held());
  ASSERT_EQ(apply(MarkNodeLeaving{NodeId(2)}).code, RegistryCode::kOk);
  EXPECT_FALSE(apply.view().is_placement_held());
}

TEST_F(RegistryRestores, OnlyTheLatestRun_Proceeds_AndStepsMayBeRetried) {
  for (int i = 0; i < 2; ++i)
    ASSERT_EQ(step({Action::kBegin, 10, 0, kFull, {}, 3}), RegistryCode::kOk);
  EXPECT_FALSE(apply_.view().is_placement_held());
  EXPECT_EQ(step({Action::kBegin, 20, 10, kFull}), RegistryCode::kConflict);
  EXPECT_EQ(step({Action::kResume, 20, 10, kPart}), RegistryCode::kConflict);
  EXPECT_EQ(step({Action::kResume, 11, 10, kFull}), RegistryCode::kInvalid);
  EXPECT_EQ(advance(10, {2, 5}), RegistryCode::kOk);
  EXPECT_EQ(step({Action::kResume, 20, 10, kFull}), RegistryCode::kOk);
  EXPECT_EQ(advance(10, {3, 0}), RegistryCode::kConflict);
  EXPECT_EQ(step({Action::kFinish, 10}), RegistryCode::kConflict);
  EXPECT_EQ(advance(20, {1, 0}), RegistryCode::kOk);
  EXPECT_EQ(last().position, (RestorePosition{2, 5}));
  EXPECT_TRUE(apply_.view().is_placement_held());

  for (int i = 0; i < 2; ++i) EXPECT_EQ(step({Action::kFinish, 20}), RegistryCode::kOk);
  EXPECT_FALSE(apply_.view().is_placement_held());
  // These callers have read the record before the end.
  EXPECT_EQ(step({Action::kAbandon, 20}), RegistryCode::kConflict);
  EXPECT_EQ(step({Action::kResume, 30, 20, kFull}), RegistryCode::kConflict);
  EXPECT_EQ(step({Action::kBegin, 30, 0, kFull}), RegistryCode::kConflict);
}

TEST_F(RegistryRestores, DeletionOfALoadedGroup_RewindsTheRestore) {
  step({Action::kBegin, 10, 0, kPart, {{GroupId(1)}}, 3});
  advance(10, {2, 5});
  ASSERT_TRUE(apply_(DeleteGroup{GroupId(1)}).is_ok());
  EXPECT_EQ(last().position, RestorePosition());
  EXPECT_EQ(step({Action::kFinish, 10}), RegistryCode::kConflict);
  EXPECT_EQ(step({Action::kResume, 20, last().run, kPart}), RegistryCode::kOk);
}

TEST_F(RegistryRestores, History_IsLimited_KeepsTheFullRestore_AndIsInSnapshots) {
  for (uint64_t run = 2; run < 4 * kRestoresKeptMax; run += 2) {
    step({Action::kFinish, run - 2});
    ASSERT_EQ(step({Action::kBegin, run, run - 2, run == 2 ? kFull : kPart, {{}, {{"a", "b"}}}}),
              RegistryCode::kOk);
  }
  EXPECT_EQ(apply_.view().restores().size(), kRestoresKeptMax);
  EXPECT_EQ(apply_.view().restores().front().source, kFull);

  RegistryWriter writer(apply_.registry.share());
  std::string bytes;
  for (std::string piece; writer.next(50, piece), !piece.empty();) bytes += piece;
  const Result<RegistryView> read = RegistryReader::read(bytes);
  ASSERT_TRUE(read.is_ok()) << read.status().message();
  EXPECT_EQ(read->restores(), apply_.view().restores());
}

}  // namespace
}  // namespace multiraft::registry
