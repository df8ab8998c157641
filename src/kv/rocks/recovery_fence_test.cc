#include "kv/rocks/recovery_fence.h"

#include <gtest/gtest.h>

#include <atomic>
#include <string>
#include <thread>

namespace multiraft::kv {
namespace {

bool tells_free_space(RecoveryFence& fence, const std::string& path) {
  uint64_t bytes = 0;
  return fence.GetFreeSpace(path, {}, &bytes, nullptr).ok();
}

TEST(RecoveryFence, Close_WaitsForTheAttempt_AndAllowsNoOther) {
  for (int round = 0; round < 100; ++round) {
    RecoveryFence fence(rocksdb::FileSystem::Default());
    std::atomic<bool> has_begun = false;
    std::atomic<bool> has_ended = false;
    std::thread recovery([&] {
      EXPECT_TRUE(tells_free_space(fence, "/"));
      has_begun = true;
      for (int step = 0; step < 10; ++step) std::this_thread::yield();
      has_ended = true;
    });
    while (!has_begun) std::this_thread::yield();
    fence.close();
    EXPECT_TRUE(has_ended);
    recovery.join();
    EXPECT_FALSE(tells_free_space(fence, "/"));
  }
}

TEST(RecoveryFence, Close_EndsARecoveryThatKeepsFailing) {
  RecoveryFence fence(rocksdb::FileSystem::Default());
  std::atomic<int> attempts = 0;
  std::thread recovery([&] {
    while (tells_free_space(fence, "/")) ++attempts;
  });
  while (attempts < 2) std::this_thread::yield();
  fence.close();
  const int attempts_at_close = attempts;
  recovery.join();
  EXPECT_EQ(attempts, attempts_at_close);
}

}  // namespace
}  // namespace multiraft::kv
