#include "host/worker/nursery.h"

#include <gtest/gtest.h>

#include "host/worker/early_messages.h"

namespace multiraft::host {
namespace {

constexpr GroupId kGroup{7};
constexpr ReplicaId kFirst = ReplicaId::make(NodeId(1), 1);
constexpr ReplicaId kSecond = ReplicaId::make(NodeId(1), 2);

TEST(Nursery, Birth_WhereAReplicaIs_IsRefused) {
  Nursery nursery(nullptr);
  EXPECT_TRUE(nursery.occupy(kGroup, kFirst, false));
  EXPECT_FALSE(nursery.conceive(kGroup, kFirst));
  EXPECT_FALSE(nursery.conceive(kGroup, kSecond));
  nursery.release(kGroup);
  EXPECT_TRUE(nursery.conceive(kGroup, kSecond));
}

TEST(Nursery, Creation_WhileASplitMakesOne_IsRefused) {
  Nursery nursery(nullptr);
  EXPECT_TRUE(nursery.conceive(kGroup, kFirst));
  EXPECT_TRUE(nursery.awaits(kGroup));
  EXPECT_FALSE(nursery.conceive(kGroup, kFirst));
  EXPECT_FALSE(nursery.occupy(kGroup, kFirst, true));
  nursery.born(kGroup);
  EXPECT_FALSE(nursery.awaits(kGroup));
  EXPECT_FALSE(nursery.conceive(kGroup, kFirst));
}

TEST(Nursery, EmptyReplica_TakesASnapshotOrWhatASplitBrings_NotBoth) {
  Nursery nursery(nullptr);
  EXPECT_TRUE(nursery.occupy(kGroup, kFirst, true));
  EXPECT_FALSE(nursery.conceive(kGroup, kSecond));
  EXPECT_TRUE(nursery.conceive(kGroup, kFirst));
  EXPECT_FALSE(nursery.fill(kGroup));
  nursery.abandon(kGroup);
  EXPECT_TRUE(nursery.fill(kGroup));
  EXPECT_FALSE(nursery.conceive(kGroup, kFirst));
}

TEST(Nursery, AbandonedBirth_LeavesThePlaceAsItWas) {
  Nursery nursery(nullptr);
  EXPECT_TRUE(nursery.conceive(kGroup, kFirst));
  nursery.abandon(kGroup);
  EXPECT_TRUE(nursery.occupy(kGroup, kSecond, false));
}

TEST(Nursery, ReplicaThatWasDestroyed_IsNotMadeAgain) {
  Nursery nursery([](ReplicaId replica) { return replica == kFirst; });
  EXPECT_FALSE(nursery.conceive(kGroup, kFirst));
  EXPECT_FALSE(nursery.awaits(kGroup));
  EXPECT_TRUE(nursery.conceive(kGroup, kSecond));
}

wire::GroupMessage message_for(GroupId group, Term term) {
  wire::GroupMessage message;
  message.group = group;
  message.message.term = term;
  return message;
}

TEST(EarlyMessages, AreKeptInOrderForAWhile) {
  EarlyMessages early(100, 64 * limits::kMiB);
  early.add(NodeId(2), message_for(kGroup, Term(1)), env::MonotonicTime{0});
  early.add(NodeId(3), message_for(GroupId(8), Term(2)), env::MonotonicTime{50});
  early.add(NodeId(3), message_for(kGroup, Term(3)), env::MonotonicTime{50});
  early.add(NodeId(3), message_for(kGroup, Term(4)), env::MonotonicTime{60});
  const auto taken = early.take(kGroup, env::MonotonicTime{101});
  ASSERT_EQ(taken.size(), 2u);
  EXPECT_EQ(taken[0].message.message.term, Term(3));
  EXPECT_EQ(taken[1].message.message.term, Term(4));
  EXPECT_TRUE(early.take(kGroup, env::MonotonicTime{101}).empty());
  EXPECT_EQ(early.take(GroupId(8), env::MonotonicTime{101}).size(), 1u);
}

TEST(EarlyMessages, BeyondTheLimit_TheOldestGo) {
  EarlyMessages early(100, 64 * limits::kMiB);
  for (uint64_t i = 0; i <= EarlyMessages::kMessagesMax; ++i) {
    early.add(NodeId(2), message_for(kGroup, Term(i)), env::MonotonicTime{0});
  }
  const auto taken = early.take(kGroup, env::MonotonicTime{0});
  ASSERT_EQ(taken.size(), EarlyMessages::kMessagesMax);
  EXPECT_EQ(taken.front().message.message.term, Term(1));
}

}  // namespace
}  // namespace multiraft::host
