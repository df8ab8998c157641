#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/range_groups.h"
#include "registry/codec.h"
#include "registry/testing/commands.h"

namespace multiraft::registry {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using Phase = MergeRecord::Phase;
using BoundaryAction = KeepBorders::Action;

constexpr GroupId kLeft = kFirstRangeGroup;

/// Four nodes; the first three have two ranges, both at version 2, with a border at "m".
class RegistryMerges : public ::testing::Test {
 protected:
  void SetUp() override {
    apply_(testing::bootstrap());
    for (uint64_t node = 2; node <= 4; ++node) apply_(testing::join(node));
    apply_(EnableRanges{{NodeId(1), NodeId(2), NodeId(3)}});
    apply_.settle_all();
    reserve(kLeft);
    right_ = range(kLeft).offspring;
    apply_(SplitDone{kLeft, right_, "m", 2});
  }
  /// Whatever a test has done, the state survives a snapshot.
  void TearDown() override {
    std::string bytes;
    RegistryWriter(apply_.registry.share()).next(SIZE_MAX, bytes);
    const Result<RegistryView> read = RegistryReader::read(bytes);
    ASSERT_TRUE(read.is_ok()) << read.status().to_string();
    for (const GroupRecord* group : apply_.view().groups())
      EXPECT_EQ(*read->group(group->id), *group);
  }
  const RangeRecord& range(GroupId id) { return *apply_.group(id.value).range; }
  const OperationRecord& operation(OperationId id) { return *apply_.view().operations().find(id); }
  RegistryOutcome mark(KeepBorders::Action action, std::vector<std::string> keys = {"m"}) {
    return apply_(KeepBorders{std::move(keys), 0, 5'000, action});
  }
  RegistryOutcome reserve(GroupId id, bool is_automatic = false) {
    ReserveSplit command{id, range(id).version, Term(1), {}, {}, is_automatic};
    for (const MemberRecord& member : apply_.group(id.value).members) {
      if (!member.leaving) command.voters.push_back(member.replica);
    }
    return apply_(command);
  }
  RegistryOutcome move(GroupId id, uint64_t from, uint64_t to) {
    return apply_(PlaceReplicas{id,
                                places_of(apply_.group(id.value)),
                                {{NodeId(from), Place::kNone}, {NodeId(to), Place::kVoter}}});
  }
  void finish_moves() {
    apply_.settle_all();
    apply_.confirm_all();
  }
  KnownGroup known(GroupId id, uint64_t version, std::string start, std::string end) {
    return {id, {apply_.replica(id.value, 1)}, {}, version, std::move(start), std::move(end)};
  }

  testing::Applied apply_;
  GroupId right_;
};

TEST_F(RegistryMerges, Absorbed_LeavesOneRangeOfAHigherVersion) {
  const ReplicaId frozen = apply_.replica(right_.value, 1);
  const OperationId id = apply_(MergeRanges{kLeft}).operation;
  EXPECT_EQ(apply_(MergeRanges{kLeft}).operation, id);
  apply_(MergeDecided{kLeft, 2, true});
  EXPECT_EQ(*apply_.view().ranges().find("z"), (RangeEntry{"", "", kLeft, 4}));
  EXPECT_EQ(apply_.view().ranges().size(), 1u);
  EXPECT_TRUE(apply_.view().is_removed(right_, frozen));
  EXPECT_EQ(operation(id).state, OperationState::kDone);
  EXPECT_FALSE(range(kLeft).merge);
}

TEST_F(RegistryMerges, WhileItIsDecided_NeitherRangeSplitsOrMoves) {
  const OperationId id = apply_(MergeRanges{kLeft}).operation;
  for (const GroupId each : {kLeft, right_}) {
    EXPECT_EQ(reserve(each).code, RegistryCode::kStaleDecision);
    EXPECT_EQ(move(each, 1, 4).code, RegistryCode::kMerging);
  }
  EXPECT_THAT(apply_(CancelOperation{id}).text, HasSubstr("too late"));
}

TEST_F(RegistryMerges, Cancelled_EndsOnlyAfterTheThaw) {
  const OperationId id = apply_(MergeRanges{kLeft}).operation;
  EXPECT_FALSE(apply_(RangeThawed{right_, 2}).changed);
  apply_(MergeDecided{kLeft, 2, false, "node 3 is silent"});
  EXPECT_FALSE(apply_(MergeDecided{kLeft, 2, true}).changed);
  EXPECT_TRUE(range(kLeft).is_locked());
  apply_(RangeThawed{right_, 2});
  EXPECT_EQ(operation(id).state, OperationState::kFailed);
  EXPECT_EQ(operation(id).detail, "node 3 is silent");
  EXPECT_EQ(range(kLeft), (RangeRecord{"", "m", 3}));
  EXPECT_EQ(range(right_), (RangeRecord{"m", "", 4}));
  apply_(MergeRanges{kLeft});
  EXPECT_FALSE(apply_(MergeDecided{kLeft, 2, true}).changed) << "a report of the earlier merge";
}

TEST_F(RegistryMerges, RangesThatCannotMerge_AreRefused) {
  EXPECT_EQ(apply_(MergeRanges{GroupId(1)}).code, RegistryCode::kNotFound);
  EXPECT_THAT(apply_(MergeRanges{right_}).text, HasSubstr("no right neighbour"));
  EXPECT_EQ(apply_(MergeRanges{kLeft, right_, 2, 1}).code, RegistryCode::kStaleDecision);
  reserve(right_);
  EXPECT_THAT(apply_(MergeRanges{kLeft}).text, HasSubstr("being split"));
  apply_(DropReservation{right_, Term(1)});
  move(right_, 1, 4);
  EXPECT_EQ(apply_(MergeRanges{kLeft}).code, RegistryCode::kInProgress);
  finish_moves();
  placement::Rule rule;
  rule.id = "upper";
  rule.start = "m";
  rule.priority = 5;
  ASSERT_EQ(apply_(PutRule{rule}).code, RegistryCode::kOk);
  EXPECT_THAT(apply_(MergeRanges{kLeft}).text, HasSubstr("rules"));
}

TEST_F(RegistryMerges, RightRangeElsewhere_MovesFirst) {
  move(right_, 1, 4);
  finish_moves();
  apply_(MergeRanges{kLeft});
  EXPECT_EQ(range(kLeft).merge->phase, Phase::kAligning);
  EXPECT_THAT(apply_.voters(right_.value), ::testing::UnorderedElementsAre(1, 2, 3));
  EXPECT_NE(apply_.view().operations().about(right_, NodeId(1)), nullptr);
  finish_moves();
  EXPECT_EQ(range(right_).merge->phase, Phase::kDeciding);
}

TEST_F(RegistryMerges, WhileTheRightRangeMoves_AnythingElseComesFirst) {
  move(right_, 1, 4);
  finish_moves();
  OperationId id = apply_(MergeRanges{kLeft}).operation;
  apply_(CancelOperation{id});
  apply_.confirm_all();
  EXPECT_THAT(apply_.voters(right_.value), ElementsAre(2, 3, 4));
  EXPECT_FALSE(range(right_).merge);
  id = apply_(MergeRanges{kLeft}).operation;
  EXPECT_EQ(reserve(kLeft).code, RegistryCode::kOk);
  EXPECT_FALSE(range(right_).merge);
  EXPECT_NE(apply_.view().operations().about(right_, NodeId(1)), nullptr) << "the move goes on";
  finish_moves();
  EXPECT_EQ(operation(id).state, OperationState::kFailed);
  EXPECT_THAT(operation(id).detail, HasSubstr("being split"));
}

TEST_F(RegistryMerges, OlderRegistry_LearnsOfAMergeThatHasHappened) {
  apply_(MergeRanges{kLeft});
  ASSERT_EQ(apply_(LearnGroups{{known(kLeft, 4, "", "")}}).code, RegistryCode::kOk);
  EXPECT_EQ(apply_.view().group(right_), nullptr);
  EXPECT_EQ(apply_.view().operations().running(), 0u);
}

TEST_F(RegistryMerges, OlderRegistry_LearnsOfAMergeAndALaterSplit) {
  ASSERT_EQ(apply_(LearnGroups{{known(kLeft, 5, "", "p")}}).code, RegistryCode::kOk);
  EXPECT_EQ(apply_.view().group(right_), nullptr);
  EXPECT_EQ(apply_.view().ranges().find("z"), nullptr) << "the offspring reports itself";
}

TEST_F(RegistryMerges, OlderRegistry_ResumesTheMergeOfAFrozenRange) {
  apply_(LearnGroups{{known(right_, 3, "m", "")}});
  EXPECT_EQ(apply_(ResumeMerge{kLeft, right_, 7, 2}).code, RegistryCode::kStaleDecision);
  ASSERT_EQ(apply_(ResumeMerge{kLeft, right_, 2, 2}).code, RegistryCode::kOk);
  apply_(MergeDecided{kLeft, 2, true});
  EXPECT_EQ(range(kLeft), (RangeRecord{"", "", 4}));
}

TEST_F(RegistryMerges, StickyBorder_StaysWithItsKey) {
  apply_(KeepBorders{{"m", "q"}, 60, 5'000});
  reserve(right_);
  apply_(SplitDone{right_, range(right_).offspring, "t", 3});
  EXPECT_EQ(range(right_).sticky_until_ms, 65'000u);
  EXPECT_EQ(range(apply_.view().ranges().find("t")->group).sticky_until_ms, 0u);
}

TEST_F(RegistryMerges, Boundary_IsAutomaticOnlyIfItsReservationWas) {
  reserve(right_, /*is_automatic=*/true);
  const GroupId automatic = range(right_).offspring;
  apply_(SplitDone{right_, automatic, "t", 3});
  reserve(automatic, /*is_automatic=*/true);
  reserve(automatic);  // The automatic split has failed, and an operator asks for another one.
  const GroupId requested = range(automatic).offspring;
  apply_(SplitDone{automatic, requested, "x", 4});
  EXPECT_FALSE(range(right_).has_automatic_start());
  EXPECT_TRUE(range(automatic).has_automatic_start());
  EXPECT_FALSE(range(requested).has_automatic_start());
}

TEST_F(RegistryMerges, Pin_UndoesARelease_AndKeepsAStickyTime) {
  mark(BoundaryAction::kRelease, {"m", "no boundary"});
  EXPECT_TRUE(range(right_).has_automatic_start());
  mark(BoundaryAction::kPin);
  EXPECT_FALSE(range(right_).has_automatic_start());
  EXPECT_EQ(apply_(MergeRanges{kLeft, right_, 2, 2, 0, true}).code, RegistryCode::kStaleDecision);
  apply_(KeepBorders{{"m"}, 60, 5'000});
  mark(BoundaryAction::kPin);
  EXPECT_EQ(range(right_).sticky_until_ms, 65'000u);
}

TEST_F(RegistryMerges, Pin_EndsAMergeThatMoves_AndIsRefusedByOneThatIsBeingDecided) {
  move(right_, 1, 4);
  finish_moves();
  mark(BoundaryAction::kRelease);
  ASSERT_TRUE(apply_(MergeRanges{kLeft, right_, 2, 2, 0, true}).is_ok());
  ASSERT_TRUE(mark(BoundaryAction::kPin).is_ok());
  finish_moves();
  EXPECT_FALSE(range(kLeft).merge);
  EXPECT_FALSE(range(right_).has_automatic_start());

  mark(BoundaryAction::kRelease);
  ASSERT_TRUE(apply_(MergeRanges{kLeft, right_, 2, 2, 0, true}).is_ok());
  ASSERT_TRUE(range(right_).is_locked());
  EXPECT_EQ(mark(BoundaryAction::kPin).code, RegistryCode::kMerging);
}

TEST(AutomaticBoundaries, Commands_HaveOneMoreByte_AndNeedVersion5) {
  const std::vector<std::pair<RegistryCommand, RegistryCommand>> plain_and_new = {
      {ReserveSplit{}, ReserveSplit{{}, 0, {}, {}, {}, true}},
      {MergeRanges{}, MergeRanges{{}, {}, 0, 0, 0, true}},
      {KeepBorders{}, KeepBorders{{}, 0, 0, BoundaryAction::kPin}}};
  for (const auto& [plain, command] : plain_and_new) {
    const std::string bytes(encode_command(plain).view());
    EXPECT_EQ(encode_command(command).view(), bytes + '\1');
    EXPECT_TRUE(*decode_command(bytes + '\1') == command);
    EXPECT_FALSE(decode_command(bytes + '\0').is_ok());
    EXPECT_FALSE(decode_command(bytes + '\3').is_ok());
    EXPECT_EQ(version_needed(plain), 2U);
    EXPECT_EQ(version_needed(command), 5U);
  }
}

}  // namespace
}  // namespace multiraft::registry
