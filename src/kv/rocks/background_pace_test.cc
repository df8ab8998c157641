#include "kv/rocks/background_pace.h"

#include <gtest/gtest.h>

namespace multiraft::kv {
namespace {

class BackgroundPaceTest : public ::testing::Test {
 protected:
  void seal() {
    tracker_.sealed(++sequence_);
    pace_.on_memtable_sealed();
  }

  FlushTracker tracker_;
  BackgroundPace pace_{tracker_, 1'000};
  uint64_t sequence_ = 0;
};

TEST_F(BackgroundPaceTest, Compaction_YieldsOnlyWithoutABacklog) {
  pace_.set_backlog(BackgroundPace::kLevel0FilesBehind, 0);
  EXPECT_FALSE(pace_.may_compaction_yield());
  pace_.set_backlog(0, BackgroundPace::kPendingBytesBehind);
  EXPECT_FALSE(pace_.may_compaction_yield());
  pace_.set_backlog(4, limits::kMiB);
  EXPECT_TRUE(pace_.may_compaction_yield());
}

TEST_F(BackgroundPaceTest, Flush_StopsYieldingWhenTheNextMemtableFills) {
  pace_.count_write(1'000);
  seal();
  EXPECT_TRUE(pace_.may_flush_yield());
  pace_.count_write(250);
  EXPECT_FALSE(pace_.may_flush_yield());
  seal();
  EXPECT_FALSE(pace_.may_flush_yield());
}

TEST_F(BackgroundPaceTest, FlushesThatSomebodyWaitsFor_DoNotYield) {
  seal();
  pace_.expedite_flushes();
  for (int flush = 0; flush < 2; ++flush) {
    EXPECT_FALSE(pace_.may_flush_yield());
    tracker_.flushed(sequence_);
    seal();
  }
  EXPECT_TRUE(pace_.may_flush_yield());
}

}  // namespace
}  // namespace multiraft::kv
