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

}  // namespace
}  // namespace multiraft::nodes
