#include "node/epoch_rules.h"

#include <gtest/gtest.h>

#include <string_view>

namespace multiraft::node {
namespace {

using registry::Epoch;
using registry::EpochCause;
using state_dir::CopyEvidence;
using state_dir::EpochRecord;

Epoch second_epoch(EpochCause cause = EpochCause::kCopy) { return {2, 7, "1", 5'000, cause}; }

/// One letter per voter: `c` a noticed copy, `d` a declared one, `o` an original, `e` a copy that
/// is in another epoch, and `-` no response. The deciding node is a noticed copy.
CopyVerdict verdict_of(std::string_view letters) {
  std::vector<NodeId> voters;
  EpochRecords records;
  for (const char letter : letters) {
    voters.emplace_back(voters.size() + 1);
    if (letter == '-') continue;
    EpochRecord& record = records[voters.back()];
    if (letter != 'o') record.evidence = CopyEvidence::kNoticed;
    if (letter == 'd') record.evidence = CopyEvidence::kDeclared;
    if (letter == 'e') record.number = 2;
  }
  return decide_about_copy({.evidence = CopyEvidence::kNoticed}, voters, records);
}

TEST(EpochRules, MajorityOfCopies_OrOneDeclaration_BeginsAnEpoch) {
  for (const char* voters : {"c", "cc", "cco", "cc-", "cod", "ccc--"}) {
    EXPECT_EQ(verdict_of(voters), CopyVerdict::kNewHistory) << voters;
  }
  for (const char* voters : {"o", "co", "coo", "co-", "ooo", "cco--"}) {
    EXPECT_EQ(verdict_of(voters), CopyVerdict::kSameHistory) << voters;
  }
  for (const char* voters : {"-", "c-", "c--", "cee", "cc---"}) {
    EXPECT_EQ(verdict_of(voters), CopyVerdict::kUndecided) << voters;
  }
  EXPECT_EQ(decide_about_copy({.evidence = CopyEvidence::kDeclared}, {NodeId(1)}, {}),
            CopyVerdict::kNewHistory);
}

TEST(EpochRules, Restart_HasNoEvidence_ButKeepsThatOfAnInterruptedStart) {
  EXPECT_EQ(record_at_start({}, 0), EpochRecord());
  const EpochRecord noticed = record_at_start({.is_copy = true}, 0);
  EXPECT_EQ(noticed, (EpochRecord{.evidence = CopyEvidence::kNoticed, .is_closed = true}));
  EXPECT_EQ(record_at_start({noticed}, 0), noticed);
  const EpochRecord declared = record_at_start({noticed}, 9);
  EXPECT_EQ(declared.evidence, CopyEvidence::kDeclared);
  EXPECT_EQ(record_at_start({declared, /*is_copy=*/true}, 9), declared);
}

TEST(EpochRules, EpochAfterTheCopy_EndsTheEvidence_ForGood) {
  const EpochRecord raising = record_in_epoch(record_at_start({}, 9), second_epoch());
  EXPECT_EQ(raising, (EpochRecord{2, 7, 5'000, CopyEvidence::kNone, 9, 5'000, true}));
  EXPECT_EQ(record_at_start({raising}, 9), raising);
  EXPECT_EQ(record_in_epoch(raising, Epoch()), raising) << "the log is applied again";
}

TEST(EpochRules, EpochFromBeforeTheCopy_OrOfARestore_KeepsTheEvidence) {
  const EpochRecord copy = record_at_start({{2, 7, 5'000}, /*is_copy=*/true}, 0);
  EXPECT_EQ(record_in_epoch(copy, second_epoch()), copy);
  EXPECT_EQ(
      record_in_epoch(record_at_start({.is_copy = true}, 0), second_epoch(EpochCause::kRestore)),
      copy);
}

TEST(EpochRules, NewNode_RaisesNothing_AndARecoveredRegistryMayRepeatNumbers) {
  EXPECT_EQ(record_in_epoch({.number = 0}, second_epoch()), (EpochRecord{2, 7, 5'000}));
  EXPECT_EQ(record_in_epoch({3, 1, 4'000}, second_epoch()).raise_ms, 5'000U);
}

TEST(EpochRules, LateNode_LeavesOutTheGroupsThatAMajorityHasRaised) {
  const EpochRecord raising = record_in_epoch({}, second_epoch());
  const EpochRecord finished{2, 7, 5'000};
  const std::vector<NodeId> voters = {NodeId(1), NodeId(2), NodeId(3)};
  const auto is_raised = [&](const EpochRecord& own, const EpochRecord& a, const EpochRecord& b) {
    return is_raised_by_others(own, voters, {{voters[0], own}, {voters[1], a}, {voters[2], b}});
  };
  EXPECT_TRUE(is_raised(raising, finished, finished));
  EXPECT_FALSE(is_raised(raising, finished, raising));
  EXPECT_FALSE(is_raised(raising, finished, {}));
  EXPECT_FALSE(is_raised({.raise_ms = 9'000}, {}, {})) << "below cluster version 7";
}

}  // namespace
}  // namespace multiraft::node
