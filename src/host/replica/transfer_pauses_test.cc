#include "host/replica/transfer_pauses.h"

#include <gtest/gtest.h>

namespace multiraft::host {
namespace {

TEST(TransferPauses, RepeatedAttempts_PauseOnlyThatMember_UpToALimit) {
  const ReplicaId member = ReplicaId::make(NodeId(2), 2);
  TransferPauses pauses;
  for (const int64_t elections : {2, 4, 8, 16, 30, 30}) {
    pauses.note_attempt(Term(3), member, {0}, /*election_ns=*/10);
    EXPECT_TRUE(pauses.is_paused(Term(3), member, {10 * elections - 1}));
    EXPECT_FALSE(pauses.is_paused(Term(3), member, {10 * elections}));
  }
  EXPECT_FALSE(pauses.is_paused(Term(3), ReplicaId::make(NodeId(3), 3), {0}));
  EXPECT_TRUE(pauses.are_all_paused(Term(3), {14}));
  EXPECT_FALSE(pauses.are_all_paused(Term(3), {15}));
  EXPECT_FALSE(pauses.is_paused(Term(4), member, {0}));
  pauses.note_attempt(Term(4), member, {0}, /*election_ns=*/10);
  EXPECT_FALSE(pauses.is_paused(Term(4), member, {20}));
}

}  // namespace
}  // namespace multiraft::host
