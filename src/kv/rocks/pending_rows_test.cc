#include "kv/rocks/pending_rows.h"

#include <gtest/gtest.h>

namespace multiraft::kv {
namespace {

TEST(PendingRows, RemovedRange_HidesEarlierRows_AlsoThoseThatItDoesNotList) {
  PendingRows rows;
  rows.put("p", "earlier", "", "1");
  rows.put("q", "outside", "", "2");
  rows.erase_range("p", "q", {}, Revision(1));
  rows.put("p", "later", "", "3");
  EXPECT_EQ(rows.find("p", "earlier"), "");
  EXPECT_EQ(rows.find("p", "on disk"), "");
  EXPECT_EQ(rows.find("q", "outside"), "2");
  EXPECT_EQ(rows.find("p", "later"), "3");
}

}  // namespace
}  // namespace multiraft::kv
