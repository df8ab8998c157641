#include "host/snapshot/state_saver.h"

#include <gtest/gtest.h>

namespace multiraft::host {
namespace {

TEST(StateSaver, State_IsSavedOnceForEachIndex_OneAtATime) {
  StateSaver saver;
  saver.restored(LogIndex(10));
  EXPECT_FALSE(saver.may_save(LogIndex(10), {0})) << "it is on disk";
  EXPECT_TRUE(saver.may_save(LogIndex(11), {0}));
  saver.began();
  EXPECT_FALSE(saver.may_save(LogIndex(12), {0}));
  saver.saved(LogIndex(11), 500);
  EXPECT_EQ(saver.saved_index(), LogIndex(11));
  EXPECT_EQ(saver.state_bytes(), 500u);
  EXPECT_TRUE(saver.may_save(LogIndex(12), {0}));
}

TEST(StateSaver, BytesSinceSaved_CountFromTheBeginningOfTheSave) {
  StateSaver saver;
  saver.applied(100);
  saver.began();
  saver.applied(30);
  EXPECT_EQ(saver.bytes_since_saved(), 130u);
  saver.saved(LogIndex(1), 1);
  EXPECT_EQ(saver.bytes_since_saved(), 30u);
  saver.began();
  saver.applied(5);
  saver.failed();
  EXPECT_EQ(saver.bytes_since_saved(), 35u) << "the last one that succeeded counts";
}

TEST(StateSaver, WithoutSpace_ItWaitsBeforeItIsSavedAgain) {
  StateSaver saver;
  saver.began();
  saver.failed();
  saver.pause({0});
  EXPECT_FALSE(saver.may_save(LogIndex(5), {StateSaver::kPauseNs - 1}));
  EXPECT_TRUE(saver.may_save(LogIndex(5), {StateSaver::kPauseNs}));
}

}  // namespace
}  // namespace multiraft::host
