#include "server/heap_trimmer.h"

#include <gtest/gtest.h>
#include <jemalloc/jemalloc.h>

namespace multiraft::server {
namespace {

ssize_t decay_ms() {
  ssize_t value = 0;
  size_t size = sizeof value;
  EXPECT_EQ(mallctl("arena.0.dirty_decay_ms", &value, &size, nullptr, 0), 0);
  return value;
}

TEST(HeapTrimmer, NearTheLimit_KeepsNoFreedPagesUntilTheBurstIsOver) {
  HeapTrimmer trimmer(1000);
  trimmer.update(700);
  const ssize_t usual = decay_ms();
  EXPECT_GT(usual, 0);
  for (const uint64_t resident : {800U, 900U, 700U}) {
    trimmer.update(resident);
    EXPECT_EQ(decay_ms(), 0);
  }
  for (int interval = 0; interval < 50; ++interval) trimmer.update(700);
  EXPECT_EQ(decay_ms(), usual);
}

}  // namespace
}  // namespace multiraft::server
