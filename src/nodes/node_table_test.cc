#include "nodes/node_table.h"

#include <gtest/gtest.h>

namespace multiraft::nodes {
namespace {

class NodeTableTest : public ::testing::Test {
 protected:
  const NodeId node_{2};
  const env::Address old_{"old", 1};
  const env::Address current_{"current", 1};
  const env::Address next_{"next", 1};
  NodeTable table_{NodeId(1)};
};

TEST_F(NodeTableTest, AddressThatHasAnswered_IsUsedWhileItIsAmongTheAddresses) {
  table_.set_addresses(node_, {current_, old_});
  EXPECT_EQ(table_.address(node_), current_);
  table_.answered_at(node_, old_);
  table_.set_addresses(node_, {next_, old_});
  EXPECT_EQ(table_.address(node_), old_);
  table_.set_addresses(node_, {next_, current_});
  EXPECT_EQ(table_.address(node_), next_);
}

TEST_F(NodeTableTest, AnswerAtAnAddressThatWasDropped_IsIgnored) {
  table_.set_addresses(node_, {current_});
  table_.answered_at(node_, old_);
  EXPECT_EQ(table_.address(node_), current_);
  table_.forget(node_);
  table_.answered_at(node_, current_);
  EXPECT_EQ(table_.address(node_), std::nullopt);
}

TEST_F(NodeTableTest, TimeLimits_FollowTheFarthestConnectedNode_ButNoSinglePause) {
  constexpr int64_t kTripNs = 100 * env::kMillisecond;
  ContactTable& contacts = table_.contacts();
  const NodeId nearby(3);
  for (const NodeId node : {node_, nearby}) contacts.entry(node)->opened({}, 1);
  for (const int64_t ns : {int64_t{0}, 30 * kTripNs, int64_t{0}}) {
    contacts.note_round_trip(nearby, ns);
    EXPECT_EQ(contacts.time_limit_ns(env::kSecond, 3), env::kSecond);
  }
  for (int i = 0; i < 2; ++i) contacts.note_round_trip(node_, kTripNs);
  contacts.note_round_trip(nearby, 0);
  EXPECT_EQ(contacts.time_limit_ns(env::kSecond, 3), env::kSecond + 3 * kTripNs);
  for (int i = 0; i < 2; ++i) contacts.note_round_trip(node_, 30 * kTripNs);
  EXPECT_EQ(contacts.time_limit_ns(0, 1), ContactTable::kRoundTripNsMax);
  contacts.entry(node_)->closed({});
  contacts.note_round_trip(nearby, 0);
  EXPECT_EQ(contacts.time_limit_ns(0, 1), 0);
}

}  // namespace
}  // namespace multiraft::nodes
